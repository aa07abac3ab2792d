/** Runs many seeds on worker threads, shows progress and sums up the results. */
import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { Trace } from '../env/trace.ts';
import { explorerMarks } from '../spec/outcomes.ts';
import { type Failure, isTrialOrProfileFailure, type RunOptions, type RunResult } from '../world/result.ts';
import { compiled, THREAD_OPTIONS } from './compile.ts';
import { FailureStore } from './failure_store.ts';
import { declaredMarks } from './marks.ts';
import { ProgressLine } from './progress_line.ts';
import type { SeedOrder, WorkerAnswer, WorkerOrder } from './worker.ts';

export interface CampaignOptions {
  readonly first: number;
  /** Null runs seeds until the time limit. */
  readonly seeds: number | null;
  /** No new seed starts after this wall time. Null means no limit. */
  readonly seconds: number | null;
  readonly stormMs: number;
  /** Whether seeds also run the trials, which test single components. With `none` they run only whole clusters. */
  readonly trials: NonNullable<RunOptions['trials']>;
  /** Worker threads. Null means one per core. */
  readonly jobs: number | null;
  readonly untilFailure: boolean;
  /** The file that remembers failing seeds, if any. */
  readonly failures: string | null;
  /** Fail the campaign if it never reaches one of the coverage marks. */
  readonly requireMarks: boolean;
}

export interface CampaignSummary {
  readonly ok: boolean;
  readonly seeds: number;
  readonly failed: readonly { readonly seed: string; readonly check: string; readonly message: string }[];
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
  /** A hash of all runs' hashes, in seed order. */
  readonly hash: string;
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
  // Only sums are kept, since a campaign may have any length.
  #seeds = 0;
  readonly #hashes = new Map<string, string>();
  readonly #failed: { seed: string; check: string; message: string }[] = [];
  readonly #undecided: string[] = [];
  readonly #marks = new Map<string, number>();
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
    this.#store = options.failures === null ? null : new FailureStore(options.failures);
    this.#first = (this.#store?.failures ?? []).map(({ seed, stormMs }) => ({ seed, stormMs }));
    for (const { seed, stormMs } of this.#first) if (stormMs === options.stormMs) this.#early.add(seed);
  }

  async run(): Promise<CampaignSummary> {
    const { seeds, jobs } = this.#options;
    const threads = Math.max(1, Math.min(jobs ?? availableParallelism(), seeds ?? Number.MAX_SAFE_INTEGER));
    const worker = await compiled('sim/cli/worker.ts');
    await Promise.all(Array.from({ length: threads }, () => this.#work(worker)));
    this.#progress.end();
    return this.#summarize(threads);
  }

  /** Starts no more seeds. `run` resolves with the results so far. */
  stop(): void {
    this.#isStopped = true;
  }

  /** @param file The thread's program. */
  #work(file: string): Promise<void> {
    const worker = new Worker(file, THREAD_OPTIONS);
    return new Promise((resolve, reject) => {
      let order: SeedOrder | null = null;
      const handOut = (): void => {
        order = this.#takeOrder();
        if (order === null) worker.terminate().then(() => resolve(), reject);
        else {
          const { trials } = this.#options;
          worker.postMessage({ ...order, trials } satisfies WorkerOrder);
        }
      };
      worker.on('message', (answer: WorkerAnswer) => {
        if (order !== null) this.#take(order, answer.result);
        handOut();
      });
      // The worker died, for example out of memory. Only its seed is known.
      worker.on('error', (cause) => {
        reject(new Error(`the thread that ran seed ${order?.seed} has died: ${cause.message}`, { cause }));
      });
      handOut();
    });
  }

  #takeOrder(): SeedOrder | null {
    const { first, seeds, seconds, stormMs, untilFailure } = this.#options;
    if (this.#isStopped || (untilFailure && this.#failed.length > 0)) return null;
    if (seconds !== null && performance.now() - this.#startedAt > seconds * 1000) return null;
    const before = this.#first.shift();
    if (before !== undefined) return before;
    while (this.#early.has(String(this.#next))) this.#next++;
    if (seeds !== null && this.#next >= first + seeds) return null;
    return { seed: String(this.#next++), stormMs };
  }

  #take(order: SeedOrder, result: RunResult): void {
    this.#seeds++;
    // A seed whose fault phase has another length is a different run, so its hash is left out.
    if (order.stormMs === this.#options.stormMs) this.#hashes.set(result.seed, result.hash);
    for (const name of SUMMED) this.#total[name] += result[name];
    for (const mark of result.marks) this.#marks.set(mark, (this.#marks.get(mark) ?? 0) + 1);
    if (result.undecided > 0) this.#undecided.push(result.seed);
    if (result.failure === null) this.#store?.held(order);
    else this.#takeFailure(order, result.failure);
    this.#progress.show(() => this.#describe());
  }

  #takeFailure({ seed, stormMs }: SeedOrder, failure: Failure): void {
    this.#failed.push({ seed, ...failure });
    this.#store?.failed({ seed, stormMs, check: failure.check });
    if (this.#failed.length > FAILURES_SHOWN_MAX) return;
    this.#progress.end();
    const run = `${seed} --storm-ms ${stormMs}`;
    const shrink = isTrialOrProfileFailure(failure) ? '' : `shrink: npm run sim -- shrink ${run}\n`;
    process.stderr.write(
      `\nseed ${seed} FAILED: ${failure.check}\n${failure.message}\nreplay: npm run sim -- --seed ${run}\n${shrink}`,
    );
  }

  #describe(): string {
    const seconds = (performance.now() - this.#startedAt) / 1000;
    const { simulatedSeconds, events } = this.#total;
    const of = this.#options.seeds === null ? '' : `/${this.#options.seeds}`;
    return `${this.#seeds}${of} seeds, ${events} events, ${simulatedSeconds.toFixed(0)} s simulated (${(simulatedSeconds / seconds).toFixed(0)} s/s), ${this.#marks.size} marks, ${this.#failed.length} failed`;
  }

  #summarize(threads: number): CampaignSummary {
    const seconds = (performance.now() - this.#startedAt) / 1000;
    const { simulatedSeconds, events } = this.#total;
    // Sorted by seed, so that the hash does not depend on which worker finished first.
    const trace = new Trace();
    for (const seed of [...this.#hashes.keys()].sort(bySeed)) trace.event(this.#hashes.get(seed) ?? '');
    const isDark = (mark: string): boolean => !this.#marks.has(mark);
    const marksNeverReached = [...declaredMarks('sometimes'), ...explorerMarks()].filter(isDark);
    const rareMarksNotReached = declaredMarks('rarely').filter(isDark);
    return {
      ok: this.#failed.length === 0 && (!this.#options.requireMarks || marksNeverReached.length === 0),
      seeds: this.#seeds,
      failed: this.#failed.sort((a, b) => bySeed(a.seed, b.seed)),
      seconds,
      threads,
      ...this.#total,
      undecidedSeeds: this.#undecided.sort(bySeed),
      simulatedSecondsPerSecond: simulatedSeconds / seconds,
      eventsPerSecondPerThread: events / seconds / threads,
      marks: Object.fromEntries([...this.#marks].sort(([a], [b]) => (a < b ? -1 : 1))),
      marksNeverReached,
      rareMarksNotReached,
      hash: trace.hash(),
    };
  }
}

/** Numeric seeds sort by value, and before all others. */
function bySeed(a: string, b: string): number {
  const difference = Number(a) - Number(b);
  if (!Number.isNaN(difference) && difference !== 0) return difference;
  return a < b ? -1 : a === b ? 0 : 1;
}

export function formatSummary(summary: CampaignSummary): string {
  const { seeds, failed, seconds, threads, marks, marksNeverReached, rareMarksNotReached } = summary;
  const rate = summary.simulatedSecondsPerSecond;
  const declared = Object.keys(marks).length + marksNeverReached.length + rareMarksNotReached.length;
  const lines = [
    `${seeds} seeds: ${seeds - failed.length - summary.undecided} held, ${failed.length} failed`,
    `  ${summary.simulatedSeconds.toFixed(0)} s simulated in ${seconds.toFixed(1)} s: ${rate.toFixed(0)} simulated seconds per second on ${threads} threads (${(rate / threads).toFixed(0)} each)`,
    `  ${summary.events} events (${summary.eventsPerSecondPerThread.toFixed(0)} a second and thread), ${summary.operations} operations, ${summary.entries} entries committed`,
    `  ${summary.faults} faults, ${summary.crashes} crashes, ${summary.elections} elections, ${Object.keys(marks).length} of ${declared} marks reached`,
  ];
  lines.push(
    `  ${summary.injuries} injuries of disks, ${summary.machinesLost} machines lost by them, ${summary.waited} clusters rightly waiting`,
  );
  if (summary.wholeChecks > 0)
    lines.push(`  ${summary.wholeChecks} histories checked as a whole: their pieces were too hard`);
  if (summary.undecided > 0) {
    const which = summary.undecidedSeeds.join(' ');
    lines.push(
      `  ${summary.undecided} histories NOT DECIDED, too hard as a whole, too: those of seeds ${which}`,
    );
  }
  for (const mark of marksNeverReached) lines.push(`  never reached: ${mark}`);
  for (const mark of rareMarksNotReached) lines.push(`  not reached, but rare: ${mark}`);
  for (const { seed, check } of failed) lines.push(`seed ${seed} FAILED: ${check}`);
  return `${lines.join('\n')}\nhash ${summary.hash}\n`;
}
