/**
 * The compressed chunks of Redis, after "Gorilla: A Fast, Scalable, In-Memory Time Series Database" (Pelkonen et al., 2015), section
 * 4.1. The first sample lies outside the bits. Fields have their lowest bit first, and each later sample is:
 *
 *     time   up to six ones, ended by a zero unless they are six; the change of the step, signed, in `STEP_BITS[ones]` bits
 *     value  0 if it repeats. Else 1; then 0 to keep the window, or 1, 5 bits of leading zeros and 6 bits of its width less 1; then
 *            that window of the XOR with the value before
 */

import { RdbError } from '../rdb/rdb_input.ts';
import { bitsOf, doubleOf, type Sample } from './series/samples.ts';

const STEP_BITS = [0, 5, 8, 11, 15, 32, 64];
const ONES_MAX = STEP_BITS.length - 1;
const WORD = 2 ** 32;
const LEADING_MAX = 31;
/** The most that a sample takes. */
const SAMPLE_BITS_MAX = ONES_MAX + 64 + 13 + 64;

/** @throws RdbError */
export function* decodeGorilla(
  bytes: Uint8Array,
  count: number,
  first: Sample,
): Generator<Sample, void, void> {
  let position = 0;
  /** Up to 32 bits, unsigned. */
  const read = (bits: number): number => {
    if (position + bits > 8 * bytes.length) throw new RdbError('a chunk of a time series is cut short');
    let value = 0;
    for (let done = 0; done < bits;) {
      const taken = Math.min(bits - done, 8 - (position & 7));
      value |= ((bytes[position >> 3] >> (position & 7)) & ((1 << taken) - 1)) << done;
      done += taken;
      position += taken;
    }
    return value >>> 0;
  };
  let [high, low] = halvesOf(first.value);
  let [ms, stepMs, leading, trailing] = [first.ms, 0, 32, 32];
  if (count > 0) yield first;
  for (let left = count - 1; left > 0; left--) {
    let ones = 0;
    while (ones < ONES_MAX && read(1) === 1) ones++;
    const bits = STEP_BITS[ones];
    stepMs += bits === 64 ? read(32) + WORD * (read(32) | 0) : (read(bits) << (32 - bits)) >> (32 - bits);
    ms += stepMs;
    if (read(1) === 1) {
      if (read(1) === 1) {
        leading = read(5);
        trailing = 63 - leading - read(6);
        if (trailing < 0) throw new RdbError('a value of a time series has more than 64 bits');
      }
      low ^= read(Math.max(0, Math.min(32, 64 - leading) - trailing)) << trailing;
      const skipped = Math.max(0, trailing - 32);
      high ^= read(Math.max(0, 32 - leading - skipped)) << skipped;
    }
    yield { ms, value: doubleOf(high, low) };
  }
}

/** Builds one chunk. Redis stores the public fields too, to go on from there. */
export class GorillaWriter {
  readonly first: Sample;
  last: Sample;
  count = 1;
  bits = 0;
  stepMs = 0;
  leading = 32;
  trailing = 32;
  readonly #bytes: Uint8Array;

  constructor(first: Sample, bytesMax: number) {
    this.first = first;
    this.last = first;
    this.#bytes = new Uint8Array(bytesMax);
  }

  get isFull(): boolean {
    return this.bits + SAMPLE_BITS_MAX > 8 * this.#bytes.length;
  }

  /** Whole words of 64 bits, at least one. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, 8 * Math.max(1, Math.ceil(this.bits / 64)));
  }

  add(sample: Sample): void {
    const stepMs = sample.ms - this.last.ms;
    this.#addChange(stepMs - this.stepMs);
    const [before, now] = [halvesOf(this.last.value), halvesOf(sample.value)];
    this.#addXor(before[0] ^ now[0], before[1] ^ now[1]);
    this.stepMs = stepMs;
    this.last = sample;
    this.count++;
  }

  #addChange(change: number): void {
    const ones = STEP_BITS.findIndex((bits) => change >= -(2 ** bits) / 2 && change < 2 ** bits / 2);
    this.#write((1 << ones) - 1, Math.min(ones + 1, ONES_MAX));
    this.#write(change, Math.min(32, STEP_BITS[ones]));
    if (ones === ONES_MAX) this.#write(Math.floor(change / WORD), 32);
  }

  #addXor(high: number, low: number): void {
    this.#write((high | low) === 0 ? 0 : 1, 1);
    if ((high | low) === 0) return;
    const leading = Math.min(LEADING_MAX, Math.clz32(high));
    const trailing = low === 0 ? 32 + trailingZeros(high) : trailingZeros(low);
    const savedBits = leading - this.leading + trailing - this.trailing;
    const isKept = leading >= this.leading && trailing >= this.trailing && savedBits < 11;
    this.#write(isKept ? 0 : 1, 1);
    if (!isKept) {
      this.leading = leading;
      this.trailing = trailing;
      this.#write(leading, 5);
      this.#write(63 - leading - trailing, 6);
    }
    this.#write(low >>> this.trailing, 32 - this.trailing);
    const skipped = Math.max(0, this.trailing - 32);
    this.#write(high >>> skipped, 32 - this.leading - skipped);
  }

  /** The lowest bits of a value, up to 32. */
  #write(value: number, bits: number): void {
    for (let done = 0; done < bits;) {
      const taken = Math.min(bits - done, 8 - (this.bits & 7));
      this.#bytes[this.bits >> 3] |= ((value >>> done) & ((1 << taken) - 1)) << (this.bits & 7);
      done += taken;
      this.bits += taken;
    }
  }
}

function halvesOf(value: number): [high: number, low: number] {
  const bits = bitsOf(value);
  return [bits.getInt32(0), bits.getInt32(4)];
}

function trailingZeros(word: number): number {
  return 31 - Math.clz32(word & -word);
}
