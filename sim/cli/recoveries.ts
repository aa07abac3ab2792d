/** `npm run sim -- recoveries`: interrupts each recovery at each of its packets and syncs, with each second event. */

import { Argument } from 'commander';
import { CONDITIONS } from '../database/explore/recoveries/conditions.ts';
import { INTERRUPTIONS } from '../database/explore/recoveries/interruptions.ts';
import { RECOVERIES } from '../database/explore/recoveries/recoveries.ts';
import type { RecoveryAnswer, RecoveryOrder } from '../database/explore/recoveries/recovery_worker.ts';
import { HuntThread, ThreadFailure } from '../database/mutants/hunt_thread.ts';
import { runInParallel } from '../database/mutants/in_parallel.ts';
import { SimRandom } from '../env/random.ts';
import { UsageError } from './arguments.ts';
import { commandLine, countOption, jobsOption } from './command_line.ts';
import { bundle } from './compile.ts';
import { FailedScenarios } from './failed_scenarios.ts';
import { ProgressLine } from './progress_line.ts';

const WORKER = 'sim/database/explore/recoveries/recovery_worker.ts';
const NAMES = RECOVERIES.map(({ name }) => name);
const CONDITION_NAMES = CONDITIONS.map(({ name }) => name);
const NAME_WIDTH = Math.max(...NAMES.map(({ length }) => length));

const ABOUT =
  'Sets off each recovery, and interrupts it at each of its packets and syncs with each second event: ' +
  `${INTERRUPTIONS.map(({ name }) => name).join(', ')}.`;

export async function recoveriesCommand(args: readonly string[]): Promise<number> {
  const line = commandLine('recoveries', ABOUT)
    .addArgument(new Argument('[name...]', 'all of them by default').choices(NAMES))
    .option('--seed <seed>', "any text; it draws the clients' requests and the latencies", '1')
    .option(
      '--under <list>',
      `conditions for every run, with commas: ${CONDITION_NAMES.join(', ')}`,
      conditionsIn,
    )
    .addOption(countOption('--sample <n>', 'only so many interruptions of each recovery, drawn by the seed'))
    .option('--failures <dir>', 'where failing scenarios are saved', 'failures')
    .addOption(jobsOption())
    .parse(args, { from: 'user' });
  const { seed, under: conditions = [], sample = Number.POSITIVE_INFINITY, failures, jobs } = line.opts();
  const sweep = new Sweep(await bundle(WORKER), { seed, conditions, sample, failures, jobs });
  try {
    for (const name of line.args.length > 0 ? line.args : NAMES) await sweep.interrupt(name);
  } finally {
    sweep.end();
  }
  const { runs, failed } = sweep;
  process.stdout.write(`${runs} scenarios: ${runs - failed} held, ${failed} failed\n`);
  return failed === 0 ? 0 : 1;
}

function conditionsIn(list: string): string[] {
  const names = list.split(',').map((name) => name.trim());
  const wrong = names.find((name) => !CONDITION_NAMES.includes(name));
  if (wrong === undefined) return names;
  throw new UsageError(`no condition '${wrong}'; there are ${CONDITION_NAMES.join(', ')}`);
}

interface SweepOptions {
  readonly seed: string;
  readonly conditions: readonly string[];
  readonly sample: number;
  readonly failures: string;
  readonly jobs: number;
}

class Sweep {
  runs = 0;
  readonly #program: string;
  readonly #options: SweepOptions;
  readonly #progress = new ProgressLine();
  readonly #failures: FailedScenarios;
  readonly #idle: HuntThread<RecoveryOrder, RecoveryAnswer>[] = [];
  /** The runs that hung, and so have left no scenario. */
  #hangs = 0;

  constructor(program: string, options: SweepOptions) {
    this.#program = program;
    this.#options = options;
    this.#failures = new FailedScenarios(options.failures, this.#progress);
  }

  get failed(): number {
    return this.#failures.count + this.#hangs;
  }

  /** Prints one line at the end. */
  async interrupt(name: string): Promise<void> {
    const { seed, conditions, sample, jobs } = this.#options;
    const [recovery, startedAtMs, failedBefore] = [NAMES.indexOf(name), performance.now(), this.failed];
    const { pointNumbers = [] } = (await this.#run({ recovery, seed, conditions, second: null })) ?? {};
    const all = pointNumbers.flatMap((pointNumber) =>
      INTERRUPTIONS.map((_one, interruption) => ({ pointNumber, interruption })),
    );
    const chosen = sample < all.length ? drawSome([...all], sample, new SimRandom(`${seed}/${name}`)) : all;
    let [done, served] = [0, 0];
    await runInParallel(chosen, jobs, async (second) => {
      if ((await this.#run({ recovery, seed, conditions, second }))?.isServed) served++;
      done++;
      this.#progress.show(() => `${name}: ${done} of ${chosen.length} interruptions`);
    });
    const seconds = Math.round((performance.now() - startedAtMs) / 1000);
    this.#progress.end();
    process.stdout.write(
      `${name.padEnd(NAME_WIDTH)}  ${`${pointNumbers.length}`.padStart(4)} packets and syncs, ${done} of ${all.length} interruptions, ${served} served before healing, ${this.failed - failedBefore} failed, ${seconds} s\n`,
    );
  }

  end(): void {
    this.#progress.end();
    for (const thread of this.#idle.splice(0)) thread.end();
  }

  /** Null if the run fails. */
  async #run(order: RecoveryOrder): Promise<RecoveryAnswer | null> {
    const thread = this.#idle.pop() ?? new HuntThread(this.#program);
    this.runs++;
    try {
      const answer = await thread.run(order);
      const { failure } = answer;
      this.#idle.push(thread);
      if (failure === null) return answer;
      this.#failures.add(failure.text, { ...failure, check: `${describeOrder(order)}: ${failure.check}` });
    } catch (error) {
      if (!(error instanceof ThreadFailure)) throw error;
      this.#hangs++;
      this.#progress.end();
      process.stdout.write(`FAILED: ${describeOrder(order)}: ${error.message}\n`);
    }
    return null;
  }
}

function describeOrder({ recovery, second }: RecoveryOrder): string {
  const event =
    second === null ? 'alone' : `with ${INTERRUPTIONS[second.interruption].name} at ${second.pointNumber}`;
  return `${NAMES[recovery]} ${event}`;
}

function drawSome<T>(rest: T[], length: number, random: SimRandom): T[] {
  return Array.from({ length }, () => rest.splice(random.below(rest.length), 1)[0]);
}
