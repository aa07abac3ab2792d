/**
 * Iterates over a table's records. It works on verified copies of the blocks, so it can be kept across turns. Forwards it
 * reuses one buffer, so views expire when it moves to the next block. Backwards each block gets its own buffer, because a
 * reverse iterator returns a value after moving its cursors.
 */
import { slabBytes } from '../codec/slab.ts';
import type { Index } from '../log/entry.ts';
import type { BlockReader, RecordChecks } from './block_reader.ts';
import { RecordKind, type TwoWayCursor } from './record.ts';
import type { TableReader } from './table_reader.ts';
import type { ValuePlace } from './value_place.ts';

const EMPTY = new Uint8Array(0);

export class TableCursor implements TwoWayCursor {
  readonly #table: TableReader;
  readonly #checks: RecordChecks;
  #block = 0;
  #reader: BlockReader | null = null;
  /** The buffer reused for forward iteration. */
  #buffer: Uint8Array | null = null;
  #isForward = true;

  constructor(table: TableReader, checks: RecordChecks) {
    this.#table = table;
    this.#checks = checks;
  }

  get isValid(): boolean {
    return this.#reader?.isValid ?? false;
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
    if (this.#reader === null) return;
    this.#reader.next();
    if (!this.#reader.isValid && this.#block + 1 < this.#table.blocks)
      this.#openNext(this.#block + 1).seekToFirst();
  }

  seekToFirst(): void {
    if (this.#table.blocks > 0) this.#open(0).seekToFirst();
    else this.#reader = null;
  }

  seek(key: Uint8Array): void {
    const block = this.#table.blockFor(key);
    if (block < this.#table.blocks) this.#open(block).seek(key);
    else this.#reader = null;
  }

  seekToLast(): void {
    this.#isForward = false;
    this.#reader = null;
    if (this.#table.blocks === 0) return;
    this.#open(this.#table.blocks - 1).seekToLast();
    this.#toNewest();
  }

  seekBelow(key: Uint8Array): void {
    this.#isForward = false;
    const block = this.#table.blockFor(key);
    if (block === this.#table.blocks) {
      this.seekToLast();
      return;
    }
    this.#open(block).seekBelow(key);
    this.#leaveEmptyBlock();
    this.#toNewest();
  }

  previous(): void {
    this.#previousRecord();
    this.#toNewest();
  }

  /** Moves to the newest version of the current key. Nothing to do if the table has only one version per key. */
  #toNewest(): void {
    if (this.#table.properties.superseded === 0 || !this.isValid) return;
    const key = this.key.slice();
    while (this.#reader?.isAt(key)) this.#previousRecord();
    if (!this.isValid) this.seekToFirst();
    else this.next();
  }

  #previousRecord(): void {
    this.#reader?.previous();
    this.#leaveEmptyBlock();
  }

  /** After stepping back past a block's first record, moves to the last record of the previous block. */
  #leaveEmptyBlock(): void {
    if (this.#reader === null || this.#reader.isValid) return;
    if (this.#block === 0) this.#reader = null;
    else this.#open(this.#block - 1).seekToLast();
  }

  #openNext(block: number): BlockReader {
    if (!this.#isForward) return this.#open(block);
    const bytes = this.#table.bytesOf(block);
    if (this.#buffer === null || this.#buffer.length < bytes) this.#buffer = slabBytes(bytes + (bytes >>> 3));
    const reader = this.#table.copyBlock(block, this.#checks, this.#buffer);
    this.#block = block;
    this.#reader = reader;
    return reader;
  }

  #open(block: number): BlockReader {
    if (this.#reader !== null && this.#block === block) return this.#reader;
    const reader = this.#table.copyBlock(block, this.#checks, slabBytes(this.#table.bytesOf(block)));
    this.#block = block;
    this.#reader = reader;
    return reader;
  }
}
