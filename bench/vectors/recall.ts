/**
 * Recall of a vector set with default settings, against NumPy's exact search (see exact.py). The bench and
 * `test/bench/sentences` share the measurement.
 */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { open as openStore } from '../../src/index.ts';
import type { Metric } from '../../src/vector/spec.ts';
import { BUILT_INDEX } from '../built.ts';
import { type DataSet, readBase, readQueries } from './data.ts';
import { searchAll } from './embedded.ts';
import { progress } from './progress.ts';
import { report } from './report.ts';
import { type Answers, COUNT, recallOf } from './truth.ts';

const HIGHER_EFFORTS = [200, 400];
const OUTPUT_BYTES_MAX = 1 << 26;

export interface Search {
  readonly count: number;
  /** Absent: the set's default. */
  readonly effort?: number;
}

export interface RecallOptions {
  /** Opens a store, of the sources or of the built package. */
  readonly open: typeof openStore;
  readonly metric: Metric;
  /** Has at least as many rows for each query as any of the searches asks for. */
  readonly truth: Answers;
  readonly searches: readonly Search[];
}

export function numpySearch(python: string, data: DataSet, metric: Metric, count: number): Answers {
  const script = fileURLToPath(new URL('exact.py', import.meta.url));
  const args = [script, data.directory, `${data.dimensions}`, metric, `${count}`];
  return JSON.parse(execFileSync(python, args, { encoding: 'utf8', maxBuffer: OUTPUT_BYTES_MAX }));
}

/** Indexes the data set, and runs all its queries once for each of the searches. */
export async function measureRecall(
  data: DataSet,
  { open, metric, truth, searches }: RecallOptions,
): Promise<(Search & { recall: number; meanMs: number })[]> {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-recall-'));
  const db = await open(directory);
  try {
    const set = db.vectors<Record<string, number> | undefined>('docs', {
      dimensions: data.dimensions,
      metric,
    });
    await set.addMany(Array.from(readBase(data), (vector, row) => ({ id: String(row), vector })));
    // A search compares the vectors that are not indexed yet one by one, which would flatter the index.
    await set.indexed({ onProgress: ({ size, pending }) => progress('indexed', size - pending, size) });
    const queries = readQueries(data);
    const results = [];
    for (const search of searches) {
      const { answers, seconds } = await searchAll(set, queries, search);
      const nearest = truth.map((rows) => rows.slice(0, search.count));
      results.push({
        ...search,
        recall: recallOf(answers, nearest),
        meanMs: (seconds * 1000) / queries.length,
      });
    }
    return results;
  } finally {
    await db.close().finally(() => rmSync(directory, { recursive: true, force: true }));
  }
}

export async function benchRecall(data: DataSet, python: string): Promise<void> {
  const { open } = await import(BUILT_INDEX);
  const truth = numpySearch(python, data, 'cosine', COUNT);
  const searches = [{ count: COUNT }, ...HIGHER_EFFORTS.map((effort) => ({ count: COUNT, effort }))];
  // The first pass only warms up the code and the caches.
  const [, ...results] = await measureRecall(data, {
    open,
    metric: 'cosine',
    truth,
    searches: [searches[0], ...searches],
  });
  report('Recall against NumPy, cosine', data, [
    ['effort', 'recall@10', 'mean ms'],
    ...results.map(({ effort, recall, meanMs }) => [
      `${effort ?? 'default'}`,
      recall.toFixed(4),
      meanMs.toFixed(3),
    ]),
  ]);
}
