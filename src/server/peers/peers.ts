/** Keeps a link to every other member, and decides which peers to admit. */

import { isSameAddress, isSameStored, parseAddress, storedAddress } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import { EnvelopeError, toError } from '../../base/errors.ts';
import { LAST_RELEASE, OLDEST_PEER_REVISION } from '../../base/peer_revision.ts';
import { rarely } from '../../base/rare.ts';
import type { Address } from '../../io/network.ts';
import type { GroupId } from '../../log/entry.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import { type Member, memberOf } from '../../raft/configuration.ts';
import { DEFAULT_TIMING } from '../../raft/core.ts';
import type { NodeId } from '../../raft/message.ts';
import type { Replica } from '../../replica/replica.ts';
import { FIRST_GROUP, type NodeOptions, secretsOf } from '../options/node_options.ts';
import { checksDialled, SecretExchange } from '../options/security.ts';
import { Bus } from './bus.ts';
import { clusterChecksum, describeClusterMismatch } from './founders.ts';
import { IdentityRegistry } from './identity_registry.ts';
import type { Proved } from './key_exchange.ts';
import type { Keyring } from './keyring.ts';
import { lastReadOf } from './last_read.ts';
import { type MarkedFiles, markFiles } from './mark_files.ts';
import type { MemberVersion, OutdatedMember, UpgradeStage } from './member_versions.ts';
import type { Answer, Greeting, Refusal } from './peer_acceptor.ts';
import { PeerLinks } from './peer_links.ts';
import type { Response } from './peer_protocol.ts';
import {
  frameBytesMax,
  type Hello,
  isFormatError,
  PEER_REVISION,
  type PeerFrame,
  type Tally,
} from './peer_protocol.ts';
import { PeerTrust, WARY } from './peer_trust.ts';
import { PeerWatch } from './peer_watch.ts';
import { outdatedRevision, Upgrade, type UpgradeState } from './upgrade.ts';
import { decodeUpgradeReport, encodeUpgradeReport, UPGRADE_REPORT } from './upgrade_report.ts';

/** What the links need of a group on this node. */
interface LinkedGroup extends MarkedFiles {
  readonly group: GroupId;
  readonly replica: Replica;
}

/** What the links tell the router that forwards a group's batches. */
interface Forwarder {
  onResponse(from: NodeId, response: Response): void;
  onPeerDown(peer: NodeId, lastRead: number | null): void;
}

export class Peers {
  /** The number that all nodes of this cluster share. */
  readonly cluster: number;
  /** The revision that this node announces. */
  readonly revision: number;
  /** This node's own address. */
  readonly address: string;
  readonly watch: PeerWatch;
  readonly upgrade: Upgrade;
  readonly bus: Bus;
  readonly trust: PeerTrust;
  /** Called when the link to a peer is new, so that earlier frames may have been lost. */
  onLinkUp: (peer: NodeId) => void = () => {};
  /** Called when the peer has admitted that link. */
  onLinkAdmitted: (peer: NodeId) => void = () => {};
  onLinkDown: (peer: NodeId) => void = () => {};
  /** Pub/sub has frames of its own. */
  onPubSub: (peer: NodeId, frame: PeerFrame & { kind: 'pubsub' }, answer: Answer) => void = () => {};
  onTally: (peer: NodeId, tally: Tally) => void = () => {};
  readonly #options: NodeOptions;
  readonly #groups: ReadonlyMap<GroupId, LinkedGroup>;
  readonly #routers: ReadonlyMap<GroupId, Forwarder>;
  readonly #onFailure: (error: Error) => void;
  readonly #links = new Map<NodeId, PeerLinks>();
  readonly #identities: IdentityRegistry;
  /** The address that each peer announced in its hello. */
  readonly #announcedAddresses = new Map<NodeId, string>();
  /** The version that each peer announced last. */
  readonly #versions = new Map<NodeId, string>();
  /** The peers of an earlier release that this node has admitted: see `needsReport`. */
  readonly #admitted = new Set<NodeId>();
  #hasStarted = false;

  /**
   * @param groups The hosted groups. The owner fills this map and `routers` before it calls any method.
   * @param first The files of the first group.
   */
  constructor(
    options: NodeOptions,
    groups: ReadonlyMap<GroupId, LinkedGroup>,
    routers: ReadonlyMap<GroupId, Forwarder>,
    first: MarkedFiles,
    keyring: Keyring,
    onFailure: (error: Error) => void,
  ) {
    const { id, members, listen, address = members[id - 1] ?? listen, cluster } = options;
    this.cluster = cluster ?? clusterChecksum(members);
    this.#options = options;
    this.#groups = groups;
    this.#routers = routers;
    this.bus = new Bus(this, options.clock);
    this.bus.on(UPGRADE_REPORT, (from, message) => {
      const report = decodeUpgradeReport(message);
      this.#versions.set(from, report.version);
      this.upgrade.onReport(from, report);
    });
    this.#onFailure = onFailure;
    this.#identities = new IdentityRegistry(options.disk, options.directory, options.clock, onFailure);
    this.revision = options.peerRevision ?? PEER_REVISION;
    const { hardState } = first;
    const onSaved = (error: Error | null): void => void (error && onFailure(error));
    this.upgrade = new Upgrade(
      {
        own: this.revision,
        founders: members.length,
        peers: () =>
          this.#others().map((peer) => ({
            id: peer,
            revision: this.isUp(peer) ? this.peerRevisionOf(peer) : 0,
          })),
        isLeader: () => this.#hasStarted && this.#firstGroup.replica.isLeader,
        leadsAlone: () =>
          this.#hasStarted &&
          [...groups.values()].some(({ replica }) => replica.raft.configuration.voters.join() === `${id}`),
        saveMark: (revision, done) =>
          markFiles(first, revision, (error) => (error ? onFailure(error) : done())),
        saveHold: (revision) => hardState.saveHold(revision, onSaved),
        onChange: () => {
          for (const peer of this.#links.keys()) this.#sendReport(peer);
          this.trust.onChange();
        },
        logger: options.logger,
      },
      { common: hardState.commonRevision, mark: hardState.mark, hold: hardState.hold },
    );
    keyring.onFailure = onFailure;
    this.trust = new PeerTrust({
      node: options,
      keyring,
      bus: this.bus,
      upgrade: this.upgrade,
      isRemoved: (peer) => this.removalOf(peer) !== null,
      isFounder: (peer) => this.#known().some((member) => member.id === peer && member.identity === 0),
    });
    this.address = address === undefined ? '' : storedAddress(address);
    this.watch = new PeerWatch({
      node: id,
      clock: options.clock,
      logger: options.logger,
      address: this.address,
      knownAddress: () => memberOf(this.#firstGroup.replica.raft.configuration, id)?.address ?? null,
    });
  }

  /** Starts dialling. Members that are added later are dialled at once. */
  start(): void {
    const { holdRevision = 0, logger } = this.#options;
    // A crash may have left the mark only in the manifest.
    this.upgrade.decide(this.#firstGroup.store.mark);
    this.upgrade.holdAt(holdRevision);
    if (holdRevision > 0 && holdRevision < this.upgrade.decided)
      logger.log('warn', 'hold-ignored', { revision: holdRevision, common: this.upgrade.decided });
    this.#hasStarted = true;
    this.#options.clock.later(() => this.#identities.renew());
    this.#reviewMembership();
    for (const link of this.#links.values()) link.main.start();
  }

  /** Returns false if the frame was certainly not sent. True does not guarantee delivery. */
  send(to: NodeId, frame: PeerFrame): boolean {
    const link = this.#links.get(to);
    if (link === undefined) return false;
    // Until its first pong, an unmarked peer could be an earlier release, which would store entries that it cannot read.
    if (link.main.revision < this.upgrade.mark && frame.kind === 'raft' && !this.upgrade.isMarked(to))
      return false;
    return link.send(frame);
  }

  linked(): Iterable<NodeId> {
    return this.#links.keys();
  }

  flush(): void {
    for (const link of this.#links.values()) link.flush();
  }

  /** The revision that the peer announced on the main link's current connection, or the oldest until then. */
  peerRevisionOf(peer: NodeId): number {
    return this.#links.get(peer)?.main.revision ?? OLDEST_PEER_REVISION;
  }

  isUp(peer: NodeId): boolean {
    return this.#links.get(peer)?.main.isAnswering === true;
  }

  /** When data last arrived on a connection that the peer has opened. */
  inboundAtMs(peer: NodeId): number {
    return this.watch.inboundAtMs(peer);
  }

  /** See `Upgrade`. */
  commonRevision(): number {
    return this.upgrade.common;
  }

  get upgradeStage(): UpgradeStage {
    if (this.commonRevision() === this.revision) return 'complete';
    return this.commonRevision() === this.upgrade.hold ? 'held' : 'incomplete';
  }

  /** What this node has last heard of each member, itself included. */
  memberVersions(): MemberVersion[] {
    const { id: self, version = null } = this.#options;
    return this.#firstGroup.replica.raft.configuration.members.map(({ id }) =>
      id === self
        ? { id, version, revision: this.revision }
        : {
            id,
            version: this.#versions.get(id) ?? null,
            revision: this.#links.get(id)?.main.lastRevision ?? null,
          },
    );
  }

  #sendReport(to: NodeId): void {
    this.bus.send(to, encodeUpgradeReport(this.upgrade, this.#options.version));
  }

  /** The identity of a member's data directory, or 0 if this node does not know it. */
  identityOf(id: NodeId): number {
    if (id === this.#options.id) return this.#options.identity ?? 0;
    return (
      this.#known().find((member) => member.id === id)?.identity || (this.#identities.identityOf(id) ?? 0)
    );
  }

  /** The member that keeps the common revision down, or null if that is the latest. */
  earliestMember(): OutdatedMember | null {
    const { common } = this.upgrade;
    if (common === PEER_REVISION) return null;
    const earliest = this.memberVersions().find(({ revision }) => revision !== null && revision <= common);
    return { id: earliest?.id ?? null, revision: common };
  }

  /**
   * Probes a deposed leader (`PeerLink.doubt`), but only if it has been silent. One that transferred leadership is alive.
   */
  doubt(peer: NodeId): void {
    const { timing = DEFAULT_TIMING } = this.#options;
    if (this.watch.silentMs(peer) > timing.electionTimeoutMs / 2) this.#links.get(peer)?.main.doubt();
  }

  /** Adds a link to every member that has none. */
  linkMembers(): void {
    for (const member of this.#known()) this.#addLink(member.id, member.address);
    if (this.#hasStarted) this.#reviewMembership();
  }

  /** Closes the links to removed members. A node with an id above `lastId` keeps its link, since it may be joining. */
  unlinkRemoved(): void {
    const known = new Set(this.#known().map((member) => member.id));
    const { lastId } = this.#firstGroup.replica.raft.configuration;
    for (const [peer, link] of this.#links) {
      if (known.has(peer) || peer > lastId) continue;
      this.#links.delete(peer);
      this.#versions.delete(peer);
      this.watch.remove(peer);
      link.close('at-once');
    }
    this.upgrade.review();
    this.trust.onChange();
  }

  /** Drops the links to peers that this node no longer trusts. */
  reviewTrust(): void {
    for (const link of this.#links.values()) link.reviewTrust();
  }

  /** Describes how the sender's cluster differs from this one. Null if it is the same. */
  mismatchWith({
    cluster,
    from,
    address,
    founders,
  }: Pick<Hello, 'cluster' | 'from' | 'address' | 'founders'>): string | null {
    if (cluster === this.cluster) return null;
    const self = {
      id: this.#options.id,
      cluster: this.cluster,
      address: this.address,
      founders: this.#founders,
    };
    return describeClusterMismatch(self, { id: from, cluster, address, founders });
  }

  /** Whether the sender of a hello or an inquiry has proved enough. */
  trusts(greeting: Greeting, proved: Proved): boolean {
    const { trust } = this;
    if (proved.isNode || !trust.isGuarded) return true;
    if (greeting.kind === 'hello') return trust.trusts(greeting.from, proved);
    const { inquiry } = greeting;
    if (inquiry.type === 'removal') return trust.trusts(inquiry.node, proved);
    // The answer holds only addresses and numbers. A late founder needs it, and so does a cluster that was founded over this one.
    return inquiry.type === 'state';
  }

  close(how: 'in-order' | 'at-once'): void {
    this.watch.stop();
    this.#identities.stop();
    this.trust.keyring.stop();
    for (const link of this.#links.values()) link.close(how);
  }

  /** A peer has opened an inbound connection. */
  onGreeted(peer: NodeId): void {
    this.watch.onInboundOpened(peer);
    if (this.#hasStarted) this.#links.get(peer)?.main.hurry();
    // See `Upgrade.onLinkDown`.
    if (this.upgrade.common < this.revision) this.#sendReport(peer);
  }

  onInboundClosed(peer: NodeId): void {
    this.watch.onInboundClosed(peer);
    for (const { replica } of this.#groups.values()) replica.onPeerLost(peer);
  }

  /**
   * A peer of an earlier release may use a lower revision than it knows, which only its first report shows. Until then this node
   * sends it nothing either: a report of a mark would end the hold of that peer's cluster.
   */
  needsReport(peer: NodeId, revision: number): boolean {
    return (
      revision < this.revision && this.#revisionRefusal(peer, revision) === null && !this.#admitted.has(peer)
    );
  }

  /** Returns why the sender of this hello is refused, or null. @param report Null unless `needsReport`. */
  refusalOf(
    { cluster, from, to, address, identity, founders, revision }: Hello,
    proved: Proved,
    report: UpgradeState | null,
  ): Refusal | null {
    const { id } = this.#options;
    const mismatch = this.mismatchWith({ cluster, from, address, founders });
    if (mismatch !== null) return temporaryRefusal(mismatch);
    if (to !== id) {
      return temporaryRefusal(
        `node ${from} checks for node ${to} at the address of node ${id}: one of the two has moved`,
      );
    }
    const tooOld = this.#revisionRefusal(from, (report && outdatedRevision(report)) ?? revision);
    if (tooOld !== null) return temporaryRefusal(tooOld);
    if (proved.offer === null) return temporaryRefusal(`node ${from} has shown no key`);
    const member = this.#known().find((one) => one.id === from);
    // The configuration records the identity of members that joined later. For founding members, ask the registry.
    const known =
      member === undefined || member.identity === 0 ? this.#identities.identityOf(from) : member.identity;
    if (known !== null && known !== identity) {
      rarely('a node without its data directory is refused');
      const why = `node ${from} has lost its data directory, or this is not it: it must be removed and added anew`;
      return { why, holds: 'for-good' };
    }
    const isFirstMeeting = member !== undefined && !this.trust.keyring.keys.has(from);
    if (this.trust.isWary && !isFirstMeeting && !this.trust.recognizes(from, proved))
      return temporaryRefusal(WARY);
    if (member !== undefined) this.trust.record(from, proved.offer.key);
    if (known === null && member !== undefined && identity !== 0) {
      this.#identities.note(from, identity);
      return { why: 'its identity is being written down', holds: 'for-a-moment' };
    }
    // Otherwise the two could commit the first password, crash, and never trust each other again.
    if (this.trust.keyring.isSaving(from))
      return { why: 'its key is being written down', holds: 'for-a-moment' };
    const { lastId } = this.#firstGroup.replica.raft.configuration;
    if (member === undefined && (from < 1 || from === id))
      return temporaryRefusal(`node ${from} is not a member`);
    // This node needs a link to respond, and may not know the member or its new address yet.
    if (member !== undefined || from > lastId) this.#follow(from, address);
    // A removed member is admitted while its link exists, so that it can learn of its removal.
    if (member === undefined && !this.#links.has(from))
      return this.removalOf(from) ?? temporaryRefusal(`node ${from} is not a member`);
    if (report !== null) this.#admitted.add(from);
    this.upgrade.onPeerRevision(revision);
    return null;
  }

  /** The refusal of a node whose removal has committed, once its link is closed. Otherwise null. */
  removalOf(peer: NodeId): Refusal | null {
    const { lastId } = this.#firstGroup.replica.raft.configuration;
    if (peer > lastId || this.#links.has(peer) || this.#known().some(({ id }) => id === peer)) return null;
    const advice = 'stop it; it can join anew with an empty directory (--join, --clear)';
    return { ...temporaryRefusal(`node ${peer} was removed from the group: ${advice}`), reason: 'removed' };
  }

  #revisionRefusal(peer: NodeId, revision: number): string | null {
    const { decided } = this.upgrade;
    if (revision >= Math.max(decided, OLDEST_PEER_REVISION)) return null;
    if (decided >= OLDEST_PEER_REVISION)
      return `node ${peer} has peer revision ${revision}, and this cluster has finished its upgrade to ${decided}: upgrade that node`;
    const { id } = this.#options;
    return (
      `node ${peer} has peer revision ${revision}, and the version of node ${id} needs ${OLDEST_PEER_REVISION}: ` +
      `start node ${id} with its previous version and finish an upgrade to ${LAST_RELEASE} first, ` +
      'or stop all nodes and start them with the new version'
    );
  }

  #reviewMembership(): void {
    const { configuration } = this.#firstGroup.replica.raft;
    const isMember = memberOf(configuration, this.#options.id) !== undefined;
    const hasConfiguration = configuration.members.length > 0;
    this.watch.onMembership(isMember ? 'member' : hasConfiguration ? 'no-member' : 'unknown');
    this.upgrade.review();
  }

  /** The other members, and the nodes that may be joining. */
  #others(): NodeId[] {
    return [...new Set([...this.#known().map(({ id }) => id), ...this.#links.keys()])];
  }

  /** The other members of the committed configuration and of all later ones. */
  #known(): readonly Member[] {
    const known = new Map<NodeId, Member>();
    // A node that has left the first group is cut off from its shards too, since not all nodes could reach it there.
    for (const { members } of this.#firstGroup.replica.raft.configurations)
      for (const member of members) if (member.id !== this.#options.id) known.set(member.id, member);
    return [...known.values()];
  }

  /** The founding members' addresses, separated by commas. Empty if this node joined later. */
  get #founders(): string {
    return this.#options.members.map(storedAddress).join(',');
  }

  get #firstGroup(): LinkedGroup {
    const group = this.#groups.get(FIRST_GROUP);
    assert(group !== undefined, 'every node hosts the first group');
    return group;
  }

  #onLinkFailed(peer: NodeId, why: string | null): void {
    this.watch.onFailed(peer, why);
    const announced = this.#announcedAddresses.get(peer);
    // The peer may have announced a new address while the old link still seemed to be up.
    if (announced !== undefined && this.#links.has(peer)) {
      this.#options.clock.later(() => {
        if (this.#links.has(peer)) this.#follow(peer, announced);
      });
    }
  }

  /** Returns false if the response is malformed. */
  #onAnswer(from: NodeId, response: Response | Tally): boolean {
    try {
      if (response.kind === 'tally') this.onTally(from, response);
      else this.#routers.get(response.group)?.onResponse(from, response);
      return true;
    } catch (error) {
      if (isFormatError(error)) return false;
      this.#onFailure(toError(error));
      return true;
    }
  }

  /** Adopts the address that a peer announced. A working link to another address stays until it fails. */
  #follow(peer: NodeId, text: string): void {
    this.#announcedAddresses.set(peer, text);
    const link = this.#links.get(peer);
    const address = parseAddress(text);
    if (
      link !== undefined &&
      !link.main.isUp &&
      address.ok &&
      !isSameAddress(link.main.address, address.value)
    ) {
      rarely('a member is reached at another address than before');
      this.#links.delete(peer);
      link.close('at-once');
    }
    this.#addLink(peer, text);
  }

  #addLink(peer: NodeId, text: string): void {
    const address = parseAddress(text);
    // Never dial our own address: the member list may still have an old member that this node replaced there.
    if (!address.ok || this.#links.has(peer) || isSameStored(text, this.address)) return;
    this.watch.add(peer, text);
    const link = this.#makeLink(peer, address.value);
    this.#links.set(peer, link);
    if (this.#hasStarted) link.main.start();
  }

  #makeLink(peer: NodeId, address: Address): PeerLinks {
    const { id, network, clock, random, logger, identity = 0 } = this.#options;
    const { timing = DEFAULT_TIMING, limits = DEFAULT_LIMITS } = this.#options;
    const shared = this.#options.security?.clusterSecret;
    const isNode = checksDialled(this.#options.security);
    return new PeerLinks({
      trust: {
        newExchange: () => this.trust.newExchange('dialler', peer, peer),
        trusts: (offer) => this.trust.trusts(peer, { isNode, offer }),
        onRefused: (reason) => this.trust.onRefused(reason),
      },
      newExchange:
        shared === undefined || shared.stage === 'accept'
          ? undefined
          : () => new SecretExchange(secretsOf(this.#options), shared.secret, 'dialler', peer),
      self: id,
      peer,
      address,
      hello: {
        kind: 'hello',
        cluster: this.cluster,
        from: id,
        to: peer,
        address: this.address,
        identity,
        revision: this.revision,
        founders: this.#founders,
      },
      frameBytesMax: frameBytesMax(limits.valueBytes),
      doubtMs: timing.electionTimeoutMs,
      network,
      clock,
      random,
      logger,
      onRefused: (why) =>
        this.#onFailure(new EnvelopeError('REFUSED', `the group refuses this node: ${why}`)),
      onRevision: () => this.upgrade.review(),
      revisionRefusal: (revision) => this.#revisionRefusal(peer, revision),
      needsReport: (revision) => this.needsReport(peer, revision),
      onHeard: () => this.watch.onHeard(peer),
      onAnswered: () => {
        this.watch.onAnswered(peer);
        this.onLinkAdmitted(peer);
      },
      onFailed: (why) => this.#onLinkFailed(peer, why),
      onAnswer: (response) => this.#onAnswer(peer, response),
      onUp: () => {
        this.#sendReport(peer);
        this.trust.sendKeys(peer);
        for (const { replica } of this.#groups.values()) replica.onPeerReset(peer);
        this.onLinkUp(peer);
        this.bus.onLinkUp(peer);
      },
      onDown: (lastRead) => {
        for (const { replica } of this.#groups.values()) {
          replica.onPeerReset(peer);
          replica.onPeerLost(peer);
        }
        for (const [group, router] of this.#routers)
          router.onPeerDown(peer, lastRead === null ? null : lastReadOf(lastRead, group));
        this.upgrade.onLinkDown(peer);
        this.onLinkDown(peer);
      },
    });
  }
}

function temporaryRefusal(why: string): Refusal {
  return { why, holds: 'for-now' };
}
