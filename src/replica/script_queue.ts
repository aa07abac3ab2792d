/**
 * Runs of scripts at the leader, in order of arrival. Each is evaluated (`forecast.ts`) and its effects are proposed at once.
 *
 * The queue works in slices, and an evaluation may span many. Heartbeats, commits and reads go on in between. Its effects must
 * be the next entry of the log, so other writes are held until it ends, and are proposed before the next script begins. Safety
 * does not rest on that: an evaluation is begun again, or refused, whenever the log or the term has changed during a pause.
 */
import { toError } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { maybe, rarely, sometimes } from '../base/rare.ts';
import type { Timer } from '../io/clock.ts';
import { type Effects, resultOfEffects } from '../kv/evaluation.ts';
import type { Evaluated, Write } from '../kv/request.ts';
import { errorResult, type Result } from '../kv/result.ts';
import { answerBytes, type Caller, outcomeOfOne, type RunDone, type RunOutcome } from '../kv/run.ts';
import { cancel, type Work } from '../kv/work.ts';
import { entryTimeOf } from '../kv/write_codec.ts';
import type { Index, Term } from '../log/entry.ts';
import { Forecast } from './forecast.ts';
import { NOT_LEADER } from './proposals.ts';
import { CALLER_GONE } from './refusal.ts';
import type { ReplicaOptions } from './replica_options.ts';

export interface ScriptQueueOptions extends ReplicaOptions {
  /** Why this node runs no script now; null: it does. */
  readonly refusal: () => Result | null;
  readonly term: () => Term;
  readonly timeMs: () => number;
  readonly propose: (write: Write, timeMs: number, done: RunDone) => void;
}

/** A run, and how far it has come. */
interface Job {
  readonly run: readonly Evaluated[];
  readonly caller: Caller | null;
  readonly outcomes: OutcomesInOrder;
  /** It must have begun by then. */
  readonly deadlineMs: number;
  /** Requests in front that have been evaluated, and the bytes of their answers. */
  count: number;
  bytes: number;
  /** The slice in which its first request was begun. */
  firstSlice: number;
}

/** The evaluation of the first job's next request, and the log that it rests on. */
interface Running {
  readonly work: Work<Effects | Result>;
  readonly term: Term;
  readonly lastIndex: Index;
  readonly timeMs: number;
}

/** A slice ends by the clock or by the steps of its work. Only steps count in the simulator. */
const SLICE_MS = 10;
const SLICE_STEPS = 20_000;
const WAIT_MS = 1;
/** A run ends early when its answers are longer. */
const RUN_BYTES = 1024 * 1024;
const OVERLOADED = errorResult('overloaded', 'overloaded: too many scripts wait');

export class ScriptQueue {
  readonly #options: ScriptQueueOptions;
  readonly #forecast: Forecast;
  readonly #jobs = new Queue<Job>();
  /** Proposals of other writes. */
  readonly #held = new Queue<() => void>();
  #running: Running | null = null;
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

  /** An evaluation has begun and not ended: other writes must go through `hold`. */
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

  /** Entries have been applied: memory may be freed. */
  onApplied(): void {
    this.#forecast.dropIfStale(this.#options.term());
  }

  /** The replica refuses writes by now, the held ones too. */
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
    rarely('a long script loses the log that it rests on');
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
    // A run goes on only within its first slice. So its entries are of one term: when one is lost, so are those after it.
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
    if ('type' in effects) outcomes.set(at, outcomeOfOne(run[at], effects));
    else {
      job.bytes += answerBytes(effects.result);
      propose(effects.write, timeMs, (outcome) =>
        outcomes.set(at, {
          ...outcome,
          results: outcome.results.map((applied) => resultOfEffects(effects.result, applied)),
        }),
      );
    }
    // A request that has its outcome already was not proposed.
    if (job.count === run.length || outcomes.has(at) || job.bytes > RUN_BYTES) this.#endJob(job, null);
  }

  /** The rest of the run is handed back. */
  #endJob(job: Job, refusal: Result | null): void {
    this.#jobs.shift();
    job.outcomes.set(job.count, { results: [], refusal });
  }
}

/** Joins the outcomes of single requests into that of their run, which ends at the first one without a result. */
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
