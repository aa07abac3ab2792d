/**
 * The layout of a sorted table file (`docs/formats/table.md`):
 *
 * data block ... data block | filter | index | range tombstones | properties | footer
 *
 * Every block and section ends with a CRC, and there are no gaps, so a checksum covers every byte. The footer has a fixed
 * size. Checksums are seeded with table number and offset, which exposes misdirected and stale writes.
 */
import { CorruptionError } from '../base/errors.ts';
import { compareBytes } from '../codec/bytes.ts';
import { crc32 } from '../codec/crc32.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../codec/varint.ts';
import type { Index } from '../log/entry.ts';
import { readUint32, writeUint32 } from './bytes.ts';
import type { RangeTombstone } from './range_tombstones.ts';

/** "ETBL" */
const MAGIC = 0x4c425445;
/**
 * The table format's version. Version 4 has no references and no value tables, and is still written for a table that needs
 * neither.
 */
export const VERSION = 5;
export const VERSION_WITHOUT_VALUES = 4;
export const FOOTER_BYTES = 64;
export const CRC_BYTES = 4;
const CRC_AT = FOOTER_BYTES - 8;
const TWO_TO_32 = 0x1_0000_0000;

/** Where the sections begin; each ends where the next begins. */
export interface Footer {
  readonly version: number;
  /** The id of the blocks' compression (`Compression.id`), or 0 if no block is compressed. */
  readonly compression: number;
  readonly filterOffset: number;
  readonly indexOffset: number;
  readonly rangesOffset: number;
  readonly propertiesOffset: number;
  readonly footerOffset: number;
  readonly table: number;
}

export interface Properties {
  readonly records: number;
  readonly tombstones: number;
  /** Records that have a newer version in the same table. They were kept for snapshots. */
  readonly superseded: number;
  readonly rangeTombstones: number;
  readonly blocks: number;
  readonly minSequence: Index;
  readonly maxSequence: Index;
  /** The first and last record key. Empty if the table has only range tombstones. */
  readonly minKey: Uint8Array;
  readonly maxKey: Uint8Array;
  /** The number of expiring values, and their earliest and latest expiry times. */
  readonly expiring: number;
  readonly firstExpiryMs: number;
  readonly lastExpiryMs: number;
  /** The id by which references name this value table. 0 in a table of keys. */
  readonly valueId: number;
}

/** The checksum seed for the bytes at `offset` of the file with this number. */
export function placeSeed(file: number, offset: number): number {
  return (Math.imul(file, 0x9e3779b1) ^ (offset % TWO_TO_32)) >>> 0;
}

export function encodeFooter(footer: Footer): Uint8Array {
  const bytes = new Uint8Array(FOOTER_BYTES);
  writeUint64(bytes, 0, footer.filterOffset);
  writeUint64(bytes, 8, footer.indexOffset);
  writeUint64(bytes, 16, footer.rangesOffset);
  writeUint64(bytes, 24, footer.propertiesOffset);
  writeUint64(bytes, 32, footer.footerOffset);
  writeUint64(bytes, 40, footer.table);
  writeUint32(bytes, 48, footer.compression);
  writeUint32(bytes, 52, footer.version);
  writeUint32(bytes, CRC_AT, crc32(bytes.subarray(0, CRC_AT)));
  writeUint32(bytes, CRC_AT + 4, MAGIC);
  return bytes;
}

/**
 * @param at The footer's offset, `FOOTER_BYTES` before the end of the file.
 * @throws CorruptionError if the bytes are not this table's footer.
 */
export function decodeFooter(bytes: Uint8Array, path: string, at: number, table: number): Footer {
  if (
    readUint32(bytes, CRC_AT + 4) !== MAGIC ||
    readUint32(bytes, CRC_AT) !== crc32(bytes.subarray(0, CRC_AT))
  ) {
    throw new CorruptionError(path, at, 'the footer of the table is not intact');
  }
  const version = readUint32(bytes, 52);
  if (version < VERSION_WITHOUT_VALUES || version > VERSION) {
    throw new CorruptionError(path, at, `table format version ${version} is not known`);
  }
  const footer = {
    version,
    compression: readUint32(bytes, 48),
    filterOffset: readUint64(bytes, 0),
    indexOffset: readUint64(bytes, 8),
    rangesOffset: readUint64(bytes, 16),
    propertiesOffset: readUint64(bytes, 24),
    footerOffset: readUint64(bytes, 32),
    table: readUint64(bytes, 40),
  };
  if (footer.table !== table) {
    throw new CorruptionError(path, at, `the file holds table ${footer.table}, not table ${table}`);
  }
  const { filterOffset, indexOffset, rangesOffset, propertiesOffset, footerOffset } = footer;
  const isOrdered =
    filterOffset < indexOffset &&
    indexOffset < rangesOffset &&
    rangesOffset < propertiesOffset &&
    propertiesOffset < footerOffset;
  if (!isOrdered || footerOffset !== at) {
    throw new CorruptionError(path, at, 'the table has lost or gained bytes');
  }
  return footer;
}

/** Encodes the numbers as varints. Each key is prefixed with its length. */
export function encodeProperties(properties: Properties, version: number): Uint8Array {
  const { records, tombstones, superseded, rangeTombstones, blocks, minSequence, maxSequence } = properties;
  const { minKey, maxKey, expiring, firstExpiryMs, lastExpiryMs } = properties;
  const bytes = new Uint8Array(13 * VARINT_BYTES_MAX + minKey.length + maxKey.length);
  let at = 0;
  for (const number of [records, tombstones, superseded, rangeTombstones, blocks, minSequence, maxSequence])
    at = writeVarint(bytes, at, number);
  at = writeKey(bytes, writeKey(bytes, at, minKey), maxKey);
  for (const number of [expiring, firstExpiryMs, lastExpiryMs]) at = writeVarint(bytes, at, number);
  if (version > VERSION_WITHOUT_VALUES) at = writeVarint(bytes, at, properties.valueId);
  return bytes.subarray(0, at);
}

/** Copies the keys. @throws CorruptionError if the bytes are malformed. */
export function decodeProperties(
  bytes: Uint8Array,
  version: number,
  path: string,
  offset: number,
): Properties {
  const reader = new VarintReader(bytes);
  const properties = {
    records: reader.read(),
    tombstones: reader.read(),
    superseded: reader.read(),
    rangeTombstones: reader.read(),
    blocks: reader.read(),
    minSequence: reader.read(),
    maxSequence: reader.read(),
    minKey: readKey(reader, bytes),
    maxKey: readKey(reader, bytes),
    expiring: reader.read(),
    firstExpiryMs: reader.read(),
    lastExpiryMs: reader.read(),
    valueId: version > VERSION_WITHOUT_VALUES ? reader.read() : 0,
  };
  const { records, tombstones, superseded, rangeTombstones, blocks, minSequence, maxSequence } = properties;
  const { expiring, firstExpiryMs, lastExpiryMs } = properties;
  const isSound =
    tombstones >= 0 &&
    records >= tombstones &&
    superseded >= 0 &&
    superseded <= Math.max(0, records - 1) &&
    rangeTombstones >= 0 &&
    records + rangeTombstones >= 1 &&
    blocks >= Math.min(1, records) &&
    records >= blocks &&
    minSequence >= 0 &&
    maxSequence >= minSequence &&
    expiring >= 0 &&
    expiring <= records - tombstones &&
    firstExpiryMs >= Math.min(1, expiring) &&
    lastExpiryMs >= firstExpiryMs &&
    properties.valueId >= 0 &&
    reader.offset === bytes.length;
  if (!isSound) throw new CorruptionError(path, offset, 'the properties are malformed');
  return properties;
}

function writeKey(bytes: Uint8Array, at: number, key: Uint8Array): number {
  const start = writeVarint(bytes, at, key.length);
  bytes.set(key, start);
  return start + key.length;
}

function readKey(reader: VarintReader, bytes: Uint8Array): Uint8Array {
  const length = reader.read();
  // A missing or excessive length moves the reader past the end, which the caller detects.
  const start = reader.offset;
  reader.offset = length < 0 ? bytes.length + 1 : start + length;
  return bytes.slice(start, reader.offset);
}

/** Encodes each tombstone as two length-prefixed keys and a sequence number. */
export function encodeRangeTombstones(tombstones: readonly RangeTombstone[]): Uint8Array {
  let size = 0;
  for (const { gte, lt } of tombstones) size += 3 * VARINT_BYTES_MAX + gte.length + lt.length;
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const { gte, lt, sequence } of tombstones) {
    at = writeKey(bytes, writeKey(bytes, at, gte), lt);
    at = writeVarint(bytes, at, sequence);
  }
  return bytes.subarray(0, at);
}

/** Copies the keys. @throws CorruptionError unless the bytes hold exactly `count` range tombstones. */
export function decodeRangeTombstones(
  bytes: Uint8Array,
  count: number,
  path: string,
  offset: number,
): RangeTombstone[] {
  const reader = new VarintReader(bytes);
  const tombstones: RangeTombstone[] = [];
  while (reader.offset < bytes.length && tombstones.length < count) {
    const gte = readKey(reader, bytes);
    const lt = readKey(reader, bytes);
    const sequence = reader.read();
    if (sequence < 0 || compareBytes(gte, lt) >= 0) break;
    tombstones.push({ gte, lt, sequence });
  }
  if (tombstones.length !== count || reader.offset !== bytes.length) {
    throw new CorruptionError(path, offset, 'the range tombstones are malformed');
  }
  return tombstones;
}

/** The smallest key greater than `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const after = new Uint8Array(key.length + 1);
  after.set(key);
  return after;
}

/** Verifies a section's CRC and returns the section without it. @throws CorruptionError */
export function openSection(
  sealed: Uint8Array,
  path: string,
  table: number,
  offset: number,
  what: string,
): Uint8Array {
  const end = sealed.length - CRC_BYTES;
  if (end < 0 || crc32(sealed.subarray(0, end), placeSeed(table, offset)) !== readUint32(sealed, end)) {
    throw new CorruptionError(path, offset, `the checksum of the ${what} does not match`);
  }
  return sealed.subarray(0, end);
}

function writeUint64(target: Uint8Array, offset: number, value: number): void {
  writeUint32(target, offset, value % TWO_TO_32);
  writeUint32(target, offset + 4, Math.floor(value / TWO_TO_32));
}

function readUint64(source: Uint8Array, offset: number): number {
  return readUint32(source, offset) + readUint32(source, offset + 4) * TWO_TO_32;
}
