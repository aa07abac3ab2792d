/**
 * FEED ... WAIT: repeats the read from the last position until it finds a change or the time is up. It reads again when this
 * node has applied an entry, and at least once a second, so an idle group gets few reads.
 */
import type { Clock, Timer } from '../../io/clock.ts';
import type { LongRead } from '../../kv/request.ts';
import type { Result } from '../../kv/result.ts';
import type { Requester } from '../routing/router_job.ts';
import type { ClientState } from './client_state.ts';

/** Interval between checks of the applied index. */
const POLL_MS = 20;
/** A waiting feed is read again at least this often, because a lagging or partitioned node sees no new entries. */
const REREAD_MS = 1000;

type Feed = Extract<LongRead, { type: 'feed' }>;

interface FeedWait {
  readonly client: ClientState;
  readonly deadlineMs: number;
  readonly isEnding: () => boolean;
  readonly done: (results: readonly Result[]) => void;
}

export class FeedWaits {
  readonly #clock: Clock;
  readonly #sleeping = new Map<ClientState, { readonly timer: Timer; readonly poll: () => void }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param requester Null for a repeated read, whose wait for a leader starts now. */
  start(request: Feed, wait: FeedWait, requester: Requester | null = wait.client.wait): void {
    const clock = this.#clock;
    const { client, deadlineMs } = wait;
    const { router, store } = client.group;
    const { appliedIndex } = store;
    const onResults = (results: readonly Result[]): void => {
      const since = revisionOfEmptyFeed(results[0]);
      if (since === null || clock.monotonicMs() >= deadlineMs || wait.isEnding()) {
        wait.done(results);
        return;
      }
      const rereadAtMs = Math.min(deadlineMs, clock.monotonicMs() + REREAD_MS);
      const poll = (): void => {
        this.cancel(client);
        const isDue = store.appliedIndex > appliedIndex || clock.monotonicMs() >= rereadAtMs;
        if (isDue || router.isStopped) this.start({ ...request, since }, wait, null);
        else this.#sleeping.set(client, { timer: clock.after(POLL_MS, poll), poll });
      };
      this.#sleeping.set(client, { timer: clock.after(POLL_MS, poll), poll });
    };
    router.route([request], onResults, 'nearest', requester);
  }

  cancel(client: ClientState): void {
    this.#sleeping.get(client)?.timer.cancel();
    this.#sleeping.delete(client);
  }

  /** Call this after the routers have stopped: every waiting feed then gets their refusal. */
  stop(): void {
    for (const { poll } of [...this.#sleeping.values()]) poll();
  }
}

/** Returns the revision that an empty feed has reached, or null if the result has changes or is an error. */
function revisionOfEmptyFeed(result: Result): number | null {
  if (result.type !== 'list') return null;
  const [through, changes] = result.items;
  if (through?.type !== 'count' || changes?.type !== 'list') return null;
  return changes.items.length === 0 ? through.count : null;
}
