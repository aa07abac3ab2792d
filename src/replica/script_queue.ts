/**
 * Runs scripts on the leader in order of arrival. Each is evaluated (`forecast.ts`), and its effects are proposed at once.
 *
 * An evaluation may span many slices, with heartbeats, commits and reads in between. Its effects must be the next log entry,
 * so other writes wait until it ends and are proposed before the next script starts. Safety does not depend on that: an
 * evaluation restarts or fails if the log or the term changed during a pause.
 */

import { toError } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { maybe, rarely, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Timer } from '../io/clock.ts';
import { type Effects, resultOfEffects } from '../kv/evaluation.ts';
import type { Evaluated, Write } from '../kv/request.ts';
import { errorResult, type Result } from '../kv/result.ts';
import { answerBytes, type Caller, type RunDone, type RunOutcome, singleRequestOutcome } from '../kv/run.ts';
import { cancel, type Work } from '../kv/work.ts';
import { entryTimeOf } from '../kv/write_codec.ts';
import type { Index, Term } from '../log/entry.ts';
import { Forecast } from './forecast.ts';
import { CALLER_GONE, NOT_LEADER } from './refusal.ts';
import type { ReplicaOptions } from './replica_options.ts';

export interface ScriptQueueOptions extends ReplicaOptions {
  /** The error for scripts while this node cannot run them; otherwise null. */
  readonly refusal: () => Result | null;
  readonly term: () => Term;
  readonly timeMs: () => number;
  readonly propose: (write: Write, timeMs: number, done: RunDone) => void;
}

/** A batch of script requests, and how far its evaluation has come. */
interface Job {
  readonly run: readonly Evaluated[];
  readonly caller: Caller | null;
  readonly outcomes: OutcomesInOrder;
  /** The run is refused unless it starts by this time. */
  readonly deadlineMs: number;
  /** The number of requests evaluated so far, and the bytes of their replies. */
  count: number;
  bytes: number;
  /** The number of the time slice in which the batch started. */
  firstSlice: number;
}

/** The evaluation in progress, and the log position that it is based on. */
interface RunningEvaluation {
  readonly work: Work<Effects | Result>;
  readonly term: Term;
  readonly lastIndex: Index;
  readonly timeMs: number;
}

/** Scripts yield to the event loop after this time or a fixed amount of work. In the simulator only the work counts. */
const SLICE_MS = 10;
const SLICE_STEPS = 20_000;
const WAIT_MS = 1;
/** A run ends early after this many reply bytes. */
const RUN_BYTES = size('script-run-bytes', 1024 * 1024, 16);
const OVERLOADED = errorResult('overloaded', 'overloaded: too many scripts wait');

export class ScriptQueue {
  readonly #options: ScriptQueueOptions;
  readonly #forecast: Forecast;
  readonly #jobs = new Queue<Job>();
  /** Callbacks that propose the writes held back by a running script. */
  readonly #held = new Queue<() => void>();
  #running: RunningEvaluation | null = null;
  #isPlanned = false;
  #pause: Timer | null = null;
  #slices = 0;
  #sliceEndsMs = 0;
  #sliceSteps = 0;

  constructor(options: ScriptQueueOptions) {
    this.#options = options;
    this.#forecast = new Forecast(options);
  }

  get isIdle(): boolean {
    return this.#jobs.size === 0 && this.#held.size === 0;
  }

  /** An evaluation is in progress, so other writes must go through `hold`. */
  get isRunning(): boolean {
    return this.#running !== null;
  }

  /** `done` as in `Replica.execute`. */
  add(run: readonly Evaluated[], done: RunDone, caller: Caller | null): void {
    const { clock, answerTimeoutMs } = this.#options;
    const deadlineMs = clock.monotonicMs() + answerTimeoutMs / 2;
    const outcomes = new OutcomesInOrder(done);
    this.#jobs.push({ run, caller, outcomes, deadlineMs, count: 0, bytes: 0, firstSlice: 0 });
    if (!this.#isPlanned) clock.later(this.#slice);
    this.#isPlanned = true;
  }

  /** Calls `propose` when the running evaluation has ended. */
  hold(propose: () => void): void {
    sometimes('a write waits for a long script');
    this.#held.push(propose);
  }

  /** Frees the forked state that scripts run on, if the store has caught up with it. */
  onApplied(): void {
    this.#forecast.dropIfStale(this.#options.term());
  }

  /** Refuses all scripts and held writes. The replica must already be stopped. */
  stop(): void {
    this.#pause?.cancel();
    this.#isPlanned = false;
    this.#abandon();
    while (this.#jobs.first !== null) this.#endJob(this.#jobs.first, NOT_LEADER);
    while (this.#held.size > 0) this.#held.shift()?.();
  }

  readonly #slice = (): void => {
    const { clock, onFailure } = this.#options;
    this.#sliceEndsMs = clock.monotonicMs() + SLICE_MS;
    this.#sliceSteps = 0;
    this.#slices++;
    try {
      this.#abandonIfOutdated();
      let next: 'go-on' | 'wait' = 'go-on';
      while (!this.isIdle && next === 'go-on') {
        next = this.#advance();
        if (this.#isSliceOver()) break;
      }
      this.#isPlanned = !this.isIdle;
      if (this.#isPlanned) this.#pause = clock.after(next === 'wait' ? WAIT_MS : 0, this.#slice);
    } catch (error) {
      onFailure(toError(error));
    }
  };

  #isSliceOver(): boolean {
    const { clock } = this.#options;
    return (
      this.#sliceSteps >= SLICE_STEPS || clock.monotonicMs() >= this.#sliceEndsMs || maybe('slow-script')
    );
  }

  #abandonIfOutdated(): void {
    const { log, term, refusal } = this.#options;
    const running = this.#running;
    if (running === null) return;
    if (refusal() === null && term() === running.term && log.lastIndex === running.lastIndex) return;
    rarely('the log changes under a long script');
    this.#abandon();
  }

  #abandon(): void {
    if (this.#running !== null) cancel(this.#running.work);
    this.#running = null;
  }

  /** Does the next small piece of work. */
  #advance(): 'go-on' | 'wait' {
    const job = this.#jobs.first;
    const running = this.#running;
    if (job === null || (running === null && this.#held.size > 0)) this.#held.shift()?.();
    else if (running === null) this.#begin(job);
    else {
      const next = running.work.next();
      if (next.done === true) {
        this.#running = null;
        this.#conclude(job, next.value, running.timeMs);
      } else if (next.value === 'wait') return 'wait';
      else this.#sliceSteps += next.value;
    }
    return 'go-on';
  }

  #begin(job: Job): void {
    const { clock, log, refusal } = this.#options;
    if (job.caller?.hasGivenUp === true) {
      this.#endJob(job, CALLER_GONE);
      return;
    }
    if (job.count === 0) {
      job.firstSlice = this.#slices;
      if (clock.monotonicMs() > job.deadlineMs)
        for (; job.count < job.run.length; job.count++)
          job.outcomes.set(job.count, { results: [OVERLOADED], refusal: null });
    }
    // End the batch after its first time slice, so that all its entries have the same term. Then, if one entry is lost, all
    // later ones are lost too.
    if (job.count === job.run.length || job.firstSlice !== this.#slices) {
      this.#endJob(job, null);
      return;
    }
    const [term, timeMs, refused] = [this.#options.term(), entryTimeOf(this.#options.timeMs()), refusal()];
    if (refused !== null) this.#conclude(job, refused, timeMs);
    else {
      const work = this.#forecast.evaluate(job.run[job.count], term, timeMs, job.deadlineMs);
      this.#running = { work, term, lastIndex: log.lastIndex, timeMs };
    }
  }

  /** Proposes the effects of the job's next request, or answers it. */
  #conclude(job: Job, evaluated: Effects | Result, timeMs: number): void {
    const { propose, upgradeRefusal } = this.#options;
    const { run, outcomes } = job;
    const at = job.count++;
    const effects = 'type' in evaluated ? evaluated : (upgradeRefusal?.(evaluated.write) ?? evaluated);
    if ('type' in effects) outcomes.set(at, singleRequestOutcome(run[at], effects));
    else {
      job.bytes += answerBytes(effects.result);
      propose(effects.write, timeMs, (outcome) =>
        outcomes.set(at, {
          ...outcome,
          results: outcome.results.map((applied) => resultOfEffects(effects.result, applied)),
        }),
      );
    }
    // A request that already has an outcome here was refused, which ends the batch.
    if (job.count === run.length || outcomes.has(at) || job.bytes > RUN_BYTES.value) this.#endJob(job, null);
  }

  /** Ends the job. The caller resubmits the rest of the run. */
  #endJob(job: Job, refusal: Result | null): void {
    this.#jobs.shift();
    job.outcomes.set(job.count, { results: [], refusal });
  }
}

/** Joins the outcomes of single requests into their run's outcome, up to the first request without a result. */
class OutcomesInOrder {
  readonly #outcomes: RunOutcome[] = [];
  readonly #results: Result[] = [];
  #done: RunDone | null;

  constructor(done: RunDone) {
    this.#done = done;
  }

  has(at: number): boolean {
    return this.#outcomes[at] !== undefined;
  }

  set(at: number, outcome: RunOutcome): void {
    this.#outcomes[at] = outcome;
    for (let done = this.#done; done !== null && this.has(this.#results.length); done = this.#done) {
      const {
        results: [result],
        refusal,
      } = this.#outcomes[this.#results.length];
      if (result !== undefined) this.#results.push(result);
      else {
        this.#done = null;
        done({ results: this.#results, refusal });
      }
    }
  }
}
