/**
 * Redis' string format of a HyperLogLog sketch, which has 16,384 registers.
 *
 *     4 bytes  "HYLL"
 *     1        0: dense, 1: sparse
 *     3        unused
 *     8        a cached count, little-endian. It is stale if its highest bit is set
 *     rest     dense: 6 bits for each register, lowest bit first. Sparse: runs of equal registers, each one of
 *                00nnnnnn            n + 1 zeros
 *                01nnnnnn nnnnnnnn   n + 1 zeros
 *                1vvvvvnn            n + 1 times the value v + 1
 */

import { utf8 } from '../../codec/bytes.ts';
import { Refused } from '../../kv/records/live_keys.ts';

export const INDEX_BITS = 14;
export const REGISTERS = 1 << INDEX_BITS;

export type Encoding = 'dense' | 'sparse';

const MAGIC = utf8('HYLL');
const ENCODINGS: readonly Encoding[] = ['dense', 'sparse'];
const [ENCODING_AT, CACHE_AT, HEADER_BYTES] = [4, 8, 16];
const STALE = 0x80;
const REGISTER_BITS = 6;
const REGISTER_MASK = (1 << REGISTER_BITS) - 1;
/** So many dense registers fill so many bytes. */
const [GROUP, GROUP_BYTES] = [4, 3];
const GROUP_MASK = 0xffffff;
/** The highest bit of each register in a group. */
const TOP_BITS = 0x820820;
const DENSE_BYTES = HEADER_BYTES + (REGISTERS * REGISTER_BITS) / 8;
const [LONG_ZEROS, VALUES] = [0x40, 0x80];
const [SHORT_ZEROS_MAX, VALUES_MAX, SPARSE_VALUE_MAX] = [64, 4, 32];
/** Redis' default. It decides what a log entry writes, so it must never change. */
const SPARSE_BYTES_MAX = 3000;

/** Checks the header. The other functions expect a sketch that has passed. @throws Refused */
export function encodingOf(sketch: Uint8Array): Encoding {
  const hasHeader = sketch.length >= HEADER_BYTES && MAGIC.every((byte, at) => sketch[at] === byte);
  const encoding = hasHeader ? ENCODINGS[sketch[ENCODING_AT]] : undefined;
  if (encoding === undefined || (encoding === 'dense' && sketch.length !== DENSE_BYTES))
    throw new Refused('WRONGTYPE Key is not a valid HyperLogLog string value.');
  return encoding;
}

/** Null if the cache is stale. Only a value that comes from Redis has a fresh one. */
export function cachedCount(sketch: Uint8Array): bigint | null {
  if (sketch[HEADER_BYTES - 1] >= STALE) return null;
  return new DataView(sketch.buffer, sketch.byteOffset).getBigUint64(CACHE_AT, true);
}

/** Raises each of the registers to those of a sparse sketch. @throws Refused if the sketch is corrupt. */
export function mergeSparse(registers: Uint8Array, sketch: Uint8Array): void {
  forEachRun(sketch, (first, end, value) => {
    for (let index = first; index < end; index++) if (registers[index] < value) registers[index] = value;
  });
}

/** Raises the registers of `union` to those of a dense sketch, and returns it. Null stands for an empty one. */
export function mergeDense(union: Uint8Array | null, sketch: Uint8Array): Uint8Array {
  if (union === null) {
    const copy = blankSketch('dense', DENSE_BYTES);
    copy.set(sketch.subarray(HEADER_BYTES), HEADER_BYTES);
    return copy;
  }
  const [ours, theirs] = [wordsOf(union), wordsOf(sketch)];
  // Three words hold four groups.
  for (let at = HEADER_BYTES; at < DENSE_BYTES; at += 4 * GROUP_BYTES) {
    const a0 = ours.getInt32(at, true);
    const a1 = ours.getInt32(at + 4, true);
    const a2 = ours.getInt32(at + 8, true);
    const b0 = theirs.getInt32(at, true);
    const b1 = theirs.getInt32(at + 4, true);
    const b2 = theirs.getInt32(at + 8, true);
    const second = higherOf((a0 >>> 24) | (a1 << 8), (b0 >>> 24) | (b1 << 8));
    const third = higherOf((a1 >>> 16) | (a2 << 16), (b1 >>> 16) | (b2 << 16));
    ours.setInt32(at, higherOf(a0, b0) | (second << 24), true);
    ours.setInt32(at + 4, (second >>> 8) | (third << 16), true);
    ours.setInt32(at + 8, (third >>> 16) | (higherOf(a2 >>> 8, b2 >>> 8) << 8), true);
  }
  return union;
}

/** The higher of each pair of registers in two groups, which are the low 24 bits. A branch would be mispredicted half of the time. */
function higherOf(a: number, b: number): number {
  const differs = a ^ b;
  // In each register, the subtraction clears the top bit if `a` has less in the other five.
  const isNotLower = ((a & differs) | (~differs & ((a | TOP_BITS) - (b & ~TOP_BITS)))) & TOP_BITS;
  return (b ^ (differs & ((isNotLower << 1) - (isNotLower >> (REGISTER_BITS - 1))))) & GROUP_MASK;
}

/** How many registers have each value. @throws Refused if the sketch is corrupt. */
export function histogramOf(sketch: Uint8Array): Uint32Array {
  const histogram = new Uint32Array(REGISTER_MASK + 1);
  if (encodingOf(sketch) === 'dense')
    for (let at = HEADER_BYTES; at < DENSE_BYTES; at += GROUP_BYTES) {
      const group = groupAt(sketch, at);
      histogram[group & REGISTER_MASK]++;
      histogram[(group >> REGISTER_BITS) & REGISTER_MASK]++;
      histogram[(group >> (2 * REGISTER_BITS)) & REGISTER_MASK]++;
      histogram[group >> (3 * REGISTER_BITS)]++;
    }
  else {
    histogram[0] = REGISTERS;
    forEachRun(sketch, (first, end, value) => {
      histogram[value] += end - first;
      histogram[0] -= end - first;
    });
  }
  return histogram;
}

function wordsOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function groupAt(sketch: Uint8Array, at: number): number {
  return sketch[at] | (sketch[at + 1] << 8) | (sketch[at + 2] << 16);
}

/** Passes the runs of a sparse sketch that are not 0. @throws Refused if the sketch is corrupt. */
function forEachRun(sketch: Uint8Array, take: (first: number, end: number, value: number) => void): void {
  let index = 0;
  let at = HEADER_BYTES;
  while (at < sketch.length && index < REGISTERS) {
    const code = sketch[at++];
    if (code < LONG_ZEROS) index += code + 1;
    else if (code < VALUES) index += (((code - LONG_ZEROS) << 8) | sketch[at++]) + 1;
    else {
      const end = index + (code & 3) + 1;
      take(index, end, ((code - VALUES) >> 2) + 1);
      index = end;
    }
  }
  if (index !== REGISTERS || at !== sketch.length)
    throw new Refused('INVALIDOBJ Corrupted HLL object detected');
}

/** A sketch that does not fit the sparse encoding becomes dense. */
export function encodeSketch(registers: Uint8Array, encoding: Encoding): Uint8Array {
  return (encoding === 'sparse' ? encodeSparse(registers) : null) ?? encodeDense(registers);
}

export function denseRegister(sketch: Uint8Array, index: number): number {
  const bit = index * REGISTER_BITS;
  const at = HEADER_BYTES + (bit >> 3);
  const next = at + 1 < DENSE_BYTES ? sketch[at + 1] : 0;
  return ((sketch[at] | (next << 8)) >> (bit & 7)) & REGISTER_MASK;
}

/** Also marks the cached count as stale. */
export function setDenseRegister(sketch: Uint8Array, index: number, value: number): void {
  const bit = index * REGISTER_BITS;
  const at = HEADER_BYTES + (bit >> 3);
  const flipped = (denseRegister(sketch, index) ^ value) << (bit & 7);
  sketch[at] ^= flipped;
  if (flipped > 0xff) sketch[at + 1] ^= flipped >> 8;
  sketch[HEADER_BYTES - 1] |= STALE;
}

function encodeDense(registers: Uint8Array): Uint8Array {
  const sketch = blankSketch('dense', DENSE_BYTES);
  const words = wordsOf(registers);
  for (let index = 0, at = HEADER_BYTES; index < REGISTERS; index += GROUP) {
    const word = words.getInt32(index, true);
    const group = (word & 0x3f) | ((word >> 2) & 0xfc0) | ((word >> 4) & 0x3f000) | ((word >> 6) & 0xfc0000);
    sketch[at++] = group;
    sketch[at++] = group >> 8;
    sketch[at++] = group >> 16;
  }
  return sketch;
}

function encodeSparse(registers: Uint8Array): Uint8Array | null {
  // The last run may pass the limit by two bytes.
  const sketch = blankSketch('sparse', SPARSE_BYTES_MAX + 2);
  let at = HEADER_BYTES;
  for (let index = 0; index < REGISTERS;) {
    const [first, value] = [index, registers[index]];
    const end = value === 0 ? REGISTERS : Math.min(REGISTERS, first + VALUES_MAX);
    while (index < end && registers[index] === value) index++;
    const more = index - first - 1;
    if (value > 0) sketch[at++] = VALUES | ((value - 1) << 2) | more;
    else if (more < SHORT_ZEROS_MAX) sketch[at++] = more;
    else {
      sketch[at++] = LONG_ZEROS | (more >> 8);
      sketch[at++] = more & 0xff;
    }
    if (value > SPARSE_VALUE_MAX || at > SPARSE_BYTES_MAX) return null;
  }
  return sketch.subarray(0, at);
}

function blankSketch(encoding: Encoding, length: number): Uint8Array {
  const sketch = new Uint8Array(length);
  sketch.set(MAGIC);
  sketch[ENCODING_AT] = ENCODINGS.indexOf(encoding);
  sketch[HEADER_BYTES - 1] = STALE;
  return sketch;
}
