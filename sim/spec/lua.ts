/** Draws calls of Lua's `bit`, `cjson` and `string.format`, each with the result that Redis gives. */
import type { SimRandom } from '../env/random.ts';
import type { Answer } from './answer.ts';

export type LuaCall = readonly [expression: string, answer: Answer];

/** Edge cases, with the results of C's printf and Lua CJSON 2.1. */
const FIXED: readonly LuaCall[] = [
  [`string.format('%5s|%-5s|%.2s|%%|%c', 'ab', 'cd', 'efg', 321)`, '   ab|cd   |ef|%|A'],
  [`string.format('%+d|% d|%05d|%-5d|%.3d|%i', 7, 7, -42, 42, -5, 3)`, '+7| 7|-0042|42   |-005|3'],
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
