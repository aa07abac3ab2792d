/** Seeded vectors, and an exact search that is independent of the product's code. */
import seedrandom from 'seedrandom';

/** Draws vectors around 20 centres. */
export function clustered(seed: string, dimensions: number): () => Float32Array {
  const random = seedrandom.alea(seed);
  const centres = Array.from({ length: 20 }, () =>
    Float32Array.from({ length: dimensions }, () => 2 * random() - 1),
  );
  return () => centres[Math.floor(random() * 20)].map((part) => part + random() - random());
}

export function score(metric: string, a: ArrayLike<number>, b: ArrayLike<number>): number {
  let [dot, aa, bb, gaps] = [0, 0, 0, 0];
  for (let at = 0; at < a.length; at++) {
    dot += a[at] * b[at];
    aa += a[at] ** 2;
    bb += b[at] ** 2;
    gaps += (a[at] - b[at]) ** 2;
  }
  if (metric === 'l2') return Math.sqrt(gaps);
  return metric === 'ip' ? dot : dot / Math.sqrt(aa * bb) || 0;
}

export function nearest(
  metric: string,
  items: Iterable<{ id: string; vector: ArrayLike<number> }>,
  query: ArrayLike<number>,
  count = 10,
): string[] {
  const sign = metric === 'l2' ? 1 : -1;
  const scored = [...items].map(({ id, vector }) => ({ id, far: sign * score(metric, vector, query) }));
  return scored
    .sort((a, b) => a.far - b.far)
    .slice(0, count)
    .map(({ id }) => id);
}
