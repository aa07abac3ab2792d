/**
 * Carries out runs of reads whose moment has come, each in its order: a read that has to wait, for the group to learn that a
 * key has expired, say, holds up those behind it, so none sees less than one before it.
 *
 * A run ends early when its answers are long or it has used up a slice of work: the caller comes back for the rest.
 */

import { Queue } from '../base/queue.ts';
import type { Clock } from '../io/clock.ts';
import { TurnShare } from '../io/turn_share.ts';
import { itemsAsked } from '../kinds/vector_set/requests.ts';
import type { SteppedRead } from '../kv/long_reads.ts';
import { answersValues, isLongRead, isVectorScan, type PointRead, type Read } from '../kv/request.ts';
import { errorResult, type Result } from '../kv/result.ts';
import { isDamage, type RunDone, valueBytes } from '../kv/run.ts';
import { recordCost, SLICE_COST } from '../kv/slices.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { GroupTime } from './group_time.ts';
import { NOT_LEADER } from './proposals.ts';

export interface ReadRunsOptions {
  readonly stateMachine: Pick<StateMachine, 'readInSlices' | 'readLong' | 'touchedBytes'>;
  readonly clock: Pick<Clock, 'after' | 'later' | 'monotonicMs'>;
  readonly time: Pick<GroupTime, 'tick' | 'nowMs'>;
  /** Why nothing of the store may be shown to anybody; null: it may. */
  readonly refusal: () => Result | null;
}

interface ReadRun {
  readonly reads: readonly Read[];
  readonly results: Result[];
  /** Of values in the results. */
  bytes: number;
  /** Of its reads of named keys: see `slices.ts`. */
  cost: number;
  /** What has expired by then is not seen. */
  groupMs: number;
  readonly done: RunDone;
  /** Ends the read of many keys that is half done. */
  cancel: (() => void) | null;
}

/** Records that a read of many keys looks at in one turn. */
const READ_RECORDS_PER_TURN = 2048;
/** With the longest answer of one read it still fits into what nodes send each other. */
const RUN_BYTES = 1024 * 1024;

/** Scanning JSON costs about so many times as much as copying it. */
const JSON_WEIGHT = 16;

/** Reads of keys that take several turns, at a time: each may gather a long answer. Further ones wait. */
const GATHERING_MAX = 8;
const QUEUED_MAX = 1024;
const TOO_MANY = errorResult('overloaded', `overloaded: ${QUEUED_MAX} long scans wait already`);

export class ReadRuns {
  /** Of all reads so far: see `slices.ts`. */
  cost = 0;
  #gathering = 0;
  /** Runs whose next read waits for one of those to end. */
  readonly #queued = new Queue<ReadRun>();
  readonly #options: ReadRunsOptions;
  /** For searches of vectors and long reads of named keys, of which many may arrive in one turn. */
  readonly #share: TurnShare;
  /** Those that wait for something. */
  readonly #waiting = new Set<ReadRun>();

  constructor(options: ReadRunsOptions) {
    this.#options = options;
    this.#share = new TurnShare(options.clock);
  }

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  /** `done` is called once, maybe before this returns. */
  run(reads: readonly Read[], groupMs: number, done: RunDone): void {
    this.#goOn({ reads, results: [], bytes: 0, cost: 0, groupMs, done, cancel: null });
  }

  /** Answers all that wait. */
  stop(why: Result): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const run of waiting) {
      run.cancel?.();
      run.done({ results: run.results, refusal: why });
    }
  }

  /** @param admitted The place of a read that has been given its share of the turn. */
  #goOn(run: ReadRun, admitted = -1): void {
    const { stateMachine, refusal } = this.#options;
    const { reads, results } = run;
    while (results.length < reads.length && run.bytes < RUN_BYTES && run.cost < SLICE_COST) {
      const refused = refusal();
      if (refused !== null) {
        run.done({ results, refusal: refused });
        return;
      }
      const read = reads[results.length];
      if (isLongRead(read) && isVectorScan(read) && results.length !== admitted) {
        this.#waiting.add(run);
        this.#share.run(() => this.#waiting.delete(run) && this.#goOn(run, results.length));
        return;
      }
      if (this.#gathering >= GATHERING_MAX && gathers(read)) {
        if (this.#queued.size >= QUEUED_MAX) {
          results.push(TOO_MANY);
          continue;
        }
        this.#waiting.add(run);
        this.#queued.push(run);
        return;
      }
      const result = isLongRead(read)
        ? stateMachine.readLong(read, run.groupMs)
        : stateMachine.readInSlices(read, run.groupMs);
      if (!isLongRead(read)) this.#charge(run, read, result);
      if (result === 'due') {
        this.#waitForTick(run);
        return;
      }
      if ('step' in result) {
        this.#step(run, result);
        return;
      }
      if (!this.#take(run, result)) return;
    }
    run.done({ results, refusal: null });
  }

  /** A read that goes in steps ends its run: later reads would see a later revision than the run reports. */
  #charge(run: ReadRun, read: PointRead, result: SteppedRead | Result | 'due'): void {
    const bytes = this.#options.stateMachine.touchedBytes;
    let cost = 'keys' in read ? read.keys.length * recordCost(0, 0) : 0;
    cost += recordCost(0, read.type === 'json-get' ? JSON_WEIGHT * bytes : bytes);
    if (result === 'due') cost = 0;
    else if ('step' in result) cost = SLICE_COST;
    run.cost += cost;
    this.cost += cost;
  }

  #step(run: ReadRun, read: SteppedRead): void {
    const { clock, refusal } = this.#options;
    const places = gathers(run.reads[run.results.length]) ? 1 : 0;
    this.#gathering += places;
    run.cancel = () => read.cancel();
    this.#waiting.add(run);
    const step = (): void => {
      // Answered when the replica stopped.
      if (!this.#waiting.has(run)) return;
      const refused = refusal();
      const result = refused === null ? read.step(READ_RECORDS_PER_TURN) : null;
      if (refused === null && result === null) {
        if (read.waits?.(resume) !== true) clock.after(0, resume);
        return;
      }
      this.#waiting.delete(run);
      run.cancel = null;
      this.#gathering -= places;
      if (this.#queued.size > 0) clock.after(0, this.#startQueued);
      if (result !== null) {
        if (this.#take(run, result)) this.#goOn(run);
        return;
      }
      read.cancel();
      run.done({ results: run.results, refusal: refused });
    };
    const request = run.reads[run.results.length];
    const resume = isVectorScan(request) || !isLongRead(request) ? () => this.#share.run(step) : step;
    step();
  }

  /** False: the run has ended, since what the read met is damaged. */
  #take(run: ReadRun, result: Result): boolean {
    if (isDamage(result)) {
      run.done({ results: run.results, refusal: result });
      return false;
    }
    const bytes = answersValues(run.reads[run.results.length]) ? valueBytes(result) : 0;
    run.bytes += bytes;
    this.cost += recordCost(0, bytes);
    run.results.push(result);
    return true;
  }

  readonly #startQueued = (): void => {
    while (this.#gathering < GATHERING_MAX) {
      const run = this.#queued.shift();
      if (run === null) return;
      if (this.#waiting.delete(run)) this.#goOn(run);
    }
  };

  /**
   * What the read met should have expired by now: the group must know that before a client does. The tick under way may
   * have been proposed too early for it; the next one was not, unless the time that the read went by has been corrected.
   */
  #waitForTick(run: ReadRun): void {
    const { time } = this.#options;
    this.#waiting.add(run);
    time.tick((result) => {
      if (!this.#waiting.delete(run)) return;
      if (result.type !== 'ok') {
        run.done({ results: run.results, refusal: NOT_LEADER });
        return;
      }
      run.groupMs = Math.min(run.groupMs, time.nowMs());
      this.#goOn(run);
    });
  }
}

function gathers(read: Read): boolean {
  if (isVectorScan(read)) return itemsAsked(read) > READ_RECORDS_PER_TURN;
  if (read.type === 'get-many') return read.keys.length > READ_RECORDS_PER_TURN;
  return read.type === 'keys' || (read.type === 'range' && read.limit > READ_RECORDS_PER_TURN);
}
