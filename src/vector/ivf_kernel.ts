/**
 * Sums the table entries that 4-bit codes select. The 16 entries of a subspace fit into one SIMD register, so one shuffle looks them
 * up for 16 vectors (André, Kermarrec and Le Scouarnec, "Accelerated nearest neighbor search with Quick ADC", 2017). All numbers
 * are integers, and the scalar version gives the same ones.
 */

import type { Arena } from './arena.ts';
import {
  assemble,
  type Code,
  get,
  i8x16,
  i16x8,
  i32,
  int,
  type Routine,
  repeat,
  set,
  Type,
  v128,
} from './assembler.ts';
import { CODEWORDS, type IvfLayout, TILE_SLOTS } from './ivf_layout.ts';

/** For each vector in `tiles` groups of 16, sums the table bytes that its code selects. Addresses count words. */
export type SumTiles = (table: number, codes: number, tiles: number, sums: number) => void;

/** The sum of two table entries must fit in a byte. */
export const ENTRY_MAX = 127;

const { WebAssembly: wasm } = globalThis as unknown as {
  readonly WebAssembly: {
    Module: new (bytes: Uint8Array) => object;
    Instance: new (module: object, imports: object) => { readonly exports: { sumTiles: SumTiles } };
  };
};

const modules = new Map<number, object>();
const kernels = new WeakMap<Arena, SumTiles>();

export function ivfKernel({ arena, codeBytes }: IvfLayout): SumTiles {
  const kernel = kernels.getOrInsertComputed(arena, () =>
    (arena.memory === null ? scalarSums : simdSums)(arena, codeBytes),
  );
  return kernel;
}

function scalarSums(arena: Arena, codeBytes: number): SumTiles {
  return (table, codes, tiles, sums) => {
    const { words, int8 } = arena;
    for (let place = 0; place < tiles * TILE_SLOTS; place++) {
      const column = place % TILE_SLOTS;
      const code = 4 * codes + (place - column) * codeBytes + column;
      let sum = 0;
      for (let at = 0, row = 4 * table; at < codeBytes; at++, row += 2 * CODEWORDS) {
        const byte = int8[code + at * TILE_SLOTS];
        sum += int8[row + (byte & 15)] + int8[row + CODEWORDS + ((byte >> 4) & 15)];
      }
      words[sums + place] = sum;
    }
  };
}

function simdSums({ memory }: Arena, codeBytes: number): SumTiles {
  const module = modules.getOrInsertComputed(
    codeBytes,
    () => new wasm.Module(assemble([sumTiles(codeBytes)])),
  );
  return new wasm.Instance(module, { env: { memory } }).exports.sumTiles;
}

function sumTiles(codeBytes: number): Routine {
  const [table, codes, tiles, sums, tile, row, touched, mask, bytes, ...totals] = [
    0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10,
  ];
  const advance = (address: number): Code => set(address, i32.add(get(address), int(16)));
  const lookUp = (offset: number, nibbles: Code): Code =>
    i8x16.swizzle(v128.load(get(row), offset), v128.and(nibbles, get(mask)));
  return {
    name: 'sumTiles',
    parameters: 4,
    locals: [Type.I32, Type.I32, Type.I32, ...Array<number>(4).fill(Type.V128)],
    body: [
      ...[table, codes, sums].map((address) => set(address, i32.shl(get(address), int(2)))),
      // As in `simd_kernel.ts`, a first pass reads a word of each cache line, so that the misses overlap.
      set(row, get(codes)),
      repeat(tile, int(0), get(tiles), 1, [
        ...Array.from({ length: Math.ceil(codeBytes / 4) }, (_none, line) =>
          set(touched, i32.xor(get(touched), i32.load(get(row), 64 * line))),
        ),
        set(row, i32.add(get(row), int(TILE_SLOTS * codeBytes))),
      ]),
      set(mask, i8x16.splat(int(15))),
      repeat(tile, int(0), get(tiles), 1, [
        ...totals.map((total) => set(total, i8x16.splat(int(0)))),
        repeat(row, get(table), i32.add(get(table), int(2 * CODEWORDS * codeBytes)), 2 * CODEWORDS, [
          set(bytes, v128.load(get(codes))),
          set(
            bytes,
            i8x16.add(lookUp(0, get(bytes)), lookUp(CODEWORDS, i16x8.shrUnsigned(get(bytes), int(4)))),
          ),
          ...totals.map((total, half) => set(total, i16x8.add(get(total), i8x16.halves[half](get(bytes))))),
          advance(codes),
        ]),
        ...totals.flatMap((total) =>
          i16x8.halves.flatMap((half) => [v128.store(get(sums), half(get(total))), advance(sums)]),
        ),
      ]),
      get(touched),
    ],
  };
}
