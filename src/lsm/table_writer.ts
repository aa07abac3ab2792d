/**
 * Writes a sorted table: records in ascending order of keys, versions of a key from new to old, and range tombstones. See
 * `table_format.ts`.
 */

import { assert } from '../base/assert.ts';
import { settleLayout } from '../base/object_layout.ts';
import { size } from '../base/sizes.ts';
import { equalBytes } from '../codec/bytes.ts';
import { crc32 } from '../codec/crc32.ts';
import { VARINT_BYTES_MAX, writeVarint } from '../codec/varint.ts';
import type { Compression } from '../io/compression.ts';
import type { AppendFile } from '../io/disk.ts';
import type { Index } from '../log/entry.ts';
import { BlockWriter } from './block_writer.ts';
import { FilterBuilder, hashKey } from './bloom_filter.ts';
import { writeUint32 } from './bytes.ts';
import { packBlock } from './packed_block.ts';
import type { RangeTombstone } from './range_tombstones.ts';
import { RecordKind } from './record.ts';
import {
  CRC_BYTES,
  encodeFooter,
  encodeProperties,
  encodeRangeTombstones,
  placeSeed,
  VERSION,
  VERSION_WITHOUT_VALUES,
} from './table_format.ts';

export interface TableWriterOptions {
  readonly blockBytes: number;
  readonly restartInterval: number;
  readonly filterBitsPerKey: number;
  readonly compression: Compression | null;
  /** Set for a value table. */
  readonly valueId?: number;
}

/** The size of one write to the disk: several blocks, or a piece of a large section. */
const WRITE_BYTES = size('table-write-bytes', 64 * 1024, 512);
/** The write buffer starts small, because many tables are small. */
const PENDING_BYTES_MIN = 8 * 1024;
const EMPTY = new Uint8Array(0);

export class TableWriter {
  readonly #file: AppendFile;
  readonly #number: number;
  readonly #options: TableWriterOptions;
  readonly #block: BlockWriter;
  readonly #filter: FilterBuilder;
  #index = new Uint8Array(4096);
  #indexEnd = 0;
  /** Buffered bytes that are not written yet. */
  #pending = new Uint8Array(PENDING_BYTES_MIN);
  #pendingEnd = 0;
  #offset = 0;
  #records = 0;
  #tombstones = 0;
  #superseded = 0;
  #hasReferences = false;
  #blocks = 0;
  #lastSequence: Index = 0;
  #rangeTombstones: readonly RangeTombstone[] = [];
  #minSequence = Number.MAX_SAFE_INTEGER;
  #maxSequence = 0;
  #minKey: Uint8Array = EMPTY;
  #expiring = 0;
  #firstExpiryMs = Number.MAX_SAFE_INTEGER;
  #lastExpiryMs = 0;

  /** @param file Empty; the caller syncs and closes it. */
  constructor(file: AppendFile, number: number, options: TableWriterOptions) {
    this.#file = file;
    this.#number = number;
    this.#options = options;
    this.#block = new BlockWriter(options.restartInterval);
    this.#filter = new FilterBuilder(options.filterBitsPerKey);
  }

  get records(): number {
    return this.#records;
  }

  get sizeBytes(): number {
    return this.#offset + this.#block.sizeBytes;
  }

  /** A copy of the last key added, or empty before the first record. */
  get lastKey(): Uint8Array {
    return this.#block.lastKey;
  }

  /**
   * Copies key and value.
   * @param crc The record's original `recordCrc`. Computed here if absent.
   * @throws DiskError
   */
  add(key: Uint8Array, sequence: Index, kind: RecordKind, value: Uint8Array, crc?: number): void {
    const hash = hashKey(key);
    this.#count(key, sequence, kind, hash, this.#block.add(key, sequence, kind, value, crc, hash));
    if (this.#block.sizeBytes >= this.#options.blockBytes) this.#finishBlock();
  }

  /**
   * Like `add` of a value that gets a block of its own. It neither copies nor reads the value, unless it compresses it.
   * @param crc The record's `recordCrc`.
   * @param valueCrc The CRC of the value alone.
   */
  addInOwnBlock(key: Uint8Array, sequence: Index, value: Uint8Array, crc: number, valueCrc: number): void {
    assert(this.#block.isEmpty && this.#options.blockBytes === 1, 'a value table has one value in a block');
    if (this.#options.compression !== null) {
      this.add(key, sequence, RecordKind.Put, value, crc);
      return;
    }
    const seed = placeSeed(this.#number, this.#offset);
    const { order, before, after } = this.#block.frame(key, sequence, value.length, { crc, valueCrc, seed });
    this.#count(key, sequence, RecordKind.Put, hashKey(key), order);
    this.#addAnchor(key, before.length + value.length + after.length);
    for (const part of [before, value, after]) this.#append(part);
    this.#blocks++;
  }

  /** Whether this version was the last one added. */
  endsWith(key: Uint8Array, sequence: Index): boolean {
    return this.#records > 0 && sequence === this.#lastSequence && equalBytes(key, this.lastKey);
  }

  /** @param order The result of comparing the key with the previous one. */
  #count(key: Uint8Array, sequence: Index, kind: RecordKind, hash: number, order: number): void {
    if (this.#records === 0) this.#minKey = key.slice();
    else if (order <= 0) {
      assert(
        order === 0 && sequence < this.#lastSequence,
        'a table holds ascending keys, and versions of a key from new to old',
      );
      this.#superseded++;
    }
    this.#lastSequence = sequence;
    this.#filter.add(hash);
    this.#records++;
    if (kind === RecordKind.Tombstone) this.#tombstones++;
    else if (kind === RecordKind.Reference) this.#hasReferences = true;
    this.#minSequence = Math.min(this.#minSequence, sequence);
    this.#maxSequence = Math.max(this.#maxSequence, sequence);
  }

  /** Records the expiry time of the value added last. 0 means never. */
  noteExpiry(expiresAtMs: number): void {
    if (expiresAtMs === 0) return;
    this.#expiring++;
    this.#firstExpiryMs = Math.min(this.#firstExpiryMs, expiresAtMs);
    this.#lastExpiryMs = Math.max(this.#lastExpiryMs, expiresAtMs);
  }

  /** All of the table's range tombstones, as `RangeTombstones.toList` gives them; kept until `finish`. */
  setRangeTombstones(tombstones: readonly RangeTombstone[]): void {
    this.#rangeTombstones = tombstones;
    for (const { sequence } of tombstones) {
      this.#minSequence = Math.min(this.#minSequence, sequence);
      this.#maxSequence = Math.max(this.#maxSequence, sequence);
    }
  }

  /**
   * Writes the remaining block and the sections, in steps. The table must have at least one record or range tombstone.
   * @throws DiskError
   */
  *finish(): Generator<void, void> {
    assert(this.#records + this.#rangeTombstones.length > 0, 'a table is not empty');
    if (!this.#block.isEmpty) this.#finishBlock();
    const filter = yield* this.#filter.build();
    const filterOffset = this.#offset;
    yield* this.#section(filter);
    const indexOffset = this.#offset;
    yield* this.#section(this.#index.subarray(0, this.#indexEnd));
    const rangesOffset = this.#offset;
    yield* this.#section(encodeRangeTombstones(this.#rangeTombstones));
    const propertiesOffset = this.#offset;
    const { valueId = 0, compression } = this.#options;
    const version = valueId > 0 || this.#hasReferences ? VERSION : VERSION_WITHOUT_VALUES;
    yield* this.#section(
      encodeProperties(
        {
          records: this.#records,
          tombstones: this.#tombstones,
          superseded: this.#superseded,
          rangeTombstones: this.#rangeTombstones.length,
          blocks: this.#blocks,
          minSequence: this.#minSequence,
          maxSequence: this.#maxSequence,
          minKey: this.#minKey,
          maxKey: this.#block.lastKey,
          expiring: this.#expiring,
          firstExpiryMs: this.#expiring === 0 ? 0 : this.#firstExpiryMs,
          lastExpiryMs: this.#lastExpiryMs,
          valueId,
        },
        version,
      ),
    );
    const footerOffset = this.#offset;
    const table = this.#number;
    const places = { filterOffset, indexOffset, rangesOffset, propertiesOffset, footerOffset };
    this.#append(encodeFooter({ ...places, version, table, compression: compression?.id ?? 0 }));
    this.#flush();
  }

  #finishBlock(): void {
    const key = this.#block.lastKey;
    const seed = placeSeed(this.#number, this.#offset);
    const { compression } = this.#options;
    const block =
      compression === null ? this.#block.finish(seed) : packBlock(this.#block.contents(), compression, seed);
    this.#addAnchor(key, block.length);
    this.#append(block);
    this.#blocks++;
  }

  #addAnchor(key: Uint8Array, blockLength: number): void {
    const needed = this.#indexEnd + 2 * VARINT_BYTES_MAX + key.length;
    if (needed > this.#index.length) {
      const larger = new Uint8Array(Math.max(needed, 2 * this.#index.length));
      larger.set(this.#index.subarray(0, this.#indexEnd));
      this.#index = larger;
    }
    let at = writeVarint(this.#index, this.#indexEnd, key.length);
    this.#index.set(key, at);
    at = writeVarint(this.#index, at + key.length, blockLength);
    this.#indexEnd = at;
  }

  /** Writes a section, followed by its CRC. */
  *#section(section: Uint8Array): Generator<void, void> {
    let crc = placeSeed(this.#number, this.#offset);
    for (let at = 0; at < section.length; at += WRITE_BYTES.value) {
      const piece = section.subarray(at, at + WRITE_BYTES.value);
      crc = crc32(piece, crc);
      this.#append(piece);
      if (piece.length === WRITE_BYTES.value) yield;
    }
    const seal = new Uint8Array(CRC_BYTES);
    writeUint32(seal, 0, crc);
    this.#append(seal);
  }

  #append(bytes: Uint8Array): void {
    this.#offset += bytes.length;
    if (this.#pendingEnd + bytes.length > 2 * WRITE_BYTES.value) this.#flush();
    if (bytes.length > 2 * WRITE_BYTES.value) {
      this.#file.append(bytes);
      return;
    }
    if (this.#pendingEnd + bytes.length > this.#pending.length)
      this.#growPending(this.#pendingEnd + bytes.length);
    this.#pending.set(bytes, this.#pendingEnd);
    this.#pendingEnd += bytes.length;
    if (this.#pendingEnd >= WRITE_BYTES.value) this.#flush();
  }

  #growPending(bytes: number): void {
    const larger = new Uint8Array(Math.min(2 * WRITE_BYTES.value, Math.max(bytes, 2 * this.#pending.length)));
    larger.set(this.#pending.subarray(0, this.#pendingEnd));
    this.#pending = larger;
  }

  #flush(): void {
    if (this.#pendingEnd > 0) this.#file.append(this.#pending.subarray(0, this.#pendingEnd));
    this.#pendingEnd = 0;
  }
}

const ANY_OPTIONS = { blockBytes: 1, restartInterval: 1, filterBitsPerKey: 0, compression: null };
settleLayout(() => new TableWriter({} as AppendFile, 0, ANY_OPTIONS));
