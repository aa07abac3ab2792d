/** Compares the encodings of `src/codec` with Node's own functions or with their definitions, mostly at boundary values. */
import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import { it } from 'vitest';
import type { SimRandom } from '../../sim/env/random.ts';
import {
  commonPrefixLength,
  compareBytes,
  concatBytes,
  copyRange,
  copyWords,
} from '../../src/codec/bytes.ts';
import { crc32Range } from '../../src/codec/crc32.ts';
import { FRAME_HEADER_BYTES, FrameError, FrameReader, writeFrame } from '../../src/codec/frame.ts';
import { decodeText, UTF8_MARK } from '../../src/codec/text_encoding.ts';
import { VarintReader, varintSize, writeVarint } from '../../src/codec/varint.ts';
import { lastNonZero } from '../../src/codec/zeros.ts';
import { forSeeds } from './seeds.ts';

const BYTES_MAX = 400;
const TEXTS = ['a', 'plain text', 'ümläut', '\u{1f600} and more', ''];

it('sizes and reads varints around every power of two', () => forSeeds(300, tryVarints));
it('refuses a frame that is one byte too long, after any valid stream', () => forSeeds(100, tryFrames));
it('checksums and copies exactly the given range', () => forSeeds(300, tryRanges));
it('orders byte strings and finds their common prefix', () => forSeeds(300, tryComparison));
it('decodes text in UTF-8 and UTF-16, with or without a byte order mark', () => forSeeds(100, tryText));

function tryVarints(random: SimRandom): string | null {
  const values = Array.from({ length: 4 }, () => {
    const border = 2 ** random.between(0, 53);
    return Math.min(Math.max(0, border + random.between(-2, 1)), Number.MAX_SAFE_INTEGER);
  });
  const bytes = new Uint8Array(64);
  let end = 0;
  for (const value of values) {
    const start = end;
    end = writeVarint(bytes, start, value);
    const size = Math.max(1, Math.ceil(value.toString(2).length / 7));
    if (varintSize(value) !== size || end - start !== size)
      return `the varint ${value} takes ${size} bytes; told ${varintSize(value)}, written ${end - start}`;
  }
  const reader = new VarintReader(bytes, 0, end);
  for (const value of values) {
    const found = reader.read();
    if (found !== value) return `the varint ${value} is read as ${found}`;
  }
  if (reader.read() !== -1) return 'a varint is read past the end';
  const overlong = new Uint8Array(12).fill(0x80);
  const cut = new VarintReader(bytes, 0, end - 1);
  for (const _value of values.slice(1)) cut.read();
  const isCut = varintSize(values[values.length - 1]) > 1;
  if (cut.read() !== -1 && isCut) return 'a varint is read that is cut off';
  return new VarintReader(overlong).read() === -1 ? null : 'a varint is read that does not end';
}

function tryFrames(random: SimRandom): string | null {
  const bodies = Array.from({ length: random.between(1, 4) }, () => drawBytes(random, BYTES_MAX));
  const reader = new FrameReader(BYTES_MAX);
  const stream = concatBytes(bodies.map(writeFrame));
  const found: Uint8Array[] = [];
  for (let at = 0; at < stream.length;) {
    const end = Math.min(stream.length, at + random.between(1, BYTES_MAX));
    reader.push(stream.slice(at, end));
    for (let body = reader.next(); body !== null; body = reader.next()) found.push(body);
    at = end;
  }
  if (found.length !== bodies.length || found.some((body, at) => Buffer.compare(body, bodies[at]) !== 0))
    return `${bodies.length} frames were sent, and ${found.length} came, or others`;
  const broken = random.chance(500)
    ? writeFrame(new Uint8Array(BYTES_MAX + 1)).subarray(0, FRAME_HEADER_BYTES)
    : writeFrame(new Uint8Array([1, 2, 3])).fill(7, FRAME_HEADER_BYTES);
  reader.push(broken);
  try {
    reader.next();
  } catch (error) {
    if (error instanceof FrameError) return null;
    throw error;
  }
  return 'a frame that is too long, or has changed, is taken';
}

function tryRanges(random: SimRandom): string | null {
  const source = drawBytes(random, BYTES_MAX);
  const start = random.between(0, source.length);
  const end = random.between(start, source.length);
  const range = source.slice(start, end);
  const where = `bytes ${start} to ${end} of ${source.length}`;
  const seed = random.pick([0, 0x12345678]);
  if (crc32Range(source, start, end, seed) >>> 0 !== crc32(range, seed))
    return `the checksum of ${where} is wrong`;
  const at = random.below(9);
  const expected = new Uint8Array(at + range.length + 8).fill(0xee);
  expected.set(range, at);
  const copied = new Uint8Array(expected.length).fill(0xee);
  const behind = copyRange(copied, at, source, start, end);
  if (behind !== at + range.length || Buffer.compare(copied, expected) !== 0)
    return `a copy of ${where} is wrong`;
  const words = new Uint8Array(expected.length).fill(0xee);
  copyWords(new DataView(words.buffer), at, new DataView(source.buffer, source.byteOffset), start, end);
  if (Buffer.compare(words, expected) !== 0) return `a copy of ${where} by words is wrong`;
  const zeros = concatBytes([range, new Uint8Array(random.below(70))]).subarray(random.below(2));
  const from = random.between(0, zeros.length);
  const last = Math.max(from, zeros.findLastIndex((byte) => byte !== 0) + 1);
  return lastNonZero(zeros, from) === last
    ? null
    : `zeros begin at ${last}, not at ${lastNonZero(zeros, from)}`;
}

function tryComparison(random: SimRandom): string | null {
  const a = drawBytes(random, 20);
  const b = random.chance(500) ? drawBytes(random, 20) : concatBytes([a, drawBytes(random, 3)]);
  if (Math.sign(compareBytes(a, b)) !== Buffer.compare(a, b)) return `${a} and ${b} are in the wrong order`;
  const shared = commonPrefixLength(a, b);
  const isShared = Buffer.compare(a.subarray(0, shared), b.subarray(0, shared)) === 0;
  const isAll = shared === Math.min(a.length, b.length) || a[shared] !== b[shared];
  return isShared && isAll ? null : `${a} and ${b} do not have ${shared} bytes in common`;
}

function tryText(random: SimRandom): string | null {
  const text = random.pick(TEXTS);
  const little = Buffer.from(`\ufeff${text}`, 'utf16le');
  const saved = random.pick([
    Buffer.from(text),
    Buffer.concat([UTF8_MARK, Buffer.from(text)]),
    little,
    Buffer.from(little).swap16(),
  ]);
  const found = decodeText(saved);
  return found === text ? null : `${JSON.stringify(text)} is read as ${found}`;
}

function drawBytes(random: SimRandom, most: number): Uint8Array {
  const bytes = new Uint8Array(random.between(1, most));
  for (let at = 0; at < bytes.length; at++) bytes[at] = random.below(256);
  return bytes;
}
