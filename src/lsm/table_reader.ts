/**
 * Reads a sorted table. Footer, properties, index and filter are verified on open, a data block on first use, and a record
 * whenever it is returned. A block is verified again after a failed lookup, since it may have rotted meanwhile. So damage
 * causes an error with file and offset, never a wrong value or a falsely absent key.
 */
import { CorruptionError } from '../base/errors.ts';
import { byteTextOf } from '../codec/byte_text.ts';
import { compareBytes } from '../codec/bytes.ts';
import type { Compression } from '../io/compression.ts';
import type { Disk } from '../io/disk.ts';
import type { Index } from '../log/entry.ts';
import type { BlockCache } from './block_cache.ts';
import { BlockLookup } from './block_lookup.ts';
import { type BlockPlace, BlockReader, type RecordChecks, verifyBlock } from './block_reader.ts';
import { hashKey, mayContain } from './bloom_filter.ts';
import { unpackBlock } from './packed_block.ts';
import type { RangeTombstones } from './range_tombstones.ts';
import { type ReadCounters, UNCOUNTED } from './read_counters.ts';
import type { SparseIndex } from './sparse_index.ts';
import { TableFile, type Unreadable } from './table_file.ts';
import {
  decodeFooter,
  FOOTER_BYTES,
  keyAfter,
  openSection,
  type Properties,
  placeSeed,
} from './table_format.ts';
import { readParts, type TableParts } from './table_parts.ts';
import { ValueSegments } from './value_segments.ts';

/** A table remembers the segments of so many values. */
const SEGMENTED_VALUES_MAX = 64;

export class TableReader {
  readonly #file: TableFile;
  readonly #parts: TableParts;
  readonly number: number;
  readonly properties: Properties;
  readonly ranges: RangeTombstones | null;
  /** All records and range tombstones lie within `[low, end)`. */
  readonly low: Uint8Array;
  readonly end: Uint8Array;
  readonly #filter: Uint8Array;
  readonly #index: SparseIndex;
  /** One bit per block, set once the block has been verified. */
  readonly #verified: Uint8Array;
  readonly #isPacked: boolean;
  /** Null if the table is uncompressed or its compression is unavailable. */
  readonly #compression: Compression | null;
  readonly #lookup: BlockLookup;
  readonly #cache: BlockCache | null;
  /** By sequence number and key. */
  #segments: Map<string, ValueSegments> | null = null;

  /** Takes ownership of the file. */
  constructor(file: TableFile, number: number, parts: TableParts, { cache, compressions }: TableReadOptions) {
    const { footer, properties, ranges, filter, index } = parts;
    this.#file = file;
    this.#cache = cache;
    this.#parts = parts;
    this.number = number;
    this.properties = properties;
    this.ranges = ranges;
    const bounds = boundsOf(properties, ranges);
    this.low = bounds.low;
    this.end = bounds.end;
    this.#filter = filter;
    this.#index = index;
    this.#verified = new Uint8Array(Math.ceil(properties.blocks / 8));
    this.#isPacked = footer.compression !== 0;
    this.#compression = compressions.find(({ id }) => id === footer.compression) ?? null;
    this.#lookup = new BlockLookup(this.#isPacked ? 'unpacked' : 'plain');
  }

  /**
   * A reader for a hard link to this table. It shares the index and the filter, and also the mapping, since each new one may
   * make V8 collect garbage. Null if the file is not mapped, as on Windows, where an open file keeps its directory from going.
   */
  linkedAs(path: string, reading: TableReadOptions): TableReader | null {
    if (this.#file.mapped === null) return null;
    return new TableReader(this.#file.linkedAs(path), this.number, this.#parts, reading);
  }

  get path(): string {
    return this.#file.path;
  }

  get sizeBytes(): number {
    return this.#file.size;
  }

  /** Memory used by the index. */
  get indexBytes(): number {
    return this.#index.bytes + this.#verified.length;
  }

  get filterBytes(): number {
    return this.#filter.length;
  }

  get blocks(): number {
    return this.#index.blocks;
  }

  /**
   * The key's newest record at or below `visible`, or null. Ignores range tombstones. The result is valid until the next
   * lookup, or until control returns to the event loop. `hash` is `hashKey(key)`.
   * @throws CorruptionError, DiskError
   */
  find(
    key: Uint8Array,
    hash: number,
    visible: Index,
    counters: ReadCounters = UNCOUNTED,
  ): BlockLookup | null {
    if (!mayContain(this.#filter, hash)) {
      counters.filterNegatives++;
      return null;
    }
    const index = this.#index;
    if (index.orderOfPrefix(key) === 0) {
      for (let block = index.search(key); block < index.blocks; block++) {
        if (this.#findInBlock(block, key, hash, visible)) {
          counters.filterTruePositives++;
          return this.#lookup;
        }
        // Older versions can be in the next block only if this block ends with the key.
        if (index.compareAnchor(block, key) !== 0) break;
      }
    }
    counters.filterFalsePositives++;
    return null;
  }

  /** Null if the table lacks the value, or is compressed. @throws CorruptionError, DiskError */
  segmentsOf(key: Uint8Array, sequence: Index): ValueSegments | null {
    const name = `${sequence} ${byteTextOf(key)}`;
    const known = this.#segments?.get(name);
    if (known !== undefined) return known;
    const record = this.#isPacked ? null : this.find(key, hashKey(key), sequence);
    if (record?.sequence !== sequence) return null;
    if (this.#segments === null || this.#segments.size >= SEGMENTED_VALUES_MAX) this.#segments = new Map();
    const segments = new ValueSegments(this.#file, record.valueOffset, record.value);
    this.#segments.set(name, segments);
    return segments;
  }

  #findInBlock(block: number, key: Uint8Array, hash: number, visible: Index): boolean {
    const { path } = this.#file;
    const { share } = this.#index;
    const known = this.#index.known(block, key);
    const offset = this.#index.startOf(block);
    if (this.#cache !== null || this.#isPacked) {
      const contents =
        this.#cache === null ? this.#checkedCopy(block).bytes : this.#cachedBlock(this.#cache, block);
      return this.#lookup.find(contents, 0, contents.length, key, share, visible, path, offset, hash, known);
    }
    const length = this.#index.startOf(block + 1) - offset;
    const { mapped } = this.#file;
    const bytes = mapped ?? this.#file.view(offset, length);
    const start = mapped === null ? 0 : offset;
    const end = start + length;
    const mask = 1 << (block & 7);
    const isFirstUse = (this.#verified[block >>> 3] & mask) === 0;
    if (isFirstUse) {
      verifyBlock(bytes.subarray(start, end), this.#placeOf(block));
      this.#verified[block >>> 3] |= mask;
    }
    const isFound = this.#lookup.find(bytes, start, end, key, share, visible, path, offset, hash, known);
    // With several versions of a key, damage to one could make an older one seem to be the newest.
    if (!isFirstUse && (!isFound || this.properties.superseded > 0)) {
      verifyBlock(bytes.subarray(start, end), this.#placeOf(block));
    }
    return isFound;
  }

  /** A cached block is verified once, when it is read from disk. */
  #cachedBlock(cache: BlockCache, block: number): Uint8Array {
    const cached = cache.get(this.number, block);
    if (cached !== null) return cached;
    const { bytes } = this.#checkedCopy(block);
    cache.add(this.number, block, bytes);
    return bytes;
  }

  /** The only block that can hold the key's newest version, or `blocks` if the key is past the end. */
  blockFor(key: Uint8Array): number {
    return this.#index.blockFor(key);
  }

  /** The file offset of `blockFor(key)`, or `dataBytes` if the key is past the end. */
  offsetFor(key: Uint8Array): number {
    return this.#index.startOf(this.blockFor(key));
  }

  startOf(block: number): number {
    return this.#index.startOf(block);
  }

  /** The block that holds this byte of the file, which is below `dataBytes`. */
  blockAt(offset: number): number {
    let low = 0;
    let high = this.blocks - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#index.startOf(middle + 1) <= offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Size of all blocks. */
  get dataBytes(): number {
    return this.#index.startOf(this.blocks);
  }

  /**
   * Returns an unpositioned reader over a verified copy of the block. It can be kept across turns.
   * @param into A buffer of at least `bytesOf(block)` bytes for the copy, or null to allocate one.
   * @throws CorruptionError, DiskError
   */
  copyBlock(block: number, checks: RecordChecks, into: Uint8Array | null): BlockReader {
    const { bytes, place } = this.#checkedCopy(block, into);
    return new BlockReader(bytes, place, checks);
  }

  /** Like `copyBlock`, for a reader that is done with its block. */
  loadBlock(block: number, reader: BlockReader, into: Uint8Array): void {
    const { bytes, place } = this.#checkedCopy(block, into);
    // A long scan then keeps no pointer to a young object, which would cost a write barrier for each record.
    reader.load(this.#isPacked ? bytes : into, bytes.length, place);
  }

  bytesOf(block: number): number {
    return this.#index.startOf(block + 1) - this.#index.startOf(block);
  }

  /** False if the table's compression is unavailable. */
  get isReadable(): boolean {
    return !this.#isPacked || this.#compression !== null;
  }

  /** Returns a verified copy of the block. A view of the file would be valid only in this event-loop turn. */
  #checkedCopy(
    block: number,
    into: Uint8Array | null = null,
  ): { readonly bytes: Uint8Array; readonly place: BlockPlace } {
    const place = this.#placeOf(block);
    if (this.#isPacked) return { bytes: unpackBlock(this.#view(block), this.#compression, place), place };
    const bytes = copyOf(this.#view(block), into);
    verifyBlock(bytes, place);
    return { bytes, place };
  }

  /** The block's key range according to the index. `from` is only a lower bound. */
  keysOf(block: number): { readonly from: Uint8Array; readonly to: Uint8Array } {
    const index = this.#index;
    return { from: block === 0 ? this.low : index.anchor(block - 1), to: index.anchor(block) };
  }

  /** Reads and verifies the block, and returns its size. @throws CorruptionError, DiskError */
  verifyBlock(block: number): number {
    const bytes = this.#view(block);
    verifyBlock(bytes, this.#placeOf(block));
    return bytes.length;
  }

  /**
   * Like `verifyBlock`, but also verifies each record and the block's hash index, if it can decode them. That detects corruption
   * that happened in memory before the block's checksum was computed.
   */
  verifyRecords(block: number): number {
    if (!this.isReadable) return this.verifyBlock(block);
    const bytes = this.bytesOf(block);
    this.copyBlock(block, 'each', bytes <= verified.length ? verified : null).verifyAll();
    return bytes;
  }

  /** Rereads and verifies everything after the data blocks, and returns its size. @throws CorruptionError, DiskError */
  verifySections(): number {
    const { path, size } = this.#file;
    const footerAt = size - FOOTER_BYTES;
    const footer = decodeFooter(this.#file.view(footerAt, FOOTER_BYTES), path, footerAt, this.number);
    this.#section(footer.filterOffset, footer.indexOffset, 'filter');
    this.#section(footer.indexOffset, footer.rangesOffset, 'index');
    this.#section(footer.rangesOffset, footer.propertiesOffset, 'range tombstones');
    this.#section(footer.propertiesOffset, footer.footerOffset, 'properties');
    return size - footer.filterOffset;
  }

  close(): void {
    this.#file.close();
  }

  #placeOf(block: number): BlockPlace {
    const offset = this.#index.startOf(block);
    const form = this.#isPacked ? 'unpacked' : 'plain';
    return { path: this.#file.path, offset, seed: placeSeed(this.number, offset), form };
  }

  #view(block: number): Uint8Array {
    const offset = this.#index.startOf(block);
    return this.#file.view(offset, this.#index.startOf(block + 1) - offset);
  }

  #section(start: number, end: number, what: string): Uint8Array {
    return openSection(this.#file.view(start, end - start), this.#file.path, this.number, start, what);
  }
}

/** The copy of the block whose records are being verified. A new one for each would cost more than the checks. */
const verified = new Uint8Array(32 * 1024);

function copyOf(bytes: Uint8Array, into: Uint8Array | null): Uint8Array {
  if (into === null) return bytes.slice();
  into.set(bytes);
  return into.length === bytes.length ? into : into.subarray(0, bytes.length);
}

function boundsOf(
  { records, minKey, maxKey }: Properties,
  ranges: RangeTombstones | null,
): { low: Uint8Array; end: Uint8Array } {
  const fragments = ranges?.fragments ?? [];
  const starts = fragments.map(({ gte }) => gte);
  const ends = fragments.map(({ lt }) => lt);
  if (records > 0) {
    starts.push(minKey);
    ends.push(keyAfter(maxKey));
  }
  return { low: starts.sort(compareBytes)[0], end: ends.sort(compareBytes)[ends.length - 1] };
}

/** By table number: the open readers of another store, whose files this store has hard links to. */
export type LinkedReaders = ReadonlyMap<number, TableReader>;

export interface TableReadOptions {
  /** Caches the blocks of point reads. */
  readonly cache: BlockCache | null;
  /** The available compressions. A table that uses another can be verified, but its blocks cannot be read. */
  readonly compressions: readonly Compression[];
  readonly unreadable?: Unreadable;
}

const PLAIN_READING: TableReadOptions = { cache: null, compressions: [] };

/** @throws CorruptionError, also when the file is missing; DiskError */
export function openTable(
  disk: Disk,
  path: string,
  number: number,
  reading: TableReadOptions = PLAIN_READING,
): TableReader {
  const steps = openTableInSteps(disk, path, number, reading);
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

/** Like `openTable`, but yields about every half millisecond. To cancel, call `return` on the generator. */
export function* openTableInSteps(
  disk: Disk,
  path: string,
  number: number,
  reading: TableReadOptions,
): Generator<void, TableReader> {
  if (!disk.exists(path)) throw new CorruptionError(path, 0, 'a table that the manifest lists is missing');
  const file = TableFile.open(disk, path, reading.unreadable ?? 'error');
  let isOpen = false;
  try {
    const parts = yield* readParts(file, number);
    isOpen = true;
    return new TableReader(file, number, parts, reading);
  } finally {
    if (!isOpen) file.close();
  }
}
