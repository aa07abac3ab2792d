/**
 * Assembles the few WebAssembly instructions that the kernels need (core specification 2.0, chapter 5). An instruction takes
 * its operands as arguments, so code reads like the folded text format.
 */
import { utf8 } from '../codec/bytes.ts';

export type Code = readonly number[];

export const Type = { I32: 0x7f, V128: 0x7b } as const;
export const PAGE_BYTES = 65_536;
export const PAGES_MAX = 65_536;

/** Parameters and the result are 32-bit integers. */
export interface Routine {
  readonly name: string;
  readonly parameters: number;
  readonly locals: readonly number[];
  readonly body: readonly Code[];
}

const END = 0x0b;
const NO_RESULT = 0x40;
const SIMD = 0xfd;

const unsigned = (value: number): Code =>
  value < 128 ? [value] : [(value & 127) | 128, ...unsigned(value >>> 7)];
const signed = (value: number): Code =>
  value >= -64 && value < 64 ? [value & 127] : [(value & 127) | 128, ...signed(value >> 7)];
const sized = (code: Code): Code => [...unsigned(code.length), ...code];
const listed = (items: readonly Code[]): Code => [...unsigned(items.length), ...items.flat()];
const named = (name: string): Code => sized([...utf8(name)]);
const section = (id: number, items: readonly Code[]): Code => [id, ...sized(listed(items))];

const op =
  (...opcode: Code) =>
  (...operands: Code[]): Code => [...operands.flat(), ...opcode];
const simd = (opcode: number) => op(SIMD, ...unsigned(opcode));
const load =
  (...opcode: Code) =>
  (address: Code, offset = 0): Code => [...address, ...opcode, 0, ...unsigned(offset)];
const lane =
  (opcode: number) =>
  (vector: Code, at: number): Code => [...vector, SIMD, opcode, at];

export const get = (local: number): Code => [0x20, local];
export const set = (local: number, value: Code): Code => [...value, 0x21, local];
export const int = (value: number): Code => [0x41, ...signed(value)];
export const call = (routine: number, ...operands: Code[]): Code => op(0x10, routine)(...operands);
export const returnIf = (condition: Code, value: Code): Code => [
  ...condition,
  0x04,
  NO_RESULT,
  ...value,
  0x0f,
  END,
];

/** `for (local = from; local !== to; local += step) body` */
export function repeat(local: number, from: Code, to: Code, step: number, body: readonly Code[]): Code {
  const continues = i32.ne(get(local), to);
  const loop = [
    0x03,
    NO_RESULT,
    ...body.flat(),
    ...set(local, i32.add(get(local), int(step))),
    ...continues,
    0x0d,
    0,
    END,
  ];
  return [...set(local, from), ...continues, 0x04, NO_RESULT, ...loop, END];
}

export const i32 = {
  load: load(0x28),
  store: op(0x36, 0, 0),
  ne: op(0x47),
  lt: op(0x48),
  add: op(0x6a),
  and: op(0x71),
  xor: op(0x73),
  shl: op(0x74),
  shrSigned: op(0x75),
  shrUnsigned: op(0x76),
  wrap: op(0xa7),
  bitsOf: op(0xbc),
};
export const i64 = { load: load(0x29), popcount: op(0x7b), xor: op(0x85) };
export const f32 = {
  load: load(0x2a),
  neg: op(0x8c),
  sqrt: op(0x91),
  add: op(0x92),
  sub: op(0x93),
  mul: op(0x94),
  div: op(0x95),
  convert: op(0xb2),
};
export const v128 = {
  load: load(SIMD, 0),
  loadWidened: load(SIMD, 1),
  store: op(SIMD, 0x0b, 0, 0),
  and: simd(0x4e),
};
/** SIMD instructions on 16 bytes. `halves` holds the two that widen the low and the high eight bytes to 16 bits. */
export const i8x16 = {
  swizzle: simd(0x0e),
  splat: simd(0x0f),
  add: simd(0x6e),
  halves: [simd(0x89), simd(0x8a)],
};
export const i16x8 = { shrUnsigned: simd(0x8d), add: simd(0x8e), halves: [simd(0xa9), simd(0xaa)] };
export const i32x4 = { lane: lane(0x1b), add: simd(0xae), dot: simd(0xba) };
export const f32x4 = { lane: lane(0x1f), add: simd(0xe4), sub: simd(0xe5), mul: simd(0xe6) };

/** A module that imports the shared memory `env.memory` and exports all routines. */
export function assemble(routines: readonly Routine[]): Uint8Array {
  const integers = (count: number): Code => sized(Array<number>(count).fill(Type.I32));
  const bodyOf = ({ locals, body }: Routine): Code =>
    sized([...listed(locals.map((type) => [1, type])), ...body.flat(), END]);
  return Uint8Array.from([
    ...utf8('\0asm\x01\0\0\0'),
    ...section(
      1,
      routines.map(({ parameters }) => [0x60, ...integers(parameters), ...integers(1)]),
    ),
    ...section(2, [[...named('env'), ...named('memory'), 0x02, 0x03, 0, ...unsigned(PAGES_MAX)]]),
    ...section(
      3,
      routines.map((_routine, at) => [at]),
    ),
    ...section(
      7,
      routines.map(({ name }, at) => [...named(name), 0, at]),
    ),
    ...section(10, routines.map(bodyOf)),
  ]);
}
