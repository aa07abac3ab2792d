/** `npm run sim -- recoveries` and `requests`: interrupt each one at each of its packets and syncs, with each fault. */

import { Argument, Option } from 'commander';
import { CONDITIONS } from '../database/explore/recoveries/conditions.ts';
import { INTERRUPTIONS } from '../database/explore/recoveries/interruptions.ts';
import { RECOVERIES } from '../database/explore/recoveries/recoveries.ts';
import type { RecoveryAnswer, RecoveryOrder } from '../database/explore/recoveries/recovery_worker.ts';
import { REQUESTS } from '../database/explore/requests/requests.ts';
import { findMutant } from '../database/mutants/find.ts';
import { HuntThread, ThreadFailure } from '../database/mutants/hunt_thread.ts';
import { runInParallel } from '../database/mutants/in_parallel.ts';
import { SimRandom } from '../env/random.ts';
import { UsageError } from './arguments.ts';
import { commandLine, countOption, jobsOption } from './command_line.ts';
import { bundle, planting } from './compile.ts';
import { FailedScenarios } from './failed_scenarios.ts';
import { ProgressLine } from './progress_line.ts';

const WORKER = 'sim/database/explore/recoveries/recovery_worker.ts';
const SUBJECTS = { recoveries: RECOVERIES, requests: REQUESTS };
const CONDITION_NAMES = CONDITIONS.map(({ name }) => name);
const NAME_WIDTH = Math.max(...[...RECOVERIES, ...REQUESTS].map(({ name }) => name.length));
/** The second fault of a pair comes at most so many points after the first. */
const PAIR_POINTS_MAX = 40;

const ABOUT =
  'Runs each one without a fault, and then again for each of its packets and syncs and each fault: ' +
  `${INTERRUPTIONS.map(({ name }) => name).join(', ')}.`;

export async function interruptCommand(
  command: keyof typeof SUBJECTS,
  args: readonly string[],
): Promise<number> {
  const names = SUBJECTS[command].map(({ name }) => name);
  const line = commandLine(command, ABOUT)
    .addArgument(new Argument('[name...]', 'all of them by default').choices(names))
    .option('--seed <seed>', "any text; it draws the clients' requests and the latencies", '1')
    .option(
      '--under <list>',
      `conditions for every run, with commas: ${CONDITION_NAMES.join(', ')}`,
      conditionsIn,
    )
    .addOption(countOption('--sample <n>', 'only so many interruptions of each, drawn by the seed'))
    .addOption(countOption('--pairs <n>', 'also so many pairs of faults for each, drawn by the seed'))
    .addOption(new Option('--fault <name>', 'only this fault').choices(INTERRUPTIONS.map(({ name }) => name)))
    .option('--mutant <name>', 'with a known bug planted; npm run mutants -- --list names them')
    .option('--failures <dir>', 'where failing scenarios are saved', 'failures')
    .addOption(jobsOption())
    .parse(args, { from: 'user' });
  const {
    seed,
    under: conditions = [],
    sample = Number.POSITIVE_INFINITY,
    pairs = 0,
    failures,
    jobs,
  } = line.opts();
  const { mutant, fault } = line.opts();
  const bug = mutant === undefined ? undefined : planting(findMutant(mutant));
  const sweep = new Sweep(await bundle(WORKER, bug), {
    seed,
    conditions,
    fault,
    sample,
    pairs,
    failures,
    jobs,
  });
  try {
    for (const name of line.args.length > 0 ? line.args : names) await sweep.interrupt(name);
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
  readonly fault: string | undefined;
  readonly sample: number;
  readonly pairs: number;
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
    const { seed, conditions, fault, sample, pairs, jobs } = this.#options;
    const [startedAtMs, failedBefore, random] = [
      performance.now(),
      this.failed,
      new SimRandom(`${seed}/${name}`),
    ];
    const { pointNumbers = [] } = (await this.#run({ subject: name, seed, conditions, strikes: [] })) ?? {};
    const all = pointNumbers.flatMap((pointNumber) =>
      INTERRUPTIONS.flatMap((one, interruption) =>
        one.name === (fault ?? one.name) ? [[{ pointNumber, interruption }]] : [],
      ),
    );
    const chosen = [
      ...(sample < all.length ? drawSome([...all], sample, random) : all),
      ...Array.from({ length: all.length > 0 ? pairs : 0 }, () => [
        ...random.pick(all),
        { pointNumber: random.between(1, PAIR_POINTS_MAX), interruption: random.below(INTERRUPTIONS.length) },
      ]),
    ];
    let [done, served] = [0, 0];
    await runInParallel(chosen, jobs, async (strikes) => {
      if ((await this.#run({ subject: name, seed, conditions, strikes }))?.isServed) served++;
      done++;
      this.#progress.show(() => `${name}: ${done} of ${chosen.length} interruptions`);
    });
    const seconds = Math.round((performance.now() - startedAtMs) / 1000);
    this.#progress.end();
    process.stdout.write(
      `${name.padEnd(NAME_WIDTH)}  ${`${pointNumbers.length}`.padStart(4)} packets and syncs, ${done} of ${all.length + pairs} interruptions, ${served} served before healing, ${this.failed - failedBefore} failed, ${seconds} s\n`,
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

function describeOrder({ subject, strikes }: RecoveryOrder): string {
  const faults = strikes.map((one) => `${INTERRUPTIONS[one.interruption].name} at ${one.pointNumber}`);
  return `${subject} ${faults.length === 0 ? 'alone' : `with ${faults.join(' and ')}`}`;
}

function drawSome<T>(rest: T[], length: number, random: SimRandom): T[] {
  return Array.from({ length }, () => rest.splice(random.below(rest.length), 1)[0]);
}
