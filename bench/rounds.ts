/** Measures a server under load, interleaves the rows of a benchmark, and takes medians. */

import { percentile } from '../sim/percentile.ts';
import { type AnyScript, type LoadResult, withLoad } from './load.ts';
import { mainThreadUs, memoryBytes, processorUs, type Server } from './servers.ts';

/** Title and decimals of each figure. */
const COLUMNS = {
  rate: ['ops/s', 0],
  meanMs: ['mean ms', 1],
  p50Ms: ['p50 ms', 1],
  p99Ms: ['p99 ms', 1],
  /** Processor time for an operation. */
  leaderUs: ['leader us', 1],
  /** With cores of their own, this is what limits a cluster. */
  mainUs: ['its main thread', 1],
  followerUs: ['follower us', 1],
  /** The peak memory of any node. */
  memoryMb: ['MB', 0],
} as const;
const MEMORY_POLL_MS = 100;

type Figure = keyof typeof COLUMNS;
export type Figures = Readonly<Record<Figure, number>>;
const FIGURES = Object.keys(COLUMNS) as Figure[];
export const TITLES: readonly string[] = FIGURES.map((figure) => COLUMNS[figure][0]);

export interface Row {
  readonly name: string;
  readonly run: () => Promise<Figures>;
}

export async function measure({ pids }: Server, run: () => Promise<LoadResult>): Promise<Figures> {
  const before = pids.map(processorUs);
  const mainBefore = mainThreadUs(pids[0]);
  let bytes = 0;
  const poll = setInterval(() => {
    bytes = Math.max(bytes, ...pids.map(memoryBytes));
  }, MEMORY_POLL_MS);
  const { operations, seconds, latenciesMs } = await run().finally(() => clearInterval(poll));
  const [leaderUs, ...followers] = pids.map((pid, at) => (processorUs(pid) - before[at]) / operations);
  return {
    rate: operations / seconds,
    meanMs: mean(latenciesMs),
    p50Ms: percentile(latenciesMs, 0.5),
    p99Ms: percentile(latenciesMs, 0.99),
    leaderUs,
    mainUs: (mainThreadUs(pids[0]) - mainBefore) / operations,
    followerUs: mean(followers),
    memoryMb: bytes / 1e6,
  };
}

export function measureScript(
  server: Server,
  script: AnyScript,
  options: { readonly connections: number; readonly seconds: number; readonly to?: 'leader' | 'all' },
): Promise<Figures> {
  const ports = options.to === 'all' ? server.ports : [server.ports[0]];
  return withLoad(
    ports,
    options.connections,
    (load) => measure(server, () => load.run(script, options.seconds)),
    server.ca,
  );
}

/** Runs every row once per round, so that noise affects all alike. Returns medians, and the maximum of memory. */
export async function measureInTurns(rows: readonly Row[], rounds: number): Promise<Figures[]> {
  const results = rows.map((): Figures[] => []);
  // A warm-up, so that the first row does not pay for compilation.
  await rows[0].run();
  for (let round = 1; round <= rounds; round++) {
    for (const [at, row] of rows.entries()) {
      process.stderr.write(`round ${round}/${rounds}: ${row.name}\n`);
      results[at].push(await row.run());
    }
  }
  return results.map((all) => {
    const of = (figure: Figure): number =>
      percentile(
        all.map((one) => one[figure]),
        figure === 'memoryMb' ? 1 : 0.5,
      );
    return Object.fromEntries(FIGURES.map((figure) => [figure, of(figure)])) as Figures;
  });
}

/** In the order of `TITLES`; empty where there is nothing to measure. */
export function cellsOf(figures: Figures): string[] {
  return FIGURES.map((figure) =>
    Number.isNaN(figures[figure]) ? '' : figures[figure].toFixed(COLUMNS[figure][1]),
  );
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
