/**
 * Reads a native bitmap of Redis 8.12 as the string with the same bits. Its length in bytes precedes one string in the portable
 * format of 64-bit Roaring bitmaps (github.com/RoaringBitmap/RoaringFormatSpec), which is little-endian:
 *
 *     bitmap     count (8 bytes) | for each: the high 32 bits of its numbers | a bitmap of 32 bits
 *     of 32 bits cookie | count, or a bit for each container of runs | key and cardinality - 1 of each | offsets | container...
 *     container  65,536 bits as runs, as a sorted array if at most 4,096 are set, or else as they are
 *
 * Log entries depend on these commands: read `restore_packed.ts` before you change them.
 */

import type { KeyPart, KeyReading, KeyWrites } from './key_writes.ts';
import { MORE, RdbError, RdbInput, type Reading } from './rdb_input.ts';

/** 2^32 bits, as for a string. */
const BYTES_MAX = 2 ** 29;
const PIECE_BYTES = 64 * 1024;
const CONTAINER_BYTES = 8192;
const ARRAY_MAX = 4096;
const [COOKIE, COOKIE_WITH_RUNS] = [12_346, 12_347];
/** With runs, fewer containers have no offsets. */
const OFFSETS_FROM = 4;
const DAMAGED = 'a bitmap is damaged';

export function* readBitmap(input: RdbInput, writes: KeyWrites): KeyReading {
  const { key } = writes;
  const length = yield* input.length();
  const head = yield* input.stringHead();
  if (length > BYTES_MAX) {
    if (head.digits === undefined) yield* input.skip(head.storedBytes);
    return yield* writes.omit(`it has over ${8 * BYTES_MAX} bits (max bitmap bits)`);
  }
  // This also gives the string its trailing zeros.
  yield* length === 0
    ? writes.command('SET', key, '')
    : writes.command('SETBIT', key, `${8 * length - 1}`, '0');
  const portable = new RdbInput();
  const pieces = input.pieces(head, PIECE_BYTES);
  for (const part of readPortable(portable, length, writes)) {
    if (part !== MORE) {
      yield part;
      continue;
    }
    let next = pieces.next();
    for (; next.value === MORE; next = pieces.next()) yield MORE;
    if (next.done === true) throw new RdbError(DAMAGED);
    portable.push(Buffer.from(next.value));
  }
  if (portable.offset !== head.plainBytes) throw new RdbError(DAMAGED);
  for (const rest of pieces) if (rest === MORE) yield MORE;
}

function* readPortable(input: RdbInput, length: number, writes: KeyWrites): Reading<void, KeyPart> {
  const count = (yield* input.bytes(8)).readBigUInt64LE();
  if (count === 0n) return;
  // The length leaves no room for a number above 32 bits.
  if (count > 1n || (yield* input.bytes(4)).readUInt32LE() !== 0) throw new RdbError(DAMAGED);
  const cookie = yield* input.bytes(4);
  const hasRuns = cookie.readUInt16LE() === COOKIE_WITH_RUNS;
  if (!hasRuns && cookie.readUInt32LE() !== COOKIE) throw new RdbError(DAMAGED);
  const containers = hasRuns ? cookie.readUInt16LE(2) + 1 : (yield* input.bytes(4)).readUInt32LE();
  if (containers > 2 ** 16) throw new RdbError(DAMAGED);
  const runs = hasRuns ? yield* input.bytes(Math.ceil(containers / 8)) : null;
  const heads = yield* input.bytes(4 * containers);
  if (!hasRuns || containers >= OFFSETS_FROM) yield* input.skip(4 * containers);
  for (let at = 0; at < containers; at++) {
    const start = CONTAINER_BYTES * heads.readUInt16LE(4 * at);
    const isRuns = runs !== null && (runs[at >> 3] & (1 << (at & 7))) !== 0;
    const bytes = yield* isRuns ? readRuns(input) : readBits(input, heads.readUInt16LE(4 * at + 2) + 1);
    const [first, end] = [bytes.findIndex(isSet), bytes.findLastIndex(isSet) + 1];
    if (first < 0 || start + end > length) throw new RdbError(DAMAGED);
    yield* writes.command('SETRANGE', writes.key, `${start + first}`, bytes.subarray(first, end));
  }
}

function* readRuns(input: RdbInput): Reading<Buffer> {
  const runs = yield* input.bytes(4 * (yield* input.bytes(2)).readUInt16LE());
  const bytes = Buffer.alloc(CONTAINER_BYTES);
  for (let [at, end] = [0, 0]; at < runs.length; at += 4) {
    const start = runs.readUInt16LE(at);
    if (start < end) throw new RdbError(DAMAGED);
    end = start + runs.readUInt16LE(at + 2) + 1;
    if (end > 8 * CONTAINER_BYTES) throw new RdbError(DAMAGED);
    let bit = start;
    for (; bit < end && bit % 8 !== 0; bit++) setBit(bytes, bit);
    if (bit < end) bytes.fill(0xff, bit >> 3, end >> 3);
    for (bit = Math.max(bit, end - (end % 8)); bit < end; bit++) setBit(bytes, bit);
  }
  return bytes;
}

function* readBits(input: RdbInput, cardinality: number): Reading<Buffer> {
  const bytes = Buffer.alloc(CONTAINER_BYTES);
  if (cardinality <= ARRAY_MAX) {
    const numbers = yield* input.bytes(2 * cardinality);
    for (let at = 0; at < numbers.length; at += 2) setBit(bytes, numbers.readUInt16LE(at));
    return bytes;
  }
  // Roaring counts a byte's bits from the lowest, and a string from the highest.
  const stored = yield* input.bytes(CONTAINER_BYTES);
  for (let at = 0; at < CONTAINER_BYTES; at++) {
    const nibbles = ((stored[at] & 0x0f) << 4) | (stored[at] >> 4);
    const pairs = ((nibbles & 0x33) << 2) | ((nibbles & 0xcc) >> 2);
    bytes[at] = ((pairs & 0x55) << 1) | ((pairs & 0xaa) >> 1);
  }
  return bytes;
}

function setBit(bytes: Buffer, bit: number): void {
  bytes[bit >> 3] |= 0x80 >> (bit & 7);
}

function isSet(byte: number): boolean {
  return byte !== 0;
}
