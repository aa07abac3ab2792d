/** Draws Lua expressions and whole scripts, each with the result that Redis gives. */

import type { Answer } from '../../../sim/database/spec/answer.ts';
import type { SimRandom } from '../../../sim/env/random.ts';

export type LuaCall = readonly [expression: string, answer: Answer];

/** Edge cases, with the results of C's printf and Lua CJSON 2.1. */
const FIXED: readonly LuaCall[] = [
  [`string.format('%5s|%-5s|%.2s|%%|%c', 'ab', 'cd', 'efg', 321)`, '   ab|cd   |ef|%|A'],
  [`string.format('%+d|% d|%05d|%-5d|%.3d|%i', 7, 7, -42, 42, -5, 3)`, '+7| 7|-0042|42   |-005|3'],
  [`string.format('%+x|% o|% +d|%06.3d|%06.1f', 255, 8, 1, 42, 2)`, 'ff|10|+1|   042|0002.0'],
  [`string.format('%#x|%X|%o|%#06x|%x', 255, 255, 8, 10, -1)`, '0xff|FF|10|0x000a|ffffffffffffffff'],
  [`string.format('%.0f|%.0f|%.2f|%.1f|%f|%.0f', 2.5, 3.5, 0.125, 0.26, 3, 4)`, '2|4|0.12|0.3|3.000000|4'],
  [
    `string.format('%e|%.1E|%g|%g|%g|%.3g', 1234.5, 0.00012, 100000, 1e6, 1e-5, 3.14159)`,
    '1.234500e+03|1.2E-04|100000|1e+06|1e-05|3.14',
  ],
  [String.raw`string.format('%q', 'a"\\\r\0')`, String.raw`"a\"\\\r\000"`],
  [
    `cjson.encode({ {}, 'a/b', true, cjson.null, 1 / 3, { k = -2 } })`,
    String.raw`[{},"a\/b",true,null,0.33333333333333,{"k":-2}]`,
  ],
  ['cjson.encode({ [10] = 1 })', `[${'null,'.repeat(9)}1]`],
  ['tostring(pcall(cjson.encode, { [11] = 1 }) == false)', 'true'],
  ['cjson.encode({ [0] = 1 })', '{"0":1}'],
  [String.raw`cjson.decode('"\\u00e9\\n"')`, '\u00e9\n'],
  [`tostring(cjson.decode('[null]')[1] == cjson.null)`, 'true'],
  [`tostring(pcall(cjson.decode, '{') == false)`, 'true'],
  [`cjson.encode({ [1] = 1, [12] = 2, 3, 4, 5, 6, 7 })`, '[3,4,5,6,7,null,null,null,null,null,null,2]'],
  [`cjson.encode({ [1.5] = 1 }) .. tostring((pcall(cjson.encode, 1 / 0)))`, '{"1.5":1}false'],
  // Numbers are doubles, and print with 14 digits.
  [
    `1 / 0 .. ' ' .. -1 / 0 .. ' ' .. 1e14 .. ' ' .. 1e14 - 1 .. ' ' .. 1e-4`,
    'inf -inf 1e+14 99999999999999 0.0001',
  ],
  [
    `2147483647 + 1 .. ' ' .. #'abc' * 1e9 .. ' ' .. 0x100000000 .. ' ' .. 7 % -3`,
    '2147483648 3000000000 4294967296 -2',
  ],
  [`tonumber('0xff', 16) .. tonumber(' z ', 36) .. tostring(tonumber('2', 2))`, '25535nil'],
  [
    `math.min(3, '2') .. math.max(1, 5, 4) .. math.log10(1000) .. math.pow(2, 3) .. math.random(4, 4)`,
    '25384',
  ],
  [`tostring(math.random(1) == 1 and math.random() < 1 and not pcall(math.random, 2, 1))`, 'true'],
  [`table.maxn({ [7] = 1 }) .. table.getn({ 1, 2 }) .. table.concat({ unpack({ 'a', 'b' }) }, '-')`, '72a-b'],
  [`('abc'):rep(2):upper():reverse():sub(2.9) .. ('a1b22'):gsub('%d+', '<%0>')`, 'BACBAa<1>b<22>'],
  [String.raw`({ ['\1\35'] = 'a', ['\18\3'] = 'b' })['\1\35']`, 'a'],
  [`(function() local s = '' for _, v in pairs({ 'a', 'b', 'c' }) do s = s .. v end return s end)()`, 'abc'],
  [`('a.b'):gsub('%.', '%-') .. tonumber('inf') .. ('abc'):sub(2, 1e10)`, 'a-binfbc'],
  [`cjson.encode(cmsgpack.unpack(cmsgpack.pack({ 1, -200, 0.5, { k = 'v' } })))`, '[1,-200,0.5,{"k":"v"}]'],
  [`table.concat({ struct.unpack('>hs', struct.pack('>hs', -2, 'ab')) }, ' ')`, '-2 ab 6'],
  [`#struct.pack('!4bi', 1, 2) .. struct.size('!bd') .. struct.unpack('!2xh', 'a.\\1\\0')`, '8161'],
  // Replies become Lua values, and Lua values replies.
  [`{ 1.9, -1.9, true, false, { 'a', nil, 'b' }, { ok = 'FINE' } }`, [1, -1, 1, null, ['a'], 'FINE']],
  [
    `redis.call('PING').ok .. tostring(redis.call('GET', 'absent')) .. redis.call('ECHO', 1.5)`,
    'PONGfalse1.5',
  ],
  [
    `type(redis.call('EXISTS', 'absent')) .. #redis.call('MGET', 'a', 'b') .. #redis.call('TIME')`,
    'number22',
  ],
  [`redis.pcall('NOSUCH').err:sub(1, 3) .. redis.pcall('GET', {}).err:sub(1, 3)`, 'ERRERR'],
  [`redis.error_reply('-A b').err .. redis.error_reply('c').err .. redis.status_reply('d').ok`, 'A bERR cd'],
  [
    `redis.sha1hex('') .. redis.LOG_DEBUG .. redis.LOG_VERBOSE .. redis.LOG_NOTICE .. redis.LOG_WARNING`,
    'da39a3ee5e6b4b0d3255bfef95601890afd807090123',
  ],
];

/** Scripts that must fail, each with a part of its error. */
export const FAILING_SCRIPTS: readonly (readonly [source: string, error: string])[] = [
  ['return (', 'Error compiling script'],
  ['x = 1', 'Attempt to modify a readonly table'],
  ['string.rep = nil', 'Attempt to modify a readonly table'],
  ['return io', "nonexistent global variable 'io'"],
  [`error('stopped')`, 'user_script:1: stopped'],
  [`error({ err = 'MINE stopped' })`, 'MINE stopped'],
  [`return redis.error_reply('MINE returned')`, 'MINE returned'],
  [`return redis.call('MULTI')`, 'not allowed from script'],
  [`return redis.call('GET', true)`, 'must be strings or integers'],
  [`redis.call('SET', 'text', 'a') return redis.call('INCR', 'text')`, 'not an integer'],
];

export function drawLuaCalls(random: SimRandom): LuaCall[] {
  const draw = (): bigint =>
    BigInt(random.between(-0x8000, 0x7fff)) * 0x10000n + BigInt(random.below(0x10000));
  const [a, b, by] = [draw(), draw(), BigInt(random.below(32))];
  const unsigned = BigInt.asUintN(32, a);
  const bit = (call: string, result: bigint): LuaCall => [`bit.${call}`, Number(BigInt.asIntN(32, result))];
  const hex = unsigned.toString(16).padStart(8, '0');
  const json = JSON.stringify([Number(a), { k: [`v${b}`, false] }]);
  return [
    bit(`tobit(${a + 2n ** 32n})`, a),
    bit(`bnot(${a})`, ~a),
    bit(`band(${a}, ${b})`, a & b),
    bit(`bor(${a}, ${b}, ${by})`, a | b | by),
    bit(`bxor(${a}, ${b})`, a ^ b),
    bit(`lshift(${a}, ${by})`, a << by),
    bit(`rshift(${a}, ${by})`, unsigned >> by),
    bit(`arshift(${a}, ${by})`, a >> by),
    bit(`rol(${a}, ${by})`, (unsigned << by) | (unsigned >> (32n - by))),
    bit(`ror(${a}, ${by})`, (unsigned >> by) | (unsigned << (32n - by))),
    [`bit.tohex(${a}) .. bit.tohex(${a}, -4)`, hex + hex.slice(4).toUpperCase()],
    [`cjson.encode(cjson.decode('${json}'))`, json],
    ...FIXED,
  ];
}
