/**
 * The turn that all replicas of a node share, at the end of an event-loop turn. First each replica queues its messages and log
 * records. One flush then sends a bundle to each peer and starts one sync, so the shards of a node also share their round of
 * heartbeats for reads. Then each replica applies entries and answers, while the peers and the disk work.
 */

import { toError } from '../base/errors.ts';
import type { Clock } from '../io/clock.ts';

/** What a turn flushes. The log may wait while all of the turn's replicas gather entries (`raft/gathering.ts`). */
export type Flush = 'messages' | 'messages-and-log';

/** A replica's two parts of a turn. */
export interface TurnTaker {
  readonly beforeFlush: () => Flush;
  readonly afterFlush: () => void;
}

export class Turns {
  readonly #clock: Pick<Clock, 'later'>;
  readonly #flush: (what: Flush) => void;
  readonly #onFailure: (error: Error) => void;
  #next: TurnTaker[] = [];

  /** @param onFailure Must stop all replicas. */
  constructor(clock: Pick<Clock, 'later'>, flush: (what: Flush) => void, onFailure: (error: Error) => void) {
    this.#clock = clock;
    this.#flush = flush;
    this.#onFailure = onFailure;
  }

  /** Call it at most once for each `beforeFlush`. */
  join(taker: TurnTaker): void {
    if (this.#next.push(taker) === 1) this.#clock.later(this.#turn);
  }

  readonly #turn = (): void => {
    const takers = this.#next;
    this.#next = [];
    try {
      let what: Flush = 'messages';
      for (const taker of takers) if (taker.beforeFlush() !== 'messages') what = 'messages-and-log';
      this.#flush(what);
      for (const taker of takers) taker.afterFlush();
    } catch (error) {
      this.#onFailure(toError(error));
    }
  };
}
