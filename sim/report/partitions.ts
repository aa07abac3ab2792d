/**
 * Turns network cuts into spans. The network reports each direction separately; cuts that start and end together become one
 * bar.
 */
import type { SpanRecord } from './record.ts';

interface Cut {
  readonly from: string;
  readonly to: string;
  readonly fromUs: number;
  readonly toUs: number;
}

export class PartitionLog {
  readonly #lane: number;
  /** The start time of each open cut, keyed by `from>to`. */
  readonly #open = new Map<string, number>();
  readonly #cuts: Cut[] = [];

  /** @param lane The lane that shows the spans. */
  constructor(lane: number) {
    this.#lane = lane;
  }

  onBlock(nowUs: number, from: string, to: string): void {
    const way = `${from}>${to}`;
    if (!this.#open.has(way)) this.#open.set(way, nowUs);
  }

  onUnblock(nowUs: number, from: string, to: string): void {
    const way = `${from}>${to}`;
    const fromUs = this.#open.get(way);
    if (fromUs === undefined) return;
    this.#open.delete(way);
    if (fromUs < nowUs) this.#cuts.push({ from, to, fromUs, toUs: nowUs });
  }

  /** All cuts so far. Open ones end now, but stay open in the log. */
  finish(nowUs: number): SpanRecord[] {
    const all = [...this.#cuts];
    for (const [way, fromUs] of this.#open) {
      const [from, to] = way.split('>');
      if (fromUs < nowUs) all.push({ from, to, fromUs, toUs: nowUs });
    }
    const together = new Map<string, Cut[]>();
    for (const cut of all) {
      const key = `${cut.fromUs} ${cut.toUs}`;
      const cuts = together.get(key);
      if (cuts === undefined) together.set(key, [cut]);
      else cuts.push(cut);
    }
    return [...together.values()].map((cuts) => ({
      lane: this.#lane,
      kind: 'partition',
      fromUs: cuts[0].fromUs,
      toUs: cuts[0].toUs,
      term: 0,
      text: describeCuts(cuts.map(({ from, to }) => [shortName(from), shortName(to)])),
    }));
  }
}

/** Writes `1 2 ╳ 3` for a two-way cut and `1 ↛ 2 3` for a one-way cut, separated by commas. */
export function describeCuts(ways: readonly (readonly [from: string, to: string])[]): string {
  const has = new Set(ways.map(([from, to]) => `${from}>${to}`));
  const both = ways.filter(([from, to]) => has.has(`${to}>${from}`));
  const single = ways.filter(([from, to]) => !has.has(`${to}>${from}`));
  return [...bundle(both, '╳'), ...bundle(single, '↛')].join(', ');
}

/** Groups cuts by origin, then by destinations. A two-way cut is listed once. */
function bundle(ways: readonly (readonly [from: string, to: string])[], sign: string): string[] {
  const destinations = new Map<string, string[]>();
  for (const [from, to] of ways) destinations.set(from, [...(destinations.get(from) ?? []), to]);
  const origins = new Map<string, string[]>();
  for (const [from, list] of destinations) {
    const to = [...list].sort().join(' ');
    origins.set(to, [...(origins.get(to) ?? []), from]);
  }
  const texts: string[] = [];
  const mirrored = new Set<string>();
  for (const [to, list] of origins) {
    const from = [...list].sort().join(' ');
    if (sign === '╳' && mirrored.has(`${from}|${to}`)) continue;
    mirrored.add(`${to}|${from}`);
    texts.push(`${from} ${sign} ${to}`);
  }
  return texts;
}

/** Shortens `node3` to `3`. */
function shortName(host: string): string {
  return host.replace(/^node(?=\d)/, '');
}
