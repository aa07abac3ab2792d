/**
 * Runs a script, or a transaction with scripts or scans in it, on a fork of the leader's state machine. Only the effects enter
 * the log: the writes that were made (`script_effects.ts`). So replicas
 * need no interpreter, and end in the same state whatever version they run.
 *
 * An evaluation is `Work`: it yields after each command and within long ones. Scripts first run in place. If one cannot pause
 * in time there, the evaluation begins again, with its scripts on a thread. That is safe because the first attempt only wrote to a fork.
 */

import { assert } from '../../base/assert.ts';
import { SLOTS, type SlotRange, slotOf } from '../../codec/slots.ts';
import type { Clock } from '../../io/clock.ts';
import type { Index } from '../../log/entry.ts';
import { isLongRead, isPointWrite, operationOf } from '../requests/operation.ts';
import {
  ANSWER_BYTES_MAX,
  bytesOfFields,
  type Evaluated,
  type LongRead,
  type Point,
  type Request,
  type RequestOf,
  type Script,
  type Step,
  TRANSACTION_VALUE_BYTES_MAX,
  type Transaction,
} from '../requests/request.ts';
import { answerBytes } from '../requests/request_batch.ts';
import { errorResult, type Result } from '../requests/result.ts';
import { crossSlot } from '../shard/division.ts';
import { type Footprint, footprintOf, LOCKED } from '../shard/footprint.ts';
import { finished, isWork, recordCost } from '../slices.ts';
import type { StateMachine } from '../state_machine.ts';
import type { Work } from '../work.ts';
import type { ForkWrites } from './adopt.ts';
import { bytesOfMessage, type Message, SCRIPT_MESSAGE_BYTES_MAX, withMessages } from './messages.ts';
import { type EffectsEntry, ScriptEffects } from './script_effects.ts';
import { overLimit, type ScriptLimits, TooLarge } from './script_limits.ts';
import { aborted, TOO_MUCH } from './transaction.ts';

/** The interface through which a script reads and writes the store. */
export interface ScriptStore {
  /** The time of the script's entry. */
  readonly nowMs: number;
  readonly limits: ScriptLimits;
  /** Used only to measure how long a command takes. */
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** @throws errors that end the script. The interpreter must pass them on. */
  call(step: Exclude<Step, Script>): Work<Result>;
  /** Keeps a message, to be published if the script commits. @throws as `call` */
  publish(message: Message): void;
  /** Reports the steps that the script has used. */
  spend(steps: number): void;
}

/** How a script ended. If it `failed`, all its writes are discarded. */
export interface ScriptEnding {
  readonly end: 'returned' | 'failed';
  readonly result: Result;
}

/** Where a script runs: `in-place`, on the event loop, or on a `thread`. */
export type Place = 'in-place' | 'thread';

/** @throws TooLongInPlace, and what the store has thrown. */
export type Interpreter = (script: Script, store: ScriptStore, place: Place) => Work<ScriptEnding>;

/** The script would hold the event loop for too long. */
export class TooLongInPlace {}

export interface EvaluationOptions {
  /** The index of the entry that will hold the effects. */
  readonly index: Index;
  readonly timeMs: number;
  readonly interpret: Interpreter;
  readonly clock: ScriptStore['clock'];
  readonly limits: ScriptLimits;
  /** Whether all members can apply packed writes. */
  readonly mayPack: () => boolean;
}

/** The records that an evaluation has written. Applying its entry would write the same. */
export interface Attempt extends ForkWrites {
  /** Roughly what it has read, and what it holds. */
  readonly bytes: number;
}

export interface Effects {
  /** Null if nothing is to be written. */
  readonly write: EffectsEntry | null;
  /** The client's answer, once the write is applied. */
  readonly result: Result;
  /** It touched several slots, or one that it had not declared. A cluster with shards might refuse it. */
  readonly crossesSlots?: boolean;
  /** Absent if a command failed, or if applying the write might meet a limit. */
  readonly attempt?: Attempt | undefined;
}

/** Scans that cannot pause, such as vector searches, stop here whatever the setting says. */
const SCANNED_WITHOUT_PAUSE_MAX = 200_000;
/** Far below the limits of a transaction, which counts its commands together where an evaluation counts each alone. */
const ADOPTED_BYTES_MAX = 256 * 1024;
/** Smaller costs are reported together with the next one: each yield passes through all generators above. */
const UNREPORTED_STEPS_MAX = 100;
/** A scan is charged for this many records at a time. It yields more often, since each record may hold a large value. */
const LOT_RECORDS = 32;
const STEP_RECORDS = 4;
/** A command on the fork costs `KEY_STEPS`, and one step for each `BYTES_PER_STEP` read or written. */
const KEY_STEPS = 10;
const BYTES_PER_STEP = 512;
/** Pattern matching makes a scan dearer: each record is charged once more for every this many bytes of the pattern. */
const PATTERN_BYTES = 64;
const NO_COMMANDS: Transaction = { type: 'transaction', guards: [], success: [], failure: [] };
/** The cheapest request there is. */
const NO_READ: Point = { type: 'revisions', bucket: '', keys: [] };
const LEAVES_SHARD = crossSlot('the script touches a key outside the shard of its declared keys');
const SCANS_ALL_SHARDS = crossSlot('a script cannot scan or empty a bucket that spans several shards');

/**
 * Runs a script or transaction on a fork of the state machine, and returns its result and the writes to replicate.
 * @param machine Holds all entries before `index`; it is not changed.
 * @throws CorruptionError, DiskError
 */
export function* evaluate(
  machine: StateMachine,
  request: Evaluated,
  options: EvaluationOptions,
): Work<Effects> {
  const refusal = machine.shardRefusal(request);
  if (refusal !== null) return { write: null, result: refusal };
  for (let place: Place = 'in-place'; ; place = 'thread') {
    const evaluation = new Evaluation(machine.fork(), options, place);
    try {
      return yield* evaluation.run(request);
    } catch (error) {
      if (error instanceof TooLarge) return { write: null, result: failedEvaluation(request, error.message) };
      if (error instanceof OutsideShard) return { write: null, result: error.result };
      if (!(error instanceof TooLongInPlace)) throw error;
      assert(place === 'in-place', 'a thread runs a script to its end');
    }
    yield 'wait';
  }
}

/** The client's reply once a script's writes have been applied: the script's result, or an error if they failed. */
export function resultOfEffects(evaluated: Result, applied: Result): Result {
  return applied.type === 'transaction' ? evaluated : applied;
}

/** The error for an evaluation that was ended from outside its scripts. */
export function failedEvaluation(request: Request, why: string): Result {
  return errorResult(request.type === 'script' ? 'invalid' : 'aborted', why);
}

/** A script has touched a key that its shard does not have, or that is locked. */
class OutsideShard extends Error {
  readonly result: Result;

  constructor(result: Result) {
    super('a script has left its shard');
    this.result = result;
  }
}

class Evaluation implements ScriptStore {
  readonly clock: ScriptStore['clock'];
  readonly limits: ScriptLimits;
  readonly #machine: StateMachine;
  readonly #writes: ForkWrites;
  readonly #index: Index;
  readonly #timeMs: number;
  readonly #interpret: Interpreter;
  readonly #place: Place;
  readonly #effects: ScriptEffects;
  /** The messages of the current script. */
  #messages: Message[] = [];
  #messageBytes = 0;
  #touchedBytes = 0;
  #changedBytes = 0;
  /** A failed write is left out of the entry. If it had changed the fork, adopting that fork would be wrong. */
  #hasFailedWrite = false;
  #records = 0;
  #steps = 0;
  /** The slot of the first declared key. */
  #slot = -1;
  #crossesSlots = false;

  constructor(machine: StateMachine, options: EvaluationOptions, place: Place) {
    const { index, timeMs, interpret, clock, limits, mayPack } = options;
    this.clock = clock;
    this.limits = limits;
    this.#effects = new ScriptEffects(mayPack);
    this.#machine = machine;
    this.#writes = machine.writes;
    this.#index = index;
    this.#timeMs = timeMs;
    this.#interpret = interpret;
    this.#place = place;
    // Advance the fork's time to the log entry's timestamp, as applying the entry will.
    finished(machine.attempt(index, timeMs, NO_READ));
  }

  get nowMs(): number {
    return this.#machine.nowMs;
  }

  spend(steps: number): void {
    this.#steps += steps;
  }

  publish(message: Message): void {
    this.#messageBytes += bytesOfMessage(message);
    if (this.#messageBytes > SCRIPT_MESSAGE_BYTES_MAX)
      throw new TooLarge(
        `the messages have more than ${SCRIPT_MESSAGE_BYTES_MAX} bytes (max script message bytes)`,
      );
    this.#messages.push(message);
  }

  *run(request: Evaluated): Work<Effects> {
    const declared = footprintOf(request);
    if (declared !== 'all' && declared.length > 0) this.#slot = slotOf(declared[0].key);
    this.#noteSlots(declared);
    return yield* request.type === 'script' ? this.#runScript(request) : this.#runProgram(request);
  }

  *#runScript(script: Script): Work<Effects> {
    const { end, result } = yield* this.#interpret(script, this, this.#place);
    if (end === 'failed') return this.#end(null, result);
    return this.#end(this.#effects.toEntry(), withMessages(result, this.#messages));
  }

  *#runProgram({ guards, steps }: Extract<Evaluated, { type: 'program' }>): Work<Effects> {
    for (const guard of guards) {
      const started = this.#machine.attempt(this.#index, this.#timeMs, { ...NO_COMMANDS, guards: [guard] });
      const compared = this.#metered(finished(started));
      yield KEY_STEPS + (this.#machine.touchedBytes + bytesOfFields(guard)) / BYTES_PER_STEP;
      if (compared.type !== 'transaction' || compared.branch === 'failure') return this.#end(null, compared);
    }
    const results: Result[] = [];
    let bytes = 0;
    for (const [at, step] of steps.entries()) {
      const { stepsMax } = this.limits;
      if (this.#steps > stepsMax)
        throw new TooLarge(overLimit('stepsMax', `the scripts take more than ${stepsMax} steps`));
      const result =
        step.type === 'script'
          ? (yield* this.#interpret(step, this, this.#place)).result
          : yield* this.call(step);
      if (result.type === 'error' || result.type === 'script-error')
        return this.#end(null, aborted(at, result.message));
      bytes += answerBytes(result);
      if (bytes > ANSWER_BYTES_MAX)
        throw new TooLarge(`the answer is longer than ${ANSWER_BYTES_MAX} bytes (max answer bytes)`);
      results.push(withMessages(result, this.#messages));
      this.#messages = [];
    }
    return this.#end(this.#effects.toEntry(), { type: 'transaction', branch: 'success', results });
  }

  *call(step: Exclude<Step, Script>): Work<Result> {
    if (this.#machine.shard !== null) this.#checkShard(step, this.#machine.shard);
    else if (!this.#crossesSlots) this.#noteSlots(footprintOf(step));
    if (step.type === 'drop-bucket') return yield* this.#empty(step.bucket);
    if (isLongRead(step)) return yield* this.#scan(step);
    const point =
      step.type === 'delete' && this.#effects.isLarge ? yield* this.#withoutMissingKeys(step) : step;
    if (point === null) {
      yield KEY_STEPS;
      return { type: 'count', count: 0 };
    }
    this.#changedBytes += this.#machine.bytesToChange(point);
    if (this.#changedBytes > TRANSACTION_VALUE_BYTES_MAX) throw new TooLarge(TOO_MUCH);
    // A transaction counts these lookups too.
    const measuredBytes = this.#machine.touchedBytes;
    const started = this.#machine.attempt(this.#index, this.#timeMs, point);
    const result = this.#metered(isWork(started) ? yield* started : started);
    const bytes = bytesOfFields(point);
    const { touchedBytes } = this.#machine;
    if (isPointWrite(point) && result.type !== 'error') {
      this.#checkForkSize();
      this.#effects.addWrite(point, {
        bytes,
        touchedBytes: touchedBytes + measuredBytes,
        answerBytes: answerBytes(result),
      });
      if (this.#effects.mustPack) yield* this.#effects.pack();
    } else this.#hasFailedWrite ||= isPointWrite(point);
    yield KEY_STEPS + (touchedBytes + bytes) / BYTES_PER_STEP;
    return result;
  }

  /** Clean-up scripts delete many keys just in case, and each would cost a tombstone. Returns null if no key is left. */
  *#withoutMissingKeys(write: RequestOf<'delete'>): Work<Point | null> {
    const keys: Uint8Array[] = [];
    let steps = 0;
    for (const key of write.keys) {
      if (this.#metered(this.#machine.has(write.bucket, key))) keys.push(key);
      steps += recordCost(key.length, this.#machine.touchedBytes);
      if (steps < UNREPORTED_STEPS_MAX) continue;
      yield steps;
      steps = 0;
    }
    yield steps;
    return keys.length === 0 ? null : { ...write, keys };
  }

  #checkForkSize(): void {
    const { writeBytesMax } = this.limits;
    if (this.#writes.draft.heldBytes <= writeBytesMax) return;
    throw new TooLarge(
      overLimit('writeBytesMax', `the changed records have more than ${writeBytesMax} bytes`),
    );
  }

  #noteSlots(footprint: Footprint): void {
    if (footprint === 'all') this.#crossesSlots = true;
    else for (const { key } of footprint) this.#crossesSlots ||= slotOf(key) !== this.#slot;
  }

  #checkShard(step: Exclude<Step, Script>, { first, end }: SlotRange): void {
    if (end - first < SLOTS && footprintOf(step) === 'all') throw new OutsideShard(SCANS_ALL_SHARDS);
    const refusal = this.#machine.shardRefusal(step);
    if (refusal !== null) throw new OutsideShard(refusal === LOCKED ? refusal : LEAVES_SHARD);
  }

  #end(write: EffectsEntry | null, result: Result): Effects {
    const { draft, state } = this.#writes;
    const bytes = this.#touchedBytes + this.#effects.bytes + draft.heldBytes;
    const isAdoptable = bytes <= ADOPTED_BYTES_MAX && !this.#hasFailedWrite && !draft.hasLargeValue;
    const attempt = isAdoptable ? { draft, state, bytes } : undefined;
    return { write, result, crossesSlots: this.#crossesSlots, attempt };
  }

  /** Counts the bytes that the last command has read against the limit. */
  #metered<T>(result: T): T {
    const { readBytesMax } = this.limits;
    this.#touchedBytes += this.#machine.touchedBytes;
    if (this.#touchedBytes <= readBytesMax) return result;
    throw new TooLarge(overLimit('readBytesMax', `the values have more than ${readBytesMax} bytes together`));
  }

  *#scan(read: Exclude<LongRead, { type: 'feed' }>): Work<Result> {
    const { scanRecordsMax } = this.limits;
    const mayPause = !operationOf(read).cannotPause;
    const recordsMax = Math.min(scanRecordsMax, mayPause ? scanRecordsMax : SCANNED_WITHOUT_PAUSE_MAX);
    const walk = this.#machine.walk(read);
    try {
      const weight = 1 + Math.floor((('match' in read && read.match?.length) || 0) / PATTERN_BYTES);
      const before = this.#records;
      while (this.#records < recordsMax) {
        this.#records += LOT_RECORDS * weight;
        for (let left = LOT_RECORDS; left > 0; ) {
          const records = Math.min(STEP_RECORDS, left);
          const result = walk.step(records);
          const unspent = result === null ? (walk.unspent ?? 0) : 0;
          left -= records - unspent;
          if (mayPause) yield STEP_RECORDS * weight;
          else if (result !== null) yield this.#records - before;
          if (result !== null) return result;
        }
      }
    } finally {
      walk.cancel();
    }
    const what = `scans in a script or transaction pass more than ${recordsMax} records`;
    throw new TooLarge(
      recordsMax < scanRecordsMax ? `${what} (max script scan)` : overLimit('scanRecordsMax', what),
    );
  }

  /** Deletes key by key, because a drop would also hide the later writes of the same entry. */
  *#empty(bucket: string): Work<Result> {
    const listed = yield* this.#scan({ type: 'keys', bucket, prefix: new Uint8Array(0) });
    if (listed.type !== 'list') return listed;
    const keys = listed.items.flatMap((item) =>
      item.type === 'value' && item.value !== null ? [item.value] : [],
    );
    yield* this.call({ type: 'delete', bucket, keys });
    return { type: 'ok' };
  }
}
