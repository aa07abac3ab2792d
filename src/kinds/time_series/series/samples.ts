/** Samples in memory, and the bytes of their values. */

import type { ByteWriter } from '../../../codec/byte_writer.ts';

export interface Sample {
  readonly ms: number;
  readonly value: number;
}

/** Two columns, in the order of time. The rows of an aggregation have one value for each aggregator. */
export interface Samples {
  readonly times: number[];
  readonly values: number[];
}

export const TIME_MAX = Number.MAX_SAFE_INTEGER;
export const DOUBLE_BYTES = 8;
const doubleBytes = new Uint8Array(DOUBLE_BYTES);
const doubleView = new DataView(doubleBytes.buffer);

export function noSamples(): Samples {
  return { times: [], values: [] };
}

export function sliceOf({ times, values }: Samples, from: number, to?: number): Samples {
  return { times: times.slice(from, to), values: values.slice(from, to) };
}

export function joined(earlier: Samples, later: Samples): Samples {
  return { times: earlier.times.concat(later.times), values: earlier.values.concat(later.values) };
}

/** The number of samples before a time. */
export function countBefore({ times }: { readonly times: readonly number[] }, ms: number): number {
  let low = 0;
  for (let high = times.length; low < high;) {
    const middle = (low + high) >> 1;
    if (times[middle] < ms) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A view of a double, big-endian, valid until the next call. Processors differ in the bits of NaN, so it gets fixed ones. */
export function bitsOf(value: number): DataView {
  if (Number.isNaN(value)) doubleView.setBigUint64(0, 0x7ff8n << 48n);
  else doubleView.setFloat64(0, value);
  return doubleView;
}

export function doubleOf(high: number, low: number): number {
  doubleView.setInt32(0, high);
  doubleView.setInt32(4, low);
  return doubleView.getFloat64(0);
}

export function writeDouble(writer: ByteWriter, value: number): void {
  bitsOf(value);
  writer.range(doubleBytes, 0, DOUBLE_BYTES);
}

export function doubleAt(bytes: Uint8Array, start: number): number {
  for (let at = 0; at < DOUBLE_BYTES; at++) doubleBytes[at] = bytes[start + at];
  return doubleView.getFloat64(0);
}
