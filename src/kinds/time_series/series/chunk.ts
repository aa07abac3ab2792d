/**
 * The stored form of some consecutive samples. Most measurements have few decimals, so their values are stored as whole numbers,
 * which compress far better than the bits of doubles. No value loses a bit.
 *
 *     chunk       varint samples; the column (`column.ts`) of the times; varint form; the values
 *     form 0-12   that many decimals: the column of the values times ten to that power; then to the end the values that this does
 *                 not give back, each a varint with its position and a big-endian double
 *     form 13     the column of the doubles' high 32 bits, and that of their low ones, both signed
 *     plain       for an UNCOMPRESSED series: varint samples; a byte 2, with which no column begins; each time and value as big-endian
 *                 doubles
 */

import { ByteWriter } from '../../../codec/byte_writer.ts';
import { readColumn, writeColumn } from './column.ts';
import { FieldReader } from './field_reader.ts';
import { bitsOf, DOUBLE_BYTES, doubleOf, noSamples, type Samples, writeDouble } from './samples.ts';

// These decide what a log entry writes, so they must never change.
const SCALES = [1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12];
const HALVES = SCALES.length;
const PLAIN = 2;
const SCALED_MAX = 2 ** 50;
/** The form is chosen by about so many values. */
const PROBES = 24;
/** Estimates in bits, for each value. */
const DECIMAL_BITS = 3;
const EXCEPTION_BITS = 80;
const HALVES_BITS = 44;

export function encodeChunk({ times, values }: Samples): Uint8Array {
  const writer = new ByteWriter(32 + 2 * times.length);
  const form = formOf(values);
  writer.varint(times.length);
  writeColumn(writer, times);
  writer.varint(form);
  if (form !== HALVES) writeScaled(writer, values, SCALES[form]);
  else
    for (const offset of [0, 4])
      writeColumn(
        writer,
        values.map((value) => bitsOf(value).getInt32(offset)),
      );
  return writer.view();
}

export function encodePlainChunk({ times, values }: Samples): Uint8Array {
  const writer = new ByteWriter(8 + 2 * DOUBLE_BYTES * times.length);
  writer.varint(times.length);
  writer.varint(PLAIN);
  for (let at = 0; at < times.length; at++) {
    writeDouble(writer, times[at]);
    writeDouble(writer, values[at]);
  }
  return writer.view();
}

/** @throws CorruptionError */
export function decodeChunk(bytes: Uint8Array): Samples {
  const reader = new FieldReader(bytes);
  const count = reader.varint();
  if (bytes[reader.offset] === PLAIN) return readPlain(reader, count);
  const times = readColumn(reader, count);
  const form = reader.varint(HALVES);
  const values = readColumn(reader, count);
  if (form === HALVES) {
    const lows = readColumn(reader, count);
    for (let at = 0; at < count; at++) values[at] = doubleOf(values[at], lows[at]);
  } else {
    const scale = SCALES[form];
    if (scale !== 1) for (let at = 0; at < count; at++) values[at] /= scale;
    while (!reader.isAtEnd) values[reader.varint(count - 1)] = reader.double();
  }
  return { times, values };
}

function readPlain(reader: FieldReader, count: number): Samples {
  const samples = noSamples();
  reader.skip(1);
  for (let at = 0; at < count; at++) {
    samples.times.push(reader.double());
    samples.values.push(reader.double());
  }
  return samples;
}

export function countOfChunk(bytes: Uint8Array): number {
  return new FieldReader(bytes).varint();
}

function formOf(values: readonly number[]): number {
  const costs = SCALES.map(() => 0);
  let probes = 0;
  // An odd stride does not fall into step with values that alternate.
  for (let at = 0; at < values.length; at += Math.floor(values.length / PROBES) | 1, probes++)
    for (let form = 0; form < HALVES; form++)
      costs[form] += DECIMAL_BITS * form + (fits(values[at], SCALES[form]) ? 0 : EXCEPTION_BITS);
  const least = Math.min(...costs);
  return least < HALVES_BITS * probes ? costs.indexOf(least) : HALVES;
}

function fits(value: number, scale: number): boolean {
  // Adding 0 turns -0 into 0, as the column does.
  const scaled = Math.round(value * scale) + 0;
  return Math.abs(scaled) <= SCALED_MAX && Object.is(scaled / scale, value);
}

function writeScaled(writer: ByteWriter, values: readonly number[], scale: number): void {
  const numbers = new Array<number>(values.length);
  const exceptions: number[] = [];
  let number = 0;
  for (let at = 0; at < values.length; at++) {
    if (fits(values[at], scale)) number = Math.round(values[at] * scale);
    else exceptions.push(at);
    numbers[at] = number;
  }
  writeColumn(writer, numbers);
  for (const at of exceptions) {
    writer.varint(at);
    writeDouble(writer, values[at]);
  }
}
