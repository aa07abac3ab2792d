/**
 * Builds a set on all processors, closes the store, and searches it in a new process. The system's page cache stays warm.
 * Each effort is measured twice, so the second pass runs with the store's cache warm too.
 */

import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { BUILT_INDEX } from '../built.ts';
import { type DataSet, readTruth } from './data.ts';
import { type BuiltSet, buildSet } from './embedded.ts';
import { lineChild } from './line_child.ts';
import { announce } from './progress.ts';
import { report, whole } from './report.ts';
import { type Answers, COUNT, recallOf } from './truth.ts';

const EFFORTS = [50, 100, 200, 400, 800];
const PLANS = {
  restart: { quantization: 'int8', openOptions: { vectorThreads: 1 } },
  large: { quantization: 'pq', openOptions: { vectorThreads: 1, pageCacheBytes: 256 * 2 ** 20 } },
} as const;

interface ReopenedPass {
  readonly answers: Answers;
  readonly seconds: number;
  readonly peakBytes: number;
}

async function searchReopened(
  data: DataSet,
  { directory, setOptions }: BuiltSet,
  openOptions: object,
): Promise<void> {
  const truth = readTruth(data);
  const queriesPath = join(data.directory, 'queries.f32');
  const job = { entry: BUILT_INDEX, directory, openOptions, setOptions, queriesPath, count: COUNT };
  const startMs = performance.now();
  const child = lineChild(process.execPath, 'reopened.mjs', [JSON.stringify(job)]);
  try {
    const firstAnswer = await child.read<number[]>();
    const firstMs = performance.now() - startMs;
    const rows = [['ef', 'recall@10', 'searches/s', 'repeated', 'peak RSS MB']];
    for (const effort of EFFORTS) {
      const passes = [await child.ask<ReopenedPass>(effort), await child.ask<ReopenedPass>(effort)];
      const rates = passes.map(({ seconds }) => whole(truth.length / seconds));
      rows.push([
        `${effort}`,
        recallOf(passes[0].answers, truth).toFixed(3),
        ...rates,
        whole(passes[1].peakBytes / 1e6),
      ]);
    }
    report(`In a new process, ${setOptions.quantization}`, data, rows);
    const recall = recallOf([firstAnswer], [truth[0]]);
    process.stdout.write(`- first answer ${whole(firstMs)} ms after the start, with recall ${recall}\n`);
  } finally {
    await child.close();
  }
}

export async function benchReopen(part: keyof typeof PLANS, data: DataSet): Promise<void> {
  const { quantization, openOptions } = PLANS[part];
  const threads = availableParallelism();
  const built = await buildSet(data, { threads, quantization });
  try {
    announce(`  built in ${built.build.seconds.toFixed(1)} s; reopening`);
    await built.db.close();
    await searchReopened(data, built, openOptions);
    process.stdout.write(
      `- built at ${whole(data.size / built.build.seconds)} inserts/s on ${threads} threads\n`,
    );
  } finally {
    await built.remove();
  }
}
