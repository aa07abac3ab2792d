/**
 * Chooses the value tables to rewrite without their dead values.
 *
 * The new table inherits the id of the old one, so no reference changes. Tables with adjacent ids can be joined, since a
 * reference belongs to the highest id that is not above its own. TerarkDB collects its values in a similar way; WiscKey
 * and RocksDB rewrite the keys.
 *
 * The dead share of each table is sampled in rotation, a few tables after each flush. An idle store has no flushes, and relies
 * on `reclaimer.ts`.
 */
import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Timer } from '../io/clock.ts';
import type { BackgroundHost } from './background_host.ts';
import type { Compaction } from './compaction.ts';
import { VALUE_LEVEL } from './manifest.ts';
import type { StoreSettings } from './store_options.ts';
import type { Table } from './table.ts';
import type { TableSet } from './table_set.ts';
import { isValueLive } from './value_liveness.ts';

/** A table is rewritten at this dead share. Uniform overwrites then write each value 1.25 times, and take twice its space. */
const DEAD_SHARE = 0.8;
/** Above this dead share of all value tables, the deadest one is rewritten in any case. */
const TOTAL_DEAD_SHARE = 0.6;
/** Neighbours are joined while they hold less than this part of `tableBytes`, which bounds the number of files. */
const JOINED_PART = size('joined-value-tables-part', 16, 1);
const JOINED_TABLES_MAX = 16;
const SAMPLES = 32;
const SAMPLED_TABLES_PER_FLUSH = 8;
const LOOKUPS_PER_STEP = size('value-lookups-per-step', 64, 1);

/** @param tables Value tables with adjacent ids, ascending. */
export function collectionOf(tables: readonly Table[]): Compaction {
  const run = tables[0].reader.properties.valueId;
  return { inputs: [tables], level: VALUE_LEVEL, run, below: [], kind: 'values' };
}

export class ValueCollector {
  readonly #settings: StoreSettings;
  readonly #tables: TableSet;
  readonly #host: BackgroundHost;
  #timer: Timer | null = null;
  /** How many more tables to sample, and the id of the last one. */
  #unsampled = 0;
  #lastId = 0;

  constructor(settings: StoreSettings, tables: TableSet, host: BackgroundHost) {
    this.#settings = settings;
    this.#tables = tables;
    this.#host = host;
  }

  onFlushed(): void {
    const count = this.#tables.version.valueRuns.length;
    this.#unsampled = Math.min(count, this.#unsampled + SAMPLED_TABLES_PER_FLUSH);
    if (this.#unsampled > 0) this.#timer ??= this.#settings.clock.after(0, this.#sampleNext);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** @param joining `forbidden` while a flush runs: its new table may get an id between two existing ones. */
  nextJob(joining: 'allowed' | 'forbidden'): Compaction | null {
    const { valueTables: tables } = this.#tables.version;
    const due = this.#mostWasteful(tables.filter(({ damage }) => damage === null));
    if (joining === 'forbidden') return due === null ? null : collectionOf([due]);
    const first =
      due === null ? tables.findIndex((_, at) => this.#mayJoin(tables, at, at + 2)) : tables.indexOf(due);
    if (first < 0) return null;
    let end = first + 1;
    while (this.#mayJoin(tables, first, end + 1)) end++;
    if (end - first > 1) sometimes('small value tables are joined');
    return collectionOf(tables.slice(first, end));
  }

  /** Finds the live blocks of each table, in steps. Calls `done` later, unless the returned function stops it. */
  findLive(tables: readonly Table[], done: (blocks: number[][]) => void): () => void {
    const steps = this.#listLive(tables);
    const { clock } = this.#settings;
    const step = (): void => {
      const next = steps.next();
      if (next.done === true) done(next.value);
      else timer = clock.after(0, step);
    };
    let timer = clock.after(0, step);
    return () => timer.cancel();
  }

  *#listLive(tables: readonly Table[]): Generator<void, number[][]> {
    const live = tables.map((): number[] => []);
    for (const [at, table] of tables.entries()) {
      for (let block = 0; block < table.reader.blocks; block++) {
        if (this.#isLive(table, block)) live[at].push(block);
        if ((block + 1) % LOOKUPS_PER_STEP.value === 0) yield;
      }
    }
    return live;
  }

  #isLive(table: Table, block: number): boolean {
    const readers = { version: this.#tables.version, memtables: [], snapshots: this.#host.snapshots() };
    return isValueLive(readers, table, block);
  }

  readonly #sampleNext = (): void => {
    const { valueRuns } = this.#tables.version;
    const run = valueRuns.find(({ number }) => number > this.#lastId) ?? valueRuns[0];
    this.#unsampled = run === undefined ? 0 : this.#unsampled - 1;
    this.#lastId = run?.number ?? 0;
    if (run?.tables[0].damage === null) run.tables[0].deadShare = this.#deadShareOf(run.tables[0]);
    this.#timer = this.#unsampled > 0 ? this.#settings.clock.after(0, this.#sampleNext) : null;
    if (this.#timer === null) this.#host.work();
  };

  /** Always samples the same positions, or one of many estimates would be too high by chance. */
  #deadShareOf(table: Table): number {
    const { reader } = table;
    let [dead, last, isDead] = [0, -1, false];
    for (let sample = 0; sample < SAMPLES; sample++) {
      const block = reader.blockAt(((sample + 0.5) / SAMPLES) * reader.dataBytes);
      if (block !== last) isDead = !this.#isLive(table, block);
      last = block;
      if (isDead) dead++;
    }
    return dead / SAMPLES;
  }

  #mostWasteful(tables: readonly Table[]): Table | null {
    let [deadest, deadBytes, bytes]: [Table | null, number, number] = [null, 0, 0];
    for (const table of tables) {
      if (table.hasDamagedValues) return table;
      if (table.deadShare > (deadest?.deadShare ?? 0)) deadest = table;
      deadBytes += table.deadShare * table.sizeBytes;
      bytes += table.sizeBytes;
    }
    return (deadest?.deadShare ?? 0) >= DEAD_SHARE || deadBytes > TOTAL_DEAD_SHARE * bytes ? deadest : null;
  }

  #mayJoin(tables: readonly Table[], first: number, end: number): boolean {
    if (end > tables.length || end - first > JOINED_TABLES_MAX) return false;
    const joined = tables.slice(first, end);
    const liveBytes = joined.reduce((sum, { sizeBytes, deadShare }) => sum + sizeBytes * (1 - deadShare), 0);
    const isSmall = JOINED_PART.value * liveBytes < this.#settings.tableBytes;
    return isSmall && joined.every(({ damage }) => damage === null);
  }
}
