/**
 * The kernel of `kernel.ts` in WebAssembly SIMD, assembled for one code length. It avoids relaxed and fused instructions, so
 * results are the same on every processor.
 */
import {
  assemble,
  type Code,
  call,
  f32,
  f32x4,
  get,
  i32,
  i32x4,
  i64,
  int,
  type Routine,
  repeat,
  returnIf,
  set,
  Type,
  v128,
} from './assembler.ts';
import { BIAS, CODE, SCALE, type Shape, SUMS } from './kernel.ts';

const CACHE_LINE_BYTES = 64;
/** Only this many bytes of each vector are prefetched by reading ahead. The hardware prefetcher loads the rest. */
const TOUCHED_BYTES_MAX = 1024;
/** Function indexes in the module. */
const RANK = 0;
const RANK_TWO = 1;

const bytesAt = (words: Code): Code => i32.shl(words, int(2));
const steps = (end: number, step: number): number[] =>
  Array.from({ length: Math.ceil(end / step) }, (_none, at) => at * step);

export function simdKernel(shape: Shape): Uint8Array {
  return assemble([rank(shape, 1), rank(shape, 2), measure(shape), anyNearer()]);
}

/**
 * Assembles the routine that computes the distance from one vector to `count` others. It returns one distance, or writes two
 * to its last argument. Computing two at once loads the first vector only once, which saves a third of the time.
 */
function rank({ kind, codeWords }: Shape, count: 1 | 2): Routine {
  const parameters = 2 * count;
  const locals: number[] = [];
  const local = (type: number): number => parameters + locals.push(type) - 1;
  const isFloat = kind === 'squares' || kind === 'products';
  const [point, ranks] = [0, 3];
  const [at, bits, own, gap] = [Type.I32, Type.I32, Type.V128, Type.V128].map(local);
  const others = steps(count, 1).map((place) => ({
    start: 1 + place,
    at: local(Type.I32),
    sums: steps(isFloat ? SUMS : 1, 1).map(() => local(kind === 'bits' ? Type.I32 : Type.V128)),
  }));
  const [wide, narrow, load, loadBytes] = isFloat
    ? [f32x4, f32, v128.load, 16]
    : [i32x4, i32, v128.loadWidened, 8];
  const termOf = (other: number, offset: number): Code => {
    if (kind === 'bits')
      return i32.wrap(i64.popcount(i64.xor(i64.load(get(at), offset), i64.load(get(other), offset))));
    const pair = [get(own), load(get(other), offset)];
    if (kind === 'squares') return [...set(gap, f32x4.sub(...pair)), ...f32x4.mul(get(gap), get(gap))];
    return isFloat ? f32x4.mul(...pair) : i32x4.dot(...pair);
  };
  const addTerms = (bytes: number): Code[] =>
    steps(bytes, loadBytes).flatMap((offset, place) => [
      set(own, load(get(at), 4 * CODE + offset)),
      ...others.map((other) => {
        const sum = other.sums[place % other.sums.length];
        return set(sum, (kind === 'bits' ? i32 : wide).add(get(sum), termOf(other.at, 4 * CODE + offset)));
      }),
    ]);
  const results = others.map(({ start, sums }): Code => {
    const lanes = sums.map(get).reduce((sum, next) => wide.add(sum, next));
    const total =
      kind === 'bits'
        ? lanes
        : steps(4, 1)
            .map((lane) => wide.lane(lanes, lane))
            .reduce((sum, next) => narrow.add(sum, next));
    return [
      ...set(bits, i32.bitsOf(distance(kind, point, start, total))),
      ...i32.xor(get(bits), i32.shrUnsigned(i32.shrSigned(get(bits), int(31)), int(1))),
    ];
  });
  // Keep the loop body short: V8 does all its loads first, and would run out of registers.
  const roundBytes = SUMS * loadBytes;
  const restBytes = (4 * codeWords) % roundBytes;
  const body = [
    set(point, bytesAt(get(point))),
    ...others.flatMap((other) => [
      set(other.start, bytesAt(get(other.start))),
      set(other.at, get(other.start)),
    ]),
    repeat(at, get(point), i32.add(get(point), int(4 * codeWords - restBytes)), roundBytes, [
      ...addTerms(roundBytes),
      ...others.map((other) => set(other.at, i32.add(get(other.at), int(roundBytes)))),
    ]),
    ...addTerms(restBytes),
    ...(count === 1
      ? results
      : [
          ...results.map((result, place) => i32.store(bytesAt(i32.add(get(ranks), int(place))), result)),
          int(0),
        ]),
  ];
  return { name: count === 1 ? 'rank' : 'rankTwo', parameters, locals, body };
}

/** See `Shape`. `a` and `b` are locals with addresses in bytes. */
function distance(kind: Shape['kind'], a: number, b: number, total: Code): Code {
  const fields = (word: number): Code[] => [f32.load(get(a), 4 * word), f32.load(get(b), 4 * word)];
  const biases = f32.add(...fields(BIAS));
  const float = (value: number): Code => f32.convert(int(value));
  const [bias] = fields(BIAS);
  const weight = (squares: Code): Code =>
    f32.add(f32.mul(bias, squares), f32.mul(f32.sub(float(1), bias), f32.sqrt(squares)));
  switch (kind) {
    case 'int8':
      return f32.sub(biases, f32.mul(f32.mul(...fields(SCALE)), f32.convert(total)));
    case 'bits':
      return f32.add(biases, f32.convert(total));
    case 'products':
      return f32.mul(f32.neg(weight(fields(SCALE)[1])), total);
    case 'int8-products': {
      const squares = f32.div(float(1), f32.mul(float(2), fields(BIAS)[1]));
      return f32.mul(
        f32.neg(f32.mul(weight(squares), fields(SCALE)[1])),
        f32.mul(fields(SCALE)[0], f32.convert(total)),
      );
    }
    case 'squares':
      return f32.add(biases, f32.div(total, float(2)));
  }
}

/** WebAssembly has no prefetch. A first pass reads a word of each cache line instead, so that the misses overlap. */
function measure({ codeWords }: Shape): Routine {
  const [point, list, count, ranks, at, other, touched] = [0, 1, 2, 3, 4, 5, 6];
  const listed = i32.load(bytesAt(i32.add(get(list), get(at))));
  const last = Math.min(TOUCHED_BYTES_MAX, 4 * (CODE + codeWords - 1));
  return {
    name: 'measure',
    parameters: 4,
    locals: [Type.I32, Type.I32, Type.I32],
    body: [
      repeat(at, int(0), get(count), 1, [
        set(other, bytesAt(listed)),
        ...[...steps(last, CACHE_LINE_BYTES), last].map((offset) =>
          set(touched, i32.xor(get(touched), i32.load(get(other), offset))),
        ),
      ]),
      repeat(at, int(0), i32.and(get(count), int(-2)), 2, [
        set(
          other,
          call(
            RANK_TWO,
            get(point),
            listed,
            i32.load(bytesAt(i32.add(get(list), get(at))), 4),
            i32.add(get(ranks), get(at)),
          ),
        ),
      ]),
      repeat(at, get(at), get(count), 1, [
        i32.store(bytesAt(i32.add(get(ranks), get(at))), call(RANK, get(point), listed)),
      ]),
      get(touched),
    ],
  };
}

function anyNearer(): Routine {
  const [point, list, count, limit, at] = [0, 1, 2, 3, 4];
  const listed = i32.load(bytesAt(i32.add(get(list), get(at))));
  return {
    name: 'anyNearer',
    parameters: 4,
    locals: [Type.I32],
    body: [
      repeat(at, int(0), get(count), 1, [
        returnIf(i32.lt(call(RANK, get(point), listed), get(limit)), int(1)),
      ]),
      int(0),
    ],
  };
}
