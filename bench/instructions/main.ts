/** `npm run bench -- instructions`: what an operation costs three nodes, in a figure that a busy machine does not change. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { buildSync } from 'esbuild';
import { BUILT_INDEX } from '../built.ts';
import { formatTable } from '../table.ts';
import { WORKLOADS, type Workload } from './workloads.ts';

const USAGE = `Usage: npm run bench -- instructions [--against BUILT_CHECKOUT] [--only PATTERN]

  --only PATTERN  a regular expression for the names of the workloads

Counts the instructions of three nodes in one process, over seams in memory, without V8's compiler and collector. It needs valgrind.
`;
const CHILD = fileURLToPath(new URL('./child.ts', import.meta.url));
const VALGRIND = [
  '-q',
  '--tool=callgrind',
  '--smc-check=all-non-file',
  '--instr-atstart=no',
  '--compress-strings=no',
  '--dump-before=uv_os_getpriority',
];
/** V8 compiles and collects garbage at moments that any change of the code moves. `bench -- counts` has the allocations. */
const LEFT_OUT =
  /compiler::|Zone|Assembler|baseline|Parser|interpreter::|Scaveng|Mark|Sweep|Heap|Evacu|Visit|Iterate|FreeList|Space/;
/** Incremental marking would make writes dearer while it runs. A small budget optimises functions sooner. */
const NODE = ['--single-threaded', '--predictable', '--no-incremental-marking', '--interrupt-budget=16384'];

export async function benchInstructions(args: readonly string[]): Promise<void> {
  const text = { type: 'string' } as const;
  const options = { against: text, only: text, help: { type: 'boolean' } } as const;
  const { values } = parseArgs({ args: [...args], options });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return;
  }
  const workloads = WORKLOADS.filter(({ name }) => new RegExp(values.only ?? '').test(name));
  const indexes = [BUILT_INDEX];
  if (values.against !== undefined)
    indexes.push(pathToFileURL(join(values.against, 'dist/src/index.js')).href);
  process.stderr.write(`counting ${workloads.length} workloads, about a minute each\n`);
  const [here, there] = await Promise.all(indexes.map((index) => count(index, workloads)));
  const lines = workloads.map(({ name }, at) => [
    name,
    here[at].toFixed(0),
    ...(there === undefined ? [] : [there[at].toFixed(0), (here[at] / there[at]).toFixed(3)]),
  ]);
  const titles = ['per operation', 'instructions', ...(there === undefined ? [] : ['the other', 'ratio'])];
  process.stdout.write(formatTable([titles, ...lines]));
}

/** Returns the instructions per operation of each workload. */
async function count(index: string, workloads: readonly Workload[]): Promise<number[]> {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-instructions-'));
  try {
    const [outfile, counts] = [join(directory, 'child.mjs'), join(directory, 'counts')];
    buildSync({ entryPoints: [CHILD], outfile, bundle: true, platform: 'node', format: 'esm' });
    const command = [process.execPath, ...NODE, outfile, index, ...workloads.map(({ name }) => name)];
    const child = spawn('valgrind', [...VALGRIND, `--callgrind-out-file=${counts}`, ...command], {
      stdio: ['ignore', 2, 2],
    });
    const [status] = await once(child, 'exit');
    if (status !== 0) throw new Error(`the count of ${index} failed`);
    // The parts with odd numbers are the warm-ups.
    return workloads.map(
      ({ operations }, at) => totalOf(readFileSync(`${counts}.${2 * at + 2}`, 'latin1')) / operations,
    );
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Sums the functions' own costs in a file of callgrind. The line after `calls=` is the cost of the callee. */
function totalOf(profile: string): number {
  let total = 0;
  for (const part of profile
    .replaceAll(/^calls=.*\n.*\n/gm, '')
    .split('\nfn=')
    .slice(1)) {
    if (LEFT_OUT.test(part.slice(0, part.indexOf('\n')))) continue;
    for (const [, cost] of part.matchAll(/^[\d+*-]\S* (\d+)/gm)) total += Number(cost);
  }
  return total;
}
