/** Draws keys and values of each encoding, and gives the bytes that they must encode to. */
import type { Encoding, ValueEncoding } from '../../../../src/codec/encoding.ts';
import type { SimRandom } from '../../../env/random.ts';

export interface Kind {
  readonly encoding: ValueEncoding;
  /** @param bytes The approximate length. */
  readonly draw: (random: SimRandom, bytes: number) => unknown;
  readonly bytesOf: (value: unknown) => Uint8Array;
  /** Whether a value that a read returned has the right type. */
  readonly isRight: (value: unknown) => boolean;
  /** Values that must be refused with a `TypeError`. */
  readonly wrong: readonly unknown[];
}

/** These letters sort differently in UTF-8 and in UTF-16. */
const LETTERS = ['a', 'b', '\0', '\u00fc', '\uffee', '\u{1f600}'];
const BYTES = [0, 1, 0x61, 0xfe, 0xff];

/** A custom encoding that keeps integers in order. */
const numbers: Encoding<number> = {
  encode: (value) => new Uint8Array([value >>> 8, value]),
  decode: (bytes) => (bytes[0] << 8) | bytes[1],
};

/** At most this many bytes or letters of a value are random. A longer value repeats them. */
const DRAWN_MAX = 8;

function drawBytes(random: SimRandom, length: number): Uint8Array {
  const drawn = Array.from({ length: Math.min(length, DRAWN_MAX) }, () => random.pick(BYTES));
  return new Uint8Array(length).map((_none, at) => drawn[at % DRAWN_MAX]);
}

function drawText(random: SimRandom, length: number): string {
  const drawn = Array.from({ length: Math.min(length, DRAWN_MAX) }, () => random.pick(LETTERS));
  return drawn.join('').repeat(Math.ceil(length / DRAWN_MAX));
}

export const UTF8: Kind = {
  encoding: 'utf8',
  draw: drawText,
  bytesOf: (value) => Buffer.from(value as string),
  isRight: (value) => typeof value === 'string',
  wrong: [5, null, undefined, new Uint8Array(1), '\ud83d', 'a\ude00'],
};
const VIEW: Kind = {
  encoding: 'view',
  draw: drawBytes,
  bytesOf: (value) => value as Uint8Array,
  isRight: (value) => value instanceof Uint8Array && !Buffer.isBuffer(value),
  wrong: ['a', 5, null, [1, 2]],
};
const BUFFER: Kind = {
  ...VIEW,
  encoding: 'buffer',
  draw: (random, bytes) => Buffer.from(drawBytes(random, bytes)),
  isRight: (value) => Buffer.isBuffer(value),
};
const NUMBERS: Kind = {
  encoding: numbers as Encoding<unknown>,
  draw: (random) => random.below(0x10000),
  bytesOf: (value) => numbers.encode(value as number),
  isRight: (value) => typeof value === 'number',
  wrong: [],
};
const JSONS: Kind = {
  encoding: 'json',
  draw: (random, bytes) => ({ text: drawText(random, bytes), list: [random.below(9), null, true] }),
  bytesOf: (value) => Buffer.from(JSON.stringify(value)),
  isRight: (value) => typeof value === 'object',
  wrong: [undefined, () => {}],
};

export const KEY_KINDS: readonly Kind[] = [UTF8, UTF8, VIEW, BUFFER, NUMBERS];
export const VALUE_KINDS: readonly Kind[] = [UTF8, VIEW, BUFFER, NUMBERS, JSONS];
