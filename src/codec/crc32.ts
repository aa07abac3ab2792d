/**
 * CRC-32 (IEEE 802.3, reflected 0xedb88320). Every write is checksummed several times on each replica, so each length takes
 * its cheapest way:
 *
 * | bytes | way | instructions |
 * | few | a loop in JavaScript | 18 a byte |
 * | up to 1 KiB | "slicing by eight" (Kounavis and Berry, 2005) in WebAssembly, on a copy | 200, and 5 a byte |
 * | more, or without WebAssembly | zlib | 500, and at most 5 a byte |
 */

// The core's only import of a Node module. It is safe because the checksum is a pure function.
import { crc32 as zlibCrc32 } from 'node:zlib';
import { assemble, type Code, get, i32, int, repeat, set, Type } from './assembler.ts';
import { crc32ByTable, ROW, TABLE } from './crc32_table.ts';

const LOOP_BYTES_MAX = 16;
/** A range must be longer, because it needs a view. */
const RANGE_LOOP_BYTES_MAX = 32;
const KERNEL_BYTES_MAX = 1024;
/** In the kernel's memory, the bytes follow the table. */
const INPUT = TABLE.byteLength;

interface Kernel {
  readonly input: Uint8Array;
  /** Continues the inverted checksum over the first bytes of `input`. */
  readonly update: (length: number, crc: number) => number;
}

/** Undefined until it is first needed. Null if this process cannot run WebAssembly, as with `--jitless` or a low `ulimit -v`. */
let kernel: Kernel | null | undefined;

/** The checksum of `bytes`, continued from `seed`; an unsigned 32-bit integer. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  const { length } = bytes;
  if (length <= LOOP_BYTES_MAX) return crc32ByTable(bytes, 0, length, seed);
  if (kernel === undefined) kernel = loadKernel();
  if (kernel === null || length > KERNEL_BYTES_MAX) return zlibCrc32(bytes, seed >>> 0);
  kernel.input.set(bytes);
  return ~kernel.update(length, ~seed) >>> 0;
}

/** As `crc32` of `bytes.subarray(start, end)`. */
export function crc32Range(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  if (end - start <= RANGE_LOOP_BYTES_MAX) return crc32ByTable(bytes, start, end, seed);
  return crc32(bytes.subarray(start, end), seed);
}

function loadKernel(): Kernel | null {
  // Node's type declarations lack `WebAssembly`.
  const { WebAssembly: wasm } = globalThis as unknown as {
    readonly WebAssembly: {
      Memory: new (limits: { initial: number }) => { readonly buffer: ArrayBuffer };
      Module: new (bytes: Uint8Array) => object;
      Instance: new (module: object, imports: object) => { readonly exports: Pick<Kernel, 'update'> };
    };
  };
  try {
    const memory = new wasm.Memory({ initial: 1 });
    const { update } = new wasm.Instance(new wasm.Module(kernelModule()), { env: { memory } }).exports;
    // WebAssembly is little-endian on every machine.
    const table = new DataView(memory.buffer);
    for (const [at, word] of TABLE.entries()) table.setInt32(4 * at, word, true);
    return { input: new Uint8Array(memory.buffer, INPUT, KERNEL_BYTES_MAX), update };
  } catch {
    return null;
  }
}

function kernelModule(): Uint8Array {
  const [length, crc, at, wholeEnd] = [0, 1, 2, 3];
  const lookUp = (row: number, byte: Code): Code => i32.load(i32.shl(byte, int(2)), 4 * ROW * row);
  const byteOfCrc = (n: number): Code => i32.and(i32.shrUnsigned(get(crc), int(8 * n)), int(0xff));
  const byteOfInput = (n: number): Code => i32.loadByte(get(at), INPUT + n);
  const eight = Array.from({ length: 8 }, (_none, n) => lookUp(7 - n, n < 4 ? byteOfCrc(n) : byteOfInput(n)));
  const body = [
    set(wholeEnd, i32.and(get(length), int(-8))),
    repeat(at, int(0), get(wholeEnd), 8, [
      set(crc, i32.xor(get(crc), i32.load(get(at), INPUT))),
      set(
        crc,
        eight.reduce((sum, word) => i32.xor(sum, word)),
      ),
    ]),
    repeat(at, get(wholeEnd), get(length), 1, [
      set(crc, i32.xor(i32.shrUnsigned(get(crc), int(8)), lookUp(0, i32.xor(byteOfCrc(0), byteOfInput(0))))),
    ]),
    get(crc),
  ];
  return assemble([{ name: 'update', parameters: 2, locals: [Type.I32, Type.I32], body }], 'unshared');
}
