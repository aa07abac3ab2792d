/**
 * Hunts planted bugs: runs seeds until one fails. All bugs of a hunt share one bundle (`switches.ts`) and its threads,
 * because a warm thread is several times as fast as a new one. No source file is changed.
 */
import { Worker } from 'node:worker_threads';
import { bundle, planting, type SourceChange, THREAD_OPTIONS } from '../cli/compile.ts';
import type { Shrunk, WorkerAnswer, WorkerOrder } from '../cli/worker.ts';
import { isTrialOrProfileFailure } from '../world/result.ts';
import type { Mutant } from './mutant.ts';
import { insertBugSwitches } from './switches.ts';

/**
 * A seed normally takes a second or two of processor time. After this much it counts as hung. The time of concurrent hunts
 * is included, so the limit is generous.
 */
const HANG_MS = 30_000;
const USUAL_STORM_MS = 20_000;
/** A planted bug may also exhaust the memory. */
export const MEMORY_BYTES_MAX = 4 * 2 ** 30;
/** If memory runs out, a seed is blamed only if it has been running for at least this long. */
const LONG_MS = 5000;
const LOOK_MS = 1000;
const NO_BUG = 0;

export interface HuntLimits {
  readonly seeds: number;
  /** No new seed starts after this wall time. */
  readonly seconds: number;
  readonly stormMs: number;
  /** `none` runs only each seed's general cluster simulation, without its profiles and component trials. */
  readonly trials: 'all' | 'none';
  /** Time for shrinking the failing run. Null skips shrinking. */
  readonly shrinkSeconds: number | null;
}

export interface Hunt {
  readonly mutant: string;
  readonly found: boolean;
  /** The number of seeds run, including the failing one. */
  readonly seeds: number;
  readonly seconds: number;
  /** The check that failed. */
  readonly check: string;
  /** The shrunk schedule. Null if shrinking was off, or if a trial failed, since trials have no schedule. */
  readonly shrunk: Shrunk | null;
}

/** The mutated sources throw outside of any check. */
export class MutantDoesNotRun extends Error {}

/** The thread hung or died. */
class ThreadFailure extends Error {}

type Outcome = Pick<Hunt, 'seeds' | 'check' | 'shrunk'>;

/** @throws MutantDoesNotRun */
export async function huntMutant(mutant: Mutant, limits: HuntLimits): Promise<Hunt> {
  const hunter = new Hunter([mutant]);
  try {
    return await hunter.hunt(mutant, limits);
  } finally {
    hunter.end();
  }
}

export class Hunter {
  readonly #mutants: readonly Mutant[];
  /** The value of `$bug` for each mutant that can be switched on, by name. */
  readonly #numbers: Map<string, number>;
  #bundled: Promise<string> | null = null;
  readonly #idle: HuntThread[] = [];

  /** @param mutants All bugs that will be hunted. */
  constructor(mutants: readonly Mutant[]) {
    this.#mutants = mutants;
    this.#numbers = new Map(mutants.map(({ name }, at) => [name, at + 1]));
  }

  /**
   * Hunts may run concurrently.
   * @throws MutantDoesNotRun
   * @throws Error if the mutant's text does not occur exactly once in its file, or the result does not compile
   */
  async hunt(mutant: Mutant, limits: HuntLimits): Promise<Hunt> {
    const startedAt = performance.now();
    this.#bundled ??= bundle('sim/cli/worker.ts', this.#switching());
    const program = await this.#bundled;
    const number = this.#numbers.get(mutant.name);
    let outcome: Outcome | null = null;
    try {
      if (number === undefined) outcome = await this.#huntAlone(mutant, limits);
      while (outcome === null) outcome = await this.#huntIn(program, number ?? NO_BUG, limits);
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      throw new MutantDoesNotRun(`the mutant ${mutant.name} does not run: ${why}`, { cause: error });
    }
    const seconds = (performance.now() - startedAt) / 1000;
    return { mutant: mutant.name, found: outcome.check !== '', seconds, ...outcome };
  }

  end(): void {
    for (const thread of this.#idle.splice(0)) thread.end();
  }

  #switching(): SourceChange {
    return {
      filter: /\.ts$/,
      before: 'globalThis.$bug = 0;',
      change: (file, text) => {
        const mutants = this.#mutants.filter((mutant) => mutant.file === file);
        return mutants.length === 0 ? text : insertBugSwitches(text, mutants, this.#numbers);
      },
    };
  }

  async #huntAlone(mutant: Mutant, limits: HuntLimits): Promise<Outcome> {
    const thread = new HuntThread(await bundle('sim/cli/worker.ts', planting(mutant)));
    try {
      return await runUntilFailure(thread, NO_BUG, limits);
    } finally {
      thread.end();
    }
  }

  /** Returns null if an earlier bug has left the thread in a bad state. */
  async #huntIn(program: string, bug: number, limits: HuntLimits): Promise<Outcome | null> {
    const used = this.#idle.pop();
    const thread = used ?? new HuntThread(program);
    try {
      const outcome = await runUntilFailure(thread, bug, limits);
      const isCertain =
        outcome.check === '' ||
        used === undefined ||
        thread.hasEnded ||
        (await runSeed(thread, outcome.seeds, NO_BUG, limits)) === '';
      if (!isCertain) {
        thread.end();
        return null;
      }
      if (!thread.hasEnded) this.#idle.push(thread);
      return outcome;
    } catch (error) {
      thread.end();
      throw error;
    }
  }
}

/** Runs seeds until one fails or a limit is reached. The result's `check` is '' if no seed failed. */
async function runUntilFailure(thread: HuntThread, bug: number, limits: HuntLimits): Promise<Outcome> {
  const endMs = performance.now() + limits.seconds * 1000;
  for (let seed = 1; ; seed++) {
    const check = await runSeed(thread, seed, bug, limits);
    if (check === '' && seed < limits.seeds && performance.now() <= endMs) continue;
    const isShrunk =
      check !== '' &&
      limits.shrinkSeconds !== null &&
      !thread.hasEnded &&
      !isTrialOrProfileFailure({ check });
    return { seeds: seed, check, shrunk: isShrunk ? await shrink(thread, seed, bug, limits) : null };
  }
}

/** Runs one seed. Returns the name of the check that failed, or '' if none did. */
async function runSeed(thread: HuntThread, seed: number, bug: number, limits: HuntLimits): Promise<string> {
  try {
    const answer = await thread.run(makeWorkerOrder(seed, bug, limits, null));
    return answer.type === 'run' ? (answer.result.failure?.check ?? '') : '';
  } catch (error) {
    if (error instanceof ThreadFailure) return error.message;
    throw error;
  }
}

async function shrink(
  thread: HuntThread,
  seed: number,
  bug: number,
  limits: HuntLimits,
): Promise<Shrunk | null> {
  try {
    const answer = await thread.run(makeWorkerOrder(seed, bug, limits, limits.shrinkSeconds));
    return answer.type === 'shrunk' ? answer.shrunk : null;
  } catch (error) {
    if (error instanceof ThreadFailure) return null;
    throw error;
  }
}

function makeWorkerOrder(
  seed: number,
  bug: number,
  { stormMs, trials }: HuntLimits,
  shrinkSeconds: number | null,
): WorkerOrder {
  return { seed: String(seed), stormMs, trials, shrinkSeconds, bug };
}

class HuntThread {
  hasEnded = false;
  readonly #worker: Worker;

  constructor(program: string) {
    this.#worker = new Worker(program, { ...THREAD_OPTIONS, eval: true });
  }

  /** @throws Stuck */
  run(order: WorkerOrder): Promise<WorkerAnswer> {
    const startedMs = processorMs();
    const patienceMs =
      HANG_MS * Math.max(1, order.stormMs / USUAL_STORM_MS) + (order.shrinkSeconds ?? 0) * 1000;
    return new Promise((resolve, reject) => {
      const look = setInterval(() => {
        const runsMs = processorMs() - startedMs;
        if (runsMs > patienceMs) fail(new ThreadFailure('hang'));
        else if (runsMs > LONG_MS && process.memoryUsage.rss() > MEMORY_BYTES_MAX)
          fail(new ThreadFailure('out of memory'));
      }, LOOK_MS);
      const onMessage = (answer: WorkerAnswer): void => {
        finish();
        resolve(answer);
      };
      const onError = (error: NodeJS.ErrnoException): void => {
        fail(error.code === 'ERR_WORKER_OUT_OF_MEMORY' ? new ThreadFailure('out of memory') : error);
      };
      const finish = (): void => {
        clearInterval(look);
        this.#worker.off('message', onMessage).off('error', onError);
      };
      const fail = (error: Error): void => {
        finish();
        this.end();
        reject(error);
      };
      this.#worker.on('message', onMessage).on('error', onError);
      this.#worker.postMessage(order);
    });
  }

  end(): void {
    this.hasEnded = true;
    // Errors from a terminated thread are irrelevant.
    this.#worker.on('error', () => {});
    this.#worker.terminate();
  }
}

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
