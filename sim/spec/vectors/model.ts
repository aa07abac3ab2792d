/** The reference model of the vector commands: one bucket as plain maps, searched by comparing every element. */
import type { Answer } from '../answer.ts';

export type Vector = readonly number[];
export type Metric = 'cosine' | 'l2' | 'ip';

export interface Element {
  readonly vector: Vector;
  /** The field `n` of the JSON in `text`. Search filters test this field. */
  readonly n: number | null;
  /** The attributes of a set's element, or a whole document. */
  readonly text: string | null;
}

export interface VectorSet {
  readonly metric: Metric;
  /** The VADD options that created the set. */
  readonly settings: readonly string[];
  readonly elements: Map<string, Element>;
}

export interface State {
  /** The vector sets by key. `string` means that a plain value has overwritten the set. */
  readonly sets: Map<string, VectorSet | 'string'>;
  /** Null: the value holds no usable vector. */
  readonly documents: Map<string, Element | null>;
  readonly indexes: Map<string, { readonly metric: Metric; readonly prefix: string }>;
}

/** Counts the true nearest neighbours that approximate searches should find, and those they found. */
export interface Recall {
  wanted: number;
  found: number;
}

export interface SearchTerms {
  readonly query: Vector;
  readonly count: number;
  /** The filter is `.n < below`; null: none. */
  readonly below: number | null;
  readonly isExact: boolean;
}

export interface Row {
  readonly name: string;
  /** The cosine, the Euclidean distance or the inner product. */
  readonly score: number;
  /** Undefined if the query did not request it. */
  readonly text: Answer | undefined;
}

/** Covers the rounding of a 32-bit square root or division. Sums are exact, because components are multiples of 1/8. */
const TOLERANCE = 1e-5;

export function emptyState(): State {
  return { sets: new Map(), documents: new Map(), indexes: new Map() };
}

export function copyOf({ sets, documents, indexes }: State): State {
  const copy = { sets: new Map(sets), documents: new Map(documents), indexes: new Map(indexes) };
  for (const [key, set] of sets)
    if (set !== 'string') copy.sets.set(key, { ...set, elements: new Map(set.elements) });
  return copy;
}

export function documentsUnder({ documents }: State, prefix: string): Map<string, Element> {
  const covered = new Map<string, Element>();
  for (const [key, element] of documents)
    if (element !== null && key.startsWith(prefix)) covered.set(key, element);
  return covered;
}

/**
 * Checks that a search result has full length and lists distinct, live, matching elements with their true scores, best
 * first. An exact search must also return the best scores. A valid approximate result is counted in `recall`.
 */
export function isRightSearch(
  { metric, elements }: Pick<VectorSet, 'metric' | 'elements'>,
  { query, count, below, isExact }: SearchTerms,
  rows: readonly Row[],
  recall: Recall,
): boolean {
  const sign = metric === 'l2' ? 1 : -1;
  const ranks = new Map<string, number>();
  for (const [name, { vector, n }] of elements)
    if (below === null || (n !== null && n < below)) ranks.set(name, sign * scoreOf(metric, query, vector));
  const best = Float64Array.from(ranks.values()).sort().subarray(0, count);
  if (rows.length !== best.length) return false;
  let previous = Number.NEGATIVE_INFINITY;
  let found = 0;
  for (const [at, { name, score, text }] of rows.entries()) {
    const rank = ranks.get(name);
    ranks.delete(name);
    if (rank === undefined || !isNear(rank, sign * score) || rank < previous - TOLERANCE) return false;
    if (text !== undefined && text !== elements.get(name)?.text) return false;
    if (isExact && !isNear(rank, best[at])) return false;
    if (rank <= best[best.length - 1] + TOLERANCE) found++;
    previous = rank;
  }
  if (!isExact && ranks.size > 0) {
    recall.wanted += rows.length;
    recall.found += found;
  }
  return true;
}

function isNear(a: number, b: number): boolean {
  return Math.abs(a - b) <= TOLERANCE;
}

function scoreOf(metric: Metric, a: Vector, b: Vector): number {
  const product = dot(a, b);
  if (metric === 'l2') return Math.sqrt(dot(a, a) - 2 * product + dot(b, b));
  return metric === 'ip' || product === 0 ? product : product / Math.sqrt(dot(a, a) * dot(b, b));
}

function dot(a: Vector, b: Vector): number {
  let sum = 0;
  for (let at = 0; at < a.length; at++) sum += a[at] * b[at];
  return sum;
}
