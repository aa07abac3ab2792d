/**
 * Chooses the value tables to rewrite without their dead values.
 *
 * The new table inherits the id of the old one, so no reference changes. Tables with adjacent ids can be joined, since a
 * reference belongs to the highest id that is not above its own. TerarkDB collects its values in a similar way; WiscKey
 * and RocksDB rewrite the keys.
 *
 * The dead share of each table is sampled in rotation, a few tables after each flush, and all after a start. An
 * idle store has no flushes, and relies on `reclaimer.ts`.
 */
import type { CorruptionError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Timer } from '../io/clock.ts';
import type { BackgroundHost } from './background_host.ts';
import type { Compaction } from './compaction.ts';
import { VALUE_LEVEL } from './manifest.ts';
import type { StoreSettings } from './store_options.ts';
import type { Table } from './table.ts';
import type { TableSet } from './table_set.ts';
import { valueDebtBytes } from './value_debt.ts';
import { isValueLive } from './value_liveness.ts';

/** A table is rewritten at this dead share. Uniform overwrites then write each value 1.25 times, and take twice its space. */
const DEAD_SHARE = 0.8;
/** Neighbours are joined while they hold less than `tableBytes` divided by this, which bounds the number of files. */
const JOIN_BELOW_DIVISOR = size('joined-value-tables-divisor', 16, 1);
const JOB_TABLES_MAX = 16;
const SAMPLES = 32;
const SAMPLED_TABLES_PER_FLUSH = 8;
/** A step of lookups ends at either limit. In the simulator only the count applies. */
const STEP_LOOKUPS = size('value-lookups-per-step', 2048, 1);
const STEP_MS = 2;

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
    this.sampleAll();
  }

  onFlushed(): void {
    this.#sample(SAMPLED_TABLES_PER_FLUSH);
  }

  sampleAll(): void {
    this.#sample(Number.POSITIVE_INFINITY);
  }

  #sample(tables: number): void {
    this.#unsampled = Math.min(this.#tables.version.valueRuns.length, this.#unsampled + tables);
    if (this.#unsampled > 0) this.#timer ??= this.#later(this.#sampleNext);
  }

  /** The timer need not keep the process alive. */
  #later(task: () => void): Timer {
    const { idleClock, clock } = this.#settings;
    return (idleClock ?? clock).after(0, task);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** @param joining `forbidden` while a flush runs: its new table may get an id between two existing ones. */
  nextJob(joining: 'allowed' | 'forbidden'): Compaction | null {
    const { valueTables: tables } = this.#tables.version;
    const intact = tables.filter(({ damage }) => damage === null);
    const dead = intact.filter(({ deadShare }) => deadShare === 1).slice(0, JOB_TABLES_MAX);
    if (dead.length > 1) return { ...collectionOf(dead), kind: 'dead-values' };
    const due = this.#mostWasteful(intact);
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
    let isStopped = false;
    const step = (): void => {
      if (isStopped) return;
      const endMs = clock.monotonicMs() + STEP_MS;
      let next = steps.next();
      for (let n = 1; !next.done && n < STEP_LOOKUPS.value && clock.monotonicMs() < endMs; n++)
        next = steps.next();
      if (next.done) done(next.value);
      else clock.later(step);
    };
    clock.later(step);
    return () => {
      isStopped = true;
    };
  }

  /** Yields after each lookup. It also makes the tables' dead shares exact. */
  *#listLive(tables: readonly Table[]): Generator<void, number[][]> {
    const live = tables.map((): number[] => []);
    for (const [at, table] of tables.entries()) {
      const { reader } = table;
      let liveBytes = 0;
      for (let block = 0; block < reader.blocks; block++) {
        if (this.#isLive(table, block)) {
          live[at].push(block);
          liveBytes += reader.bytesOf(block);
        }
        yield;
      }
      table.deadShare = 1 - liveBytes / reader.dataBytes;
    }
    return live;
  }

  /** Whether the error lies in a value that nobody needs, so that rewriting the table cures it. */
  isAboutDeadValue(table: Table, { offset }: CorruptionError): boolean {
    const reader = table.readerOrNull;
    if (reader === null || reader.properties.valueId === 0 || offset >= reader.dataBytes) return false;
    return !this.#isLive(table, reader.blockAt(offset));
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
    this.#timer = this.#unsampled > 0 ? this.#later(this.#sampleNext) : null;
    if (this.#timer === null || this.#unsampled % SAMPLED_TABLES_PER_FLUSH === 0) this.#host.work();
  };

  /** The positions are always the same. With new ones, a table would be rewritten as soon as one estimate is too high. */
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
    let deadest: Table | null = null;
    for (const table of tables) {
      if (table.hasDamagedValues) return table;
      if (table.deadShare > (deadest?.deadShare ?? 0)) deadest = table;
    }
    return (deadest?.deadShare ?? 0) >= DEAD_SHARE || valueDebtBytes(this.#tables.version) > 0
      ? deadest
      : null;
  }

  #mayJoin(tables: readonly Table[], first: number, end: number): boolean {
    if (end > tables.length || end - first > JOB_TABLES_MAX) return false;
    const joined = tables.slice(first, end);
    const liveBytes = joined.reduce((sum, { sizeBytes, deadShare }) => sum + sizeBytes * (1 - deadShare), 0);
    const isSmall = JOIN_BELOW_DIVISOR.value * liveBytes < this.#settings.tableBytes;
    return isSmall && joined.every(({ damage }) => damage === null);
  }
}
