import type { Index } from '../log/entry.ts';
import type { RecordChecks } from './block_reader.ts';
import { RecordKind, type TwoWayCursor } from './record.ts';
import { firstEndingAfter } from './table.ts';
import { TableCursor } from './table_cursor.ts';
import type { TableReader } from './table_reader.ts';
import type { ValuePlace } from './value_place.ts';

const EMPTY = new Uint8Array(0);

export interface ReadableTable {
  readonly end: Uint8Array;
  readonly reader: TableReader;
}

export class RunCursor implements TwoWayCursor {
  readonly #tables: readonly ReadableTable[];
  readonly #checks: RecordChecks;
  #at = 0;
  #cursor: TableCursor | null = null;

  constructor(tables: readonly ReadableTable[], checks: RecordChecks) {
    this.#tables = tables;
    this.#checks = checks;
  }

  get isValid(): boolean {
    return this.#cursor?.isValid ?? false;
  }

  get key(): Uint8Array {
    return this.#cursor?.key ?? EMPTY;
  }

  get sequence(): Index {
    return this.#cursor?.sequence ?? 0;
  }

  get kind(): RecordKind {
    return this.#cursor?.kind ?? RecordKind.Put;
  }

  get value(): Uint8Array {
    return this.#cursor?.value ?? EMPTY;
  }

  get crc(): number {
    return this.#cursor?.crc ?? 0;
  }

  verify(): void {
    this.#cursor?.verify();
  }

  placeValue(place: ValuePlace): void {
    this.#cursor?.placeValue(place);
  }

  next(): void {
    this.#cursor?.next();
    this.#skipExhausted();
  }

  seekToFirst(): void {
    this.#open(0)?.seekToFirst();
    this.#skipExhausted();
  }

  seek(key: Uint8Array): void {
    this.#open(firstEndingAfter(this.#tables, key))?.seek(key);
    this.#skipExhausted();
  }

  seekToLast(): void {
    this.#open(this.#tables.length - 1)?.seekToLast();
    this.#skipExhaustedBackwards();
  }

  seekBelow(key: Uint8Array): void {
    const at = Math.min(firstEndingAfter(this.#tables, key), this.#tables.length - 1);
    this.#open(at)?.seekBelow(key);
    this.#skipExhaustedBackwards();
  }

  previous(): void {
    this.#cursor?.previous();
    this.#skipExhaustedBackwards();
  }

  /** Advances past exhausted tables, and past tables that hold only range tombstones. */
  #skipExhausted(): void {
    while (this.#cursor !== null && !this.#cursor.isValid) this.#open(this.#at + 1)?.seekToFirst();
  }

  #skipExhaustedBackwards(): void {
    while (this.#cursor !== null && !this.#cursor.isValid) this.#open(this.#at - 1)?.seekToLast();
  }

  #open(at: number): TableCursor | null {
    if (at === this.#at && this.#cursor !== null) return this.#cursor;
    const table = this.#tables[at];
    this.#at = at;
    this.#cursor = table === undefined ? null : new TableCursor(table.reader, this.#checks);
    return this.#cursor;
  }
}
