/**
 * Reads all tables again and again at a set rate, to find bit rot while another replica may still have a good copy. It verifies
 * every block and record, and also the on-disk copies of filter, index, range tombstones, properties and footer.
 *
 * A pass visits the tables in order of their numbers. It pins none of them, and skips those that have been deleted
 * meanwhile.
 */

import { CorruptionError, toError } from '../base/errors.ts';
import { size } from '../base/sizes.ts';
import type { Timer } from '../io/clock.ts';
import type { BackgroundHost } from './background_host.ts';
import type { StoreSettings } from './store_options.ts';
import type { Table } from './table.ts';
import type { TableSet } from './table_set.ts';
import type { Version } from './version.ts';

const TICK_MS = 100;
/** The scrubber rests after a pass until its average rate has fallen to this, or a small store would reread the same blocks all the time. */
const RESTED_BYTES_PER_MS = 256;
/** Passes still begin between five seconds and ten minutes apart, so a large store is read without a rest. */
const PASS_MS_MIN = size('scrub-pass-ms', 5000, 0);
const PASS_MS_MAX = 600_000;

export class Scrubber {
  readonly #options: StoreSettings;
  readonly #tables: TableSet;
  readonly #host: BackgroundHost;
  #timer: Timer;
  #lastMs: number;
  /** How many more bytes the rate limit allows. Negative if the last block was larger than what was left. */
  #budget = 0;
  #passBeganMs = 0;
  #bytesBeforePass = 0;
  #table = 0;
  #block = 0;
  /** Caches the current table while the version is unchanged. */
  #current: Table | null = null;
  #version: Version | null = null;
  readonly #damaged = new Set<number>();
  bytes = 0;
  passes = 0;

  constructor(options: StoreSettings, tables: TableSet, host: BackgroundHost) {
    this.#tables = tables;
    this.#host = host;
    this.#options = options;
    this.#lastMs = options.clock.monotonicMs();
    this.#timer = options.clock.after(TICK_MS, this.#tick);
  }

  stop(): void {
    this.#timer.cancel();
  }

  readonly #tick = (): void => {
    const { clock, scrubBytesPerSecond: bytesPerSecond } = this.#options;
    const nowMs = clock.monotonicMs();
    // Do not catch up after a pause, which would cause a burst of reads.
    const elapsedMs = Math.min(nowMs - this.#lastMs, 2 * TICK_MS);
    this.#lastMs = nowMs;
    this.#budget = Math.min(this.#budget, 0) + (elapsedMs * bytesPerSecond) / 1000;
    if (this.#table === 0) {
      this.#passBeganMs = nowMs;
      this.#bytesBeforePass = this.bytes;
    }
    const { passes } = this;
    while (this.#budget > 0 && this.#step()) {}
    const restMs = this.passes > passes ? this.#restMs(nowMs) : 0;
    this.#timer = clock.after(Math.max(TICK_MS, restMs), this.#tick);
  };

  #restMs(nowMs: number): number {
    const restedMs = (this.bytes - this.#bytesBeforePass) / RESTED_BYTES_PER_MS;
    return this.#passBeganMs + Math.min(Math.max(restedMs, PASS_MS_MIN.value), PASS_MS_MAX) - nowMs;
  }

  /** Verifies one block, or the sections after a table's blocks. Returns false at the end of a pass. */
  #step(): boolean {
    const table = this.#currentTable();
    if (table === null) {
      // A pass over an empty store does not count.
      if (this.#table > 0) this.passes++;
      this.#table = 0;
      this.#block = 0;
      return false;
    }
    let bytes = 0;
    try {
      const { reader } = table;
      bytes = this.#block < reader.blocks ? reader.verifyRecords(this.#block) : reader.verifySections();
      this.#block++;
      if (this.#block > reader.blocks) this.#skipPast(table);
    } catch (error) {
      this.#skipPast(table);
      if (error instanceof CorruptionError) {
        this.#damaged.add(table.number);
        this.#host.onDamage(table, error);
      } else
        this.#options.logger.log('warn', 'table-not-scrubbed', {
          path: table.path,
          why: toError(error).message,
        });
    }
    this.bytes += bytes;
    this.#budget -= bytes;
    return true;
  }

  /** The undamaged table with the lowest number at or after the pass's position. */
  #currentTable(): Table | null {
    const { version } = this.#tables;
    if (version === this.#version && this.#current?.number === this.#table) return this.#current;
    let found: Table | null = null;
    for (const { table } of version.placed()) {
      const { number, damage } = table;
      if (number < this.#table || damage !== null || table.hasDamagedValues || this.#damaged.has(number))
        continue;
      if (found === null || number < found.number) found = table;
    }
    if (found !== null && found.number !== this.#table) {
      this.#table = found.number;
      this.#block = 0;
    }
    this.#version = version;
    this.#current = found;
    return found;
  }

  #skipPast(table: Table): void {
    this.#table = table.number + 1;
    this.#block = 0;
  }
}
