/** Exact search and recall. It shares no code with the contestants, so that a bug of theirs cannot hide. */

/** Results per query: the 10 of recall@10. */
export const COUNT = 10;

/** Row numbers, one list a query, nearest first. */
export type Answers = readonly (readonly number[])[];

function dot(a: Float32Array, b: Float32Array): number {
  let even = 0;
  let odd = 0;
  let i = a.length - 1;
  for (; i > 0; i -= 2) {
    even += a[i] * b[i];
    odd += a[i - 1] * b[i - 1];
  }
  return even + odd + (i === 0 ? a[0] * b[0] : 0);
}

/** The nearest matching rows for each query, in one pass over `base`, which may be a stream. Vectors have length 1. */
export function exactSearch(
  base: Iterable<Float32Array>,
  queries: readonly Float32Array[],
  matches: (row: number) => boolean = () => true,
): Answers {
  const searches = queries.map((query) => ({
    query,
    best: [] as { row: number; score: number }[],
    least: -Infinity,
  }));
  let row = -1;
  for (const vector of base) {
    if (!matches(++row)) continue;
    for (const search of searches) {
      const score = dot(vector, search.query);
      if (score <= search.least) continue;
      search.best = [...search.best, { row, score }].sort((a, b) => b.score - a.score).slice(0, COUNT);
      search.least = search.best[COUNT - 1]?.score ?? -Infinity;
    }
  }
  return searches.map(({ best }) => best.map((found) => found.row));
}

/** The share of the true neighbours that were found. If there are none, only empty answers are right. */
export function recallOf(found: Answers, truth: Answers): number {
  const hits = truth.flatMap((rows, query) => rows.map((row) => found[query]?.includes(row)));
  if (hits.length === 0) return found.flat().length === 0 ? 1 : 0;
  return hits.filter(Boolean).length / hits.length;
}
