/**
 * The interface of a benchmarked vector index ("contestant"). Also finds the search effort (HNSW's ef) at which each is
 * compared.
 */

import { type Answers, COUNT } from './truth.ts';

export const GRAPH = { links: 16, buildEffort: 200 } as const;
export const RECALL_AIM = 0.95;
export const EFFORT_MAX = 2560;

export interface Timing {
  readonly seconds: number;
  /** Summed over all threads. */
  readonly processorSeconds: number;
}

/** The result of running every query once. */
export interface Pass extends Timing {
  readonly answers: Answers;
}

export interface Contestant {
  readonly build: Timing;
  search(effort: number): Promise<Pass>;
  /** Like `search`, but without exact re-ranking. */
  readonly estimate?: (effort: number) => Promise<Pass>;
  /** A line of figures that only this contestant has. */
  details?(effort: number): Promise<string>;
  close(): Promise<void>;
}

/** Finds the lowest search effort that reaches the target recall, by bisection. Returns `EFFORT_MAX` if none does. */
export async function lowestEffort(recallAt: (effort: number) => Promise<number>): Promise<number> {
  let failing = COUNT - 1;
  let passing = COUNT;
  while ((await recallAt(passing)) < RECALL_AIM) {
    if (passing >= EFFORT_MAX) return passing;
    failing = passing;
    passing *= 2;
  }
  while (passing - failing > 1) {
    const middle = (failing + passing) >> 1;
    if ((await recallAt(middle)) >= RECALL_AIM) passing = middle;
    else failing = middle;
  }
  return passing;
}

function ownProcessorUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

export async function timed(work: () => Promise<unknown>, processorUs = ownProcessorUs): Promise<Timing> {
  const startUs = processorUs();
  const startMs = performance.now();
  await work();
  return { seconds: (performance.now() - startMs) / 1000, processorSeconds: (processorUs() - startUs) / 1e6 };
}
