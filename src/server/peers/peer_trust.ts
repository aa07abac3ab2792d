/**
 * Decides whether the other end of a peer connection belongs to the cluster.
 *
 * Each node has a key pair, and proves its key on every connection (`key_exchange.ts`). A node records a member's public key
 * before it first admits that member, and passes the keys that it knows on to its peers. So the members of an open cluster
 * know each other long before anybody sets a password. Nothing secret is shared, and a key is tied to one id, so it is of no use
 * once that member is removed.
 *
 * A node is **guarded** once clients need a login. It then talks only to a peer that proves its recorded key, the cluster secret
 * or a node's certificate. A new node without the last two logs in, and so gets its key recorded (`discovery/introduction.ts`).
 *
 * A member that was down while a node joined has no key of it, and may need it for a majority. So each peer gives a node a
 * **voucher** for each other member: the node's id and key, signed with the secret on which that peer and that member agree.
 *
 * The founders of a restored cluster are guarded before they have met. They share the users of their backup, whose password
 * hashes have random salts. That **seed** signs the voucher of a founder that has no key recorded.
 */

import type { NodeId } from '../../raft/message.ts';
import { type NodeOptions, secretsOf } from '../options/node_options.ts';
import type { Dialled } from '../options/security.ts';
import type { Bus } from './bus.ts';
import { KeyExchange, MEMBER_KEYS, type MemberKeys, type Proved } from './key_exchange.ts';
import type { Keyring } from './keyring.ts';
import { messageTypes } from './node_messages.ts';
import type { RefusalReason } from './peer_protocol.ts';
import type { UpgradeState } from './upgrade.ts';

const MessageType = messageTypes({ MemberKeys: 90 });

/** The peer revision that brought keys. A directory with a lower mark may lack those of its peers. */
const KEYS_MARK = 21;
/** A refused node dials again within two seconds. */
const REFUSED_FOR_MS = 5000;
/** After this, a node of an open cluster admits new members again, which may be the only ones left. */
const WARY_MS = 30_000;
/** For each member. The first are kept, since it is likeliest to know their signers. */
const VOUCHERS_MAX = 7;

export const WARY = 'this node has just started, and has not heard yet whether its cluster needs a login';

export interface PeerTrustOptions {
  readonly node: NodeOptions;
  readonly keyring: Keyring;
  readonly bus: Bus;
  readonly upgrade: UpgradeState;
  /** Whether the configuration lists this member without an identity, as it does founders. */
  readonly isFounder: (id: NodeId) => boolean;
  readonly isRemoved: (id: NodeId) => boolean;
}

export class PeerTrust {
  readonly keyring: Keyring;
  /** Whether clients need a login, by the users. */
  needsLogin: () => boolean = () => false;
  /** Called when open connections may have lost their trust, or this node its membership. */
  onChange: () => void = () => {};
  /** A joining node knows neither the users nor the mark. Until it has both, this says whether its cluster is guarded. */
  presumesGuard = false;
  /** A peer has said so. A node that was down at its removal finds nothing of it in its log. */
  isRemoved = false;
  readonly #options: PeerTrustOptions;
  /** The secret that this node shares with the owner of each recorded key. */
  readonly #agreed = new Map<string, string | null>();
  #waryUntilMs: number;
  #refusedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: PeerTrustOptions) {
    this.#options = options;
    this.keyring = options.keyring;
    this.#waryUntilMs =
      options.node.clock.monotonicMs() + (this.keyring.keys.size > 0 ? WARY_MS : Number.NEGATIVE_INFINITY);
    options.bus.on(MessageType.MemberKeys, (_from, [, keys, vouchers]) => {
      this.#learn(MEMBER_KEYS.decode(keys));
      this.#keep(MEMBER_KEYS.decode(vouchers));
    });
  }

  /** A cluster is guarded only once its stored mark says that all members have keys. */
  get isGuarded(): boolean {
    const { node, upgrade } = this.#options;
    if (this.presumesGuard && this.keyring.notes.loginRevision === null) return true;
    const isRestored = this.keyring.notes.seed !== null && upgrade.hold === 0;
    if (upgrade.mark < KEYS_MARK && !isRestored) return this.presumesGuard;
    return node.security?.clientsNeed === 'certificate' || this.needsLogin();
  }

  /** This node has just started, and has not heard yet whether the first password was set while it was down. */
  get isWary(): boolean {
    const { node, upgrade, bus } = this.#options;
    if (node.clock.monotonicMs() >= this.#waryUntilMs || this.isGuarded) return false;
    return upgrade.mark >= KEYS_MARK && bus.peers.length > 0;
  }

  /** This node's copy of the users is as new as a peer's. */
  onUsersHeard(): void {
    this.#waryUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** A peer has lately refused this node for lack of a proof. */
  get isRefused(): boolean {
    return this.#options.node.clock.monotonicMs() < this.#refusedAtMs + REFUSED_FOR_MS;
  }

  /** This node's own, and those that it has recorded. */
  get keys(): MemberKeys {
    return [[this.#options.node.id, this.keyring.publicKey], ...this.keyring.keys];
  }

  newExchange(side: 'dialler' | 'acceptor', dialled: Dialled, peer: NodeId = 0): KeyExchange {
    const { privateKey, publicKey: key } = this.keyring;
    const { seed, vouchers } = this.keyring.notes;
    const ofSeed = seed === null ? [] : [this.#voucher(seed, this.#options.node.id, key)];
    const own = { privateKey, key, vouchers: [...ofSeed, ...(vouchers[peer] ?? [])] };
    return new KeyExchange(secretsOf(this.#options.node), own, side, dialled);
  }

  /** Whether this node may take the other end of a connection for that member. */
  trusts(id: NodeId, proved: Proved): boolean {
    return !this.isGuarded || this.recognizes(id, proved);
  }

  /** Whether the other end of a connection has proved to be that member. */
  recognizes(id: NodeId, { isNode, offer }: Proved): boolean {
    if (isNode || offer === null) return isNode;
    const { node, isFounder, isRemoved } = this.#options;
    const { keys, notes } = this.keyring;
    if (keys.has(id)) return keys.get(id) === offer.key;
    const signers = [...keys].flatMap(([member, key]) =>
      isRemoved(member) ? [] : (this.#agreeWith(key) ?? []),
    );
    if (notes.seed !== null && isFounder(id)) signers.push(notes.seed);
    return signers.some((secret) => {
      const expected = this.#voucher(secret, id, offer.key);
      return offer.vouchers.slice(0, VOUCHERS_MAX + 1).some((one) => secretsOf(node).isSame(expected, one));
    });
  }

  /** Records the key that a trusted member has shown together with the identity of its directory. */
  record(id: NodeId, key: string): void {
    if (this.keyring.keys.get(id) !== key) this.#add([[id, key]]);
  }

  /** Takes the keys that a trusted peer knows. They replace none, since that peer's may be older. */
  #learn(keys: MemberKeys): void {
    const unknown = keys.filter(([id]) => id !== this.#options.node.id && !this.keyring.keys.has(id));
    if (unknown.length > 0) this.#add(unknown);
  }

  setSeed(users: Uint8Array): void {
    const { keyring, node } = this.#options;
    if (keyring.notes.seed === null) keyring.note({ seed: secretsOf(node).sha256(users) });
  }

  sendKeys(to: NodeId): void {
    const { bus } = this.#options;
    const { keys } = this.keyring;
    const own = keys.get(to);
    const vouchers = bus.peers.flatMap((member) => {
      const key = keys.get(member);
      const secret = member === to || key === undefined ? null : this.#agreeWith(key);
      return secret === null || own === undefined ? [] : [[member, this.#voucher(secret, to, own)] as const];
    });
    bus.send(to, [MessageType.MemberKeys, MEMBER_KEYS.encode(this.keys), MEMBER_KEYS.encode(vouchers)]);
  }

  onRefused(reason: RefusalReason): void {
    if (reason === 'no-proof') this.#refusedAtMs = this.#options.node.clock.monotonicMs();
    else if (!this.isRemoved) {
      this.isRemoved = true;
      this.onChange();
    }
  }

  #add(keys: MemberKeys): void {
    this.keyring.add(keys);
    for (const peer of this.#options.bus.peers) this.sendKeys(peer);
  }

  #keep(given: MemberKeys): void {
    const { vouchers } = this.keyring.notes;
    const added = given.flatMap(([member, voucher]) => {
      const kept = vouchers[member] ?? [];
      return kept.length >= VOUCHERS_MAX || kept.includes(voucher) ? [] : [[member, [...kept, voucher]]];
    });
    if (added.length === 0) return;
    const needed = Object.entries(vouchers).filter(([member]) => !this.#options.isRemoved(Number(member)));
    this.keyring.note({ vouchers: Object.fromEntries([...needed, ...added]) });
  }

  #agreeWith(key: string): string | null {
    if (!this.#agreed.has(key))
      this.#agreed.set(key, secretsOf(this.#options.node).agree(this.keyring.privateKey, key));
    return this.#agreed.get(key) ?? null;
  }

  #voucher(secret: string, id: NodeId, key: string): string {
    return secretsOf(this.#options.node).sign(secret, JSON.stringify(['voucher', id, key]));
  }
}
