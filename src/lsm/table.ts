/**
 * A table of the store: its manifest entry, its reader and its reference count. A table whose file cannot be opened keeps
 * its position in the store, and reads of its keys get the error.
 */
import { assert } from '../base/assert.ts';
import type { CorruptionError } from '../base/errors.ts';
import { compareBytes } from '../codec/bytes.ts';
import { keyAfter } from './table_format.ts';
import type { TableReader } from './table_reader.ts';

/** The keys `[low, end)`. */
export interface KeySpan {
  readonly low: Uint8Array;
  readonly end: Uint8Array;
}

export interface TableIdentity extends KeySpan {
  readonly number: number;
  readonly path: string;
}

/**
 * Versions hold references to a table. When the last is released the table is closed, and its file is removed if obsolete.
 */
export class Table {
  readonly number: number;
  readonly path: string;
  readonly low: Uint8Array;
  readonly end: Uint8Array;
  readonly #reader: TableReader | null;
  #damage: CorruptionError | null;
  readonly #onUnused: (table: Table) => void;
  #holders = 0;
  /** How often damaged values of this value table have been replaced, or found dead. */
  #repairs = 0;
  /** For a value table, the estimated share of its bytes that is dead. */
  deadShare = 0;

  constructor(
    identity: TableIdentity,
    opened: TableReader | CorruptionError,
    onUnused: (table: Table) => void,
  ) {
    this.number = identity.number;
    this.path = identity.path;
    this.low = identity.low;
    this.end = identity.end;
    this.#reader = opened instanceof Error ? null : opened;
    this.#damage = opened instanceof Error ? opened : null;
    this.#onUnused = onUnused;
  }

  /** @throws CorruptionError when the table could not be opened. */
  get reader(): TableReader {
    if (this.#reader === null) throw this.#damage;
    return this.#reader;
  }

  get readerOrNull(): TableReader | null {
    return this.#reader;
  }

  /** The table's known damage, or null. Compactions skip a damaged table. */
  get damage(): CorruptionError | null {
    return this.#damage;
  }

  quarantine(damage: CorruptionError): void {
    this.#damage ??= damage;
  }

  /**
   * The keys that a repair must fetch. A value table may span the whole store, so its repair begins with one key. Each
   * further repair covers four times as many of its values.
   */
  get damagedKeys(): KeySpan {
    const reader = this.#reader;
    const offset = this.#damage?.offset ?? Number.POSITIVE_INFINITY;
    if (reader === null || reader.properties.valueId === 0 || offset >= reader.dataBytes) return this;
    const first = reader.blockAt(offset);
    const last = Math.min(reader.blocks, first + 4 ** this.#repairs) - 1;
    return { low: reader.keysOf(first).to, end: keyAfter(reader.keysOf(last).to) };
  }

  /** Ends the quarantine of a value table whose damaged values are now dead. */
  onDamagedValuesDead(): void {
    this.#damage = null;
    this.#repairs++;
  }

  /** The table must be rewritten, although no reader needs its damaged values. */
  get hasDamagedValues(): boolean {
    return this.#repairs > 0;
  }

  get sizeBytes(): number {
    return this.#reader?.sizeBytes ?? 0;
  }

  hold(): void {
    this.#holders++;
  }

  release(): void {
    assert(this.#holders > 0, 'a table is released as often as it was held', { table: this.number });
    this.#holders--;
    if (this.#holders === 0) this.#onUnused(this);
  }

  closeReader(): void {
    this.#reader?.close();
  }
}

/** Whether the table lies entirely within `[low, end)`. */
export function isWithin(table: KeySpan, low: Uint8Array, end: Uint8Array): boolean {
  return compareBytes(table.low, low) >= 0 && compareBytes(table.end, end) <= 0;
}

/** Position of the first table that ends after the key, or `tables.length`. The tables must be sorted and disjoint. */
export function firstEndingAfter(tables: readonly Pick<KeySpan, 'end'>[], key: Uint8Array): number {
  let low = 0;
  let high = tables.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(tables[middle].end, key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
