/**
 * `npm run bench -- rig`: how many bugs the simulator finds per hour of processor time, which is less noisy than wall time.
 * It hunts bugs of all layers in turn. An earlier checkout can hunt the same bugs for comparison.
 */

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { Command } from '@commander-js/extra-typings';
import { UsageError } from '../sim/cli/arguments.ts';
import { bundle, planting } from '../sim/cli/compile.ts';
import type { WorkerAnswer, WorkerOrder } from '../sim/cli/worker.ts';
import { findMutant } from '../sim/database/mutants/find.ts';
import { MUTANTS } from '../sim/database/mutants/index.ts';
import type { Mutant } from '../sim/database/mutants/mutant.ts';
import { Hunter, type Hunt as MutantHunt } from '../sim/database/mutants/runner.ts';
import { ROOT } from '../sim/root.ts';
import { atLeast } from './options.ts';
import { formatTable } from './table.ts';

/** A sample from all layers. Generated bugs are left out, because their names change with the sources. */
const BUGS = MUTANTS.filter((_mutant, at) => at % 9 === 0).map(({ name }) => name);
const STORM_MS = 20_000;

type Hunt = Pick<MutantHunt, 'found' | 'seeds'>;

export const benchRig = new Command('rig')
  .description('planted bugs that the simulator finds in a processor hour')
  .argument('[BUG...]', 'hunt these instead of the usual set; npm run mutants -- --list names them')
  .option(
    '--against <DIRECTORY>',
    'an earlier checkout, which needs no packages of its own: git worktree add ../earlier COMMIT',
  )
  .option('--seconds <S>', 'after which a hunt is given up', atLeast(1), 60)
  .action(async (names, { against, seconds }) => {
    const earlier = against === undefined ? null : realpathSync(against);
    const mutants = (names.length > 0 ? names : BUGS).flatMap((name) => {
      const mutant = find(name);
      if (mutant !== null && [ROOT, earlier ?? ROOT].every((root) => fits(mutant, root))) return [mutant];
      process.stderr.write(`${name}: left out, a checkout lacks the line that it changes\n`);
      return [];
    });
    const hunter = new Hunter(mutants);
    const limits = { seeds: Number.POSITIVE_INFINITY, seconds, stormMs: STORM_MS, parts: 'all' } as const;
    const rows = [
      await huntAll('this checkout', mutants, (mutant) =>
        hunter.hunt(mutant, { ...limits, shrinkSeconds: null }),
      ),
    ];
    hunter.end();
    if (earlier !== null)
      rows.push(
        await huntAll('the earlier one', mutants, (mutant) => huntWithNewWorker(earlier, mutant, seconds)),
      );
    process.stdout.write(formatTable([['', 'found', 'processor s', 'found per processor hour'], ...rows]));
  });

async function huntAll(
  checkout: string,
  mutants: readonly Mutant[],
  hunt: (mutant: Mutant) => Promise<Hunt>,
): Promise<string[]> {
  const startedSeconds = processorSeconds();
  let count = 0;
  for (const mutant of mutants) {
    const beforeSeconds = processorSeconds();
    const { found, seeds } = await hunt(mutant);
    if (found) count++;
    const seconds = (processorSeconds() - beforeSeconds).toFixed(1);
    const outcome = found ? `found at seed ${seeds}` : `NOT found in ${seeds} seeds`;
    process.stderr.write(`${checkout}: ${mutant.name} ${outcome}, ${seconds} s\n`);
  }
  const seconds = processorSeconds() - startedSeconds;
  const perHour = (3600 * count) / seconds;
  return [checkout, `${count} of ${mutants.length}`, seconds.toFixed(0), perHour.toFixed(0)];
}

/** Returns null if a generated bug's source line has changed. */
function find(name: string): Mutant | null {
  try {
    return findMutant(name);
  } catch (error) {
    if (error instanceof UsageError && name.includes(':')) return null;
    throw error;
  }
}

function fits({ file, find }: Mutant, root: string): boolean {
  const path = join(root, file);
  return existsSync(path) && readFileSync(path, 'utf8').split(find).length === 2;
}

/** Runs seeds until one finds the bug, using a new thread and bundle for each bug as earlier checkouts did. */
async function huntWithNewWorker(root: string, mutant: Mutant, seconds: number): Promise<Hunt> {
  const endMs = performance.now() + seconds * 1000;
  // Earlier checkouts keep the worker in other files.
  const earlier = ['sim/mutants/worker.ts', 'sim/worker.ts'].find((file) => existsSync(join(root, file)));
  const entry = earlier ?? 'sim/cli/worker.ts';
  const worker = new Worker(await bundle(entry, planting(mutant, root), root), { eval: true });
  const hunt = { found: false, seeds: 0 };
  await new Promise<void>((done, reject) => {
    const runNext = (): void => {
      hunt.seeds++;
      const seed = String(hunt.seeds);
      const order: WorkerOrder = { seed, stormMs: STORM_MS };
      // The workers of earlier checkouts could also shrink.
      worker.postMessage({ ...order, shrinkSeconds: null });
    };
    worker.on('error', reject);
    worker.on('message', (answer: WorkerAnswer) => {
      hunt.found = answer.result.failure !== null;
      if (hunt.found || performance.now() > endMs) done();
      else runNext();
    });
    runNext();
  });
  await worker.terminate();
  return hunt;
}

function processorSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
