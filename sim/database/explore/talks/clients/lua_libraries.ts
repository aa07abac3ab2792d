/** The libraries of scripts. A talk draws some cases from its seed, and judges them by JavaScript's own JSON, buffers and integers. */

import { isDeepStrictEqual } from 'node:util';
import { decode, encode } from '@msgpack/msgpack';
import { SimRandom } from '../../../../env/random.ts';
import { ANY_ERROR } from '../../../model/execute.ts';
import { bytesOf, type Expected, textOf } from '../../../model/reply.ts';
import { times } from '../helpers/lists.ts';
import { SEEDS, satisfying, type Talk, type Topic, talk } from '../talk.ts';

/** A script's source, its arguments, and its answer. */
type Case = readonly [source: string, args: readonly string[], expected: Expected];

const CASES = 20;
const BORDERS = [0, 5, 7, 8, 15, 16, 31, 32, 40];
const TEXTS = ['', 'a', 'a/b', '"\\', '\n\t\b\f\r', '\0\x1f\x7f', 'é€', '😀', 'a: b.c'];
/** The size of each integer of `struct`. Small letters are signed. */
const INTEGERS = { b: 1, B: 1, h: 2, H: 2, i3: 3, I3: 3, i: 4, I: 4, i6: 6, l: 8, L: 8 };

export const LUA_LIBRARIES: Topic = {
  name: 'lua libraries',
  slots: { seed: SEEDS },
  rows: Object.entries({ CJSON: json, CMSGPACK: messagePack, STRUCT: struct, BIT: bits, FORMAT: format }).map(
    ([name, draw]) => talk(`${name} seed`, (t) => run(t, draw)),
  ),
};

function run(t: Talk, draw: (random: SimRandom) => Case): void {
  const random = new SimRandom(t.args.one('seed'));
  const cases = times(CASES, () => draw(random));
  const commands = cases.map(([source, args]) => ['EVAL_RO', source, '0', ...args]);
  for (const [at, reply] of t.aside().askAll(commands).entries())
    t.compare(reply, cases[at][2], commands[at]);
}

function json(random: SimRandom): Case {
  const value = drawValue(random);
  const text = JSON.stringify(value, null, random.pick([0, 0, 1]));
  const escaped = text.replace(
    /[\x7f-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  const given = utf8Of(random.pick([text, escaped]));
  const source = 'return cjson.encode(cjson.decode(ARGV[1]))';
  const depth = random.between(1, 3);
  const limit = `local own = cjson.new() own.${random.pick(['encode', 'decode'])}_max_depth(${depth})`;
  const same = sameAs(value, (bytes) => JSON.parse(Buffer.from(bytes).toString()));
  return random.pick<Case>([
    [source, [given], same],
    [source, [given], same],
    [source, [random.pick([`[${given}`, `${given}]`, `[${given},]`, `{${given}}x`])], ANY_ERROR],
    [`${limit} ${source.replaceAll('cjson', 'own')}`, [given], depthOf(value) > depth ? ANY_ERROR : same],
    [`${limit} ${source}`, [given], same],
  ]);
}

function messagePack(random: SimRandom): Case {
  const values = times(random.between(1, 3), () => drawValue(random, 'without null'));
  const packed = values.map((value) => textOf(encode(value)));
  const offset = packed[0].length;
  const rest = values.length > 1 ? offset : -1;
  return random.pick<Case>([
    ['return cmsgpack.pack({cmsgpack.unpack(ARGV[1])})', [packed.join('')], sameAs(values, decode)],
    ['return cmsgpack.pack(cjson.decode(ARGV[1]))', [utf8Of(JSON.stringify(values))], sameAs(values, decode)],
    [
      'return cmsgpack.pack({cmsgpack.unpack_one(ARGV[1])})',
      [packed.join('')],
      sameAs([rest, values[0]], decode),
    ],
    [
      `return cmsgpack.pack({cmsgpack.unpack_limit(ARGV[1], 2, ${offset})})`,
      [packed.join('')],
      sameAs([-1, ...values.slice(1)], decode),
    ],
    ['return cmsgpack.unpack(ARGV[1])', [textOf(encode(values)).slice(0, -1)], ANY_ERROR],
  ]);
}

function struct(random: SimRandom): Case {
  const [isBig, alignment] = [random.chance(500), random.pick([1, 1, 2, 4, 8])];
  const [formats, values] = [[`${isBig ? '>' : '<'}!${alignment}`], [] as string[]];
  let bytes = '';
  const add = (name: string, value: string, field: Buffer): void => {
    const unit = Math.min(field.length, alignment);
    formats.push(name);
    values.push(value);
    bytes =
      bytes.padEnd(unit * Math.ceil(bytes.length / unit), '\0') + textOf(isBig ? field.reverse() : field);
  };
  for (let left = random.between(1, 5); left > 0; left--) {
    const [name, size] = random.pick(
      Object.entries(INTEGERS).filter(([, own]) => alignment === 1 || own % 3 > 0),
    );
    const wrap = name === name.toLowerCase() ? BigInt.asIntN : BigInt.asUintN;
    const whole = wrap(Math.min(8 * size, 46), BigInt(drawInteger(random)));
    const fraction = random.between(-999, 999) / 8;
    const sort = random.pick(['integer', 'integer', 'f', 'd', 's', 'c3']);
    if (sort === 'integer') add(name, `${whole}`, Buffer.from(BigInt64Array.of(whole).buffer, 0, size));
    else if (sort === 'f' || sort === 'd')
      add(sort, `${fraction}`, Buffer.from((sort === 'f' ? Float32Array : Float64Array).of(fraction).buffer));
    else {
      formats.push(sort);
      values.push('abc');
      bytes += sort === 's' ? 'abc\0' : 'abc';
    }
  }
  const [all, unpack] = [formats.join(' '), "return table.concat({struct.unpack(ARGV[1], ARGV[2])}, ' ')"];
  return random.pick<Case>([
    ['return struct.pack(unpack(ARGV))', [all, ...values], bytes],
    [unpack, [all, bytes], [...values, bytes.length + 1].join(' ')],
    [unpack, [all, bytes.slice(0, -1)], ANY_ERROR],
    ['return struct.size(ARGV[1])', [all], formats.includes('s') ? ANY_ERROR : bytes.length],
  ]);
}

function bits(random: SimRandom): Case {
  const [one, other, by] = [drawInteger(random), drawInteger(random), random.below(40)];
  const [a, b, shift] = [BigInt.asUintN(32, BigInt(one)), BigInt(other), BigInt(by % 32)];
  const hex = a.toString(16).padStart(8, '0');
  const [call, result] = random.pick<readonly [string, bigint | string]>([
    [`tobit(${one})`, a],
    [`bnot(${one})`, ~a],
    [`band(${one}, ${other}, ${~by})`, a & b & BigInt(~by)],
    [`bor(${one}, ${other})`, a | b],
    [`bxor(${one}, ${other}, ${by})`, a ^ b ^ BigInt(by)],
    [`lshift(${one}, ${by})`, a << shift],
    [`rshift(${one}, ${by})`, a >> shift],
    [`arshift(${one}, ${by})`, BigInt.asIntN(32, a) >> shift],
    [`rol(${one}, ${by})`, (a << shift) | (a >> (32n - shift))],
    [`ror(${one}, ${by})`, (a >> shift) | (a << (32n - shift))],
    [`bswap(${one})`, BigInt(Buffer.from(hex, 'hex').readUInt32LE())],
    [`tohex(${one})`, hex],
    [`tohex(${one}, ${-1 - (by % 8)})`, hex.slice(-1 - (by % 8)).toUpperCase()],
  ]);
  return [`return bit.${call}`, [], typeof result === 'string' ? result : Number(BigInt.asIntN(32, result))];
}

function format(random: SimRandom): Case {
  const [whole, width, places] = [drawInteger(random), random.between(1, 20), random.below(4)];
  // No such fraction lies halfway between two roundings.
  const fraction = random.between(-99_999, 99_999) + 1 / 3;
  const [sign, digits] = [whole < 0 ? '-' : '', `${Math.abs(whole)}`];
  const hex = BigInt.asUintN(64, BigInt(whole)).toString(16);
  const [item, value, result] = random.pick<readonly [string, number | string, string]>([
    [`%${width}d`, whole, `${whole}`.padStart(width)],
    [`%-${width}i`, whole, `${whole}`.padEnd(width)],
    [`%0${width}d`, whole, sign + digits.padStart(width - sign.length, '0')],
    [`%+.${width}d`, whole, (sign || '+') + digits.padStart(width, '0')],
    [`%0${width}X`, whole, hex.toUpperCase().padStart(width, '0')],
    ['%o', Math.abs(whole), Math.abs(whole).toString(8)],
    [`%${width}.${places}f`, fraction, fraction.toFixed(places).padStart(width)],
    ['%.0f', places + 0.5, `${places + (places % 2)}`],
    [`%.${places}e`, fraction, fraction.toExponential(places).replace(/[+-](?=\d$)/, '$&0')],
    ['%g', fraction, `${Number(fraction.toPrecision(6))}`],
    [`%${width}.${places}s`, 'text', 'text'.slice(0, places).padStart(width)],
    ['%q', 'a"\\\n', '"a\\"\\\\\\\n"'],
    ['%c', 64 + width, String.fromCharCode(64 + width)],
  ]);
  return ['return string.format(ARGV[1], ARGV[2])', [`%%${item}|`, `${value}`], `%${result}|`];
}

/** Near a power of two, at which an encoding changes. */
function drawInteger(random: SimRandom): number {
  return random.pick([1, -1]) * 2 ** random.pick(BORDERS) + random.pick([-1, 0, 1, random.below(1000)]);
}

/** Lua has no empty array apart from the empty object, and no nil in a table. */
function drawValue(random: SimRandom, nulls: 'with null' | 'without null' = 'with null', depth = 0): unknown {
  const items = (): unknown[] =>
    times(random.pick(depth === 0 ? [1, 3, 15, 16] : [1, 2]), () => drawValue(random, nulls, depth + 1));
  const scalars = [
    () => drawInteger(random),
    () => random.between(-9999, 9999) / random.pick([8, 1000]),
    () => random.pick(TEXTS) + 'x'.repeat(random.pick([0, 0, 31, 32, 255, 256])),
    () => random.pick(nulls === 'with null' ? [true, false, null] : [true, false]),
  ];
  const object = () => Object.fromEntries(items().map((item, at) => [random.pick(TEXTS) + at, item]));
  return random.pick<() => unknown>(depth < 3 ? [...scalars, items, items, object, object] : scalars)();
}

function depthOf(value: unknown): number {
  return typeof value === 'object' && value !== null ? 1 + Math.max(...Object.values(value).map(depthOf)) : 0;
}

function sameAs(value: unknown, read: (bytes: Uint8Array) => unknown): Expected {
  return satisfying(
    JSON.stringify(value),
    (reply) => typeof reply === 'string' && isDeepStrictEqual(read(bytesOf(reply)), value),
  );
}

function utf8Of(text: string): string {
  return textOf(Buffer.from(text));
}
