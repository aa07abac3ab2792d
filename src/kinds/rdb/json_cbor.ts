/**
 * Turns a document of RedisJSON 8.8 into the text that its JSON.GET answers. It is stored as CBOR (RFC 8949) with definite lengths.
 * An array of numbers of one type is a tagged string of little-endian bytes (RFC 8746).
 */

import { strictUtf8 } from '../../codec/bytes.ts';
import { decodeHalf, type FloatType, printFloat } from '../json/floats.ts';
import { DEPTH_MAX } from '../json/json_scan.ts';
import { RdbError } from './rdb_input.ts';

const Major = { unsigned: 0, negative: 1, bytes: 2, text: 3, array: 4, map: 5, tag: 6 } as const;
/** From this value on, the low bits of a first byte say that 1, 2, 4 or 8 bytes follow. */
const FIRST_WIDTH = 24;

type Scalar = readonly [bytes: number, print: (bytes: Buffer) => string | number | bigint];

/** By their first byte. */
const SIMPLE_VALUES: Readonly<Record<number, Scalar | undefined>> = {
  244: [0, () => 'false'],
  245: [0, () => 'true'],
  246: [0, () => 'null'],
  249: [2, (bytes) => float(decodeHalf('FP16', bytes.readUInt16BE()))],
  250: [4, (bytes) => float(bytes.readFloatBE())],
  251: [8, (bytes) => float(bytes.readDoubleBE())],
};

/** By the tag of their array. The last is RedisJSON's own. */
const ELEMENTS: Readonly<Record<number, Scalar | undefined>> = {
  64: [1, (bytes) => bytes.readUInt8()],
  69: [2, (bytes) => bytes.readUInt16LE()],
  70: [4, (bytes) => bytes.readUInt32LE()],
  71: [8, (bytes) => bytes.readBigUInt64LE()],
  72: [1, (bytes) => bytes.readInt8()],
  77: [2, (bytes) => bytes.readInt16LE()],
  78: [4, (bytes) => bytes.readInt32LE()],
  79: [8, (bytes) => bytes.readBigInt64LE()],
  84: [2, (bytes) => float(decodeHalf('FP16', bytes.readUInt16LE()), 'FP16')],
  85: [4, (bytes) => float(bytes.readFloatLE(), 'FP32')],
  86: [8, (bytes) => float(bytes.readDoubleLE())],
  65536: [2, (bytes) => float(decodeHalf('BF16', bytes.readUInt16LE()), 'BF16')],
};

interface Container {
  readonly closing: ']' | '}';
  readonly length: number;
  /** Set for an array of numbers of one type. */
  readonly element?: Scalar;
  read: number;
}

/** Yields a piece of the text for each value. @throws RdbError */
export function* jsonOfCbor(bytes: Buffer): Generator<Buffer, void> {
  const reader = new CborReader(bytes);
  do yield Buffer.from(reader.next());
  while (reader.open.length > 0);
  if (reader.at < bytes.length) throw malformed('has bytes after its end');
}

class CborReader {
  readonly open: Container[] = [];
  at = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  next(): string {
    const parent = this.open.at(-1);
    if (parent === undefined) return this.#value();
    if (parent.read === parent.length) {
      this.open.pop();
      return parent.closing;
    }
    const comma = parent.read++ > 0 ? ',' : '';
    if (parent.element !== undefined) return comma + this.#scalar(parent.element);
    if (parent.closing === ']') return comma + this.#value();
    const name = this.#value();
    if (name[0] !== '"') throw malformed('has a name that is no string');
    return `${comma}${name}:${this.#value()}`;
  }

  /** A scalar, or the opening bracket of a container. */
  #value(): string {
    const [first] = this.#take(1);
    const simple = SIMPLE_VALUES[first];
    if (simple !== undefined) return this.#scalar(simple);
    const argument = this.#argument(first);
    switch (first >> 5) {
      case Major.unsigned:
        return `${argument}`;
      case Major.negative:
        return `${-1n - BigInt(argument)}`;
      case Major.text: {
        const text = strictUtf8(this.#take(Number(argument)));
        if (text === null) throw malformed('has a string that is not UTF-8');
        return JSON.stringify(text);
      }
      case Major.array:
        return this.#enter({ closing: ']', length: Number(argument), read: 0 });
      case Major.map:
        return this.#enter({ closing: '}', length: Number(argument), read: 0 });
      case Major.tag:
        return this.#enterNumbers(Number(argument));
      default:
        throw malformed(`has the unknown item ${first}`);
    }
  }

  #enterNumbers(tag: number): string {
    const element = ELEMENTS[tag];
    if (element === undefined) throw malformed(`has the unknown tag ${tag}`);
    const [first] = this.#take(1);
    const length = Number(this.#argument(first)) / element[0];
    if (first >> 5 !== Major.bytes || !Number.isInteger(length))
      throw malformed('has a damaged array of numbers');
    return this.#enter({ closing: ']', length, element, read: 0 });
  }

  #enter(container: Container): string {
    if (this.open.push(container) > DEPTH_MAX) throw malformed(`is nested more than ${DEPTH_MAX} deep`);
    return container.closing === ']' ? '[' : '{';
  }

  #argument(first: number): number | bigint {
    const low = first & 0x1f;
    if (low < FIRST_WIDTH) return low;
    const width = 1 << (low - FIRST_WIDTH);
    if (width > 8) throw malformed(`has the unknown item ${first}`);
    return width === 8 ? this.#take(8).readBigUInt64BE() : this.#take(width).readUIntBE(0, width);
  }

  #scalar([bytes, print]: Scalar): string {
    return `${print(this.#take(bytes))}`;
  }

  #take(count: number): Buffer {
    if (count > this.#bytes.length - this.at) throw malformed('ends too early');
    this.at += count;
    return this.#bytes.subarray(this.at - count, this.at);
  }
}

function float(value: number, type?: FloatType): string {
  return Number.isFinite(value) ? printFloat(value, type) : 'null';
}

function malformed(how: string): RdbError {
  return new RdbError(`a JSON document ${how}`);
}
