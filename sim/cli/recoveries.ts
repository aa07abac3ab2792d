/** `npm run sim -- recoveries`: interrupts each recovery at each of its packets and syncs, with each second event. */

import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { CONDITIONS } from '../database/explore/recoveries/conditions.ts';
import { INTERRUPTIONS } from '../database/explore/recoveries/interruptions.ts';
import { RECOVERIES } from '../database/explore/recoveries/recoveries.ts';
import type { RecoveryAnswer, RecoveryOrder } from '../database/explore/recoveries/recovery_worker.ts';
import { HuntThread, ThreadFailure } from '../database/mutants/hunt_thread.ts';
import { runInParallel } from '../database/mutants/in_parallel.ts';
import { SimRandom } from '../env/random.ts';
import { SIM } from '../root.ts';
import { count, UsageError } from './arguments.ts';
import { bundle } from './compile.ts';
import { FailedScenarios } from './failed_scenarios.ts';
import { ProgressLine } from './progress_line.ts';

const WORKER = 'sim/database/explore/recoveries/recovery_worker.ts';
const NAMES = RECOVERIES.map(({ name }) => name);
const CONDITION_NAMES = CONDITIONS.map(({ name }) => name);
const NAME_WIDTH = Math.max(...NAMES.map(({ length }) => length));

const HELP = `Usage: ${SIM} recoveries [NAME ...] [options]

Sets off each recovery, and interrupts it at each of its packets and syncs with each second event. Without names: all of them.

  recoveries     ${NAMES.join(', ')}
  second events  ${INTERRUPTIONS.map(({ name }) => name).join(', ')}
  conditions     ${CONDITION_NAMES.join(', ')}

  --seed S         any text; it draws the clients' requests and the latencies   (default 1)
  --under LIST     these conditions hold in every run, with commas between them (default: none)
  --sample N       only so many interruptions of each recovery, drawn by the seed
  --failures DIR   where failing scenarios are saved                            (default failures)
  --jobs J         threads                                                      (default: cores)

Exit code: 0 when every check held, 1 when one did not, 2 for wrong usage.
`;

const TEXT = { type: 'string' } as const;
const OPTIONS = {
  seed: TEXT,
  under: TEXT,
  sample: TEXT,
  failures: TEXT,
  jobs: TEXT,
  help: { type: 'boolean' },
} as const;

export async function recoveriesCommand(args: readonly string[]): Promise<number> {
  const { values, positionals } = parseArgs({ args: [...args], allowPositionals: true, options: OPTIONS });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  const unknown = positionals.find((name) => !NAMES.includes(name));
  if (unknown !== undefined) throw new UsageError(`no recovery '${unknown}'; there are ${NAMES.join(', ')}`);
  const conditions = values.under?.split(',').map((name) => name.trim()) ?? [];
  const wrong = conditions.find((name) => !CONDITION_NAMES.includes(name));
  if (wrong !== undefined)
    throw new UsageError(`no condition '${wrong}'; there are ${CONDITION_NAMES.join(', ')}`);
  const options = {
    seed: values.seed ?? '1',
    conditions,
    sample: count(values.sample, 'sample', Number.POSITIVE_INFINITY),
    failures: values.failures ?? 'failures',
    jobs: count(values.jobs, 'jobs', availableParallelism(), 1),
  };
  const sweep = new Sweep(await bundle(WORKER), options);
  try {
    for (const name of positionals.length > 0 ? positionals : NAMES) await sweep.interrupt(name);
  } finally {
    sweep.end();
  }
  const { runs, failed } = sweep;
  process.stdout.write(`${runs} scenarios: ${runs - failed} held, ${failed} failed\n`);
  return failed === 0 ? 0 : 1;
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
