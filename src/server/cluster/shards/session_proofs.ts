/**
 * Checks and renews the sessions that this node's clients use in shards; see `kv/shard/shard_sessions.ts`. Every node has a
 * replica of the first group, so an open session needs no message, and works while that group has no leader.
 */
import { CorruptionError, DiskError } from '../../../base/errors.ts';
import type { Clock } from '../../../io/clock.ts';
import type { RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { type Once, RENEWAL_SHARE } from '../../../kv/shard/shard_sessions.ts';
import type { SessionRecord } from '../../../kv/transactions/sessions.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import { call, type Task } from './shard_calls.ts';

const REMEMBERED_MAX = 65_536;

/** That this user may write under that number of the session. */
export type Claim = Pick<RequestOf<'session-write'>, 'session' | 'number' | 'owner'>;

export class SessionProofs {
  readonly #first: HostedGroup;
  readonly #clock: Clock;
  /** When this node last renewed each session. Null: its own replica may be outdated about that session. */
  readonly #renewedAtMs = new Map<number, number | null>();

  constructor(first: HostedGroup, clock: Clock) {
    this.#first = first;
    this.#clock = clock;
  }

  /** The write's proof from this node's replica, or null if it has none. */
  proveLocally({ session, number, owner = '' }: Claim): Once | null {
    const record = this.#read(session);
    const renewedAtMs = this.#renewedAtMs.get(session);
    if (typeof record !== 'object' || record.owner !== owner || renewedAtMs === null) return null;
    const nowMs = this.#clock.monotonicMs();
    if (renewedAtMs === undefined || nowMs >= renewedAtMs + record.idleMs * RENEWAL_SHARE) {
      this.#remember(session, nowMs);
      this.#first.router.route([{ type: 'session-touch', session, owner }], ([result]) => {
        if (result.type === 'error' && this.#renewedAtMs.get(session) === nowMs)
          this.#renewedAtMs.delete(session);
      });
    }
    return { session, number, openIndex: this.#first.store.appliedIndex };
  }

  /** Returns a proof, asking the first group's leader if necessary, or the error for the client. */
  *prove(write: Claim): Task<Once | Result> {
    const local = this.proveLocally(write);
    if (local !== null) return local;
    const { session, number, owner = '' } = write;
    const nowMs = this.#clock.monotonicMs();
    const result = yield* call(this.#first, { type: 'session-touch', session, owner });
    // The write itself was not sent, whatever became of the renewal.
    if (result.type === 'error' && result.code === 'unknown')
      return { ...result, code: 'unavailable', message: 'no leader' };
    if (result.type !== 'count') return result;
    this.#remember(session, nowMs);
    return { session, number, openIndex: result.count };
  }

  /** The session's next write must ask the leader. */
  doubt(session: number): void {
    this.#remember(session, null);
  }

  /** Whether the session has certainly ended, as of the applied index of this node's replica. */
  hasEnded(session: number): boolean {
    return session <= this.#first.store.appliedIndex && this.#read(session) === 'not-open';
  }

  #read(session: number): SessionRecord | 'not-open' | 'unreadable' {
    const { replica, stateMachine } = this.#first;
    if (replica.isStopped || replica.isInstalling || replica.maintenance.refusal !== null)
      return 'unreadable';
    try {
      return stateMachine.session(session) ?? 'not-open';
    } catch (error) {
      if (error instanceof CorruptionError) stateMachine.onDamage(error);
      else if (!(error instanceof DiskError)) throw error;
      return 'unreadable';
    }
  }

  #remember(session: number, atMs: number | null): void {
    if (this.#renewedAtMs.size >= REMEMBERED_MAX) this.#renewedAtMs.clear();
    this.#renewedAtMs.set(session, atMs);
  }
}
