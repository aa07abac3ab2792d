/** Runs many seeds on worker threads, shows progress and sums up the results. */

import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { addTo } from '../../src/base/add_to.ts';
import { named, worldNamed } from '../database/seeds/play_seed.ts';
import { FeaturePairs } from '../database/world/features.ts';
import type { Failure, RunResult } from '../database/world/result.ts';
import { Trace } from '../env/trace.ts';
import { median } from '../percentile.ts';
import { IS_BUILT, ROOT, SIM } from '../root.ts';
import { quoted } from './arguments.ts';
import { type Block, Branches, countingWorker } from './branches.ts';
import { compiled, THREAD_OPTIONS } from './compile.ts';
import { FailureStore } from './failure_store.ts';
import { formatFigure } from './format_figure.ts';
import { declaredMarks } from './marks.ts';
import { processorMs } from './processor_time.ts';
import { ProgressLine } from './progress_line.ts';
import type { SeedOrder, WorkerAnswer, WorkerOrder } from './worker.ts';

export interface CampaignOptions {
  /** The file of a user's lab. Without it the seeds run EnvelopeDB's world. */
  readonly lab?: string;
  readonly first: number;
  /** Null runs seeds until the time limit. */
  readonly seeds: number | null;
  /** No new seed starts after this wall time. Null means no limit. */
  readonly seconds: number | null;
  /** Null for the lab's own length. */
  readonly stormMs: number | null;
  /** If given, the seeds run these worlds in turn. */
  readonly worlds?: readonly string[];
  /** Worker threads. Null means one per core. */
  readonly jobs: number | null;
  readonly untilFailure: boolean;
  /** The file that remembers failing seeds, if any. */
  readonly failures: string | null;
  /** Fail the campaign if it never reaches one of the coverage marks. */
  readonly requireMarks: boolean;
  /** Ends the campaign early, once it has run so many seeds and has reached these marks. */
  readonly enough?: { readonly seeds: number; readonly marks: readonly string[] };
  /** Report the branches of `src` that no seed ran. Counting them slows the runs. */
  readonly coverage?: boolean;
}

/** How many of the missing marks the progress names. */
const MARKS_SHOWN = 5;

interface Order extends SeedOrder {
  /** The feature or world that its time counts for. */
  readonly subject?: string;
}

interface FailedSeed extends Failure {
  readonly seed: string;
}

export interface CampaignSummary {
  readonly ok: boolean;
  readonly seeds: number;
  readonly failed: readonly FailedSeed[];
  readonly seconds: number;
  readonly threads: number;
  readonly simulatedSeconds: number;
  readonly simulatedSecondsPerSecond: number;
  readonly events: number;
  readonly eventsPerSecondPerThread: number;
  readonly operations: number;
  readonly entries: number;
  readonly faults: number;
  readonly crashes: number;
  readonly elections: number;
  /** The number of disk failures and corruptions. */
  readonly injuries: number;
  readonly machinesLost: number;
  /** Runs that correctly stayed unavailable, because too many machines were damaged. */
  readonly waited: number;
  /** Runs whose history was checked as a whole, because the incremental check gave up. */
  readonly wholeChecks: number;
  /** Runs for which the linearizability checker ran out of steps. */
  readonly undecided: number;
  readonly undecidedSeeds: readonly string[];
  /** How many seeds reached each coverage mark. */
  readonly marks: Readonly<Record<string, number>>;
  /** The coverage marks that every campaign should reach, and that this one did not. */
  readonly marksNeverReached: readonly string[];
  readonly rareMarksNotReached: readonly string[];
  /** The processor time of each feature's seeds. */
  readonly times?: Readonly<Record<string, { readonly seeds: number; readonly seconds: number }>>;
  readonly medianSeconds?: number;
  /** For each feature, the others that never shared a world with it. */
  readonly featuresNeverMet?: Readonly<Record<string, readonly string[]>>;
  /** With `coverage`: for each file, the lines at which a branch begins that never ran. */
  readonly unreachedLines?: Readonly<Record<string, readonly number[]>>;
  /** A hash of all runs' hashes, in seed order. */
  readonly hash: string;
  /** Only for a user's lab. `commands` replay and shrink the first failed seed. */
  readonly lab?: { readonly successes: number; readonly commands: string };
}

/** Figures of a run that a campaign adds up. */
const SUMMED = [
  'simulatedSeconds',
  'events',
  'operations',
  'entries',
  'faults',
  'crashes',
  'elections',
  'injuries',
  'machinesLost',
  'waited',
  'wholeChecks',
  'undecided',
] as const;
const FAILURES_SHOWN_MAX = 10;

export class Campaign {
  readonly #options: CampaignOptions;
  readonly #store: FailureStore | null;
  readonly #progress: ProgressLine;
  readonly #startedAt = performance.now();
  /** Seeds that failed before. They run first. */
  readonly #first: SeedOrder[];
  /** Seeds that ran first, and are skipped when their number comes up. */
  readonly #early = new Set<string>();
  #next: number;
  #isStopped = false;
  #seeds = 0;
  readonly #hashes = new Map<string, string>();
  #successes = 0;
  readonly #failed: FailedSeed[] = [];
  readonly #commands = new Map<FailedSeed, string>();
  readonly #undecided: string[] = [];
  readonly #marks = new Map<string, number>();
  /** The marks of a lab whose conditions were false in some run. */
  readonly #missedMarks = new Set<string>();
  readonly #times = new Map<string, number[]>();
  readonly #pairs = new FeaturePairs();
  #branches: Branches | null = null;
  readonly #total: Record<(typeof SUMMED)[number], number> = {
    simulatedSeconds: 0,
    events: 0,
    operations: 0,
    entries: 0,
    faults: 0,
    crashes: 0,
    elections: 0,
    injuries: 0,
    machinesLost: 0,
    waited: 0,
    wholeChecks: 0,
    undecided: 0,
  };

  constructor(options: CampaignOptions, progress = new ProgressLine()) {
    this.#options = options;
    this.#progress = progress;
    this.#next = options.first;
    // An unknown world is refused before any thread starts.
    for (const world of options.worlds ?? []) worldNamed(world);
    this.#store = options.failures === null ? null : new FailureStore(options.failures);
    this.#first = (this.#store?.failures ?? []).map(({ seed, stormMs }) => ({ seed, stormMs }));
    if (options.lab === undefined) for (const { seed } of this.#first) named(seed);
    for (const { seed, stormMs } of this.#first) if (stormMs === options.stormMs) this.#early.add(seed);
  }

  async run(): Promise<CampaignSummary> {
    const { seeds, jobs } = this.#options;
    const threads = Math.max(1, Math.min(jobs ?? availableParallelism(), seeds ?? Number.MAX_SAFE_INTEGER));
    const worker = await workerFile();
    if (this.#options.coverage) this.#branches = new Branches(worker);
    await Promise.all(Array.from({ length: threads }, () => this.#work(worker, threads)));
    this.#progress.end();
    return this.#summarize(threads);
  }

  /** Starts no more seeds. `run` resolves with the results so far. */
  stop(): void {
    this.#isStopped = true;
  }

  /** @param file The thread's program. */
  #work(file: string, threads: number): Promise<void> {
    const worker = this.#branches === null ? new Worker(file, THREAD_OPTIONS) : countingWorker(file);
    return new Promise((resolve, reject) => {
      let order: Order | null = null;
      let startedAtMs = 0;
      const end = (): void => void worker.terminate().then(() => resolve(), reject);
      const handOut = (): void => {
        order = this.#takeOrder();
        if (order === null && this.#branches !== null) worker.postMessage('blocks');
        else if (order === null) end();
        else {
          startedAtMs = processorMs();
          worker.postMessage({ ...order, lab: this.#options.lab } satisfies WorkerOrder);
        }
      };
      worker.on('message', (answer: WorkerAnswer | Block[]) => {
        if (Array.isArray(answer)) {
          this.#branches?.add(answer);
          end();
          return;
        }
        // The compiler and the collector have threads of their own, which only the time of the whole process includes.
        const ms = (processorMs() - startedAtMs) / threads;
        if (order !== null) this.#take(order, answer.result, ms);
        handOut();
      });
      // The worker died, for example out of memory. Only its seed is known.
      worker.on('error', (cause: Error) => {
        this.#isStopped = true;
        const isMistake = 'code' in cause && cause.code === 'USAGE';
        reject(
          isMistake
            ? cause
            : new Error(`the thread that ran seed ${order?.seed} has died: ${cause.message}`, { cause }),
        );
      });
      worker.on('exit', () => {
        if (order !== null) reject(new Error(`seed ${order.seed} has ended its thread`));
      });
      handOut();
    });
  }

  #takeOrder(): Order | null {
    const { first, seeds, seconds, stormMs, untilFailure, enough } = this.#options;
    if (this.#isStopped || (untilFailure && this.#failed.length > 0)) return null;
    if (enough && this.#seeds >= enough.seeds && enough.marks.every((mark) => this.#marks.has(mark)))
      return null;
    if (seconds !== null && performance.now() - this.#startedAt > seconds * 1000) return null;
    const before = this.#first.shift();
    if (before !== undefined) return before;
    while (this.#early.has(this.#seedOf(this.#next).seed)) this.#next++;
    if (seeds !== null && this.#next >= first + seeds) return null;
    return { ...this.#seedOf(this.#next++), stormMs };
  }

  #seedOf(number: number): Omit<Order, 'stormMs'> {
    const { lab, worlds } = this.#options;
    if (lab !== undefined) return { seed: `${number}` };
    const { seed, name, feature } = named(
      worlds ? `${number}/${worlds[number % worlds.length]}` : `${number}`,
    );
    return { seed, subject: feature ?? name };
  }

  #take({ subject, ...order }: Order, result: RunResult, ms: number): void {
    if (subject !== undefined) addTo(this.#times, subject, ms);
    this.#seeds++;
    // A seed whose fault phase has another length is a different run, so its hash is left out.
    if (order.stormMs === this.#options.stormMs) this.#hashes.set(result.seed, result.hash);
    for (const name of SUMMED) this.#total[name] += result[name];
    this.#successes += result.lab?.successes ?? 0;
    for (const mark of result.marks) this.#marks.set(mark, (this.#marks.get(mark) ?? 0) + 1);
    for (const mark of result.lab?.missedMarks ?? []) this.#missedMarks.add(mark);
    for (const features of result.features ?? []) this.#pairs.add(features);
    if (result.undecided > 0) this.#undecided.push(result.seed);
    if (result.failure === null) this.#store?.held(order);
    else this.#takeFailure(order, result.failure);
    this.#progress.show(() => this.#describe());
  }

  #takeFailure({ seed, stormMs }: SeedOrder, failure: Failure): void {
    const { lab } = this.#options;
    const run = [
      quoted(seed),
      ...(stormMs === null ? [] : ['--storm-ms', stormMs]),
      ...(lab === undefined ? [] : ['--lab', quoted(lab)]),
    ].join(' ');
    const isTrial = lab === undefined && named(seed).world.kind === 'trial';
    const shrink = isTrial ? '' : `shrink: ${SIM} shrink ${run}\n`;
    const commands = `replay: ${SIM} --seed ${run}\n${shrink}`;
    const failed = { seed, ...failure };
    this.#failed.push(failed);
    this.#commands.set(failed, commands);
    this.#store?.failed({ seed, stormMs, check: failure.check });
    // A lab with a bug fails many seeds alike, so its summary shows only the first.
    if (lab !== undefined || this.#failed.length > FAILURES_SHOWN_MAX) return;
    this.#progress.end();
    process.stderr.write(`\nseed ${seed} FAILED: ${failure.check}\n${failure.message}\n${commands}`);
  }

  get #hasMarks(): boolean {
    return this.#options.lab === undefined && !IS_BUILT;
  }

  #describe(): string {
    const seconds = (performance.now() - this.#startedAt) / 1000;
    const { simulatedSeconds, events } = this.#total;
    const of = this.#options.seeds === null ? '' : `/${this.#options.seeds}`;
    const marks = this.#hasMarks ? ` ${this.#marks.size} marks,` : '';
    const missing = this.#options.enough?.marks.filter((mark) => !this.#marks.has(mark)) ?? [];
    const awaited =
      missing.length === 0
        ? ''
        : `; ${missing.length} marks to go: ${missing.slice(0, MARKS_SHOWN).join('; ')}`;
    return `${this.#seeds}${of} seeds, ${events} events, ${formatFigure(simulatedSeconds)} s simulated (${formatFigure(simulatedSeconds / seconds)} s/s),${marks} ${this.#failed.length} failed${awaited}`;
  }

  #summarize(threads: number): CampaignSummary {
    const seconds = (performance.now() - this.#startedAt) / 1000;
    const { simulatedSeconds, events } = this.#total;
    // Sorted by seed, so that the hash does not depend on which worker finished first.
    const trace = new Trace();
    for (const seed of [...this.#hashes.keys()].sort(bySeed)) trace.event(this.#hashes.get(seed) ?? '');
    const isDark = (mark: string): boolean => !this.#marks.has(mark);
    const marksNeverReached = (
      this.#hasMarks ? declaredMarks('sometimes') : [...this.#missedMarks].sort()
    ).filter(isDark);
    const rareMarksNotReached = this.#hasMarks ? declaredMarks('rarely').filter(isDark) : [];
    const failed = this.#failed.sort((a, b) => bySeed(a.seed, b.seed));
    const { lab, requireMarks } = this.#options;
    const hasCheckedNothing = lab !== undefined && this.#total.undecided === this.#seeds;
    return {
      ok: failed.length === 0 && !hasCheckedNothing && (!requireMarks || marksNeverReached.length === 0),
      seeds: this.#seeds,
      failed,
      seconds,
      threads,
      ...this.#total,
      undecidedSeeds: this.#undecided.sort(bySeed),
      simulatedSecondsPerSecond: simulatedSeconds / seconds,
      eventsPerSecondPerThread: events / seconds / threads,
      marks: Object.fromEntries([...this.#marks].sort(([a], [b]) => (a < b ? -1 : 1))),
      marksNeverReached,
      rareMarksNotReached,
      ...(this.#times.size > 0 && {
        times: Object.fromEntries(
          this.#times
            .entries()
            .map(([subject, all]) => [
              subject,
              { seeds: all.length, seconds: all.reduce((sum, ms) => sum + ms) / 1000 },
            ]),
        ),
        medianSeconds: median([...this.#times.values()].flat()) / 1000,
      }),
      featuresNeverMet: this.#pairs.neverMet(),
      ...(this.#branches !== null && { unreachedLines: this.#branches.unreachedLines() }),
      hash: trace.hash(),
      ...(lab !== undefined && {
        lab: { successes: this.#successes, commands: this.#commands.get(failed[0]) ?? '' },
      }),
    };
  }
}

export async function workerFile(): Promise<string> {
  return IS_BUILT ? join(ROOT, 'sim/cli/worker.js') : await compiled('sim/cli/worker.ts');
}

/** Numeric seeds sort by value, and before all others. */
function bySeed(a: string, b: string): number {
  const difference = Number.parseInt(a, 10) - Number.parseInt(b, 10);
  if (!Number.isNaN(difference) && difference !== 0) return difference;
  return a < b ? -1 : a === b ? 0 : 1;
}
