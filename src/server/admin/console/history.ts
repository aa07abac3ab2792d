/**
 * The last hour of all nodes, as one node has seen it. So the page still shows what a dead node did before it died.
 *
 * Each tick keeps the differences between two samples of each node: 32 bytes a node, and 512 for the slots.
 */
import { BOUNDS_MS } from '../../../base/histogram.ts';
import type { Sample } from './node_answers.ts';
import { type Election, FIGURES, type Figure, type Plots } from './views.ts';

export const TICK_MS = 5000;
const TICKS_MAX = 3_600_000 / TICK_MS;
/** Longer spans are answered with several ticks in a point. */
const POINTS_MAX = 120;
/** A point has the worst tick of these, so that a short stall stays visible. It has the mean of the others. */
const PEAKS: readonly Figure[] = ['p99Ms', 'syncMs'];

export interface Leaders {
  /** Those of group 1. */
  readonly leader: number | null;
  readonly term: number;
  /** By first slot. */
  readonly shards: ReadonlyMap<number, number | null>;
}

interface Tick {
  /** Counts from the start, so that a point keeps its ticks while the hour moves on. */
  readonly number: number;
  readonly atMs: number;
  readonly ids: readonly number[];
  /** `FIGURES` for each of `ids`. NaN: unknown. */
  readonly figures: Float32Array;
  readonly slots: Float32Array;
  readonly election: string;
}

export class History {
  readonly #ticks: Tick[] = [];
  #count = 0;
  #samples: ReadonlyMap<number, Sample> = new Map();
  /** The last term in which a leader was known, or 0. */
  #term = 0;
  readonly #shardLeaders = new Map<number, number>();

  /** @param samples By node. One that did not answer is missing. */
  add(atMs: number, samples: ReadonlyMap<number, Sample>, leaders: Leaders): void {
    const figures: number[] = [];
    const slots = new Float32Array(Math.max(0, ...Array.from(samples.values(), (one) => one.slots.length)));
    for (const [id, now] of samples) {
      const last = this.#samples.get(id);
      // Counters begin again when a node restarts.
      const before = last?.startedAtMs === now.startedAtMs ? last : null;
      const between = figuresBetween(before, now);
      figures.push(...FIGURES.map((name) => between[name]));
      if (before === null) continue;
      for (const [at, total] of now.slots.entries())
        slots[at] += (1000 * (total - (before.slots[at] ?? 0))) / (now.atMs - before.atMs);
    }
    this.#samples = samples;
    const [ids, election] = [[...samples.keys()], this.#electionOf(leaders)];
    this.#ticks.push({
      number: this.#count++,
      atMs,
      ids,
      figures: Float32Array.from(figures),
      slots,
      election,
    });
    if (this.#ticks.length > TICKS_MAX) this.#ticks.shift();
  }

  plots(spanMs: number): Plots & { heat: number[][] } {
    const ticks = this.#ticks.slice(-Math.max(1, Math.ceil(spanMs / TICK_MS)));
    const width = Math.ceil(ticks.length / POINTS_MAX);
    const points: Tick[][] = [];
    for (const tick of ticks) {
      if (points.length === 0 || tick.number % width === 0) points.push([]);
      points[points.length - 1].push(tick);
    }
    const ids = [...new Set(ticks.flatMap((tick) => tick.ids))].sort((a, b) => a - b);
    const ranges = Math.max(0, ...ticks.map(({ slots }) => slots.length));
    return {
      timesMs: points.map((point) => point[point.length - 1].atMs),
      nodes: ids.map((id) => ({ id, figures: figuresOf(id, points) })),
      elections: ticks.flatMap(({ atMs, election: text }): Election[] =>
        text === '' ? [] : [{ atMs, text }],
      ),
      heat: points.map((point) =>
        Array.from({ length: ranges }, (_none, at) =>
          rounded(mean(point.map(({ slots }) => slots[at] ?? 0))),
        ),
      ),
    };
  }

  #electionOf({ leader, term, shards }: Leaders): string {
    const news: string[] = [];
    if (leader !== null) {
      if (this.#term !== 0 && term !== this.#term) news.push(`Node ${leader} was elected in term ${term}`);
      this.#term = term;
    }
    let changed = 0;
    for (const [first, now] of shards) {
      if (now === null) continue;
      if ((this.#shardLeaders.get(first) ?? now) !== now) changed++;
      this.#shardLeaders.set(first, now);
    }
    if (changed > 0) news.push(`${changed} ${changed === 1 ? 'shard has' : 'shards have'} a new leader`);
    return news.join('; ');
  }
}

function figuresBetween(before: Sample | null, now: Sample): Record<Figure, number> {
  const growth = (of: (sample: Sample) => number): number =>
    before === null ? Number.NaN : of(now) - of(before);
  const seconds = growth(({ atMs }) => atMs) / 1000;
  const counts = now.latencies.map((_count, at) => growth(({ latencies }) => latencies[at]));
  return {
    requests: counts[counts.length - 1] / seconds,
    p99Ms: quantile(counts, 0.99),
    // A sync that hangs is in no average yet.
    syncMs: Math.max(
      growth(({ syncSumMs }) => syncSumMs) / growth(({ syncs }) => syncs) || 0,
      now.diskWaitMs,
    ),
    errors: growth(({ errors }) => errors) / seconds,
    cores: growth(({ cpuSeconds }) => cpuSeconds) / seconds,
    memoryBytes: now.memoryBytes,
    freeBytes: now.freeBytes ?? Number.NaN,
    clients: now.clients,
  };
}

/** Interpolates within a bucket of the histogram. NaN without samples. */
function quantile(cumulative: readonly number[], share: number): number {
  const rank = share * cumulative[cumulative.length - 1];
  if (!(rank > 0)) return Number.NaN;
  const at = cumulative.findIndex((count) => count >= rank);
  const [low, below] = at === 0 ? [0, 0] : [BOUNDS_MS[at - 1], cumulative[at - 1]];
  return low + (((BOUNDS_MS[at] ?? low) - low) * (rank - below)) / (cumulative[at] - below);
}

function figuresOf(id: number, points: readonly Tick[][]): Plots['nodes'][number]['figures'] {
  const rows = points.map((point) =>
    point.flatMap(({ ids, figures }) => {
      const at = ids.indexOf(id);
      return at < 0 ? [] : [figures.subarray(at * FIGURES.length)];
    }),
  );
  const series = FIGURES.map((name, column) => [
    name,
    rows.map((ticks) => {
      const known = ticks.map((tick) => tick[column]).filter(Number.isFinite);
      return known.length === 0 ? null : rounded(PEAKS.includes(name) ? Math.max(...known) : mean(known));
    }),
  ]);
  return Object.fromEntries(series);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function rounded(value: number): number {
  return Math.round(1000 * value) / 1000;
}
