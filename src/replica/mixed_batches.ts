/**
 * Executes batches that mix reads, writes and scripts on the leader. Writes are proposed at once. Reads and
 * scripts are evaluated on the state that the whole log will produce (`forecast.ts`), so a batch needs only one commit.
 *
 * A read is evaluated before the writes after it are proposed. So a batch can end at any read that is slow, large or meets
 * damage, and the caller sends the rest again. `batch_answers.ts` holds predicted results until they are confirmed.
 *
 * A script may span many slices, with heartbeats, commits and plain reads in between. Its effects must be the next log entry,
 * so other writes wait until it ends. They, and batches without scripts, go before the next script. Safety does not depend on that: an
 * evaluation restarts or fails if the log or the term changed during a pause.
 */

import { toError } from '../base/errors.ts';
import { memoryAlarms, outOfMemory } from '../base/memory_alarm.ts';
import { Queue } from '../base/queue.ts';
import { maybe, rarely, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { witness } from '../base/witness.ts';
import type { Timer } from '../io/clock.ts';
import { failedEvaluation, resultOfEffects } from '../kv/evaluation/evaluation.ts';
import { isWrite } from '../kv/operations/operation.ts';
import {
  answerBytes,
  type BatchDone,
  type Caller,
  isRider,
  type RequestBatch,
  singleRequestOutcome,
  unmixedPrefix,
} from '../kv/operations/request_batch.ts';
import { entryTimeOf } from '../kv/operations/write_codec.ts';
import { DEFECT, defectResult } from '../kv/requests/defect.ts';
import type { EntryOrigin } from '../kv/requests/origin.ts';
import { isEvaluated, type Read, type Request, type Write } from '../kv/requests/request.ts';
import { errorResult, hasReason, type Result } from '../kv/requests/result.ts';
import { isWork } from '../kv/slices.ts';
import { cancel, type Work } from '../kv/work.ts';
import type { Index, Term } from '../log/entry.ts';
import { BatchAnswers, type HeldResult } from './batch_answers.ts';
import { isTooMuchToLog, originOfEntry } from './entry_origin.ts';
import type { ExecutedEntries } from './executed_entries.ts';
import { Forecast, type Foreseen, type Prediction } from './forecast.ts';
import { CALLER_GONE, DISK_FULL, NOT_LEADER } from './refusal.ts';
import type { Done, ReplicaOptions } from './replica_options.ts';
import type { Decided } from './watch_guards.ts';

export interface MixedBatchesOptions extends ReplicaOptions {
  /** The error for writes and scripts while this node cannot run them; otherwise null. */
  readonly refusal: () => Result | null;
  /** Decides the guards of missing keys, for a request that follows the whole log. */
  readonly decide: (request: Foreseen) => Decided<Foreseen>;
  /** Whether `mustRehearse` can hold for the request in any state. */
  readonly mayRehearse: (request: Request) => boolean;
  /** Whether the write may answer `leaves-shard`. It must do so before it is proposed, or the batch's later writes would overtake it. */
  readonly mustRehearse: (write: Write) => boolean;
  readonly term: () => Term;
  readonly timeMs: () => number;
  /** Calls `done` before it returns only if no entry was appended. */
  readonly propose: (write: Write, timeMs: number, origin: EntryOrigin | null, done: BatchDone) => void;
  /** Executes reads in the usual way, on the applied state. */
  readonly read: (reads: readonly Read[], done: BatchDone) => void;
  /** Calls `done` without a refusal once a round of heartbeats has confirmed this leader, and `index` is applied. */
  readonly confirmThrough: (index: Index, done: BatchDone) => void;
  readonly planTurn: () => void;
}

/** A batch, and how far its execution has come. */
interface Job {
  readonly batch: RequestBatch;
  readonly queue: Queue<Job>;
  readonly caller: Caller | null;
  readonly done: BatchDone;
  readonly answers: BatchAnswers;
  readonly arrivedAtMs: number;
  /** The number of requests executed so far, and the bytes of their predicted replies. */
  count: number;
  bytes: number;
  /** The monotonic time and the term at the start of the batch. */
  startMs: number;
  term: Term;
  /** The group's time at the start of the batch, or of its last script. */
  timeMs: number;
  /** The results predicted since the batch's last entry. */
  unconfirmed: HeldResult[];
  /** The end of the log that the last of them saw. */
  seenIndex: Index;
  /** One of them may have seen a key as expired, at a time that no entry carries yet. */
  needsTime: boolean;
  /** The batch's last entry, until it is decided. */
  lastEntry: OwnEntry | null;
}

/** An entry of a batch, and the held results before and after it that its commit confirms. */
interface OwnEntry {
  readonly index: Index;
  before: readonly HeldResult[];
  after: readonly HeldResult[];
}

/** The evaluation in progress, and the log position that it is based on. */
interface RunningEvaluation {
  readonly work: Work<Prediction | Result>;
  readonly term: Term;
  readonly lastIndex: Index;
  /** The SCRIPT KILL commands that wait until it has run for `KILL_AFTER_MS`. */
  readonly kills: Done[];
  /** `memoryAlarms` at its start. */
  readonly alarms: number;
}

/**
 * A slice ends after this time or a fixed amount of work, since the answers to earlier batches wait for it. In the simulator only
 * the work counts.
 */
const SLICE_MS = 4;
const SLICE_STEPS = size('mixed-slice-steps', 20_000, 30);
/** The cost of a read or a write, not counting its bytes. */
const REQUEST_STEPS = 10;
const WAIT_MS = 1;
/** A batch starts no further request after this time, so that other clients get their turn. */
const BATCH_MS = 40;
/** A batch ends early after this many reply bytes. */
const BATCH_BYTES = size('script-run-bytes', 1024 * 1024, 16);
/** No read is predicted while the unanswered batches hold this many reply bytes. */
const PREDICTED_BYTES = size('predicted-bytes', 32 * 1024 * 1024, 64);
const NONE: readonly HeldResult[] = [];
/** Batches wait however long the scripts before them take, but only this many. */
const WAITING_MAX = 10_000;
const OVERLOADED = errorResult('overloaded', 'overloaded: too many scripts wait');
/** SCRIPT KILL spares a script that ends within this time, since it cannot be the one that was meant. */
export const KILL_AFTER_MS = 500;
export const KILLED = 'Script killed by user with SCRIPT KILL...';
const TICK: Write = { type: 'tick' };

export class MixedBatches {
  readonly #options: MixedBatchesOptions;
  readonly #forecast: Forecast;
  readonly #withScripts = new Queue<Job>();
  readonly #withoutScripts = new Queue<Job>();
  #predictedBytes = 0;
  /** Callbacks that propose the writes held back by a running script. */
  readonly #waitingWrites = new Queue<() => void>();
  #running: RunningEvaluation | null = null;
  /** The latest entries in a row of one batch, until that batch ends. */
  #unawaited: { readonly job: Job; readonly first: Index; last: Index } | null = null;
  /** Set while the running evaluation waits for something. */
  #pause: Timer | null = null;
  #sliceStartMs = 0;
  #sliceSteps = 0;

  constructor(options: MixedBatchesOptions) {
    this.#options = options;
    this.#forecast = new Forecast(options);
  }

  get isIdle(): boolean {
    return this.#withScripts.size + this.#withoutScripts.size + this.#waitingWrites.size === 0;
  }

  /** Whether `runSlice` has something to do. */
  get needsTurn(): boolean {
    return !this.isIdle && this.#pause === null;
  }

  /** An evaluation is in progress, so other writes must go through `hold`. */
  get isRunning(): boolean {
    return this.#running !== null;
  }

  /**
   * How many entries at the end of the log belong to a batch that is still executing. A batch is answered as a whole, so it
   * gains nothing if they are replicated before its last.
   */
  unawaitedEntries(nowMs: number): number {
    const run = this.#unawaited;
    if (run?.last !== this.#options.log.lastIndex || nowMs > run.job.startMs + BATCH_MS + SLICE_MS) return 0;
    return run.last - run.first + 1;
  }

  /** `done` as in `Replica.execute`. */
  add(batch: RequestBatch, done: BatchDone, caller: Caller | null): void {
    const { clock } = this.#options;
    if (this.isRunning && !isWrite(batch[0])) {
      // The first reads need not wait for a long script.
      this.#options.read(unmixedPrefix(batch) as readonly Read[], done);
      return;
    }
    // A rehearsal may pause, as a script does, and the need for one may arise while the batch waits.
    const hasScripts = batch.some((request) => isEvaluated(request) || this.#options.mayRehearse(request));
    const isEvaluatedNow = (request: Request): boolean =>
      isEvaluated(request) || (isWrite(request) && this.#options.mustRehearse(request as Write));
    if (hasScripts && this.#withScripts.size >= WAITING_MAX && batch.some(isEvaluatedNow)) {
      done({ results: batch.map(() => OVERLOADED), refusal: null });
      return;
    }
    const job: Job = {
      batch,
      queue: hasScripts ? this.#withScripts : this.#withoutScripts,
      caller,
      done,
      answers: new BatchAnswers((outcome) => {
        this.#predictedBytes -= job.bytes;
        done(outcome);
      }),
      arrivedAtMs: clock.monotonicMs(),
      count: 0,
      bytes: 0,
      startMs: 0,
      term: 0,
      timeMs: 0,
      unconfirmed: [],
      seenIndex: 0,
      needsTime: false,
      lastEntry: null,
    };
    job.queue.push(job);
    if (this.needsTurn) this.#options.planTurn();
  }

  /** Calls `propose` when the running evaluation has ended. */
  hold(propose: () => void): void {
    sometimes('a write waits for a long script');
    this.#waitingWrites.push(propose);
  }

  /** Ends the running script, which has written nothing yet. `done` gets a flag: whether there was one. */
  kill(done: Done): void {
    if (this.#running === null || this.#forecast.startedAtMs === null) done({ type: 'flag', value: false });
    else this.#running.kills.push(done);
  }

  /** A slice of a long entry was applied. */
  onLongEntry(): void {
    this.#forecast.onBusy();
  }

  /** Frees the forked state that reads and scripts run on, if the store has caught up with it. */
  onApplied(): void {
    const { term, store } = this.#options;
    this.#forecast.dropIfStale(term());
    this.executed.onApplied(store.appliedIndex);
  }

  get executed(): ExecutedEntries {
    return this.#forecast.executed;
  }

  /** Refuses all runs and held writes. The replica must already be stopped. */
  stop(): void {
    this.#pause?.cancel();
    this.#abandon();
    for (const jobs of [this.#withScripts, this.#withoutScripts])
      while (jobs.first !== null) this.#endJob(jobs.first, NOT_LEADER);
    while (this.#waitingWrites.size > 0) this.#waitingWrites.shift()?.();
  }

  /** Call it at the start of each turn, so that the same turn replicates the new entries. */
  runSlice(): void {
    if (!this.needsTurn) return;
    const { clock } = this.#options;
    this.#sliceStartMs = clock.monotonicMs();
    this.#sliceSteps = 0;
    this.#killIfDue();
    this.#failAtMemoryAlarm();
    this.#abandonIfOutdated();
    while (!this.isIdle) {
      if (this.#advance() === 'wait') {
        this.#pause = clock.after(WAIT_MS, this.#onPauseOver);
        return;
      }
      if (this.#isSliceOver()) return;
    }
  }

  /** The evaluation mostly waits on, which needs no turn. */
  readonly #onPauseOver = (): void => {
    this.#pause = null;
    try {
      this.runSlice();
      if (this.needsTurn) this.#options.planTurn();
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
  };

  #isSliceOver(): boolean {
    const { clock } = this.#options;
    return (
      this.#sliceSteps >= SLICE_STEPS.value ||
      clock.monotonicMs() >= this.#sliceStartMs + SLICE_MS ||
      maybe('slow-script')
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

  /** The script may start again, here or on the next leader. So the router must repeat each SCRIPT KILL. */
  #abandon(): void {
    this.#endEvaluation(NOT_LEADER);
  }

  #killIfDue(): void {
    const [job, { startedAtMs }] = [this.#withScripts.first, this.#forecast];
    if (job === null || startedAtMs === null || this.#running?.kills.length === 0) return;
    if (this.#sliceStartMs < startedAtMs + KILL_AFTER_MS) return;
    this.#endEvaluation({ type: 'flag', value: true });
    this.#fail(job, failedEvaluation(job.batch[job.count], KILLED));
  }

  #failAtMemoryAlarm(): void {
    const [job, running] = [this.#withScripts.first, this.#running];
    if (job === null || running === null || running.alarms === memoryAlarms) return;
    this.#endEvaluation({ type: 'flag', value: false });
    this.#fail(job, defectResult(outOfMemory(), 'script'));
  }

  #endEvaluation(answerToKills: Result): void {
    const running = this.#running;
    if (running === null) return;
    this.#running = null;
    cancel(running.work);
    for (const done of running.kills) done(answerToKills);
  }

  /** Does the next small piece of work. */
  #advance(): 'go-on' | 'wait' {
    const running = this.#running;
    const job = (running === null ? this.#withoutScripts.first : null) ?? this.#withScripts.first;
    if (job === null || (running === null && this.#waitingWrites.size > 0)) this.#waitingWrites.shift()?.();
    else {
      if (running === null) this.#begin(job);
      // The work of a new evaluation has begun, and could not be cancelled before its first step.
      const next = this.#running === null ? 'go-on' : this.#resume(job, this.#running);
      this.#sliceSteps += this.#forecast.takeSteps();
      return next;
    }
    return 'go-on';
  }

  #resume(job: Job, running: RunningEvaluation): 'go-on' | 'wait' {
    const next = running.work.next();
    if (next.done === true) {
      this.#running = null;
      this.#conclude(job, next.value);
      for (const done of running.kills) done({ type: 'flag', value: false });
    } else if (next.value === 'wait') return 'wait';
    else this.#sliceSteps += next.value;
    return 'go-on';
  }

  /** Starts the job's next request. */
  #begin(job: Job): void {
    const { clock, term, timeMs } = this.#options;
    if (job.caller?.hasGivenUp === true) {
      this.#endJob(job, CALLER_GONE);
      return;
    }
    if (job.count === 0) {
      job.startMs = clock.monotonicMs();
      job.term = term();
      job.timeMs = entryTimeOf(timeMs());
    }
    // All entries of a batch have one term. So if one is lost, all later ones are lost too.
    if (
      job.count === job.batch.length ||
      job.term !== term() ||
      this.#sliceStartMs > job.startMs + BATCH_MS
    ) {
      this.#endJob(job, null);
      return;
    }
    const request = job.batch[job.count];
    this.#sliceSteps += REQUEST_STEPS;
    if (!isWrite(request)) this.#read(job, request);
    else if (isTooMuchToLog(job.caller, job.unconfirmed)) this.#endJob(job, null);
    else if (!isEvaluated(request) && !this.#options.mustRehearse(request as Write))
      this.#write(job, request as Write, timeMs(), null);
    else {
      const foreseen = request as Foreseen;
      const decided =
        this.#options.refusal() === null
          ? this.#options.decide(foreseen)
          : { request: foreseen, refusal: null };
      if (decided.refusal === null) this.#evaluate(job, decided.request);
      else this.#fail(job, decided.refusal);
    }
  }

  #evaluate(job: Job, request: Foreseen): void {
    const { log, refusal, timeMs } = this.#options;
    const refused = refusal();
    // Later reads of the batch must not see an earlier time than this script.
    job.timeMs = entryTimeOf(timeMs());
    if (isEvaluated(request)) witness?.onEvaluated(job.batch[job.count], job.timeMs);
    if (refused !== null) this.#fail(job, refused);
    // Waiting for the store would hold up all writers, perhaps for this batch's own large write.
    else if (job.count > 0 && !this.#forecast.isReady(job.term)) this.#endJob(job, null);
    else {
      const started = this.#forecast.evaluate(request, job.term, job.timeMs, job.arrivedAtMs);
      if (isWork(started))
        this.#running = {
          work: started,
          term: job.term,
          lastIndex: log.lastIndex,
          kills: [],
          alarms: memoryAlarms,
        };
      else this.#conclude(job, started);
    }
  }

  #read(job: Job, read: Read): void {
    const hasRoom = this.#predictedBytes < PREDICTED_BYTES.value && !maybe('unpredicted-read');
    const mayPredict = hasRoom && isRider(read) && this.#options.refusal() === null;
    const predicted = mayPredict ? this.#forecast.read(read, job.term, job.timeMs) : null;
    if (predicted !== null && hasReason(predicted.result, 'leaves-shard')) this.#fail(job, predicted.result);
    else if (predicted !== null) this.#addPrediction(job, predicted);
    else if (job.count > 0) this.#endJob(job, null);
    else {
      sometimes('the first reads of a mixed batch are not predicted');
      job.queue.shift();
      this.#options.read(unmixedPrefix(job.batch) as readonly Read[], job.done);
    }
  }

  /** Takes the outcome of a script's evaluation. */
  #conclude(job: Job, evaluated: Prediction | Result): void {
    if ('type' in evaluated) this.#fail(job, evaluated);
    else if (!isEvaluated(job.batch[job.count]))
      this.#write(job, job.batch[job.count] as Write, job.timeMs, null);
    else if (evaluated.write === null) this.#addPrediction(job, evaluated);
    else {
      witness?.onDerived(evaluated.write, job.batch[job.count]);
      const refused = this.#options.upgradeRefusal?.(evaluated.write) ?? null;
      if (refused === null) this.#write(job, evaluated.write, job.timeMs, evaluated.result);
      else this.#fail(job, refused);
    }
  }

  #fail(job: Job, error: Result): void {
    job.answers.set(job.count, singleRequestOutcome(job.batch[job.count], error));
    job.count++;
    this.#endJob(job, null);
  }

  #addPrediction(job: Job, { result, needsTime }: Prediction): void {
    job.unconfirmed.push({ at: job.count, result });
    job.seenIndex = this.#options.log.lastIndex;
    job.needsTime ||= needsTime;
    this.#next(job, result);
  }

  /** @param predicted The reply of the script whose effects this write is; null for a client's own write. */
  #write(job: Job, write: Write, timeMs: number, predicted: Result | null): void {
    const at = job.count;
    let failsAlone = false;
    const origin = originOfEntry(job.caller, job.unconfirmed, at, predicted);
    const isAppended = this.#append(job, write, timeMs, origin, (outcome) => {
      const [applied] = outcome.results;
      failsAlone = applied === DISK_FULL || applied === DEFECT;
      const isOfScript = predicted !== null && applied !== undefined;
      job.answers.set(
        at,
        isOfScript ? { results: [resultOfEffects(predicted, applied)], refusal: null } : outcome,
      );
    });
    if (isAppended) {
      this.#next(job, predicted);
      return;
    }
    // An overload fails all further writes at once. Otherwise the caller would send the rest again for each of them.
    // A full disk still takes the deletions among them.
    const last = failsAlone ? at : job.batch.findLastIndex(isWrite);
    for (job.count++; job.count <= last; job.count++) job.answers.repeatLast(job.count);
    this.#endJob(job, null);
  }

  /** Proposes an entry, which confirms the results held so far. Returns false if it was refused. */
  #append(job: Job, write: Write, timeMs: number, origin: EntryOrigin | null, done: BatchDone): boolean {
    const { log, propose } = this.#options;
    const entry: OwnEntry = { index: log.lastIndex + 1, before: NONE, after: NONE };
    propose(write, timeMs, origin, (outcome) => {
      if (job.lastEntry === entry) job.lastEntry = null;
      job.answers.settle(entry.before, outcome, 'before a write');
      done(outcome);
      job.answers.settle(entry.after, outcome, 'at the end');
    });
    if (log.lastIndex < entry.index) return false;
    this.#forecast.onAppended(write, entry.index);
    if (this.#unawaited?.job === job && this.#unawaited.last === entry.index - 1) this.#unawaited.last++;
    else this.#unawaited = { job, first: entry.index, last: entry.index };
    entry[write === TICK ? 'after' : 'before'] = job.unconfirmed;
    job.unconfirmed = [];
    job.needsTime = false;
    job.lastEntry = entry;
    return true;
  }

  #next(job: Job, predicted: Result | null): void {
    job.count++;
    const bytes = predicted === null || job.answers.isDone ? 0 : answerBytes(predicted);
    job.bytes += bytes;
    this.#predictedBytes += bytes;
    if (job.count === job.batch.length || job.bytes > BATCH_BYTES.value) this.#endJob(job, null);
  }

  /** Ends the job. The caller resubmits the rest of the batch. */
  #endJob(job: Job, refusal: Result | null): void {
    job.queue.shift();
    if (job.unconfirmed.length > 0) this.#confirmRest(job);
    // Another batch may have read these entries, and then waits for them too.
    if (this.#unawaited !== null) this.#options.planTurn();
    this.#unawaited = null;
    job.answers.set(job.count, { results: [], refusal });
  }

  /** Confirms the results that no entry of the batch follows. */
  #confirmRest(job: Job): void {
    const { term, timeMs, confirmThrough } = this.#options;
    const { unconfirmed, answers, lastEntry } = job;
    const refuse = (): void =>
      answers.settle(unconfirmed, { results: [], refusal: NOT_LEADER }, 'at the end');
    if (job.term !== term()) refuse();
    else if (job.needsTime) {
      sometimes('a tick commits the time that a predicted result saw');
      if (!this.#append(job, TICK, timeMs(), null, () => {})) refuse();
    } else if (lastEntry?.index === job.seenIndex) lastEntry.after = unconfirmed;
    else {
      // In a later term, other entries may have taken the place of those that the results saw.
      confirmThrough(job.seenIndex, (outcome) =>
        job.term === term() ? answers.settle(unconfirmed, outcome, 'at the end') : refuse(),
      );
    }
  }
}
