/**
 * Compresses whole numbers that change slowly or steadily. A column holds their steps, divided by the steps' greatest common
 * divisor. Each group of 16 steps is stored relative to its least, in as few bits as its greatest needs. So steady numbers take one
 * bit each, and an outlier harms only its group.
 *
 *     column  varint 1 if the first number is negative, else 0; varint its size; varint divisor; groups
 *     group   varint 2 * bits + (1 if its least step is below that of the group before, or below 0 in the first group);
 *             varint how far the two are apart; each step minus the least, lowest bit first, padded to a byte
 *
 * The difference of any two steps must be a safe integer.
 */

import type { ByteWriter } from '../../../codec/byte_writer.ts';
import type { FieldReader } from './field_reader.ts';

const GROUP_STEPS = 16;
const MARK_MAX = 2 * 53 + 1;
/** Wider numbers are moved in parts, so that the pending bits fit into a small integer. */
const PART_BITS = 22;
const PART = 2 ** PART_BITS;
const steps = new Float64Array(GROUP_STEPS);
const packed = new Uint8Array(8 * GROUP_STEPS);

export function writeColumn(writer: ByteWriter, numbers: readonly number[]): void {
  const divisor = commonDivisor(numbers);
  writer.varint(numbers[0] < 0 ? 1 : 0);
  writer.varint(Math.abs(numbers[0]));
  writer.varint(divisor);
  let leastBefore = 0;
  for (let start = 1; start < numbers.length; start += GROUP_STEPS) {
    const count = Math.min(GROUP_STEPS, numbers.length - start);
    let least = Number.POSITIVE_INFINITY;
    let greatest = Number.NEGATIVE_INFINITY;
    for (let at = 0; at < count; at++) {
      const step = (numbers[start + at] - numbers[start + at - 1]) / divisor;
      steps[at] = step;
      if (step < least) least = step;
      if (step > greatest) greatest = step;
    }
    const bits = bitsFor(greatest - least);
    writer.varint(2 * bits + (least < leastBefore ? 1 : 0));
    writer.varint(Math.abs(least - leastBefore));
    if (bits > 0) writer.range(packed, 0, packSteps(count, least, bits));
    leastBefore = least;
  }
}

export function readColumn(reader: FieldReader, length: number): number[] {
  let number = reader.varint() === 1 ? -reader.varint() : reader.varint();
  const divisor = reader.varint();
  const numbers = new Array<number>(length);
  numbers[0] = number;
  let least = 0;
  for (let start = 1; start < length; start += GROUP_STEPS) {
    const count = Math.min(GROUP_STEPS, length - start);
    const mark = reader.varint(MARK_MAX);
    const bits = mark >> 1;
    least += mark & 1 ? -reader.varint() : reader.varint();
    unpackSteps(reader.bytes, reader.skip((count * bits + 7) >> 3), count, bits);
    for (let at = 0; at < count; at++) {
      number += (least + steps[at]) * divisor;
      numbers[start + at] = number;
    }
  }
  return numbers;
}

function commonDivisor(numbers: readonly number[]): number {
  let divisor = 0;
  for (let at = 1; at < numbers.length && divisor !== 1; at++) {
    let rest = Math.abs(numbers[at] - numbers[at - 1]);
    while (rest !== 0 && rest !== divisor) {
      const next = divisor % rest;
      divisor = rest;
      rest = next;
    }
  }
  return divisor || 1;
}

function bitsFor(number: number): number {
  return number < 2 ** 32 ? 32 - Math.clz32(number) : 64 - Math.clz32(number / 2 ** 32);
}

/** From `steps` into `packed`. Returns the number of bytes. */
function packSteps(count: number, least: number, bits: number): number {
  let [length, pending, pendingBits] = [0, 0, 0];
  for (let at = 0; at < count; at++)
    for (let left = bits, rest = steps[at] - least; left > 0; left -= PART_BITS, rest /= PART) {
      pending |= (rest & (PART - 1)) << pendingBits;
      for (pendingBits += Math.min(left, PART_BITS); pendingBits >= 8; pendingBits -= 8, pending >>= 8)
        packed[length++] = pending;
    }
  if (pendingBits > 0) packed[length++] = pending;
  return length;
}

/** Into `steps`. */
function unpackSteps(bytes: Uint8Array, start: number, count: number, bits: number): void {
  let [offset, pending, pendingBits] = [start, 0, 0];
  for (let at = 0; at < count; at++) {
    let step = 0;
    for (let left = bits, weight = 1; left > 0; left -= PART_BITS, weight *= PART) {
      const taken = Math.min(left, PART_BITS);
      for (; pendingBits < taken; pendingBits += 8) pending |= bytes[offset++] << pendingBits;
      step += weight * (pending & ((1 << taken) - 1));
      pending >>= taken;
      pendingBits -= taken;
    }
    steps[at] = step;
  }
}
