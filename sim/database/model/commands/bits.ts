/** Bitmaps. The model spells a string out as the digits 0 and 1, and works on those. */
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import type { Expected } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { getString, orderedSpanOf, putString, STRING_BYTES_MAX, spanOf, storedString } from './scalars.ts';
import { GET, setTo } from './strings.ts';

const TYPES = ['u1', 'i1', 'u2', 'i5', 'u8', 'i8', 'u13', 'i32', 'u32', 'i54', 'u63', 'i64'];
const OVERFLOW = 'OVERFLOW (WRAP|SAT|FAIL)';
const CHANGE = '(SET|INCRBY) type place operand';

export const BITS: Family = {
  name: 'bits',
  type: 'string',
  slots: {
    bitmap: ({ random }) =>
      random.pick(['\0', '\xff']).repeat(random.pick([0, 1, 3, 70])) +
      random.pick(['', '', '\x10', '\xf7\0']),
    bit: ({ random }) => `${random.below(2)}`,
    offset: (draws) => `${drawOffset(draws)}`,
    position: (draws) => `${draws.random.chance(500) ? drawOffset(draws) : -1 - drawOffset(draws)}`,
    type: ({ random }) => random.pick(TYPES),
    place: (draws) => (draws.random.chance(400) ? `#${draws.random.below(4)}` : draws.word('offset')),
    operand: ({ random }) => {
      const edge = 2n ** BigInt(random.pick([0, 1, 4, 7, 8, 31, 32, 53, 63]));
      return `${random.pick([edge - 1n, -edge, BigInt(random.between(-9, 9))])}`;
    },
  },
  commands: [
    GET,
    setTo('bitmap'),
    read('GETBIT key offset', (args, db) => Number(getBits(db, args.one('key'))[args.number('offset')] ?? 0)),
    write('SETBIT key offset bit', (args, db) => {
      const [key, offset] = [args.one('key'), args.number('offset')];
      const bits = getBits(db, key);
      putIfChanged(db, key, replaceBits(bits, offset, args.one('bit')));
      return Number(bits[offset] ?? 0);
    }),
    read('BITCOUNT key [start:position end:position [BYTE|BIT]]', (args, db) => {
      const bits = getBits(db, args.one('key'));
      return bits.slice(...bitSpan(args, bits, orderedSpanOf)).replaceAll('0', '').length;
    }),
    read('BITPOS key bit [start:position|start:position end:position [BYTE|BIT]]', (args, db) => {
      const [key, bit] = [args.one('key'), args.one('bit')];
      if (db.find(key) === undefined) return bit === '0' ? 0 : -1;
      const bits = getBits(db, key);
      const [from, to] = bitSpan(args, bits, spanOf);
      if (from >= bits.length) return -1;
      return (args.has('end') ? bits.slice(0, to) : `${bits}0`).indexOf(bit, from);
    }),
    write('BITOP (AND|OR|XOR) destination source...', combine),
    write('BITOP NOT destination source', combine),
    write('BITOP ((DIFF|DIFF1|ANDOR) destination source source...|ONE destination source...)', combine),
    read('BITFIELD_RO key [(GET type place)...]', accessFields),
    // Without a change the product takes it for a read.
    write(`BITFIELD key [(GET type place|${OVERFLOW})...]`, accessFields, 'not-in-session'),
    write(`BITFIELD key (GET type place|${OVERFLOW}|${CHANGE}|${OVERFLOW} ${CHANGE})...`, accessFields),
  ],
};

/** It suits a range in bytes or one in bits. With tiny sizes, a change after bit 383 cuts the string into chunks. */
function drawOffset(draws: Draws): number {
  const length = Math.min(storedString(draws).length, STRING_BYTES_MAX);
  return draws.random.below(
    draws.random.pick([2, 20, 20, length + 2, length + 2, 8 * length + 9, 500, 1200]),
  );
}

function getBits(db: Database, key: string): string {
  return Array.from(getString(db, key), (byte) => byte.charCodeAt(0).toString(2).padStart(8, '0')).join('');
}

function putIfChanged(db: Database, key: string, bits: string): void {
  const value = bits.replaceAll(/.{8}/g, (byte) => String.fromCharCode(Number.parseInt(byte, 2)));
  if (value !== getString(db, key)) putString(db, key, value);
}

/** Extends the bits to the whole bytes that the part needs. */
function replaceBits(bits: string, offset: number, part: string): string {
  const padded = bits.padEnd(8 * Math.ceil((offset + part.length) / 8), '0');
  return padded.slice(0, offset) + part + padded.slice(offset + part.length);
}

function bitSpan(args: Arguments, bits: string, span: typeof spanOf): [from: number, to: number] {
  const unit = args.has('BIT') ? 1 : 8;
  const [from, to] = span(bits.length / unit, args.number('start', 0), args.number('end', -1));
  return [from * unit, to * unit];
}

const or = (bytes: readonly number[]): number => bytes.reduce((one, other) => one | other, 0);
const OPERATORS: Readonly<Record<string, (bytes: readonly number[]) => number>> = {
  AND: (bytes) => bytes.reduce((one, other) => one & other),
  OR: or,
  XOR: (bytes) => bytes.reduce((one, other) => one ^ other),
  NOT: ([byte]) => ~byte,
  DIFF: ([first, ...rest]) => first & ~or(rest),
  DIFF1: ([first, ...rest]) => ~first & or(rest),
  ANDOR: ([first, ...rest]) => first & or(rest),
  ONE: (bytes) => or(bytes.map((byte, at) => byte & ~or(bytes.toSpliced(at, 1)))),
};

function combine(args: Arguments, db: Database): number {
  const sources = args.all('source').map((key) => getString(db, key));
  const length = Math.max(...sources.map((source) => source.length));
  const operator = OPERATORS[args.list[1].word];
  const byteAt = (at: number): number => operator(sources.map((source) => source.charCodeAt(at) || 0)) & 0xff;
  const content = Array.from({ length }, (_none, at) => String.fromCharCode(byteAt(at))).join('');
  if (length === 0) db.delete(args.one('destination'));
  else db.put(args.one('destination'), { type: 'string', content }, null);
  return length;
}

function accessFields(args: Arguments, db: Database): Expected {
  const key = args.one('key');
  const words = args.list.slice(2).map(({ word }) => word);
  const answers: Expected[] = [];
  let bits = getBits(db, key);
  let overflow = 'WRAP';
  while (words.length > 0) {
    const [verb, type] = words.splice(0, 2);
    if (verb === 'OVERFLOW') {
      overflow = type;
      continue;
    }
    const [place, operand] = words.splice(0, verb === 'GET' ? 1 : 2);
    const width = Number(type.slice(1));
    const offset = place.startsWith('#') ? width * Number(place.slice(1)) : Number(place);
    const before = wrap(type, BigInt(`0b${bits.slice(offset, offset + width).padEnd(width, '0')}`));
    if (verb === 'GET') {
      answers.push(before);
      continue;
    }
    // To Redis, a negative number is too large for an unsigned field.
    const assigned = wrap(`${type[0]}64`, BigInt(operand));
    const after = limit(type, verb === 'SET' ? assigned : before + BigInt(operand), overflow);
    // A change that fails still extends the string.
    bits = replaceBits(
      bits,
      offset,
      BigInt.asUintN(width, after ?? before)
        .toString(2)
        .padStart(width, '0'),
    );
    answers.push(verb === 'SET' && after !== null ? before : after);
    // As in Redis, a change counts even if a later one undoes it.
    putIfChanged(db, key, bits);
  }
  return answers;
}

function wrap(type: string, integer: bigint): bigint {
  return (type.startsWith('i') ? BigInt.asIntN : BigInt.asUintN)(Number(type.slice(1)), integer);
}

/** Null if the integer overflows and that fails. */
function limit(type: string, integer: bigint, overflow: string): bigint | null {
  if (overflow === 'WRAP' || wrap(type, integer) === integer) return wrap(type, integer);
  if (overflow === 'FAIL') return null;
  const least = type.startsWith('i') ? -(2n ** BigInt(Number(type.slice(1)) - 1)) : 0n;
  return integer < least ? least : wrap(type, least - 1n);
}
