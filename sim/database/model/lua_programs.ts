/** Draws scripts that touch no key, each with its answer. They use Lua's libraries, the sandbox, and the conversion of results. */
import { createHash } from 'node:crypto';
import type { SimRandom } from '../../env/random.ts';
import { EDGE_INTEGERS } from './edges.ts';
import { bigEndian, floatsOf, littleEndian } from './rdb/packing.ts';
import { bytesOf, textOf } from './reply.ts';
import type { Inert, PlainReply } from './request.ts';

type Program = readonly [source: string, answer: Inert['answer'], ...args: string[]];
/** Lua cannot tell an empty list from an empty map, so there is neither. */
type Value = boolean | number | string | readonly Value[] | { readonly [name: string]: Value };

const INTEGERS = [0, 1, -1, 31, -32, -33, ...EDGE_INTEGERS.map(Number).filter((one) => Math.abs(one) < 1e14)];
const TEXTS = [
  '',
  'a',
  'a/b',
  '"\\',
  '\b\f\n\r\t',
  '\0\x1f\x7f',
  'é',
  '€😀',
  ...[31, 32, 255, 256].map((length) => 'x'.repeat(length)),
];
/** `same` compares two values. */
const SAME = `local function same(a, b)
  if type(a) ~= 'table' or type(b) ~= 'table' then return a == b end
  for k, v in pairs(a) do if not same(v, b[k]) then return false end end
  for k in pairs(b) do if a[k] == nil then return false end end
  return true
end`;

/** Expressions, and the text of their value. */
const KNOWN: Readonly<Record<string, string>> = {
  "tonumber('zz', 36) .. tonumber('0xff', 16) .. tostring(tonumber('2', 2))": '1295255nil',
  "tonumber('100000000', 16)": '4294967296',
  "#string.rep('ab', 301) .. string.rep('a', 0) .. string.rep(7, '2')": '60277',
  "string.format('%q %c%% %.1s', 'a\\n\"\\0', 65, 'bc')": '"a\\\n\\"\\000" A% b',
  "string.format('%.0f %.0f %.2e %g %g %g', 0.5, 1.5, 12345, 1e-5, 100000, 1e6)":
    '0 2 1.23e+04 1e-05 100000 1e+06',
  "string.format('%x %u', -1, 2^40)": 'ffffffffffffffff 1099511627776',
  'math.random(4, 4) .. math.random(1) .. math.floor(math.random())': '410',
  'cjson.encode({[1] = 1, [3] = 3}) .. cjson.encode({}) .. cjson.encode({[0] = 1})': '[1,null,3]{}{"0":1}',
  "cjson.encode({1 / 3, 1e14, cjson.decode('[null]')[1]})": '[0.33333333333333,1e+14,null]',
  'cjson.encode_number_precision(3) .. cjson.encode(1 / 3) .. cjson.new().encode(1 / 8 + 1)': '30.3331.125',
  'tostring(cjson.encode_sparse_array(true)) .. cjson.encode({[11] = 1})': 'true{"11":1}',
  "cjson.encode_invalid_numbers('null') .. cjson.encode(1 / 0)": 'nullnull',
  "table.concat({cmsgpack.unpack_limit(cmsgpack.pack(5, 300, 7), 2)}, ' ')": '4 5 300',
  "table.concat({cmsgpack.unpack_one(cmsgpack.pack(5, 300), 1)}, ' ')": '-1 300',
  "table.concat({struct.unpack('Bc0', '.\\2abc', 2)}, ' ')": 'ab 5',
  "redis.error_reply('-a').err .. redis.error_reply('B c').err .. redis.status_reply('d').ok": 'ERR aB cd',
  "redis.call('ECHO', 1.5) .. redis.call('ECHO', 2^40) .. redis.call('PING').ok": '1.51099511627776PONG',
  "type(redis.pcall('WHAT').err) .. select(2, pcall(error, {err = 'e'}))": 'stringe',
  "coroutine.wrap(function() coroutine.yield(redis.call('ECHO', 'a')) end)()": 'a',
  "loadstring('return 1 + 1')() .. tostring(loadstring('\\27Lua'))": '2nil',
  "tostring(redis.acl_check_cmd('GET', 'k'))": 'true',
};

/** Each must fail. */
const REFUSED = `a = 1
return a
redis.call = 1
rawset(string, 'a', 1)
setmetatable(_G, {})
return io
return os.time()
return getmetatable('').__index
redis.call()
redis.call('ECHO', {})
redis.call('MULTI')
redis.setresp(4)
redis.set_repl(4)
redis.acl_check_cmd('WHAT')
math.random(2, 1)
string.format('%y', 1)
cjson.encode(1 / 0)
cjson.encode({[11] = 1})
cjson.encode({[true] = 1})
cjson.encode(type)
cjson.encode_max_depth(1) cjson.encode({{}})
cjson.decode_max_depth(1) cjson.decode('[[]]')
cjson.encode_number_precision(15)
cjson.decode_invalid_numbers(false) cjson.decode('nan')
cmsgpack.pack()
cmsgpack.unpack('\\193')
cmsgpack.unpack('\\162a')
cmsgpack.unpack('\\129\\192\\1')
cmsgpack.unpack_one('a', 2)
struct.pack('c2', 'a')
struct.pack('y', 1)
struct.pack('!3i', 1)
struct.unpack('i', 'abc')
struct.unpack('s', 'a')
struct.unpack('b', 'a', 0)
struct.size('s')
local t = {} t[1] = t return t
local function f() return 1 + f() end f()`.split('\n');
const NO_JSON = [
  '',
  '[1,]',
  '[1 2]',
  '{"a" 1}',
  '{a:1}',
  '{"a":1,}',
  '"\\x"',
  '"\\u12"',
  '"a',
  '1 2',
  'tru',
  '[',
];

const PROGRAMS: readonly ((random: SimRandom) => Program)[] = [
  drawJson,
  drawMessagePack,
  drawStruct,
  drawBits,
  drawFormat,
  (random) => {
    const [literal, reply] = drawResult(random, 2);
    return [`return {${literal}}`, [reply]];
  },
  (random) => {
    const [expression, text] = random.pick(Object.entries(KNOWN));
    const hashed = encoded(random.pick(TEXTS));
    return [
      `return {tostring(${expression}), redis.sha1hex(ARGV[1])}`,
      [text, createHash('sha1').update(bytesOf(hashed)).digest('hex')],
      hashed,
    ];
  },
  (random) =>
    random.chance(750) ? [random.pick(REFUSED), null] : ['cjson.decode(ARGV[1])', null, random.pick(NO_JSON)],
];

export function drawProgram(random: SimRandom): Inert {
  const [source, answer, ...args] = random.pick(PROGRAMS)(random);
  return { inert: [['EVAL', source, '0', ...args]], answer };
}

function encoded(text: string): string {
  return textOf(Buffer.from(text));
}

/** @param namesMax The order of a map is free, so its bytes are known only if it has one name. */
function drawValue(random: SimRandom, depth: number, namesMax: number): Value {
  if (depth === 0 || random.chance(300))
    return random.pick([
      random.chance(500),
      random.pick(INTEGERS),
      random.pick([0.5, -2.25, 0.1]),
      random.pick(TEXTS),
    ]);
  const items = (most: number): Value[] =>
    Array.from({ length: most }, () => drawValue(random, most > 3 ? 0 : depth - 1, namesMax));
  if (random.chance(500)) return items(random.pick([1, 2, 3, 15, 16]));
  return Object.fromEntries(
    items(Math.min(namesMax, random.pick([1, 2, 16]))).map((item, at) => [
      `${random.pick(TEXTS)}n${at}`,
      item,
    ]),
  );
}

function literalOf(value: Value): string {
  if (typeof value === 'string')
    return `'${encoded(value).replaceAll(/\W/g, (sign) => `\\${`${sign.charCodeAt(0)}`.padStart(3, '0')}`)}'`;
  if (typeof value !== 'object') return `${value}`;
  if (Array.isArray(value)) return `{${value.map(literalOf)}}`;
  return `{${Object.entries(value).map(([name, item]) => `[${literalOf(name)}] = ${literalOf(item)}`)}}`;
}

function drawJson(random: SimRandom): Program {
  const [any, ordered] = [drawValue(random, 2, 16), drawValue(random, 2, 1)];
  const escaped = (sign: string): string => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const spaced = JSON.stringify(any, null, random.pick(['', '\t', ' \r']));
  const given = random.chance(500) ? spaced.replaceAll(/[\x7f-\uffff/]/g, escaped) : encoded(spaced);
  return [
    `${SAME} local v = ${literalOf(any)} return {same(v, cjson.decode(ARGV[1])), same(v, cjson.decode(cjson.encode(v))), cjson.encode(${literalOf(ordered)})}`,
    [1, 1, encoded(JSON.stringify(ordered).replaceAll('/', '\\/').replaceAll('\x7f', escaped))],
    given,
  ];
}

function drawMessagePack(random: SimRandom): Program {
  const [any, ordered] = [drawValue(random, 2, 16), drawValue(random, 2, 1)];
  return [
    `${SAME} local v = ${literalOf(any)} return {same(v, cmsgpack.unpack(cmsgpack.pack(v))), cmsgpack.pack(${literalOf(ordered)})}`,
    [1, packed(ordered)],
  ];
}

/** Each number in its shortest exact form. */
function packed(value: Value): string {
  const byte = (number: number): string => bigEndian(number, 1);
  if (typeof value === 'boolean') return byte(0xc2 + Number(value));
  if (typeof value === 'string') {
    const { length } = encoded(value);
    return (
      (length < 32
        ? byte(0xa0 + length)
        : length < 256
          ? `\xd9${byte(length)}`
          : `\xda${bigEndian(length, 2)}`) + encoded(value)
    );
  }
  if (typeof value === 'object') {
    if (!Array.isArray(value)) return `\x81${Object.entries(value)[0].map(packed).join('')}`;
    return (
      (value.length < 16 ? byte(0x90 + value.length) : `\xdc${bigEndian(value.length, 2)}`) +
      value.map(packed).join('')
    );
  }
  if (!Number.isInteger(value)) {
    const size = Math.fround(value) === value ? 4 : 8;
    return byte(0xc9 + size / 4) + reversed(floatsOf([value], size));
  }
  if (value >= -32 && value < 128) return byte(value);
  const order = [8, 16, 32, 64].findIndex((bits) =>
    value < 0 ? value >= -(2 ** (bits - 1)) : value < 2 ** bits,
  );
  return byte((value < 0 ? 0xd0 : 0xcc) + order) + bigEndian(value, 2 ** order);
}

function reversed(bytes: string): string {
  return [...bytes].reverse().join('');
}

function drawStruct(random: SimRandom): Program {
  const [isBig, alignment] = [random.chance(500), random.pick([1, 1, 2, 4, 8])];
  let [format, bytes] = [`${isBig ? '>' : '<'}!${alignment}`, ''];
  const values = Array.from({ length: random.between(1, 4) }, (): number | string => {
    const [kind, size] = random.pick(
      Object.entries({ b: 1, B: 1, h: 2, H: 2, i: 4, I4: 4, i8: 8, l: 8, f: 4, d: 8, s: 0, c2: 0 }),
    );
    format += kind;
    if (size === 0) {
      bytes += kind === 's' ? 'ab\0' : 'ab';
      return 'ab';
    }
    const whole = BigInt[/[A-Z]/.test(kind) ? 'asUintN' : 'asIntN'](8 * size, BigInt(random.pick(INTEGERS)));
    const value = /[fd]/.test(kind) ? random.between(-9, 9) / 4 : Number(whole);
    const own = /[fd]/.test(kind) ? floatsOf([value], size) : littleEndian(value, size);
    const unit = Math.min(size, alignment);
    bytes = bytes.padEnd(unit * Math.ceil(bytes.length / unit), '\0') + (isBig ? reversed(own) : own);
    return value;
  });
  const size = format.includes('s') ? '#bytes' : 'struct.size(ARGV[1])';
  return [
    `local bytes = struct.pack(ARGV[1], ${values.map(literalOf)}) return {bytes, ${size}, table.concat({struct.unpack(ARGV[1], bytes)}, ',')}`,
    [bytes, bytes.length, `${[...values, bytes.length + 1]}`],
    format,
  ];
}

function drawBits(random: SimRandom): Program {
  const [one, other, by] = [random.pick(INTEGERS), random.below(2 ** 32), random.below(40)];
  const [a, b, n] = [BigInt.asUintN(32, BigInt(one)), BigInt(other), BigInt(by % 32)];
  const results: Record<string, bigint> = {
    'tobit(a)': a,
    'bnot(a)': ~a,
    'band(a, b, -2)': a & b & -2n,
    'bor(a, b)': a | b,
    'bxor(a, b, 1)': a ^ b ^ 1n,
    'lshift(b, n)': b << n,
    'rshift(b, n)': b >> n,
    'arshift(b, n)': BigInt.asIntN(32, b) >> n,
    'rol(b, n)': (b << n) | (b >> (32n - n)),
    'ror(b, n)': (b >> n) | (b << (32n - n)),
    'bswap(b)': BigInt(Buffer.from(littleEndian(b, 4), 'latin1').readUInt32BE()),
  };
  const hex = other.toString(16).padStart(8, '0');
  return [
    `local a, b, n = unpack(ARGV) return {${Object.keys(results).map((call) => `bit.${call}`)}, bit.tohex(b), bit.tohex(b, -3)}`,
    [
      ...Object.values(results).map((bits) => Number(BigInt.asIntN(32, bits))),
      hex,
      hex.slice(-3).toUpperCase(),
    ],
    ...[one, other, by].map(String),
  ];
}

function drawFormat(random: SimRandom): Program {
  const [flag, width, kind] = [
    random.pick(['', '-', '0', '+', '-0']),
    random.pick([1, 6, 20]),
    random.pick(['d', '.3d', '.2f', 'x', 'X', 'o']),
  ];
  const isSigned = /[df]/.test(kind);
  const value =
    kind === '.2f' ? random.between(-999, 999) / 4 : isSigned ? random.pick(INTEGERS) : random.below(2 ** 32);
  const size = Math.abs(value);
  const texts: Record<string, string> = {
    '.3d': `${size}`.padStart(3, '0'),
    '.2f': size.toFixed(2),
    x: size.toString(16),
    X: size.toString(16).toUpperCase(),
    o: size.toString(8),
  };
  const [sign, digits] = [value < 0 ? '-' : flag === '+' && isSigned ? '+' : '', texts[kind] ?? `${size}`];
  // In C, a precision turns the zeros of an integer off.
  const text = sign + (flag === '0' && kind !== '.3d' ? digits.padStart(width - sign.length, '0') : digits);
  return [
    'return string.format(ARGV[1], tonumber(ARGV[2]))',
    flag[0] === '-' ? text.padEnd(width) : text.padStart(width),
    `%${flag}${width}${kind}`,
    `${value}`,
  ];
}

/** A literal of Lua, and the reply that it becomes in either protocol. */
function drawResult(random: SimRandom, depth: number): readonly [string, PlainReply] {
  if (depth > 0 && random.chance(600)) {
    const items = Array.from({ length: random.below(4) }, () => drawResult(random, depth - 1));
    const [literals, replies] = [items.map(([literal]) => literal), items.map(([, reply]) => reply)];
    if (items.length === 1 && random.chance(500)) return [`{map = {a = ${literals}}}`, ['a', ...replies]];
    return [`{${[...literals, ...random.pick([[], ['nil', '1'], ['a = 1']])]}}`, replies];
  }
  const integer = random.pick(INTEGERS);
  return random.pick<readonly [string, PlainReply]>([
    [`${integer}`, integer],
    ['-2.9', -2],
    ['true', 1],
    ['false', null],
    ["'a\\0'", 'a\0'],
    ["{ok = 'fine'}", 'fine'],
    ['{double = 1.5}', '1.5'],
    ["{big_number = '12345678901234567890'}", '12345678901234567890'],
    ["{verbatim_string = {format = 'md', string = 'text'}}", 'text'],
    ['{set = {a = true}}', ['a']],
  ]);
}
