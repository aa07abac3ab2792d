/** Seeded sets of vectors as people have them: off centre, of any scale, clustered, and in an unlucky order. */
import seedrandom from 'seedrandom';

export const CHOICES = {
  metric: ['cosine', 'l2', 'ip'],
  dimensions: [32, 8, 72],
  components: ['normal', 'positive', 'sparse', 'decaying'],
  lengths: ['equal', 'log-normal'],
  clusters: [1, 3, 12, 100],
  /** The radius of a cluster, relative to the distances between clusters. */
  spread: [1, 0.2, 0.01],
  offset: [0, 3, 1000],
  scale: [1, 1e-9, 1e9],
  order: ['random', 'by cluster', 'short first', 'long first', 'zeros first', 'drifting'],
  queries: ['alike', 'members', 'both signs'],
  count: [10, 1, 200],
} as const;

export type Distribution = { readonly [Name in keyof typeof CHOICES]: (typeof CHOICES)[Name][number] };

export const PLAIN = Object.fromEntries(
  Object.entries(CHOICES).map(([name, choices]) => [name, choices[0]]),
) as Distribution;

export function drawDistribution(seed: number): Distribution {
  const random = seedrandom.alea(`distribution ${seed}`);
  return Object.fromEntries(
    Object.entries(CHOICES).map(([name, choices]) => [name, choices[Math.floor(random() * choices.length)]]),
  ) as Distribution;
}

export function drawVectors(shape: Distribution, seed: number, size: number, queryCount: number) {
  const random = seedrandom.alea(`vectors ${seed}`);
  const normal = (): number => Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  const vectorOf = (part: (at: number) => number) =>
    Float32Array.from({ length: shape.dimensions }, (_none, at) => part(at));
  const component = {
    normal,
    positive: random,
    sparse: () => (random() < 0.2 ? random() : 0),
    decaying: (at: number) => normal() / (1 + at),
  }[shape.components];
  const centres = Array.from({ length: shape.clusters }, () =>
    vectorOf(shape.clusters > 1 ? component : () => 0),
  );
  const offset = vectorOf(() => shape.offset * (1 + random()));
  /** @param progress From 0 for the first vector to 1 for the last. */
  const draw = (progress: number): Float32Array => {
    const centre = centres[Math.floor((shape.order === 'by cluster' ? progress : random()) * centres.length)];
    const length = shape.lengths === 'equal' ? 1 : Math.exp(normal());
    const drift = shape.order === 'drifting' ? 20 * progress : 0;
    return vectorOf(
      (at) =>
        shape.scale * (offset[at] + (at % 2) * drift + length * (centre[at] + shape.spread * component(at))),
    );
  };
  const vectors = Array.from({ length: size }, (_none, at) => draw(at / size));
  if (shape.order === 'zeros first') for (const vector of vectors.slice(0, size / 20)) vector.fill(0);
  const sign = { 'short first': 1, 'long first': -1 }[shape.order as string];
  if (sign !== undefined) vectors.sort((a, b) => sign * (Math.hypot(...a) - Math.hypot(...b)));
  const query = {
    alike: () => draw(random()),
    members: () => vectors[Math.floor(random() * size)],
    'both signs': () => vectorOf(() => shape.scale * normal()),
  }[shape.queries];
  return { vectors, queries: Array.from({ length: queryCount }, query) };
}
