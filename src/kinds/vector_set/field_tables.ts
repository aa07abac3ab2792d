/**
 * Keeps in memory the attribute fields that filters select, so that a selective filter need not read the whole collection.
 *
 * A search that scans the store fills the table of its fields on the way. Later searches take from it a superset of their
 * matches, and read only those. An element's attributes can change without a new sequence number. Such an element becomes
 * unknown to the table, which proposes it to every search.
 */
import { size } from '../../base/sizes.ts';
import type { Reading } from '../../kv/records/reading.ts';
import type { RowFilter } from '../../vector/filter.ts';
import type { Value } from '../../vector/filter_values.ts';
import type { Steps } from '../../vector/structure.ts';
import { parseJson } from './attributes.ts';

const TABLES_MAX = 4;
const TABLE_BYTES_MAX = size('field-table-bytes', 32 * 1024 * 1024, 256);
/** Longer attributes are not parsed in one step, so their element is unknown. */
const PARSED_BYTES_MAX = size('field-table-parsed-bytes', 256 * 1024, 24);
/** A table is filled anew once this share of its rows, plus a few, was rewritten. */
const REWRITTEN_SHARE = 1 / 64;
const REWRITTEN_SPARE = size('field-table-spare-rewrites', 256, 2);
const WORD_BYTES = 8;
const UNKNOWN_BYTES = 32;
const ROWS_AT_ONCE = size('field-table-rows-at-once', 1024, 2);

/** The tables of one collection, the least recently used first. */
export class FieldTables {
  readonly #tables = new Map<string, FieldTable>();

  get memoryBytes(): number {
    let bytes = 0;
    for (const table of this.#tables.values()) bytes += table.bytes;
    return bytes;
  }

  /** Call it in the turn in which the search pins the store, whose last sequence number is `sequence`. */
  open(filter: RowFilter, sequence: number): FieldRows {
    const name = filter.paths.map((path) => path.join('.')).join();
    const table = this.#tables.get(name) ?? new FieldTable();
    this.#tables.delete(name);
    this.#tables.set(name, table);
    if (this.#tables.size > TABLES_MAX) {
      // Unselective filters leave their tables empty, and must not displace the full ones.
      const names = [...this.#tables].slice(0, -1);
      this.#tables.delete((names.find(([, { bytes }]) => bytes === 0) ?? names[0])[0]);
    }
    table.pinned = sequence;
    return new FieldRows(table, filter);
  }

  /** Call it in the turn in which the write of an element's record becomes visible. */
  onWritten(sequence: number): void {
    for (const [name, table] of this.#tables) {
      if (sequence > table.pinned || table.unknown.has(sequence)) continue;
      table.addUnknown(sequence);
      if (++table.rewritten > REWRITTEN_SHARE * table.pinned + REWRITTEN_SPARE.value)
        this.#tables.delete(name);
    }
  }
}

/** A table only grows, so a search may read it while others fill it. */
class FieldTable {
  /** The elements that have all the fields, ascending, and their rows. */
  readonly sequences: number[] = [];
  readonly values: Value[] = [];
  readonly unknown = new Set<number>();
  /** Elements up to this sequence number are in the table, or match no filter. */
  covered = 0;
  /** The last sequence number that a search may have seen. Later writes up to it are rewrites. */
  pinned = 0;
  rewritten = 0;
  bytes = 0;

  addUnknown(sequence: number): void {
    this.unknown.add(sequence);
    this.bytes += UNKNOWN_BYTES;
  }
}

/** One search's use of a table. Rows added after its start may come from a later state, so it ignores them. */
export class FieldRows {
  readonly covered: number;
  readonly count: number;
  readonly #table: FieldTable;
  readonly #filter: RowFilter;

  constructor(table: FieldTable, filter: RowFilter) {
    this.covered = table.covered;
    this.count = table.sequences.length;
    this.#table = table;
    this.#filter = filter;
  }

  /** Nanoseconds that `matching` takes. */
  get work(): number {
    return this.count * this.#filter.work;
  }

  /** The elements up to `covered` that may match, or null if they are more than `countMax`. */
  *matching(reading: Reading, countMax: number): Steps<number[] | null> {
    const { sequences, values, unknown } = this.#table;
    if (unknown.size > countMax) return null;
    const found: number[] = [];
    for (const sequence of unknown) {
      if (sequence <= this.covered) found.push(sequence);
      if (reading.spend(20)) yield;
    }
    const filter = this.#filter;
    const width = filter.paths.length;
    const atOnce = Math.ceil((ROWS_AT_ONCE.value * 32) / filter.work);
    for (let row = 0; row < this.count && found.length <= countMax;) {
      for (const end = Math.min(this.count, row + atOnce); row < end; row++)
        if (filter.matches(values, row * width)) found.push(sequences[row]);
      if (reading.spend(atOnce * filter.work)) yield;
    }
    return found.length <= countMax ? found : null;
  }

  /**
   * Takes the next element of a scan that began at or before `covered`. Returns false if it surely does not match.
   * @param attributes Null if they are stored elsewhere.
   */
  fill(reading: Reading, sequence: number, attributes: Uint8Array | null): boolean {
    const table = this.#table;
    if (sequence <= table.covered || table.bytes >= TABLE_BYTES_MAX.value) return true;
    table.covered = sequence;
    if (attributes === null || attributes.length > PARSED_BYTES_MAX.value) {
      table.addUnknown(sequence);
      return true;
    }
    const filter = this.#filter;
    const { sequences, values } = table;
    const start = sequences.length * filter.paths.length;
    reading.spend(1000 + 8 * attributes.length + filter.work);
    if (!filter.fillRow(parseJson(attributes), values, start)) return false;
    sequences.push(sequence);
    table.bytes += WORD_BYTES;
    for (let at = start; at < start + filter.paths.length; at++)
      table.bytes += bytesOf(values[at], attributes);
    return filter.matches(values, start);
  }
}

/** An estimate. An array is bounded by the JSON that holds it. */
function bytesOf(value: Value, attributes: Uint8Array): number {
  if (typeof value === 'string') return 3 * WORD_BYTES + 2 * value.length;
  return Array.isArray(value) ? 8 * WORD_BYTES + 4 * attributes.length : WORD_BYTES;
}
