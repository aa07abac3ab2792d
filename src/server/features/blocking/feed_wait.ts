/**
 * FEED ... WAIT: repeats the read from the last position until it finds a change or the time is up. It reads again when this
 * node has applied an entry, and at least once a second, so an idle group gets few reads.
 */

import type { Clock, Timer } from '../../../io/clock.ts';
import { itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientState } from '../../clients/client_state.ts';
import {
  type Feed,
  type FeedPlace,
  placeAfter,
  progressOf,
  rereadMsOf,
} from '../../cluster/feed_progress.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Shards } from '../../cluster/shards.ts';

/** Interval between checks of the applied index. */
const POLL_MS = 20;

interface FeedWait {
  readonly client: ClientState;
  readonly deadlineMs: number;
  readonly isEnding: () => boolean;
  readonly done: (results: readonly Result[]) => void;
}

export class FeedWaits {
  readonly #clock: Clock;
  readonly #shards: Shards;
  readonly #sleeping = new Map<ClientState, { readonly timer: Timer; readonly poll: () => void }>();

  constructor(clock: Clock, shards: Shards) {
    this.#shards = shards;
    this.#clock = clock;
  }

  start(request: Feed, wait: FeedWait, requester: Requester = wait.client.wait): void {
    const clock = this.#clock;
    const { client, deadlineMs } = wait;
    const { router } = this.#shards.first;
    const progress = progressOf(this.#shards);
    const onResults = (results: readonly Result[]): void => {
      const place = placeOfEmptyFeed(results[0]);
      if (place === null || clock.monotonicMs() >= deadlineMs || wait.isEnding()) {
        wait.done(results);
        return;
      }
      const rereadAtMs = Math.min(deadlineMs, clock.monotonicMs() + rereadMsOf(this.#shards.map));
      const poll = (): void => {
        this.cancel(client);
        const isDue = progressOf(this.#shards) !== progress || clock.monotonicMs() >= rereadAtMs;
        // The wait for a leader starts anew with each read.
        if (isDue || router.isStopped)
          this.start({ ...request, ...place }, wait, {
            waitingSinceMs: clock.monotonicMs(),
            hasGivenUp: false,
          });
        else this.#sleeping.set(client, { timer: clock.after(POLL_MS, poll), poll });
      };
      this.#sleeping.set(client, { timer: clock.after(POLL_MS, poll), poll });
    };
    client.route([request], onResults, requester);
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

/** Null if the result has changes or is an error. */
function placeOfEmptyFeed(result: Result): FeedPlace | null {
  const changes = itemsOf(result)[1];
  return changes?.type === 'list' && changes.items.length === 0 ? placeAfter(result) : null;
}
