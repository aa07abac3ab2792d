/**
 * This node's copy of the users. They are stored as one value in the first group, and changed by compare-and-set.
 *
 * A node sees a change when it applies it. But a node that has just started or joined, or that cannot apply, still forwards
 * requests. So it also confirms its copy with the leader: before its first request, then once a second while requests
 * arrive. A request waits if the last confirmation is older than `TRUSTED_MS`.
 *
 * What needs no leader uses the copy as it is, unless the node **does not know the users**: it has joined and was never
 * confirmed, it was removed, or its copy is from before a password of which it knew. It then serves nobody. A founder that was
 * never confirmed holds no data, or that of its backup together with the users. It serves all but `@admin` commands, so that
 * its operator can see why it has no leader, until its peers refuse it.
 *
 * A standby has the users of the moment that it shows, and knows none before the first.
 */

import { Rights } from '../../../access/rights.ts';
import {
  DEFAULT_USER,
  formatUser,
  formatUsers,
  NO_USERS,
  parseUsers,
  type User,
  type UserTable,
} from '../../../access/user.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { OK } from '../../../kv/requests/answers.ts';
import { SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { FoundCommand } from '../../../protocol/command.ts';
import { memberOf } from '../../../raft/configuration.ts';
import { PROMOTION_KEY } from '../../../wire/backup/promotion.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { StandbyFront } from '../../cluster/standby/front.ts';
import { LOADING } from '../../cluster/standby/refusals.ts';
import { revisionIn, SystemValue } from '../../cluster/system_value.ts';
import { PROOF_ADVICE } from '../../options/security.ts';
import type { PeerTrust } from '../../peers/peer_trust.ts';
import type { Peers } from '../../peers/peers.ts';

const REFRESH_MS = 1000;
const TRUSTED_MS = 5000;

const NOT_KNOWN = 'this node does not know the users yet, and serves nobody until it has reached a leader';
const REMOVED = 'this node is not a member of its cluster any more, and serves nobody';
const UNREADABLE = 'the users in the copy of this standby cannot be read, so it serves nobody';
const REFUSED = `this node is refused by its cluster, which needs a login: ${PROOF_ADVICE}`;
/**
 * These need no login, show only that the node runs, or set what the connection's next commands mean. Those may find the node serving, and must
 * not run in the wrong bucket or outside their transaction.
 */
const FOR_ANYBODY: ReadonlySet<string> = new Set([
  'ping',
  'quit',
  'select',
  'use',
  'multi',
  'discard',
  'errors',
  'consistency',
  'reset',
  'client|setname',
  'client|setinfo',
  'succession',
]);

export class Users {
  table: UserTable = NO_USERS;
  /** The table as it is stored. */
  value: Uint8Array = new Uint8Array(0);
  /** False while `refusalOf` may refuse a command. */
  areKnown = false;
  onChange: () => void = () => {};
  readonly #trust: PeerTrust;
  readonly #isFounder: boolean;
  readonly #group: HostedGroup;
  readonly #standby: StandbyFront | null;
  readonly #clock: Clock;
  readonly #stored: SystemValue;
  /** Cache by name. An unchanged user keeps the same object. */
  readonly #rights = new Map<string, Rights>();
  /** When the last successful confirmation was requested, or null before the first. */
  #confirmedAtMs: number | null = null;
  #isRefreshing = false;
  /** This node's own copy is damaged. */
  #isUnreadable = false;
  /** A standby reads such a copy again, since an idle primary brings no moment. */
  #reread: Timer | null = null;

  constructor(
    group: HostedGroup,
    clock: Clock,
    peers: Pick<Peers, 'trust' | 'identityOf'>,
    standby: StandbyFront | null,
  ) {
    const { configuration, id } = group.replica.raft;
    const { trust } = peers;
    const hasMetPeer = configuration.members.some(
      (member) => member.id !== id && peers.identityOf(member.id) !== 0,
    );
    this.#isFounder =
      memberOf(configuration, id) !== undefined &&
      configuration.members.every(({ identity }) => identity === 0);
    this.#trust = trust;
    this.#group = group;
    this.#standby = standby;
    this.#clock = clock;
    this.#stored = new SystemValue({
      router: standby ?? group.router,
      key: 'users',
      plural: 'users',
      limitName: 'max user bytes',
      adopt: (value) => this.#adopt(value),
    });
    this.load();
    const { term, vote } = group.hardState.initial;
    const isRestored =
      this.#isFounder &&
      term === 1 &&
      vote === null &&
      !hasMetPeer &&
      group.log.lastIndex < group.log.firstIndex;
    if (isRestored && [...this.table.values()].some(({ hashes }) => hashes?.length))
      trust.setSeed(this.value);
    this.review();
  }

  /** Whether clients need a login, also if this node's copy is from before that. */
  get needsLogin(): boolean {
    return !this.isOpen || this.revision < (this.#trust.keyring.notes.loginRevision ?? 0);
  }

  /**
   * Returns why this node serves nobody, or null.
   * @param command Without one, it answers for a command that only looks at the node.
   */
  refusalOf(command?: Pick<FoundCommand, 'name' | 'categories'>): string | null {
    if (this.areKnown || FOR_ANYBODY.has(command?.name ?? '')) return null;
    if (this.#standby !== null) return this.#isUnreadable ? UNREADABLE : LOADING;
    if (this.#isRemoved) return REMOVED;
    if (this.#trust.isRefused) return REFUSED;
    const isFounding = this.#isFounder && this.#trust.keyring.notes.loginRevision === null;
    return isFounding && !command?.categories.includes('admin') ? null : NOT_KNOWN;
  }

  /** Call it when the members have changed. */
  review(): void {
    if (this.#standby !== null) {
      this.areKnown = this.wasConfirmed && !this.#isUnreadable;
      return;
    }
    const { keyring } = this.#trust;
    const noted = keyring.notes.loginRevision;
    const isCurrent = this.wasConfirmed || (noted !== null && this.revision >= noted);
    this.areKnown = isCurrent && !this.#isRemoved;
    if (!isCurrent) return;
    // After a restart the copy comes from the tables, which may be older or damaged.
    const loginRevision = this.isOpen ? 0 : Math.min(noted || this.revision, this.revision);
    if (loginRevision !== noted) keyring.note({ loginRevision });
  }

  /** Takes a peer's copy, if it is newer. */
  adopt(revision: number, value: Uint8Array): void {
    this.#stored.adopt(revision, value);
  }

  get #isRemoved(): boolean {
    const { configuration, id } = this.#group.replica.raft;
    return this.#trust.isRemoved || (id <= configuration.lastId && memberOf(configuration, id) === undefined);
  }

  /** The revision of the stored value, or 0 if no user was ever created. */
  get revision(): number {
    return this.#stored.revision;
  }

  /** Whether connections are served without a login. */
  get isOpen(): boolean {
    if (this.#standby !== null && !this.wasConfirmed) return false;
    return this.rightsOf(DEFAULT_USER)?.user.hashes === null;
  }

  /** Returns null if the user does not exist or is turned off. */
  rightsOf(name: string): Rights | null {
    const user = this.table.get(name);
    if (user === undefined || !user.isOn) return null;
    const rights = this.#rights.get(name) ?? new Rights(user);
    this.#rights.set(name, rights);
    return rights;
  }

  /**
   * Whether this node's copy of the users may be used without asking the leader (`confirm`). For a stale read any readable
   * copy will do, since it is as recent as the data being read.
   */
  isTrusted(purpose: 'request' | 'stale-read'): boolean {
    if (purpose === 'stale-read' && !this.#isUnreadable) return true;
    if (this.#confirmedAtMs === null) return false;
    // A standalone node has applied every change itself.
    if (this.#group.replica.isAlone) return true;
    const ageMs = this.#clock.monotonicMs() - this.#confirmedAtMs;
    if (ageMs > TRUSTED_MS) return false;
    if (ageMs > REFRESH_MS) this.refresh();
    return true;
  }

  /** The leader has confirmed this node's copy at least once. */
  get wasConfirmed(): boolean {
    return this.#confirmedAtMs !== null;
  }

  /**
   * This node was promoted, and its cluster has had no election. That needs the other nodes, whose promotion needs this one's plan.
   * Its users are still those of the plan's moment.
   */
  get isNewlyPromoted(): boolean {
    const { replica, stateMachine } = this.#group;
    if (replica.raft.term > 1 || this.#isUnreadable) return false;
    const result = stateMachine.read(
      { type: 'get-revision', bucket: SYSTEM_BUCKET, key: utf8(PROMOTION_KEY) },
      0,
    );
    return result !== 'due' && revisionIn(result) > 0;
  }

  /** For pub/sub, which needs no leader: confirms an old copy in the background, and meanwhile uses it. */
  keepFresh(): void {
    if (!this.isTrusted('request')) this.refresh();
  }

  /** Runs `confirm` in the background. */
  refresh(): void {
    if (this.#isRefreshing || this.#group.replica.leader === null) return;
    this.#isRefreshing = true;
    this.confirm(() => {
      this.#isRefreshing = false;
    });
  }

  /** After the result `ok`, the table holds every change that was acknowledged before this call. */
  confirm(done: (result: Result) => void, requester: Requester | null = null): void {
    if (this.#standby !== null) {
      this.load();
      const refusal = this.refusalOf();
      done(refusal === null ? OK : errorResult('unavailable', refusal));
      return;
    }
    const askedAtMs = this.#clock.monotonicMs();
    this.#stored.confirm((result) => {
      if (result.type !== 'error')
        this.#confirmedAtMs = Math.max(askedAtMs, this.#confirmedAtMs ?? askedAtMs);
      if (!this.areKnown) this.review();
      done(result);
    }, requester);
  }

  /** @param edit Changes a copy of the table, and returns the result. It runs again after a conflict with another change. */
  change(edit: (users: Map<string, User>) => Result, done: (result: Result) => void): void {
    let answer: Result;
    this.#stored.change(
      () => {
        const users = new Map(this.table);
        answer = edit(users);
        return utf8(formatUsers(users));
      },
      (result) => done(result.type === 'error' ? result : answer),
    );
  }

  /** Reads this node's own copy. Call it whenever that may have changed. */
  load(): void {
    if (this.#standby !== null) {
      this.#loadShown(this.#standby);
      return;
    }
    const { stateMachine, store, replica } = this.#group;
    const result = stateMachine.read({ type: 'get-revision', ...this.#stored.place }, 0);
    if (result === 'due') return;
    this.#isUnreadable = result.type === 'error';
    this.#stored.take(result);
    if (revisionIn(result) <= store.flushedIndex) return;
    // Flush now: a node that restarts without a leader does not replay its log, so the users must be in its tables.
    this.#clock.later(() => {
      if (!replica.isStopped && !replica.isInstalling) store.flush(() => {});
    });
  }

  stop(): void {
    this.#reread?.cancel();
  }

  #loadShown({ system }: StandbyFront): void {
    if (system === null) return;
    const { place } = this.#stored;
    const { wasConfirmed } = this;
    let result = system.read({ type: 'revisions', bucket: place.bucket, keys: [place.key] }, 0);
    if (result !== 'due' && revisionIn(result) > this.revision)
      result = system.read({ type: 'get-revision', ...place }, 0);
    if (result === 'due') return;
    this.#isUnreadable = result.type === 'error';
    this.#reread?.cancel();
    if (this.#isUnreadable) this.#reread = this.#clock.after(REFRESH_MS, () => this.load());
    else this.#confirmedAtMs = this.#clock.monotonicMs();
    this.#stored.take(result);
    this.review();
    // Without users, protected mode applies from now on to the clients that have waited.
    if (!wasConfirmed) this.onChange();
  }

  #adopt(value: Uint8Array): void {
    this.table = parseUsers(fromUtf8(value));
    this.value = value.slice();
    for (const [name, { user }] of this.#rights) {
      const now = this.table.get(name);
      if (now === undefined || formatUser(now) !== formatUser(user)) this.#rights.delete(name);
    }
    this.review();
    this.onChange();
  }
}

/** Whether the node's copy of the users is as recent as a stale scan needs it. */
export function mayNameKeys({ users, shards }: { readonly users: Users; readonly shards: Shards }): boolean {
  return users.isTrusted(shards.map.isSplit ? 'request' : 'stale-read');
}
