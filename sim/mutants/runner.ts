/**
 * Hunts planted bugs: runs seeds until one fails. All bugs of a hunt share one bundle (`switches.ts`) and its threads,
 * because a warm thread is several times as fast as a new one. No source file is changed.
 *
 * A hunt of many bugs first surveys each seed without a bug. Runs are deterministic, so a part of the seed that never enters
 * a bug's function cannot find it, and is skipped. The other parts run cheapest first.
 */
import { bundle, planting, type SourceChange } from '../cli/compile.ts';
import { GENERAL_WORLD, partsOf } from '../world/parts.ts';
import { isTrialOrProfileFailure } from '../world/result.ts';
import { HuntThread, ThreadFailure } from './hunt_thread.ts';
import type { HuntAnswer, HuntOrder, Shrunk } from './hunt_worker.ts';
import type { Mutant } from './mutant.ts';
import { insertBugSwitches, switchGlobals } from './switches.ts';

const WORKER = 'sim/mutants/hunt_worker.ts';
const NO_BUG = 0;
/** A survey costs one run of the seed, which fewer bugs would not earn back. */
const SURVEYED_BUGS_MIN = 8;

export interface HuntLimits {
  readonly seeds: number;
  /** No new seed starts after this wall time. */
  readonly seconds: number;
  readonly stormMs: number;
  /** `none` runs only each seed's general cluster simulation, without its profiles and component trials. */
  readonly trials: 'all' | 'none';
  /** Runs only this part of each seed that has it, such as `core trial`. */
  readonly part?: string;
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

type Outcome = Pick<Hunt, 'seeds' | 'check' | 'shrunk'>;

/** A part of a seed. `entered` is null if the seed was not surveyed. */
interface Part {
  readonly name: string;
  readonly ms: number;
  readonly entered: ReadonlySet<number> | null;
}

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
  /** By seed and length of the storm. */
  readonly #surveys = new Map<string, Promise<Part[]>>();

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
    await this.#program();
    const bug = this.#numbers.get(mutant.name);
    try {
      const outcome =
        (bug === undefined ? null : await this.#huntSwitched(bug, limits)) ??
        (await this.#huntAlone(mutant, limits));
      const seconds = (performance.now() - startedAt) / 1000;
      return { mutant: mutant.name, found: outcome.check !== '', seconds, ...outcome };
    } catch (error) {
      if (error instanceof SeedFails) throw error;
      const why = error instanceof Error ? error.message : String(error);
      throw new MutantDoesNotRun(`the mutant ${mutant.name} does not run: ${why}`, { cause: error });
    }
  }

  end(): void {
    for (const thread of this.#idle.splice(0)) thread.end();
  }

  #program(): Promise<string> {
    this.#bundled ??= bundle(WORKER, this.#switching());
    return this.#bundled;
  }

  #switching(): SourceChange {
    return {
      filter: /\.ts$/,
      before: switchGlobals(this.#mutants.length),
      change: (file, text) => {
        const mutants = this.#mutants.filter((mutant) => mutant.file === file);
        return mutants.length === 0 ? text : insertBugSwitches(text, mutants, this.#numbers);
      },
    };
  }

  /** Hunts in a program that has only this bug, from its start. */
  async #huntAlone(mutant: Mutant, limits: HuntLimits): Promise<Outcome> {
    const thread = new HuntThread(await bundle(WORKER, planting(mutant)));
    try {
      const endMs = performance.now() + limits.seconds * 1000;
      for (let seed = 1; ; seed++) {
        for (const { name } of await this.#partsOf(seed, limits)) {
          const order = orderOf(seed, name, NO_BUG, limits);
          const { check } = await run(thread, order);
          if (check !== '') return { seeds: seed, check, shrunk: await shrink(thread, order, check, limits) };
        }
        if (seed >= limits.seeds || performance.now() > endMs)
          return { seeds: seed, check: '', shrunk: null };
      }
    } finally {
      thread.end();
    }
  }

  /**
   * Returns null if a switch cannot judge the bug: its function ran before the switch was on, so that the program may have
   * kept the right result, or the thread fails even without the bug.
   */
  async #huntSwitched(bug: number, limits: HuntLimits): Promise<Outcome | null> {
    const endMs = performance.now() + limits.seconds * 1000;
    for (let seed = 1; ; seed++) {
      for (const { name, entered } of await this.#partsOf(seed, limits)) {
        if (entered?.has(bug) === false) continue;
        const order = orderOf(seed, name, bug, limits);
        const outcome = await this.#inThread(async (thread) => {
          const { check, ...answer } = await run(thread, order);
          if (check === '') {
            const isCached = entered !== null && !answer.entered.includes(bug);
            return isCached || answer.enteredAtLoad.includes(bug) ? null : undefined;
          }
          // An earlier bug may have left the thread in a bad state.
          if (!thread.hasEnded && (await run(thread, { ...order, bug: NO_BUG })).check !== '') {
            thread.end();
            return null;
          }
          return { seeds: seed, check, shrunk: await shrink(thread, order, check, limits) };
        });
        if (outcome !== undefined) return outcome;
      }
      if (seed >= limits.seeds || performance.now() > endMs) return { seeds: seed, check: '', shrunk: null };
    }
  }

  async #partsOf(seed: number, limits: HuntLimits): Promise<Part[]> {
    const names = limits.trials === 'none' ? [GENERAL_WORLD] : partsOf(String(seed));
    if (limits.part !== undefined || this.#mutants.length < SURVEYED_BUGS_MIN)
      return names
        .filter((name) => name === (limits.part ?? name))
        .map((name) => ({ name, ms: 0, entered: null }));
    const key = `${seed} ${limits.stormMs} ${limits.trials}`;
    const survey = this.#surveys.get(key) ?? this.#survey(seed, names, limits);
    this.#surveys.set(key, survey);
    return await survey;
  }

  async #survey(seed: number, names: readonly string[], limits: HuntLimits): Promise<Part[]> {
    const parts: Part[] = [];
    for (const name of names) {
      const order = orderOf(seed, name, NO_BUG, limits);
      const startedAt = performance.now();
      let answer = await this.#inThread((thread) => runOrEnd(thread, order));
      if (answer.check !== '') {
        // Only a new thread proves that no earlier bug is to blame.
        this.end();
        answer = await this.#inThread((thread) => runOrEnd(thread, order));
      }
      if (answer.check !== '')
        throw new SeedFails(`seed ${seed} fails without a planted bug: ${answer.check}`);
      const entered = new Set([...answer.entered, ...answer.enteredAtLoad]);
      parts.push({ name, ms: performance.now() - startedAt, entered });
    }
    // Only the general world can be shrunk, so it gets the first chance then.
    return limits.shrinkSeconds === null ? parts.sort((a, b) => a.ms - b.ms) : parts;
  }

  /** Lends an idle thread, or a new one. */
  async #inThread<T>(work: (thread: HuntThread) => Promise<T>): Promise<T> {
    const program = await this.#program();
    const thread = this.#idle.pop() ?? new HuntThread(program);
    try {
      return await work(thread);
    } finally {
      if (!thread.hasEnded) this.#idle.push(thread);
    }
  }
}

/** A seed fails on its own, so it would find every bug. */
class SeedFails extends Error {}

function orderOf(seed: number, part: string, bug: number, { stormMs }: HuntLimits): HuntOrder {
  return { seed: String(seed), stormMs, bug, part, shrinkSeconds: null };
}

/** A hang or a lack of memory is reported like a failed check. */
async function run(thread: HuntThread, order: HuntOrder): Promise<HuntAnswer> {
  try {
    return await thread.run(order);
  } catch (error) {
    if (!(error instanceof ThreadFailure)) throw error;
    return { check: error.message, shrunk: null, entered: [], enteredAtLoad: [] };
  }
}

async function runOrEnd(thread: HuntThread, order: HuntOrder): Promise<HuntAnswer> {
  const answer = await run(thread, order);
  if (answer.check !== '') thread.end();
  return answer;
}

async function shrink(
  thread: HuntThread,
  order: HuntOrder,
  check: string,
  { shrinkSeconds }: HuntLimits,
): Promise<Shrunk | null> {
  if (shrinkSeconds === null || thread.hasEnded || isTrialOrProfileFailure({ check })) return null;
  return (await run(thread, { ...order, shrinkSeconds })).shrunk;
}
