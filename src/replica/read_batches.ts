/**
 * Executes batches of confirmed reads, each batch in order. A read that must wait, such as for a tick that expires a
 * key, blocks the rest of its batch. So no read sees an older state than the one before it.
 *
 * A batch ends early when its replies are large or its slice of work is used up. The caller then resubmits the rest.
 *
 * A defect in a read becomes its result, and the batch goes on.
 */

import { memoryAlarms, outOfMemory } from '../base/memory_alarm.ts';
import { Queue } from '../base/queue.ts';
import { size } from '../base/sizes.ts';
import type { Clock } from '../io/clock.ts';
import { TurnShare } from '../io/turn_share.ts';
import {
  answersValues,
  isCollectionScan,
  isLongRead,
  maxItemsOfScan,
  operationOf,
} from '../kv/operations/operation.ts';
import { type BatchDone, isDamage, isUnavailable, valueBytes } from '../kv/operations/request_batch.ts';
import { isInPieces, LongAnswer } from '../kv/reads/long_answer.ts';
import { GuardedRead } from '../kv/reads/stepped_reads.ts';
import type { SteppedRead } from '../kv/records/reading.ts';
import { defectResult } from '../kv/requests/defect.ts';
import type { LongRead, PointRead, Read } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import { retiredResult, showsData } from '../kv/retire.ts';
import { recordCost, SLICE_COST } from '../kv/slices.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { GroupTime } from './group_time.ts';
import { OPEN_ANSWERS_MAX, type OpenAnswers } from './open_answers.ts';
import { NOT_LEADER } from './refusal.ts';

type ReadMachine = Pick<StateMachine, 'readInSlices' | 'readLong' | 'touchedBytes'> &
  Partial<Pick<StateMachine, 'reading' | 'readMemory' | 'state'>>;

export interface ReadBatchesOptions {
  readonly stateMachine: ReadMachine;
  /** Without it, every answer is built whole. */
  readonly openAnswers?: OpenAnswers | undefined;
  readonly clock: Pick<Clock, 'after' | 'later' | 'monotonicMs'>;
  readonly time: Pick<GroupTime, 'tick' | 'nowMs'>;
  /** The error for reads while the local state must not be read; otherwise null. */
  readonly refusal: () => Result | null;
}

interface ReadBatch {
  readonly reads: readonly Read[];
  /** The state machine of each read, unless it is that of the options. */
  readonly machines: readonly ReadMachine[] | null;
  readonly results: Result[];
  /** Bytes of the values in `results`. */
  bytes: number;
  /** The estimated cost of the point reads executed so far, in microseconds: see `slices.ts`. */
  cost: number;
  /** The replicated time at which these reads execute. Keys that have expired by then are invisible. */
  groupMs: number;
  readonly done: BatchDone;
  /** Cancels the current read, if it is one that spans several event-loop turns. */
  cancel: (() => void) | null;
}

/** How many records a scan reads per event-loop turn. */
const TURN_RECORDS = size('read-turn-records', 2048, 8);
/** A batch of reads ends after this many reply bytes. Even with one more maximal reply, it fits into a peer frame. */
const BATCH_BYTES = size('read-run-bytes', 1024 * 1024, 32);

/** Parsing a value costs about this many times as much as copying it. */
const PARSE_WEIGHT = 16;

/** How many long reads may be in progress at once, since each may build a large reply. Further ones wait in a queue. */
const LONG_READS = size('concurrent-long-reads', 8, 1);
/** About a millisecond. */
const TRIAL_RECORDS = 2500;
const QUEUED_MAX = 1024;
const TOO_MANY = errorResult('overloaded', `overloaded: ${QUEUED_MAX} long scans wait already`);
const TOO_MANY_OPEN = errorResult(
  'overloaded',
  `overloaded: ${OPEN_ANSWERS_MAX} long answers are being sent already`,
);

export class ReadBatches {
  /** Total cost of all reads so far: see `slices.ts`. */
  cost = 0;
  #longReads = 0;
  /** Batches whose next read is a long one, and must wait until fewer than `LONG_READS` are in progress. */
  readonly #queued = new Queue<ReadBatch>();
  readonly #options: ReadBatchesOptions;
  /** Limits how much of each event-loop turn goes to collection scans and large point reads, which may arrive in bulk. */
  readonly #share: TurnShare;
  /** Batches that are paused for any reason. */
  readonly #waiting = new Set<ReadBatch>();

  constructor(options: ReadBatchesOptions) {
    this.#options = options;
    this.#share = new TurnShare(options.clock);
  }

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  /** `done` is called once, possibly before this returns. */
  run(
    reads: readonly Read[],
    groupMs: number,
    done: BatchDone,
    machines: ReadBatch['machines'] = null,
  ): void {
    this.#continue({ reads, machines, results: [], bytes: 0, cost: 0, groupMs, done, cancel: null });
  }

  /** Refuses all paused batches. */
  stop(why: Result): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    this.#options.openAnswers?.closeAllOf(this.#options);
    for (const batch of waiting) {
      batch.cancel?.();
      batch.done({ results: batch.results, refusal: why });
    }
  }

  /** @param admitted The position of a read that has already waited in `#share`, and need not wait again. */
  #continue(batch: ReadBatch, admitted = -1): void {
    const { refusal } = this.#options;
    const { reads, results } = batch;
    while (results.length < reads.length && batch.bytes < BATCH_BYTES.value && batch.cost < SLICE_COST) {
      const refused = refusal();
      if (refused !== null) {
        batch.done({ results, refusal: refused });
        return;
      }
      const read = reads[results.length];
      const stateMachine = this.#machineOf(batch);
      if (isLongRead(read) && isCollectionScan(read) && results.length !== admitted) {
        this.#waiting.add(batch);
        this.#share.run(() => this.#waiting.delete(batch) && this.#continue(batch, results.length));
        return;
      }
      if (isLongRead(read) && isCollectionScan(read) && stateMachine.readMemory?.hasRoom === false) {
        const short = this.#tryAtOnce(read, batch);
        if (short !== null && !this.#take(batch, short)) return;
        if (short !== null) continue;
        this.#waiting.add(batch);
        stateMachine.readMemory.awaitRoom(() => this.#waiting.delete(batch) && this.#continue(batch));
        return;
      }
      if (this.#longReads >= LONG_READS.value && mayBuildLargeReply(read)) {
        if (this.#queued.size >= QUEUED_MAX) {
          results.push(TOO_MANY);
          continue;
        }
        this.#waiting.add(batch);
        this.#queued.push(batch);
        return;
      }
      const result = this.#begin(read, batch);
      if (result === 'due') {
        this.#waitForTick(batch);
        return;
      }
      if ('step' in result) {
        this.#step(batch, result);
        return;
      }
      if (!this.#take(batch, result)) return;
    }
    batch.done({ results, refusal: null });
  }

  /** The state machine of the batch's next read. */
  #machineOf({ machines, results }: ReadBatch): ReadMachine {
    return machines === null ? this.#options.stateMachine : machines[results.length];
  }

  #begin(read: Read, batch: ReadBatch): SteppedRead | Result | 'due' {
    const stateMachine = this.#machineOf(batch);
    const retirement = stateMachine.state?.retirement;
    if (retirement !== undefined && showsData(read)) return retiredResult(retirement);
    try {
      const begun = isLongRead(read)
        ? stateMachine.readLong(read, batch.groupMs)
        : stateMachine.readInSlices(read, batch.groupMs);
      if (!isLongRead(read)) this.#charge(batch, read, begun);
      return begun !== 'due' && 'step' in begun && isInPieces(read)
        ? this.#inPieces(read, begun, batch)
        : begun;
    } catch (error) {
      return defectResult(error, 'read');
    }
  }

  /** A search that ends in a short step holds nothing, so it need not wait for room. Returns null for any other. */
  #tryAtOnce(read: LongRead, batch: ReadBatch): Result | null {
    let started: SteppedRead | Result | 'due';
    try {
      started = this.#machineOf(batch).readLong(read, batch.groupMs);
    } catch (error) {
      return defectResult(error, 'read');
    }
    if (started === 'due') return null;
    if (!('step' in started)) return started;
    const result = stepOrFail(started, TRIAL_RECORDS);
    if (result === null) started.cancel();
    return result;
  }

  /** Replaces a read that has not begun by one whose result names its source, unless it proves short. */
  #inPieces(read: Read, whole: SteppedRead, batch: ReadBatch): SteppedRead {
    const { openAnswers } = this.#options;
    const stateMachine = this.#machineOf(batch);
    if (openAnswers === undefined || stateMachine.reading === undefined || !(whole instanceof GuardedRead))
      return whole;
    whole.cancel();
    let answer: LongAnswer | null = new LongAnswer(stateMachine.reading(batch.groupMs), read, whole.guarded);
    const measure = answer.measure();
    const cancel = (): void => answer?.close();
    const step = (): Result | null => {
      const measured = measure();
      if (measured === null || answer === null) return null;
      const source = 'type' in measured ? null : openAnswers.add(answer, this.#options);
      if (source === null) cancel();
      answer = null;
      if ('type' in measured) return measured;
      return source === null ? TOO_MANY_OPEN : { type: 'pieces', ...measured, sources: [source], items: [] };
    };
    return { step, cancel };
  }

  /** Adds a point read's cost. A read that pauses ends its batch, or the reads after it would see a newer revision. */
  #charge(batch: ReadBatch, read: PointRead, result: SteppedRead | Result | 'due'): void {
    const bytes = this.#machineOf(batch).touchedBytes;
    let cost = 'keys' in read ? read.keys.length * recordCost(0, 0) : 0;
    cost += recordCost(0, operationOf(read).parsesValue ? PARSE_WEIGHT * bytes : bytes);
    if (result === 'due') cost = 0;
    else if ('step' in result) cost = SLICE_COST;
    batch.cost += cost;
    this.cost += cost;
  }

  #step(batch: ReadBatch, read: SteppedRead): void {
    const { clock, refusal } = this.#options;
    const places = mayBuildLargeReply(batch.reads[batch.results.length]) ? 1 : 0;
    const alarms = memoryAlarms;
    this.#longReads += places;
    batch.cancel = () => read.cancel();
    this.#waiting.add(batch);
    const step = (): void => {
      // `stop` has already answered these reads.
      if (!this.#waiting.has(batch)) return;
      const refused = refusal();
      const result = refused === null ? stepOrFail(read, TURN_RECORDS.value, alarms) : null;
      if (refused === null && result === null) {
        if (read.waits?.(resume) !== true) clock.after(0, resume);
        return;
      }
      this.#waiting.delete(batch);
      batch.cancel = null;
      this.#longReads -= places;
      if (this.#queued.size > 0) clock.after(0, this.#startQueued);
      if (result !== null) {
        if (this.#take(batch, result)) this.#continue(batch);
        return;
      }
      read.cancel();
      batch.done({ results: batch.results, refusal: refused });
    };
    const request = batch.reads[batch.results.length];
    // Other reads may have taken the memory since its last step.
    const stepIfFree = (): void => {
      if (this.#waiting.has(batch) && read.waits?.(resume) !== true) step();
    };
    const resume =
      isCollectionScan(request) || !isLongRead(request) ? () => this.#share.run(stepIfFree) : step;
    step();
  }

  /** Adds a result. Returns false if the read hit damaged data or its shard refused it, which ends the batch. */
  #take(batch: ReadBatch, result: Result): boolean {
    if (isDamage(result) || isUnavailable(result)) {
      batch.done({ results: batch.results, refusal: result });
      return false;
    }
    const bytes = answersValues(batch.reads[batch.results.length]) ? valueBytes(result) : 0;
    batch.bytes += bytes;
    this.cost += recordCost(0, bytes);
    batch.results.push(result);
    if (result.type !== 'error' || result.reason !== 'leaves-shard') return true;
    // No later read may overtake this one while it runs across shards.
    batch.done({ results: batch.results, refusal: null });
    return false;
  }

  readonly #startQueued = (): void => {
    while (this.#longReads < LONG_READS.value) {
      const batch = this.#queued.shift();
      if (batch === null) return;
      if (this.#waiting.delete(batch)) this.#continue(batch);
    }
  };

  /**
   * The read found a key that is due to expire. The expiry must be committed before a client sees it, so wait for a tick and
   * retry. A tick already in flight may carry too early a time. The next tick suffices, unless the group's time was
   * corrected meanwhile.
   */
  #waitForTick(batch: ReadBatch): void {
    const { time } = this.#options;
    this.#waiting.add(batch);
    time.tick((result) => {
      if (!this.#waiting.delete(batch)) return;
      if (result.type !== 'ok') {
        batch.done({ results: batch.results, refusal: NOT_LEADER });
        return;
      }
      batch.groupMs = Math.min(batch.groupMs, time.nowMs());
      this.#continue(batch);
    });
  }
}

/** @param alarms `memoryAlarms` when the read began. */
function stepOrFail(read: SteppedRead, records: number, alarms = memoryAlarms): Result | null {
  try {
    if (memoryAlarms !== alarms) throw outOfMemory();
    return read.step(records);
  } catch (error) {
    read.cancel();
    return defectResult(error, 'read');
  }
}

function mayBuildLargeReply(read: Read): boolean {
  if (isCollectionScan(read)) return maxItemsOfScan(read) > TURN_RECORDS.value;
  if (read.type === 'get-many') return read.keys.length > TURN_RECORDS.value;
  return read.type === 'keys' || (read.type === 'range' && read.limit > TURN_RECORDS.value);
}
