/**
 * Iterates over the records of a run's tables. It works on verified copies of the blocks, so it can be kept across turns.
 * A step into a neighbouring block reuses the reader and one buffer, which ends the views of the block before.
 */
import { slabBytes } from '../codec/slab.ts';
import type { Index } from '../log/entry.ts';
import type { BlockReader, RecordChecks } from './block_reader.ts';
import { type Direction, RecordKind, type TwoWayCursor } from './record.ts';
import { firstEndingAfter } from './table.ts';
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
  /** The current table, and the block in it. */
  #at = 0;
  #block = 0;
  /** Null beyond either end of the run. */
  #reader: BlockReader | null = null;
  /** Whether the current table has several versions of some key. */
  #hasVersions = false;
  #buffer: Uint8Array = EMPTY;
  shared = 0;

  constructor(tables: readonly ReadableTable[], checks: RecordChecks) {
    this.#tables = tables;
    this.#checks = checks;
  }

  get isValid(): boolean {
    return this.#reader !== null;
  }

  get key(): Uint8Array {
    return this.#reader?.key ?? EMPTY;
  }

  get sequence(): Index {
    return this.#reader?.sequence ?? 0;
  }

  get kind(): RecordKind {
    return this.#reader?.kind ?? RecordKind.Put;
  }

  get value(): Uint8Array {
    return this.#reader?.value ?? EMPTY;
  }

  get crc(): number {
    return this.#reader?.crc ?? 0;
  }

  verify(): void {
    this.#reader?.verify();
  }

  placeValue(place: ValuePlace): void {
    this.#reader?.placeValue(place);
  }

  next(): void {
    const reader = this.#reader;
    if (reader === null) return;
    reader.next();
    this.shared = reader.isValid ? reader.shared : 0;
    if (!reader.isValid) this.#leaveBlock(1);
  }

  previous(): void {
    if (this.#hasVersions) this.#toNewest();
    const reader = this.#reader;
    if (reader === null) return;
    this.shared = reader.shared;
    reader.previous();
    if (!reader.isValid) this.#leaveBlock(-1);
    if (this.#hasVersions) this.#toNewest();
  }

  seekToFirst(): void {
    this.#open(0, 0, 1)?.seekToFirst();
    this.#leaveBlock(1);
  }

  seek(key: Uint8Array): void {
    const at = firstEndingAfter(this.#tables, key);
    this.#open(at, this.#tables[at]?.reader.blockFor(key) ?? 0, 1)?.seek(key);
    this.#leaveBlock(1);
  }

  seekToLast(): void {
    const at = this.#tables.length - 1;
    this.#open(at, this.#lastBlockOf(at), -1)?.seekToLast();
    this.#leaveBlock(-1);
    if (this.#hasVersions) this.#toNewest();
  }

  seekBelow(key: Uint8Array): void {
    const at = Math.min(firstEndingAfter(this.#tables, key), this.#tables.length - 1);
    const block = Math.min(this.#tables[at]?.reader.blockFor(key) ?? 0, this.#lastBlockOf(at));
    this.#open(at, block, -1)?.seekBelow(key);
    this.#leaveBlock(-1);
    if (this.#hasVersions) this.#toNewest();
  }

  /** Moves to the newest version of the current key. */
  #toNewest(): void {
    if (this.#reader !== null && !this.#reader.followsOtherKey) this.seek(this.key.slice());
  }

  /** If the reader has passed the end of its block, moves to the nearest record in that direction. */
  #leaveBlock(direction: Direction): void {
    while (this.#reader !== null && !this.#reader.isValid) {
      const reader = this.#open(this.#at, this.#block + direction, direction, this.#reader);
      if (direction > 0) reader?.seekToFirst();
      else reader?.seekToLast();
    }
  }

  /**
   * Opens the block, or the nearest one in that direction if its table ends before it. A table that holds only range
   * tombstones has no blocks.
   * @param spare The reader to reuse.
   */
  #open(
    table: number,
    first: number,
    direction: Direction,
    spare: BlockReader | null = null,
  ): BlockReader | null {
    if (this.#reader !== null && this.#at === table && this.#block === first) return this.#reader;
    this.#reader = null;
    let at = table;
    let block = first;
    while (block < 0 || block > this.#lastBlockOf(at)) {
      at += direction;
      if (at < 0 || at >= this.#tables.length) return null;
      block = direction > 0 ? 0 : this.#lastBlockOf(at);
    }
    const { reader } = this.#tables[at];
    const bytes = reader.bytesOf(block);
    if (spare !== null) {
      if (this.#buffer.length < bytes) this.#buffer = slabBytes(bytes + (bytes >>> 3));
      reader.loadBlock(block, spare, this.#buffer);
    }
    this.#reader = spare ?? reader.copyBlock(block, this.#checks, slabBytes(bytes));
    this.#at = at;
    this.#block = block;
    this.#hasVersions = reader.properties.superseded > 0;
    return this.#reader;
  }

  /** -1 if the table has no blocks, or if there is no such table. */
  #lastBlockOf(at: number): number {
    return (this.#tables[at]?.reader.blocks ?? 0) - 1;
  }
}
