/**
 * Compares the contestants. They build their indexes one after another. Then they search in turns, so that machine noise
 * affects them alike. Each uses the lowest effort that reaches the target recall.
 */

import { median } from '../../sim/percentile.ts';
import { type Contestant, lowestEffort, type Pass, RECALL_AIM, type Timing } from './contestant.ts';
import { type DataSet, readTruth } from './data.ts';
import { startEmbedded } from './embedded.ts';
import { announce, progress } from './progress.ts';
import { report, whole } from './report.ts';
import { startRival } from './rivals.ts';
import { startServed } from './served.ts';
import { type Answers, recallOf } from './truth.ts';

export const CONTESTANTS = ['hnswlib', 'faiss', 'usearch', 'embedded', 'embedded2', 'server'] as const;
type ContestantName = (typeof CONTESTANTS)[number];

export interface SearchOptions {
  readonly contestants: readonly ContestantName[];
  readonly python: string;
  readonly passes: number;
}

interface Entry {
  readonly name: string;
  readonly contestant: Omit<Contestant, 'close'>;
  readonly effort: number;
  readonly passes: Pass[];
}

function start(name: ContestantName, data: DataSet, python: string): Promise<Contestant> {
  if (name === 'embedded') return startEmbedded(data, 1);
  if (name === 'embedded2') return startEmbedded(data, 2);
  return name === 'server' ? startServed(data) : startRival(name, data, python);
}

function medianOf({ passes }: Entry): Timing {
  return {
    seconds: median(passes.map((pass) => pass.seconds)),
    processorSeconds: median(passes.map((pass) => pass.processorSeconds)),
  };
}

function rateCells(operations: number, own: Timing, baseline: Timing | undefined): string[] {
  const ratio = baseline === undefined ? '' : (baseline.seconds / own.seconds).toFixed(2);
  return [whole(operations / own.seconds), whole(operations / own.processorSeconds), ratio];
}

function reportEntries(data: DataSet, truth: Answers, entries: readonly Entry[]): void {
  const baseline = entries.find(({ name }) => name === 'hnswlib');
  const rows = entries.map((entry) => {
    const recall = recallOf(entry.passes[0].answers, truth);
    return [
      entry.name,
      ...rateCells(data.size, entry.contestant.build, baseline?.contestant.build),
      `${entry.effort}`,
      `${recall.toFixed(3)}${recall < RECALL_AIM ? ' (missed)' : ''}`,
      ...rateCells(truth.length, medianOf(entry), baseline && medianOf(baseline)),
    ];
  });
  const titles = (what: string) => [`${what}/s`, 'per CPU s', 'x hnswlib'];
  report('Building and searching', data, [
    ['', ...titles('inserts'), 'ef', 'recall@10', ...titles('searches')],
    ...rows,
  ]);
}

export async function benchSearch(data: DataSet, options: SearchOptions): Promise<void> {
  const truth = readTruth(data);
  const started: Contestant[] = [];
  const entries: Entry[] = [];
  async function enter(name: string, contestant: Entry['contestant']): Promise<void> {
    const effort = await lowestEffort(async (ef) => recallOf((await contestant.search(ef)).answers, truth));
    entries.push({ name, contestant, effort, passes: [] });
  }
  try {
    for (const name of options.contestants) {
      announce(`${data.name}: building ${name}`);
      const contestant = await start(name, data, options.python);
      started.push(contestant);
      announce(`  built in ${contestant.build.seconds.toFixed(1)} s; sweeping ef`);
      await enter(name, contestant);
      if (contestant.estimate)
        await enter(`${name}, no re-ranking`, { build: contestant.build, search: contestant.estimate });
    }
    for (let pass = 1; pass <= options.passes; pass++) {
      progress('pass', pass, options.passes);
      for (const { contestant, effort, passes } of entries) {
        // The first run refills the processor's caches after the previous contestant.
        await contestant.search(effort);
        passes.push(await contestant.search(effort));
      }
    }
    reportEntries(data, truth, entries);
    for (const { name, contestant, effort } of entries) {
      if (contestant.details) process.stdout.write(`- ${name}: ${await contestant.details(effort)}\n`);
    }
  } finally {
    await Promise.all(started.map((contestant) => contestant.close()));
  }
}
