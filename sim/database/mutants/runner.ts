/**
 * Hunts planted bugs: runs seeds until one fails. All bugs of a hunt share one bundle (`switches.ts`) and its threads,
 * because a warm thread is several times as fast as a new one. No source file is changed.
 *
 * Most bugs survive most runs, so all are switched on together (group testing). A group that fails is halved, and a bug counts as
 * found only when it fails alone, in a run that holds without it. One bug may mask another, which can only lower the score.
 */

import { toError } from '../../../src/base/errors.ts';
import { bundle, planting, readSource, type SourceChange } from '../../cli/compile.ts';
import { processorMs } from '../../cli/processor_time.ts';
import { SCENES_FOLDER } from '../explore/scene_files.ts';
import { plantIn } from '../model_check/planting.ts';
import { seedMsOf } from '../seeds/shares.ts';
import { WORLDS } from '../seeds/worlds.ts';
import { keptParts, plainSeeds, type Run, runsOfParts } from './hunt_parts.ts';
import { HANG_MS, HuntThread, ThreadFailure } from './hunt_thread.ts';
import type { HuntAnswer, HuntOrder, Shrunk } from './hunt_worker.ts';
import type { Mutant } from './mutant.ts';
import { hiddenMutants, insertBugSwitches, switchGlobals } from './switches.ts';

const WORKER = `${SCENES_FOLDER}/workers/hunt.ts`;
/** Each set of bugs without switches needs a program and a thread of its own. Only so many wait for reuse. */
const PLANTED_THREADS_MAX = 8;
/** A bug that hangs does so in each half that has it. So a group gets less time: if it was only slow, it is just halved. */
const GROUP_HANG_FACTOR = 6;
const COLD_START_MS = 1000;

export interface HuntLimits {
  readonly seeds: number;
  /** The processor time of the runs that each bug meets. A run that is repeated for a smaller group counts once. */
  readonly seconds: number;
  readonly stormMs: number;
  /** These parts take turns. `seeds` are the plain seeds, and `all` has the corpus and the scenes before them. */
  readonly parts: readonly string[] | 'seeds' | 'all';
  /** Time for shrinking a failing storm. Null skips shrinking. */
  readonly shrinkSeconds: number | null;
}

export interface Hunt {
  readonly mutant: string;
  readonly found: boolean;
  /** The last seed that ran. */
  readonly seeds: number;
  /** Those of the runs before the last, as the limit counts them. */
  readonly seconds: number;
  /** The check that failed, and the part in which it did. */
  readonly check: string;
  readonly part: string;
  /** The shrunk schedule. Null unless a storm has failed and shrinking is on. */
  readonly shrunk: Shrunk | null;
}

/** The mutated sources throw outside of any check. */
export class MutantDoesNotRun extends Error {}

/** A bug that has not been found yet. */
interface Suspect {
  readonly mutant: Mutant;
  /** The number of its switch. Null if it is compiled into a program of its own instead. */
  bug: number | null;
}

type Outcome = Pick<Hunt, 'check' | 'shrunk'> | MutantDoesNotRun;

/** A run fails without any bug. */
class FalseAlarm extends Error {}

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
  /** The runs that have failed without a bug. They count for none. */
  readonly failedRuns = new Set<string>();
  readonly #mutants: readonly Mutant[];
  /** The number of the switch of each mutant that has one, by name. */
  readonly #numbers: Map<string, number>;
  #bundled: Promise<string> | null = null;
  /** `planted` names the bugs that are compiled into the thread's program. All other bugs have switches there. */
  readonly #idle: { planted: string; thread: HuntThread }[] = [];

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
    await this.#program();
    const left = new Set(this.#suspects(mutants));
    const runs = runsOf(limits);
    let [spentMs, last]: [number, Run] = [0, { part: '', seed: 0 }];
    const end = (suspect: Suspect, { part, seed }: Run, outcome: Outcome): void => {
      if (!left.delete(suspect)) return;
      const { mutant } = suspect;
      const hunt = { mutant: mutant.name, seeds: seed, part, seconds: spentMs / 1000 };
      onEnd(mutant, 'check' in outcome ? { ...hunt, ...outcome, found: outcome.check !== '' } : outcome);
      if (limits.signal?.aborted) left.clear();
    };
    const work = async (): Promise<void> => {
      while (left.size > 0 && spentMs < 1000 * limits.seconds) {
        const { value: run, done } = runs.next();
        if (done || run.seed > limits.seeds) return;
        last = run;
        const ms = await this.#huntIn(run, left, limits, (suspect, outcome) => end(suspect, run, outcome));
        spentMs += ms / limits.jobs;
      }
    };
    await Promise.all(Array.from({ length: limits.jobs }, work));
    for (const suspect of left) end(suspect, { ...last, part: '' }, { check: '', shrunk: null });
  }

  end(): void {
    for (const { thread } of this.#idle.splice(0)) thread.end();
  }

  #suspects(mutants: readonly Mutant[]): Suspect[] {
    const hidden = hiddenAmong(mutants);
    return mutants.map((mutant) => ({
      mutant,
      bug: hidden.includes(mutant) ? null : (this.#numbers.get(mutant.name) ?? null),
    }));
  }

  #program(): Promise<string> {
    this.#bundled ??= bundle(WORKER, this.#switching());
    return this.#bundled;
  }

  /** @param planted These are compiled in. The others get switches, unless a planted one has changed their text. */
  #switching(planted: readonly Mutant[] = []): SourceChange {
    return {
      filter: filterOf(this.#mutants),
      before: switchGlobals(this.#mutants.length),
      change: (file, source) => {
        const text = inFile(planted, file).reduce(plantIn, source);
        const mutants = inFile(this.#mutants, file).filter(
          (mutant) => !planted.includes(mutant) && (text === source || text.split(mutant.find).length === 2),
        );
        return mutants.length === 0 ? text : insertBugSwitches(text, mutants, this.#numbers);
      },
    };
  }

  /** Returns the processor time of the first group that has held, or else of the first. */
  async #huntIn(
    run: Run,
    left: ReadonlySet<Suspect>,
    limits: HuntLimits,
    onFound: (suspect: Suspect, outcome: Outcome) => void,
  ): Promise<number> {
    const groups = [[...left]];
    const beganMs = processorMs();
    let firstMs: number | undefined;
    let heldMs: number | undefined;
    try {
      for (let next = groups.pop(); next !== undefined; next = groups.pop()) {
        const group = next.filter((suspect) => left.has(suspect));
        if (group.length === 0) continue;
        const startMs = processorMs();
        const { outcome, involved } = await this.#try(group, run, limits);
        firstMs ??= processorMs() - startMs;
        if (outcome === null) heldMs ??= processorMs() - startMs;
        else if (group.length === 1) onFound(group[0], outcome);
        else groups.push(...halvesOf(group, involved));
      }
    } catch (error) {
      if (!(error instanceof FalseAlarm)) throw error;
      this.failedRuns.add(error.message);
    }
    return heldMs ?? firstMs ?? processorMs() - beganMs;
  }

  /**
   * Plays the run with these bugs. The outcome is null if it holds. `involved` are those whose function it has entered.
   * @throws FalseAlarm
   */
  async #try(
    group: readonly Suspect[],
    run: Run,
    limits: HuntLimits,
    attempt: 'first' | 'repeat' = 'first',
  ): Promise<{ outcome: Outcome | null; involved: readonly Suspect[] }> {
    const { stormMs, shrinkSeconds } = limits;
    const bugs = group.flatMap(({ bug }) => bug ?? []);
    const planted = group.flatMap(({ bug, mutant }) => (bug === null ? mutant : []));
    const order: HuntOrder = { ...run, stormMs, bugs, shrinkSeconds: null };
    let answer: HuntAnswer;
    try {
      const hangMs =
        group.length > 1 && WORLDS.has(run.part)
          ? GROUP_HANG_FACTOR * (COLD_START_MS + seedMsOf(run.part))
          : HANG_MS;
      answer = await this.#inThread(planted, (thread) => play(thread, order, Math.min(hangMs, HANG_MS)));
    } catch (error) {
      const why = `the mutant ${group[0].mutant.name} does not run: ${toError(error).message}`;
      return { outcome: new MutantDoesNotRun(why, { cause: error }), involved: group };
    }
    const { check, entered, enteredAtLoad } = answer;
    const involved = group.filter(({ bug }) => bug === null || entered.includes(bug));
    // Such a function has run before its switch was on, and the program may have kept its result.
    if (check === '')
      for (const suspect of group) if (enteredAtLoad.includes(suspect.bug ?? 0)) suspect.bug = null;
    if (check === '') return { outcome: null, involved };
    if (group.length > 1) return { outcome: { check, shrunk: null }, involved };
    // An earlier bug may have left the thread in a bad state, so a doubtful failure must come again in a new one.
    if (attempt === 'first' && (!(await this.#holdsWithoutBugs(order)) || planted.length > 0)) {
      await this.#inThread(planted, async (thread) => thread.end());
      return this.#try(group, run, limits, 'repeat');
    }
    const mayShrink = shrinkSeconds !== null && WORLDS.get(run.part)?.kind === 'storm' && check !== 'hang';
    const small = mayShrink
      ? await this.#inThread(planted, (thread) => play(thread, { ...order, shrinkSeconds }))
      : null;
    return { outcome: { check, shrunk: small?.shrunk ?? null }, involved };
  }

  /** False if an earlier bug has left the thread in a bad state. All threads are then new. @throws FalseAlarm */
  async #holdsWithoutBugs(order: HuntOrder): Promise<boolean> {
    const checkOf = async () =>
      (await this.#inThread([], (thread) => play(thread, { ...order, bugs: [] }))).check;
    if ((await checkOf()) === '') return true;
    this.end();
    const check = await checkOf();
    if (check !== '')
      throw new FalseAlarm(`${order.seed}/${order.part} fails without a planted bug: ${check}`);
    return false;
  }

  /** Lends an idle thread, or a new one, whose program has these bugs compiled in. */
  async #inThread<T>(mutants: readonly Mutant[], work: (thread: HuntThread) => Promise<T>): Promise<T> {
    const planted = mutants.map(({ name }) => name).join();
    const at = this.#idle.findLastIndex((idle) => idle.planted === planted);
    const thread =
      at >= 0
        ? this.#idle.splice(at, 1)[0].thread
        : new HuntThread(await (planted === '' ? this.#program() : bundle(WORKER, this.#switching(mutants))));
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

function* runsOf({ parts }: HuntLimits): Generator<Run> {
  if (typeof parts !== 'string') return yield* runsOfParts(parts);
  if (parts === 'all') for (const part of keptParts()) yield { part, seed: 1 };
  yield* plainSeeds();
}

/** The last is tried first. The bugs that the failing run has not entered stay together, since it has ended early. */
function halvesOf(group: readonly Suspect[], involved: readonly Suspect[]): Suspect[][] {
  // Each other set of bugs without switches would need a new program.
  const { planted, switched } = Object.groupBy(group, ({ bug }) => (bug === null ? 'planted' : 'switched'));
  if (planted && switched) return [planted, switched];
  const [suspects, others] =
    involved.length === 0 ? [group, []] : [involved, group.filter((one) => !involved.includes(one))];
  const half = suspects.length >> 1;
  return half === 0
    ? [others, [...suspects]]
    : [[...suspects.slice(half), ...others], suspects.slice(0, half)];
}

/** A hang or a lack of memory is reported like a failed check. */
async function play(thread: HuntThread, order: HuntOrder, hangMs = HANG_MS): Promise<HuntAnswer> {
  try {
    return await thread.run(order, hangMs);
  } catch (error) {
    if (!(error instanceof ThreadFailure)) throw error;
    return { check: error.message, shrunk: null, entered: [], enteredAtLoad: [] };
  }
}
