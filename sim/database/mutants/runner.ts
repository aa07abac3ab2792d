/**
 * Hunts planted bugs: runs seeds until one fails. All bugs of a hunt share one bundle (`switches.ts`) and its threads,
 * because a warm thread is several times as fast as a new one. No source file is changed.
 *
 * A hunt of many bugs first surveys each seed without a bug. Runs are deterministic, so a part of the seed that never enters
 * a bug's function cannot find it, and is skipped. The corpus and the scenes run first, and else the cheapest parts.
 *
 * Bugs that have survived a few parts mostly survive the next, so they run together (group testing). A group that fails is
 * halved, and a bug counts as found only when it fails alone. One bug may mask another, which can only lower the score.
 */

import { toError } from '../../../src/base/errors.ts';
import { bundle, planting, readSource, type SourceChange } from '../../cli/compile.ts';
import { partsWithShortOnes, SCENES, sceneParts } from '../explore/hunt_parts.ts';
import { SCENES_FOLDER } from '../explore/scene_files.ts';
import { plantIn } from '../model_check/planting.ts';
import { GENERAL_WORLD, partsOf } from '../world/parts.ts';
import { isTrialOrProfileFailure } from '../world/result.ts';
import { HuntThread, processorMs, ThreadFailure } from './hunt_thread.ts';
import type { HuntAnswer, HuntOrder, Shrunk } from './hunt_worker.ts';
import { runInParallel } from './in_parallel.ts';
import type { Mutant } from './mutant.ts';
import { hiddenMutants, insertBugSwitches, switchGlobals } from './switches.ts';

const WORKER = `${SCENES_FOLDER}/workers/hunt.ts`;
/** Roughly the share of bugs that fail in the second part that enters them. */
const SECOND_PART_RISK = 0.1;
/** Each set of bugs without switches needs a program and a thread of its own. Only so many wait for reuse. */
const PLANTED_THREADS_MAX = 8;
/** A survey costs one run of the seed, which fewer bugs would not earn back. */
const SURVEYED_BUGS_MIN = 8;

export interface HuntLimits {
  readonly seeds: number;
  /** No new seed starts after this time of one job. Bugs that are hunted together pool their time. */
  readonly seconds: number;
  readonly stormMs: number;
  /** `none` runs only each seed's general cluster simulation, without its profiles and component trials. */
  readonly trials: 'all' | 'none';
  /** Replays the corpus and the scenes with the first seed, and adds interrupted recoveries and new short scenarios to each. */
  readonly hasShortScenarios?: boolean;
  /** Ends after the parts that take `seconds` of processor time without a bug. So skipping those that miss a bug's function gains it no time. */
  readonly isBlind?: boolean;
  /** Runs only this part of each seed that has it, such as `core trial`. */
  readonly part?: string;
  /** Runs only the parts whose names contain this. */
  readonly only?: string | undefined;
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

/** A bug that has not been found yet. */
interface Suspect {
  readonly mutant: Mutant;
  /** The number of its switch. Null if it is compiled into a program of its own instead. */
  bug: number | null;
  partsSurvived: number;
}

type Failure = Pick<Hunt, 'check' | 'shrunk'> | MutantDoesNotRun;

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
  /** The number of the switch of each mutant that has one, by name. */
  readonly #numbers: Map<string, number>;
  #bundled: Promise<string> | null = null;
  /** `planted` names the bugs that are compiled into the thread's program. It is '' for the program with switches. */
  readonly #idle: { planted: string; thread: HuntThread }[] = [];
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
    const ends: (Hunt | MutantDoesNotRun)[] = [];
    await this.huntTogether([mutant], { ...limits, jobs: 1 }, (_mutant, end) => ends.push(end));
    if (ends[0] instanceof MutantDoesNotRun) throw ends[0];
    return ends[0];
  }

  /** For bugs of which many will survive. `onEnd` is called once for each, unless `signal` ends the hunt. */
  async huntTogether(
    mutants: readonly Mutant[],
    limits: HuntLimits & { readonly jobs: number; readonly signal?: AbortSignal },
    onEnd: (mutant: Mutant, end: Hunt | MutantDoesNotRun) => void,
  ): Promise<void> {
    const startedAt = performance.now();
    const seconds = (): number => (performance.now() - startedAt) / 1000;
    await this.#program();
    const left = new Set(this.#suspects(mutants));
    let blindMs = limits.isBlind ? 1000 * limits.seconds : Number.POSITIVE_INFINITY;
    for (let seed = 1; left.size > 0; seed++) {
      const end = (suspect: Suspect, failure: Failure): void => {
        if (!left.delete(suspect)) return;
        const { mutant } = suspect;
        const hunt = { mutant: mutant.name, seeds: seed, seconds: seconds() };
        onEnd(mutant, 'check' in failure ? { ...hunt, ...failure, found: failure.check !== '' } : failure);
        if (limits.signal?.aborted) left.clear();
      };
      await runInParallel(await this.#partsOf(seed, limits), limits.jobs, async (part) => {
        blindMs -= part.ms;
        if (blindMs < 0) return;
        const groups = groupsOf(
          [...left].filter(({ bug }) => bug === null || part.entered?.has(bug) !== false),
        );
        for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
          group = group.filter((suspect) => left.has(suspect));
          const failure = group.length === 0 ? null : await this.#try(group, seed, part, limits);
          if (failure === null) for (const suspect of group) suspect.partsSurvived++;
          else if (group.length === 1) end(group[0], failure);
          else groups.push(group.splice(group.length >> 1), group);
        }
      });
      const isLate = limits.isBlind ? blindMs < 0 : seconds() * limits.jobs > limits.seconds * left.size;
      if (seed >= limits.seeds || isLate)
        for (const suspect of [...left]) end(suspect, { check: '', shrunk: null });
    }
  }

  end(): void {
    for (const { thread } of this.#idle.splice(0)) thread.end();
  }

  #suspects(mutants: readonly Mutant[]): Suspect[] {
    const hidden = hiddenAmong(mutants);
    return mutants.map((mutant) => ({
      mutant,
      bug: hidden.includes(mutant) ? null : (this.#numbers.get(mutant.name) ?? null),
      partsSurvived: 0,
    }));
  }

  #program(): Promise<string> {
    this.#bundled ??= bundle(WORKER, this.#switching());
    return this.#bundled;
  }

  #switching(): SourceChange {
    return {
      filter: filterOf(this.#mutants),
      before: switchGlobals(this.#mutants.length),
      change: (file, text) => {
        const mutants = inFile(this.#mutants, file);
        return mutants.length === 0 ? text : insertBugSwitches(text, mutants, this.#numbers);
      },
    };
  }

  /** Runs one part of a seed with these bugs. Returns null if it holds. */
  async #try(group: Suspect[], seed: number, part: Part, limits: HuntLimits): Promise<Failure | null> {
    const bugs = group.flatMap(({ bug }) => bug ?? []);
    const planted = bugs.length === group.length ? [] : group.map(({ mutant }) => mutant);
    const order = orderOf(seed, part.name, planted.length === 0 ? bugs : [], limits);
    try {
      const outcome = await this.#inThread(planted, async (thread) => {
        const answer = await run(thread, order);
        const { check } = answer;
        if (order.bugs.length === 1 && !(await isSwitchTrue(thread, order, part, answer)))
          return 'needs planting';
        if (check === '') return null;
        return { check, shrunk: group.length === 1 ? await shrink(thread, order, check, limits) : null };
      });
      if (outcome !== 'needs planting') return outcome;
    } catch (error) {
      const why = toError(error).message;
      return new MutantDoesNotRun(`the mutant ${group[0].mutant.name} does not run: ${why}`, {
        cause: error,
      });
    }
    group[0].bug = null;
    return await this.#try(group, seed, part, limits);
  }

  async #partsOf(seed: number, limits: HuntLimits): Promise<Part[]> {
    const all =
      limits.trials === 'none'
        ? [GENERAL_WORLD]
        : limits.hasShortScenarios
          ? partsWithShortOnes(seed)
          : partsOf(String(seed));
    // Scenes are dear, so they come once unless they are asked for. A blind hunt measures the simulator, so it has none.
    const hasScenes =
      limits.trials === 'all' &&
      limits.hasShortScenarios &&
      !limits.isBlind &&
      (seed === 1 || (limits.part ?? limits.only) !== undefined);
    const names = [...all, ...(hasScenes ? sceneParts() : [])].filter((name) =>
      name.includes(limits.only ?? ''),
    );
    if (limits.part !== undefined || (this.#mutants.length < SURVEYED_BUGS_MIN && !limits.isBlind))
      return names
        .filter((name) => name === (limits.part ?? name))
        .map((name) => ({ name, ms: 0, entered: null }));
    const key = `${seed} ${limits.stormMs} ${limits.trials} ${limits.hasShortScenarios} ${limits.only} ${limits.isBlind && limits.seconds}`;
    const survey = this.#surveys.get(key) ?? this.#survey(seed, names, limits);
    this.#surveys.set(key, survey);
    return await survey;
  }

  async #survey(seed: number, names: readonly string[], limits: HuntLimits): Promise<Part[]> {
    const parts: Part[] = [];
    for (const name of names) {
      const order = orderOf(seed, name, [], limits);
      const startedAt = processorMs();
      let answer = await this.#inThread([], (thread) => runOrEnd(thread, order));
      if (answer.check !== '') {
        // Only a new thread proves that no earlier bug is to blame.
        this.end();
        answer = await this.#inThread([], (thread) => runOrEnd(thread, order));
      }
      if (answer.check !== '') throw new Error(`seed ${seed} fails without a planted bug: ${answer.check}`);
      const entered = new Set([...answer.entered, ...answer.enteredAtLoad]);
      parts.push({ name, ms: processorMs() - startedAt, entered });
      if (limits.isBlind && parts.reduce((sum, { ms }) => sum + ms, 0) > 1000 * limits.seconds) break;
    }
    // Only the general world can be shrunk, so it gets the first chance then.
    if (limits.shrinkSeconds !== null) return parts;
    // The hunt of an unknown bug cannot know which parts are cheap.
    if (limits.isBlind) return parts;
    // The corpus and the scenes reach the most for their time.
    const isKept = ({ name }: Part): number => Number(name.startsWith('corpus') || name.startsWith(SCENES));
    return parts.sort((a, b) => isKept(b) - isKept(a) || a.ms - b.ms);
  }

  /** Lends an idle thread, or a new one. Without planted bugs it runs the program with switches. */
  async #inThread<T>(mutants: readonly Mutant[], work: (thread: HuntThread) => Promise<T>): Promise<T> {
    const planted = mutants.map(({ name }) => name).join();
    const change = (file: string, text: string): string => inFile(mutants, file).reduce(plantIn, text);
    const at = this.#idle.findLastIndex((idle) => idle.planted === planted);
    const thread =
      at >= 0
        ? this.#idle.splice(at, 1)[0].thread
        : new HuntThread(
            await (planted === '' ? this.#program() : bundle(WORKER, { filter: filterOf(mutants), change })),
          );
    try {
      return await work(thread);
    } finally {
      if (!thread.hasEnded) this.#idle.push({ planted, thread });
      const cold = this.#idle.filter((idle) => idle.planted !== '');
      if (cold.length > PLANTED_THREADS_MAX)
        this.#idle.splice(this.#idle.indexOf(cold[0]), 1)[0].thread.end();
    }
  }
}

/** Splits bugs into sets whose switches work together, so that none needs a program of its own. */
export function compatibleSets(mutants: readonly Mutant[]): Mutant[][] {
  if (mutants.length === 0) return [];
  const hidden = hiddenAmong(mutants);
  return [mutants.filter((mutant) => !hidden.includes(mutant)), ...compatibleSets(hidden)];
}

function hiddenAmong(mutants: readonly Mutant[]): Mutant[] {
  const files = new Set(mutants.length > 1 ? mutants.map(({ file }) => file) : []);
  return [...files].flatMap((file) => hiddenMutants(readSource(file), inFile(mutants, file)));
}

/** The compiler reads all other files by itself, which is faster. */
function filterOf(mutants: readonly Mutant[]): RegExp {
  return new RegExp([...new Set(mutants.map((mutant) => planting(mutant).filter.source))].join('|'));
}

function inFile(mutants: readonly Mutant[], path: string): Mutant[] {
  return mutants.filter(({ file }) => file === path);
}

/**
 * Fills each group until one of its bugs can be expected to fail. A bug's first part runs alone, to test its switch. Bugs without a
 * switch share one program.
 */
function groupsOf(suspects: readonly Suspect[]): Suspect[][] {
  const groups = [suspects.filter(({ bug }) => bug === null)];
  let risk = 1;
  for (const suspect of suspects.toSorted((a, b) => a.partsSurvived - b.partsSurvived)) {
    if (suspect.bug === null) continue;
    if (risk >= 1) {
      groups.push([]);
      risk = 0;
    }
    groups[groups.length - 1].push(suspect);
    risk += suspect.partsSurvived === 0 ? 1 : SECOND_PART_RISK / suspect.partsSurvived;
  }
  return groups;
}

/**
 * Whether the answer is the same as if the bug were in the source. It may not be if the bug's function ran before the switch
 * was on, so that the program kept the right result, or if an earlier bug left the thread in a bad state.
 */
async function isSwitchTrue(
  thread: HuntThread,
  order: HuntOrder,
  part: Part,
  answer: HuntAnswer,
): Promise<boolean> {
  if (answer.check !== '')
    return thread.hasEnded || (await runOrEnd(thread, { ...order, bugs: [] })).check === '';
  const [bug] = order.bugs;
  return !answer.enteredAtLoad.includes(bug) && (part.entered === null || answer.entered.includes(bug));
}

function orderOf(seed: number, part: string, bugs: readonly number[], { stormMs }: HuntLimits): HuntOrder {
  return { seed: String(seed), stormMs, bugs, part, shrinkSeconds: null };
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
