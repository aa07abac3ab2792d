/** A vector set of the built package, in this process and a temporary directory. Row numbers are the ids. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BUILT_INDEX } from '../built.ts';
import { type Contestant, GRAPH, type Pass, timed } from './contestant.ts';
import { type DataSet, readBase, readQueries } from './data.ts';
import { progress, withProgress } from './progress.ts';
import { COUNT } from './truth.ts';

const TICK_MS = 1;

export interface BuildOptions {
  readonly threads: number;
  readonly quantization?: 'int8' | 'pq';
  readonly attributesOf?: (row: number) => Record<string, number>;
}

export type BuiltSet = Awaited<ReturnType<typeof buildSet>>;

/** Times `work`. Also returns `delayMs`, the longest delay that a timer suffered meanwhile. */
async function timedWithDelay(work: () => Promise<void>) {
  let lastMs = performance.now();
  let delayMs = 0;
  const tick = (): void => {
    const nowMs = performance.now();
    delayMs = Math.max(delayMs, nowMs - lastMs - TICK_MS);
    lastMs = nowMs;
  };
  const timer = setInterval(tick, TICK_MS);
  const timing = await timed(work).finally(() => clearInterval(timer));
  tick();
  return { ...timing, delayMs };
}

/** The building time runs until the vectors are synced and the graph is saved. */
export async function buildSet(
  data: DataSet,
  { threads, quantization = 'int8', attributesOf }: BuildOptions,
) {
  const { open }: typeof import('../../src/index.ts') = await import(BUILT_INDEX);
  const base = withProgress('added', readBase(data), data.size);
  function* elements() {
    let row = 0;
    for (const vector of base) {
      const id = String(row);
      yield attributesOf === undefined ? { id, vector } : { id, vector, attributes: attributesOf(row) };
      row++;
    }
  }
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-vectors-'));
  const db = await open(directory, { vectorThreads: threads });
  const remove = () => db.close().finally(() => rmSync(directory, { recursive: true, force: true }));
  try {
    const setOptions = { dimensions: data.dimensions, metric: 'cosine', quantization, ...GRAPH } as const;
    const set = db.vectors<Record<string, number> | undefined>('docs', setOptions);
    const build = await timedWithDelay(async () => {
      await set.addMany(elements());
      await set.indexed({ onProgress: ({ size, pending }) => progress('indexed', size - pending, size) });
    });
    return { db, set, setOptions, directory, build, remove };
  } catch (error) {
    await remove();
    throw error;
  }
}

/** Awaits each search before the next. */
export async function searchAll(
  set: BuiltSet['set'],
  queries: readonly Float32Array[],
  choice: { readonly count?: number; readonly effort?: number; readonly filter?: string },
  call: 'search' | 'searchIds' = 'search',
): Promise<Pass> {
  const options = { count: COUNT, ...choice };
  const results: (readonly { readonly id: string }[])[] = [];
  const timing = await timed(async () => {
    for (const query of queries) results.push(await set[call](query, options));
  });
  return { ...timing, answers: results.map((found) => found.map(({ id }) => Number(id))) };
}

export async function startEmbedded(data: DataSet, threads: number): Promise<Contestant> {
  const queries = readQueries(data);
  const { set, build, remove } = await buildSet(data, { threads });
  async function details(effort: number): Promise<string> {
    // Run one search per turn of the event loop, as a server would. A loop that never yields would itself delay the timer.
    const searching = await timedWithDelay(async () => {
      for (const query of queries) {
        await set.search(query, { count: COUNT, effort });
        await nextTurn();
      }
    });
    const { size, memoryBytes, codeBytes } = set.stats();
    return (
      `${(memoryBytes / size).toFixed(0)} bytes a vector (${(codeBytes / size / data.dimensions).toFixed(2)} a dimension, ` +
      `${((memoryBytes - codeBytes) / size).toFixed(0)} of links); longest event-loop delay ` +
      `${build.delayMs.toFixed(1)} ms building, ${searching.delayMs.toFixed(1)} ms searching`
    );
  }
  return {
    build,
    search: (effort) => searchAll(set, queries, { effort }),
    estimate: (effort) => searchAll(set, queries, { effort }, 'searchIds'),
    details,
    close: remove,
  };
}
