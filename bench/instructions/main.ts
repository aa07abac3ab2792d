/** `npm run bench -- instructions`: what an operation costs three nodes, in a figure that a busy machine does not change. */

import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command } from '@commander-js/extra-typings';
import { runInParallel } from '../../sim/database/mutants/in_parallel.ts';
import { BUILT_INDEX } from '../built.ts';
import { atLeast, pattern } from '../options.ts';
import { formatTable } from '../table.ts';
import { type Count, countInstructions } from './count.ts';
import { WORKLOADS } from './workloads.ts';

export const benchInstructions = new Command('instructions')
  .description('instructions per operation, counted by valgrind')
  .option('--against <DIRECTORY>', 'another checkout, which is built')
  .option('--only <PATTERN>', 'the workloads whose names match it', pattern, /./)
  .option('--functions <N>', 'also list the N dearest functions of each workload', atLeast(0), 0)
  .option('--jobs <J>', 'counts at a time', atLeast(1), availableParallelism())
  .addHelpText(
    'after',
    "\nCounts the instructions of three nodes in one process, over seams in memory, without V8's compiler and collector. It needs valgrind.",
  )
  .action(async ({ against, only, functions: listed, jobs }) => {
    const workloads = WORKLOADS.filter(({ name }) => only.test(name));
    if (workloads.length === 0) throw new Error(`no workload matches ${only}`);
    const other = against === undefined ? null : pathToFileURL(join(against, 'dist/src/index.js')).href;
    const rows = workloads.map(({ name }) => [name]);
    await runInParallel([...workloads.entries()], jobs, async ([at, workload]) => {
      process.stderr.write(`${at + 1}/${workloads.length}: ${workload.name}\n`);
      const here = await countInstructions(BUILT_INDEX, workload);
      rows[at].push(...[here.leader, here.follower, here.all].map((figure) => figure.toFixed(0)));
      if (listed > 0) process.stdout.write(`${formatFunctions(workload.name, here, listed)}\n`);
      if (other === null) return;
      const there = await countInstructions(other, workload);
      rows[at].push(there.all.toFixed(0), (here.all / there.all).toFixed(3));
    });
    const titles = ['instructions per operation', 'leader', 'follower', 'all three'];
    process.stdout.write(
      formatTable([[...titles, ...(other === null ? [] : ['the other', 'ratio'])], ...rows]),
    );
  });

function formatFunctions(workload: string, { functions }: Count, listed: number): string {
  const dearest = [...functions].sort(([, a], [, b]) => b - a).slice(0, listed);
  return formatTable([[workload, 'all three'], ...dearest.map(([name, cost]) => [name, cost.toFixed(0)])]);
}
