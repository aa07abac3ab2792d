/** The bodies of the tests that `testLab` declares. Each runs the lab in threads, and throws if a check fails. */
import { Worker } from 'node:worker_threads';
import { quoted } from './arguments.ts';
import { Campaign, type CampaignOptions, workerFile } from './campaign.ts';
import { THREAD_OPTIONS } from './compile.ts';
import { describeRun } from './run.ts';
import { formatSummary } from './summary.ts';
import type { ReplayOrder, WorkerAnswer } from './worker.ts';

export async function testSeeds(
  options: Pick<CampaignOptions, 'lab' | 'first' | 'seeds' | 'jobs'>,
): Promise<void> {
  const summary = await new Campaign({
    ...options,
    seconds: null,
    stormMs: null,
    untilFailure: true,
    failures: null,
    requireMarks: false,
  }).run();
  if (!summary.ok) throw new Error(formatSummary(summary));
}

export async function testScenario(order: ReplayOrder): Promise<void> {
  const worker = new Worker(await workerFile(), THREAD_OPTIONS);
  const startedAt = performance.now();
  const { result } = await new Promise<WorkerAnswer>((resolve, reject) => {
    worker.on('message', resolve).on('error', reject);
    worker.on('exit', () => reject(new Error(`${order.scenario} has ended its thread`)));
    worker.postMessage(order);
  }).finally(() => worker.terminate());
  if (result.failure === null && result.undecided === 0) return;
  const replay = `replay ${quoted(order.scenario)} --lab ${quoted(order.lab)}`;
  throw new Error(describeRun(result, (performance.now() - startedAt) / 1000, replay));
}
