/**
 * This node's copy of the users. They are stored as one value in the first group, and changed by compare-and-set.
 *
 * A node sees a change when it applies it. But a node that has just started or joined, or that cannot apply, still forwards
 * requests. So it also confirms its copy with the leader: before its first request, then once a second while requests
 * arrive. A request waits if the last confirmation is older than `TRUSTED_MS`.
 */
import { Rights } from '../../access/rights.ts';
import {
  DEFAULT_USER,
  formatUser,
  formatUsers,
  NO_USERS,
  parseUsers,
  type User,
  type UserTable,
} from '../../access/user.ts';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import type { Clock } from '../../io/clock.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { HostedGroup } from '../hosted_group.ts';
import type { Requester } from '../routing/router_job.ts';

const REFRESH_MS = 1000;
const TRUSTED_MS = 5000;
const TABLE_BYTES_MAX = 4 * 1024 * 1024;
const ATTEMPTS_MAX = 100;
const PLACE = { bucket: SYSTEM_BUCKET, key: utf8('users') };
const OK: Result = { type: 'ok' };

export class Users {
  table: UserTable = NO_USERS;
  /** The revision of the stored value, or 0 if no user was ever created. */
  revision = 0;
  onChange: () => void = () => {};
  readonly #group: HostedGroup;
  readonly #clock: Clock;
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
    this.load();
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
    const { router } = this.#group;
    const askedAtMs = this.#clock.monotonicMs();
    const end = ([result]: readonly Result[]): void => {
      this.#take(result);
      if (result.type !== 'error')
        this.#confirmedAtMs = Math.max(askedAtMs, this.#confirmedAtMs ?? askedAtMs);
      done(result.type === 'error' ? result : OK);
    };
    router.route(
      [{ type: 'revisions', bucket: PLACE.bucket, keys: [PLACE.key] }],
      ([result]) => {
        if (revisionIn(result) > this.revision)
          router.route([{ type: 'get-revision', ...PLACE }], end, 'leader');
        else end([result]);
      },
      'leader',
      requester,
    );
  }

  /** @param edit Changes a copy of the table, and returns the result. It runs again after a conflict with another change. */
  change(edit: (users: Map<string, User>) => Result, done: (result: Result) => void, attempt = 1): void {
    const users = new Map(this.table);
    const answer = edit(users);
    const value = utf8(formatUsers(users));
    if (value.length > TABLE_BYTES_MAX) {
      done(
        errorResult(
          'invalid',
          `the users would have ${value.length} bytes, the limit is ${TABLE_BYTES_MAX} (max user bytes)`,
        ),
      );
      return;
    }
    const condition = { type: 'revision', revision: this.revision } as const;
    const write = {
      type: 'set-if',
      ...PLACE,
      value,
      condition,
      expiry: { type: 'never' },
      answer: 'revision',
    } as const;
    this.#group.router.route([write], ([result]) => {
      if (result.type === 'count') {
        this.#adopt(result.count, value);
        done(answer);
      } else if (result.type === 'error') done(result);
      else if (attempt >= ATTEMPTS_MAX)
        done(errorResult('unavailable', 'others keep changing the users: try again'));
      else this.confirm((read) => (read.type === 'ok' ? this.change(edit, done, attempt + 1) : done(read)));
    });
  }

  /** Reads this node's own copy. Call it whenever that may have changed. */
  load(): void {
    const { stateMachine, store, replica } = this.#group;
    const result = stateMachine.read({ type: 'get-revision', ...PLACE }, 0);
    if (result === 'due') return;
    this.#isUnreadable = result.type === 'error';
    this.#take(result);
    if (revisionIn(result) <= store.flushedIndex) return;
    // Flush now: a node that restarts without a leader does not replay its log, so the users must be in its tables.
    this.#clock.later(() => {
      if (!replica.isStopped && !replica.isInstalling) store.flush(() => {});
    });
  }

  #take(result: Result): void {
    const stored = result.type === 'list' ? result.items[1] : undefined;
    if (stored?.type === 'value' && stored.value !== null) this.#adopt(revisionIn(result), stored.value);
  }

  #adopt(revision: number, value: Uint8Array): void {
    if (revision <= this.revision) return;
    this.revision = revision;
    this.table = parseUsers(fromUtf8(value));
    for (const [name, { user }] of this.#rights) {
      const now = this.table.get(name);
      if (now === undefined || formatUser(now) !== formatUser(user)) this.#rights.delete(name);
    }
    this.onChange();
  }
}

function revisionIn(result: Result): number {
  return result.type === 'list' && result.items[0].type === 'count' ? result.items[0].count : 0;
}
