/** Paces writes to a few KiB per event-loop turn, and stalls them while the memtables or the disk are full. */

import { rarely } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Clock } from '../io/clock.ts';
import type { Log } from '../log/log.ts';
import type { Store } from '../lsm/store.ts';
import type { StoreReserve } from './store_reserve.ts';

/** How many bytes may be written per event-loop turn. Without a limit, buffered writes could starve the event loop. */
const TURN_BYTES = size('embedded-turn-bytes', 8 * 1024, 256);
/** The delay between groups of writes while compaction is behind, like LevelDB's write slowdown. */
const SLOW_TURN_MS = 1;

export class WritePace {
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #log: Log;
  readonly #reserve: StoreReserve;
  readonly #onTurn: () => void;
  /** Bytes written in this event-loop turn. While the count is positive, a task that resets it is scheduled. */
  #turnBytes = 0;
  /** The number of write stalls, their total duration, and the start of the current one. */
  #stalls = 0;
  #stalledMs = 0;
  #stalledSinceMs: number | null = null;

  /** @param onTurn Called at the start of each turn, when queued writes may continue. */
  constructor(clock: Clock, store: Store, log: Log, reserve: StoreReserve, onTurn: () => void) {
    this.#reserve = reserve;
    this.#clock = clock;
    this.#store = store;
    this.#log = log;
    this.#onTurn = onTurn;
  }

  /** Whether another write may execute now. */
  get mayWrite(): boolean {
    return this.#turnBytes < TURN_BYTES.value && this.#hasRoom;
  }

  get #hasRoom(): boolean {
    return this.#store.writable && this.#log.outOfSpace === null && !this.#reserve.isAwaited;
  }

  /** Counts an executed write against this turn's limit. */
  countBytes(bytes: number): void {
    if (this.#turnBytes === 0) this.#planNextTurn();
    this.#turnBytes += bytes;
  }

  /** Called when a write is queued. Waiting for memory or disk space starts a stall; waiting for the next turn does not. */
  onWait(): void {
    if (this.#stalledSinceMs !== null || this.#hasRoom) return;
    this.#stalls++;
    this.#stalledSinceMs = this.#clock.monotonicMs();
  }

  /** Ends the stall if the store has room again. */
  onResume(): void {
    if (this.#stalledSinceMs === null || !this.#hasRoom) return;
    this.#stalledMs += this.#clock.monotonicMs() - this.#stalledSinceMs;
    this.#stalledSinceMs = null;
  }

  statistics(): { readonly stalls: number; readonly stalledMs: number } {
    const now = this.#stalledSinceMs === null ? 0 : this.#clock.monotonicMs() - this.#stalledSinceMs;
    return { stalls: this.#stalls, stalledMs: this.#stalledMs + now };
  }

  /** Schedules the next turn, delayed while compaction is behind. */
  #planNextTurn(): void {
    const begin = (): void => {
      this.#turnBytes = 0;
      this.#onTurn();
    };
    if (this.#store.pressure === 'slow') {
      rarely('writes of an embedded store are slowed');
      this.#clock.after(SLOW_TURN_MS, begin);
    } else this.#clock.later(begin);
  }
}
