/**
 * Repairs damaged tables by replacing a key range with the records of another replica.
 *
 * The new run is ordered after everything flushed before the request, and before everything flushed later. Compaction pauses
 * until the run is committed, because a merge across that position would break the order.
 */

import { assert } from '../base/assert.ts';
import type { Outcome } from '../base/errors.ts';
import type { Index } from '../log/entry.ts';
import type { BackgroundHost } from './background_host.ts';
import { expiryThatDropsNothing } from './expiry.ts';
import { FixedSequenceCursor } from './live_records.ts';
import type { Cursor } from './record.ts';
import { Retention } from './retention.ts';
import { type Build, SameThreadBuild } from './run_build.ts';
import type { StoreSettings } from './store_options.ts';
import { isWithin, type KeySpan } from './table.ts';
import type { TableSet } from './table_set.ts';

const ANYTHING_BELOW = { mayHold: () => true };

export interface RepairPlace {
  readonly index: Index;
  readonly run: number;
}

export interface RangeRepairHost extends BackgroundHost {
  /** Flushes everything applied so far. Calls `done` at once if there is nothing to flush. */
  flushApplied(done: (error: Error | null) => void): void;
  resumeCompactions(): void;
}

export class RangeRepair {
  readonly #settings: StoreSettings;
  readonly #tables: TableSet;
  readonly #host: RangeRepairHost;
  #isBegun = false;
  #begun = 0;
  #build: Build | null = null;
  /** New runs that are not durable yet. A cancelled repair's may still wait when the next one is built. */
  #pendingRuns = 0;

  constructor(settings: StoreSettings, tables: TableSet, host: RangeRepairHost) {
    this.#settings = settings;
    this.#tables = tables;
    this.#host = host;
  }

  /** True while a repair runs. Compaction must stay paused. */
  get isActive(): boolean {
    return this.#isBegun || this.isCommitted;
  }

  /** True while the new run is being written to the manifest. */
  get isCommitted(): boolean {
    return this.#pendingRuns > 0;
  }

  /** @param index The last applied entry. The caller has paused compactions. */
  begin(index: Index, done: (outcome: Outcome<RepairPlace>) => void): void {
    assert(!this.#isBegun, 'one range is repaired at a time', { index });
    this.#isBegun = true;
    const number = ++this.#begun;
    // This callback runs before the next flush starts, so that flush gets a higher run number.
    this.#host.flushApplied((error) => {
      if (error !== null) done({ ok: false, error });
      else if (this.#isBegun && this.#begun === number)
        done({ ok: true, value: { index, run: this.#tables.nextNumber() } });
    });
  }

  replaceRange(
    { low, end }: KeySpan,
    place: RepairPlace,
    records: Cursor,
    done: (error: Error | null) => void,
  ): void {
    const { index, run } = place;
    assert(this.#isBegun && this.#build === null, 'a range is replaced after beginRepair, one at a time', {
      index,
    });
    const retention = new Retention({
      snapshots: [],
      tombstones: [{ gte: low, lt: end, sequence: index }],
      below: ANYTHING_BELOW,
      expiry: expiryThatDropsNothing(this.#settings.expiry),
    });
    const job = { nextNumber: this.#tables.nextNumber, isUrgent: this.#host.isUrgent };
    const input = { records: new FixedSequenceCursor(records, index), retention };
    const build = new SameThreadBuild(this.#settings, job, input, (outcome) => {
      this.#build = null;
      if (!outcome.ok) {
        build.discard();
        done(outcome.error);
        return;
      }
      assert(
        this.#host.snapshots().every((held) => held >= index),
        'no snapshot is older than the repair',
        { index },
      );
      // Keep damaged tables that are newer than the repair. They hold writes that the replica's records lack, and need their
      // own repair.
      const repaired = this.#tables.version.quarantined.filter(
        (table) => table.number < run && isWithin(table.damagedKeys, low, end),
      );
      const removed = repaired.filter((table) => isWithin(table, low, end));
      this.#pendingRuns++;
      this.#tables.change({
        flushedIndex: null,
        built: outcome.value,
        level: 0,
        run,
        removed,
        moved: [],
        onDurable: () => {
          this.#pendingRuns--;
          for (const table of repaired) if (!removed.includes(table)) table.onDamagedValuesDead();
          done(null);
          this.#host.resumeCompactions();
          this.#host.work();
        },
      });
    });
    this.#build = build;
  }

  end(): void {
    if (!this.#isBegun) return;
    this.#isBegun = false;
    this.stop();
    this.#build?.discard();
    this.#build = null;
    this.#host.resumeCompactions();
  }

  stop(): void {
    this.#build?.stop();
  }
}
