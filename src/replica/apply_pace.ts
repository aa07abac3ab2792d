/**
 * Lets a follower that nobody reads apply its entries in runs. A turn that only stores or acknowledges entries then ends after its
 * flush. The code and data for applying leave the processor's caches between two turns, so one run costs far less than many short ones.
 *
 * A run begins at the latest with the next heartbeat, which is also when a follower learns of an idle leader's last commit.
 */
import { size } from '../base/sizes.ts';
import type { Entry } from '../log/entry.ts';

/** Keeps a run short, because the next append waits for it. */
const RUN_BYTES = size('apply-run-bytes', 32 * 1024, 512);
const ENTRY_OVERHEAD_BYTES = 128;
/** For this long after a read, each entry is applied as soon as possible. Feeds and tracking read at least as often. */
const READ_MS = 2000;

export class ApplyPace {
  readonly #waitMsMax: number;
  /** The size of the entries that have arrived since the last run. */
  #bytes = 0;
  #dueAtMs = Number.NEGATIVE_INFINITY;
  #wasRead = false;
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(waitMsMax: number) {
    this.#waitMsMax = waitMsMax;
  }

  onAppend(entries: readonly Entry[]): void {
    for (let at = 0; at < entries.length && this.#bytes < RUN_BYTES.value; at++)
      this.#bytes += ENTRY_OVERHEAD_BYTES + entries[at].payload.length;
  }

  onRead(): void {
    this.#wasRead = true;
  }

  /** The next turn must not wait. */
  hurry(): void {
    this.#dueAtMs = Number.NEGATIVE_INFINITY;
  }

  mayWait(nowMs: number): boolean {
    return nowMs < this.#dueAtMs && this.#bytes < RUN_BYTES.value && !this.#wasRead;
  }

  onRun(nowMs: number): void {
    if (this.#wasRead) this.#readAtMs = nowMs;
    this.#wasRead = false;
    this.#bytes = 0;
    this.#dueAtMs = nowMs < this.#readAtMs + READ_MS ? nowMs : nowMs + this.#waitMsMax;
  }
}
