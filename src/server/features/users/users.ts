/**
 * This node's copy of the users. They are stored as one value in the first group, and changed by compare-and-set.
 *
 * A node sees a change when it applies it. But a node that has just started or joined, or that cannot apply, still forwards
 * requests. So it also confirms its copy with the leader: before its first request, then once a second while requests
 * arrive. A request waits if the last confirmation is older than `TRUSTED_MS`.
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
import type { Clock } from '../../../io/clock.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Shards } from '../../cluster/shards.ts';
import { revisionIn, SystemValue } from '../../cluster/system_value.ts';

const REFRESH_MS = 1000;
const TRUSTED_MS = 5000;

export class Users {
  table: UserTable = NO_USERS;
  onChange: () => void = () => {};
  readonly #group: HostedGroup;
  readonly #clock: Clock;
  readonly #stored: SystemValue;
  /** Cache by name. An unchanged user keeps the same object. */
  readonly #rights = new Map<string, Rights>();
  /** When the last successful confirmation was requested, or null before the first. */
  #confirmedAtMs: number | null = null;
  #isRefreshing = false;
  /** This node's own copy is damaged. */
  #isUnreadable = false;

  constructor(group: HostedGroup, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
    this.#stored = new SystemValue({
      router: group.router,
      key: 'users',
      plural: 'users',
      limitName: 'max user bytes',
      adopt: (value) => this.#adopt(value),
    });
    this.load();
  }

  /** The revision of the stored value, or 0 if no user was ever created. */
  get revision(): number {
    return this.#stored.revision;
  }

  /** Whether connections are served without a login. */
  get isOpen(): boolean {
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
    const askedAtMs = this.#clock.monotonicMs();
    this.#stored.confirm((result) => {
      if (result.type !== 'error')
        this.#confirmedAtMs = Math.max(askedAtMs, this.#confirmedAtMs ?? askedAtMs);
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

  #adopt(value: Uint8Array): void {
    this.table = parseUsers(fromUtf8(value));
    for (const [name, { user }] of this.#rights) {
      const now = this.table.get(name);
      if (now === undefined || formatUser(now) !== formatUser(user)) this.#rights.delete(name);
    }
    this.onChange();
  }
}

/** Whether the node's copy of the users is as recent as a stale scan needs it. */
export function mayNameKeys({ users, shards }: { readonly users: Users; readonly shards: Shards }): boolean {
  return users.isTrusted(shards.map.isSplit ? 'request' : 'stale-read');
}
