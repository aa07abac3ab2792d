/**
 * A version is the immutable set of tables at one moment, as runs, newest first. It is reference-counted, because open
 * iterators still need the tables that a compaction has replaced.
 *
 * A run is a sorted list of disjoint tables. Level 0 has any number of runs, and a higher run number is newer. Each deeper
 * level is one run, older than all levels above it. A newer run always has the newer version of a key.
 *
 * Value tables stand apart from the levels. Each is a run of its own, whose number is the table's id.
 */
import { assert } from '../base/assert.ts';
import { commonPrefixLength, compareAfterPrefix, compareBytes } from '../codec/bytes.ts';
import { VALUE_LEVEL } from './manifest.ts';
import { firstEndingAfter, type Table } from './table.ts';

export class Run {
  readonly level: number;
  /** Orders the runs of level 0: higher is newer. */
  readonly number: number;
  /** Ascending; never empty. */
  readonly tables: readonly Table[];
  readonly sizeBytes: number;
  /** Length of the prefix common to all keys of the run. */
  readonly #share: number;

  constructor(level: number, number: number, tables: readonly Table[]) {
    assert(tables.length > 0, 'a run holds tables', { level, number });
    this.level = level;
    this.number = number;
    this.tables = tables;
    let bytes = 0;
    for (let at = 0; at < tables.length; at++) {
      bytes += tables[at].sizeBytes;
      if (at > 0 && compareBytes(tables[at - 1].end, tables[at].low) > 0) {
        assert(false, 'tables of a run do not overlap', { level, table: tables[at].number });
      }
    }
    this.sizeBytes = bytes;
    this.#share = commonPrefixLength(tables[0].low, tables[tables.length - 1].end);
  }

  /** The only table that can hold the key, or null. */
  tableFor(key: Uint8Array): Table | null {
    const { tables } = this;
    // The Bloom filter rejects a key faster than two comparisons would.
    if (tables.length === 1 && tables[0].damage === null) return tables[0];
    const share = this.#share;
    if (commonPrefixLength(tables[0].low, key) < share) return null;
    let low = 0;
    let high = tables.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareAfterPrefix(tables[middle].end, key, share) <= 0) low = middle + 1;
      else high = middle;
    }
    return low < tables.length && compareAfterPrefix(tables[low].low, key, share) <= 0 ? tables[low] : null;
  }

  /** The tables that overlap `[low, end)`. A null bound is open. */
  overlapping(low: Uint8Array | null, end: Uint8Array | null): Table[] {
    const found: Table[] = [];
    for (let at = low === null ? 0 : firstEndingAfter(this.tables, low); at < this.tables.length; at++) {
      const table = this.tables[at];
      if (end !== null && compareBytes(table.low, end) >= 0) break;
      found.push(table);
    }
    return found;
  }
}

export interface PlacedTable {
  readonly level: number;
  readonly run: number;
  readonly table: Table;
}

export class Version {
  /** Newest first. */
  readonly runs: readonly Run[];
  /** By ascending id. */
  readonly valueRuns: readonly Run[];
  readonly valueTables: readonly Table[];
  #holders = 1;

  /** The creator holds the first reference. */
  constructor(runs: readonly Run[]) {
    this.runs = runs.filter(({ level }) => level !== VALUE_LEVEL);
    this.valueRuns = runs.filter(({ level }) => level === VALUE_LEVEL).sort((a, b) => a.number - b.number);
    this.valueTables = this.valueRuns.map(({ tables }) => tables[0]);
    for (const run of runs) for (const table of run.tables) table.hold();
  }

  /** @param valueRuns Value tables besides `placed`. Their runs are reused, since a store may have thousands. */
  static of(placed: readonly PlacedTable[], valueRuns: readonly Run[] = []): Version {
    const groups = new Map<string, PlacedTable[]>();
    for (const one of placed) {
      const name = one.level === 0 || one.level === VALUE_LEVEL ? `${one.level} ${one.run}` : `${one.level}`;
      const group = groups.get(name);
      if (group === undefined) groups.set(name, [one]);
      else group.push(one);
    }
    const runs = [...groups.values()].map((group) => {
      const tables = group.map(({ table }) => table).sort((a, b) => compareBytes(a.low, b.low));
      return new Run(group[0].level, group[0].run, tables);
    });
    return new Version([...valueRuns, ...runs.sort((a, b) => a.level - b.level || b.number - a.number)]);
  }

  /** The runs of keys, then the value tables. */
  get allRuns(): Run[] {
    return [...this.runs, ...this.valueRuns];
  }

  get sizeBytes(): number {
    return this.allRuns.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** The table that has inherited the values of this id: the one with the highest id that is not above it. */
  valueTableOf(valueId: number): Table | null {
    const runs = this.valueRuns;
    let low = 0;
    let high = runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (runs[middle].number <= valueId) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? null : runs[low - 1].tables[0];
  }

  placed(runs: readonly Run[] = this.allRuns): PlacedTable[] {
    return runs.flatMap(({ level, number, tables }) =>
      tables.map((table) => ({ level, run: number, table })),
    );
  }

  get quarantined(): readonly Table[] {
    return this.#allTables.filter(({ damage }) => damage !== null);
  }

  get #allTables(): Table[] {
    return [...this.runs.flatMap(({ tables }) => tables), ...this.valueTables];
  }

  hold(): this {
    assert(this.#holders > 0, 'a released version is not held again');
    this.#holders++;
    return this;
  }

  release(): void {
    this.#holders--;
    assert(this.#holders >= 0, 'a version is released as often as it was held');
    if (this.#holders > 0) return;
    for (const table of this.#allTables) table.release();
  }
}
