/** `npm run bench -- instructions`: what an operation costs three nodes, in a figure that a busy machine does not change. */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { count, UsageError } from '../../sim/cli/arguments.ts';
import { runInParallel } from '../../sim/database/mutants/in_parallel.ts';
import { BUILT_INDEX } from '../built.ts';
import { formatTable } from '../table.ts';
import { type Count, countInstructions } from './count.ts';
import { WORKLOADS } from './workloads.ts';

const USAGE = `Usage: npm run bench -- instructions [--against BUILT_CHECKOUT] [--only PATTERN] [--functions N] [--jobs J]

  --only PATTERN  a regular expression for the names of the workloads
  --functions N   also list the N dearest functions of each workload
  --jobs J        counts at a time (default: cores)

Counts the instructions of three nodes in one process, over seams in memory, without V8's compiler and collector. It needs valgrind.
`;

export async function benchInstructions(args: readonly string[]): Promise<void> {
  const text = { type: 'string' } as const;
  const options = {
    against: text,
    only: text,
    functions: text,
    jobs: text,
    help: { type: 'boolean' },
  } as const;
  const { values } = parseArgs({ args: [...args], options });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return;
  }
  const workloads = WORKLOADS.filter(({ name }) => new RegExp(values.only ?? '').test(name));
  if (workloads.length === 0) throw new UsageError(`no workload matches '${values.only}'`);
  const listed = count(values.functions, 'functions', 0);
  const other =
    values.against === undefined ? null : pathToFileURL(join(values.against, 'dist/src/index.js')).href;
  const rows = workloads.map(({ name }) => [name]);
  await runInParallel(
    [...workloads.entries()],
    count(values.jobs, 'jobs', availableParallelism(), 1),
    async ([at, workload]) => {
      process.stderr.write(`${at + 1}/${workloads.length}: ${workload.name}\n`);
      const here = await countInstructions(BUILT_INDEX, workload);
      rows[at].push(...[here.leader, here.follower, here.all].map((figure) => figure.toFixed(0)));
      if (listed > 0) process.stdout.write(`${formatFunctions(workload.name, here, listed)}\n`);
      if (other === null) return;
      const there = await countInstructions(other, workload);
      rows[at].push(there.all.toFixed(0), (here.all / there.all).toFixed(3));
    },
  );
  const titles = ['instructions per operation', 'leader', 'follower', 'all three'];
  process.stdout.write(
    formatTable([[...titles, ...(other === null ? [] : ['the other', 'ratio'])], ...rows]),
  );
}

function formatFunctions(workload: string, { functions }: Count, listed: number): string {
  const dearest = [...functions].sort(([, a], [, b]) => b - a).slice(0, listed);
  return formatTable([[workload, 'all three'], ...dearest.map(([name, cost]) => [name, cost.toFixed(0)])]);
}
