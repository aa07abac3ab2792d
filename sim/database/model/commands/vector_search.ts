/** What a vector set holds, and the answers of VSIM and VLINKS. */
import {
  bytesOf,
  describe,
  type Expected,
  groupsOf,
  Matcher,
  matches,
  Refusal,
  type Reply,
} from '../reply.ts';
import type { Arguments } from '../syntax.ts';

declare module '../database.ts' {
  interface Contents {
    vectorset: VectorSet;
  }
}

/** NaN in every component if it was projected. */
export type Vector = readonly number[];

export interface Element {
  readonly vector: Vector;
  /** Empty: none. */
  readonly attributes: string;
}

export interface VectorSet {
  readonly elements: ReadonlyMap<string, Element>;
  readonly dimensions: number;
  /** 0: vectors are not projected. */
  readonly inputDimensions: number;
  /** The words of the first VADD, or their defaults. */
  readonly settings: Readonly<Record<'metric' | 'quantization' | 'links' | 'effort', string>>;
}

const DEFAULT_COUNT = 10;
/** No search has less effort. */
const EXACT_ELEMENTS_MAX = 10;
/** An index may miss half of the neighbours, and this many more. */
const MISSED_MAX = 2;
/** Longer vectors share a large part, as embeddings do. */
export const OFFSET_DIMENSIONS = 9;
const TOLERANCE = 1e-4;

/** For attributes `{"n":...}`. Other attributes lack the field, and never match. */
export const FILTERS: Readonly<Record<string, (n: number) => boolean>> = {
  '.n > 1': (n) => n > 1,
  'not (.n == 2)': (n) => n !== 2,
  '.n in [0, 3] or .n * 2 == 2': (n) => n === 0 || n === 1 || n === 3,
  '.n % 2 == 1 and .n < 3': (n) => n % 2 === 1 && n < 3,
  '7 - .n * 2 >= 6 / 2 ** 1 && .n != 0': (n) => n <= 2 && n !== 0,
  '.n + 1 <= 2 || "b" < "a" || "x" in "abc"': (n) => n <= 1,
  '!(.n - 1) || 0 - .n <= -3': (n) => n === 1 || n >= 3,
  '.n * ("10" > "9") * ("b" > "ab") * ("a" != "A") >= 2': (n) => n >= 2,
  '.n + true - false + ("x" == 0) == 4': (n) => n === 2,
  '(.n + 0) in [1, "x", 2.5e0] and "bc" in "abc" and not ("d" in ["a", "b"])': (n) => [0, 1, 2.5].includes(n),
  '.n > 0 or .missing': () => false,
};

export function vectorIn(args: Arguments): Vector {
  if (!args.has('blob')) return args.all('x').map(Number);
  return [...new Float32Array(Uint8Array.from(bytesOf(args.one('blob'))).buffer)];
}

export function projected(given: Vector, { dimensions, inputDimensions }: VectorSet): Vector {
  if (given.length !== (inputDimensions || dimensions)) throw new Refusal('dimension mismatch');
  return inputDimensions === 0 ? given : Array<number>(dimensions).fill(Number.NaN);
}

/** The graph is free, but each level lists other elements of the set, each once. */
export function links({ vector }: Element, set: VectorSet, args: Arguments): Expected {
  const rows = hitsOf(set, vector, args).flatMap(({ row }) => (row[0] === args.one('element') ? [] : [row]));
  const width = args.has('WITHSCORES') ? 2 : 1;
  const isLevel = (level: Reply): boolean => Array.isArray(level) && areAmong(groupsOf(level, width), rows);
  return matcher(`levels of ${describe(rows)}`, (reply) => {
    if (!Array.isArray(reply)) return false;
    if (reply.some(Array.isArray)) return reply.every(isLevel);
    // `asResp2` joins the levels if they have scores.
    return width === 2 && groupsOf(reply, width).every(isLevel);
  });
}

/** Ties may come in any order. A search that the manual allows to miss elements must still return true ones, in order. */
export function search(set: VectorSet, args: Arguments): Matcher {
  let query = args.has('ELE') ? set.elements.get(args.one('element'))?.vector : vectorIn(args);
  if (query === undefined) throw new Refusal('element not found in set');
  const isProjected = query.length !== set.dimensions || query.length === set.inputDimensions;
  if (isProjected && !args.has('ELE')) query = projected(query, set);
  const passing = hitsOf(set, query, args);
  const isEstimated = args.has('NORERANK') && !args.has('TRUTH') && !args.has('WITHATTRIBS');
  const hits = passing.filter(({ gap }) => isEstimated || !(gap > args.number('epsilon', Infinity)));
  const rows = hits.map(({ row }) => (isEstimated ? row.fill(about(Number.NaN), 1) : row));
  const isRanked = !isEstimated && !hits.some(({ gap }) => Number.isNaN(gap));
  const mayMiss = !args.has('TRUTH') && args.has('FILTER-EF') && args.has('FILTER');
  const isCoarse = /BIN|PQ/.test(set.settings.quantization) || set.dimensions > OFFSET_DIMENSIONS;
  const isApproximate = !args.has('TRUTH') && set.elements.size > EXACT_ELEMENTS_MAX;
  const length = Math.min(args.number('count', DEFAULT_COUNT), hits.length);
  const lengthMin = mayMiss || (!isRanked && args.has('EPSILON')) ? 0 : length;
  const gaps = new Map<unknown, number>(hits.map(({ row, gap }) => [row[0], gap]));
  return matcher(`the first ${length} of ${describe(rows)}`, (reply) => {
    if (!Array.isArray(reply)) return false;
    const found = groupsOf(reply, 1 + Number(args.has('WITHSCORES')) + Number(args.has('WITHATTRIBS')));
    if (found.length < lengthMin || found.length > length || !areAmong(found, rows)) return false;
    const foundGaps = found.map(([name]) => gaps.get(name) ?? 0);
    const missed = foundGaps.filter((gap) => gap > hits[length - 1].gap + TOLERANCE).length;
    if (!isRanked) return isCoarse || missed <= MISSED_MAX + length / 2;
    const isOrdered = foundGaps.every((gap, at) => at === 0 || gap >= foundGaps[at - 1] - TOLERANCE);
    const isBest = foundGaps.every((gap, at) => gap <= hits[at].gap + TOLERANCE);
    return isOrdered && (mayMiss || isBest || (isApproximate && missed <= MISSED_MAX + length / 2));
  });
}

/** The elements that pass the command's filter, nearest first: each with its part of the answer, and what EPSILON bounds. */
function hitsOf(set: VectorSet, query: Vector, args: Arguments): { row: Expected[]; gap: number }[] {
  const { metric } = set.settings;
  const hits = [...set.elements].flatMap(([name, { vector, attributes }]) => {
    // A search index's documents may have a text or an array there, which counts as 0.
    const n = /"n":(-?\d[\d.e+-]*|(?=["[]))/.exec(attributes)?.[1];
    if (args.has('filter') && (n === undefined || !FILTERS[args.one('filter')](Number(n)))) return [];
    const score = scoreOf(metric, query, vector);
    const row: Expected[] = args.has('WITHSCORES') ? [name, about(score)] : [name];
    if (args.has('WITHATTRIBS')) row.push(attributes || null);
    return { row, gap: metric === 'l2' ? score : 1 - score };
  });
  return hits.sort((one, other) => one.gap - other.gap);
}

export function scoreOf(metric: string, one: Vector, other: Vector): number {
  if (metric === 'l2') return Math.hypot(...one.map((x, at) => x - other[at]));
  const product = one.reduce((sum, x, at) => sum + x * other[at], 0);
  return metric === 'ip' ? product : (1 + product / (Math.hypot(...one) * Math.hypot(...other) || 1)) / 2;
}

/** Whether each found row matches another one of the rows. A row begins with its element's name. */
function areAmong(found: readonly Reply[][], rows: readonly Expected[][]): boolean {
  const left = new Map<unknown, Expected>(rows.map((row) => [row[0], row]));
  return found.every((row) => matches(left.get(row[0]) ?? null, row) && left.delete(row[0]));
}

/** A number as text, within the precision of floats. NaN stands for any number. */
export function about(number: number): Matcher {
  return matcher(`about ${number}`, (reply) => {
    const found = typeof reply === 'string' ? Number.parseFloat(reply) : Number.NaN;
    return Number.isFinite(found) && !(Math.abs(found - number) > TOLERANCE);
  });
}

export function matcher(description: string, test: (reply: Reply) => boolean): Matcher {
  return new Matcher(() => description, test);
}
