/**
 * Executes the commands of one evaluation (`evaluation.ts`) on a draft over one group's store, within the limits of a script.
 * It collects their writes for the log (`script_effects.ts`). Dropping it undoes them.
 */

import { maybe } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { SLOTS, slotOf } from '../../codec/slots.ts';
import type { Index } from '../../log/entry.ts';
import type { ForkWrites } from '../adopt.ts';
import { type Footprint, footprintOf, LOCKED, shardRefusal } from '../operations/footprint.ts';
import {
  formOf,
  isLongRead,
  isPoint,
  type Operation,
  operationOf,
  runPoint,
} from '../operations/operation.ts';
import { answerBytes } from '../operations/request_batch.ts';
import { LiveKeys } from '../records/live_keys.ts';
import type { ShardState } from '../records/shard_state.ts';
import { toWallMs } from '../records/wall_time.ts';
import {
  bytesOfFields,
  type Guard,
  type LongRead,
  type Point,
  type PointWrite,
  type RequestOf,
  type Script,
  type Step,
  TRANSACTION_VALUE_BYTES_MAX,
} from '../requests/request.ts';
import { failure, type Result } from '../requests/result.ts';
import { finished, isWork, type ResultOrWork, recordCost } from '../slices.ts';
import type { StateMachine } from '../state_machine.ts';
import type { Draft } from '../transactions/draft.ts';
import { type EffectsEntry, NO_EFFECTS, ScriptEffects } from '../transactions/script_effects.ts';
import { overLimit, type ScriptLimits, TooLarge } from '../transactions/script_limits.ts';
import { runTransaction, TOO_MUCH } from '../transactions/transaction.ts';
import type { Work } from '../work.ts';

export interface WorkspaceOptions {
  /** The revision of the writes. */
  readonly index: Index;
  readonly timeMs: number;
  readonly limits: ScriptLimits;
  /** A coordinator divides each command among the shards, so a scan asks for this shard's part alone. */
  readonly isPart?: true;
}

/** The records that an evaluation has written. Applying its entry would write the same. */
export interface Attempt extends ForkWrites {
  /** Roughly what it has read, and what it holds. */
  readonly bytes: number;
}

/** Scans that cannot pause, such as vector searches, stop here whatever the setting says. */
const SCANNED_WITHOUT_PAUSE_MAX = 200_000;
/** Far below the limits of a transaction, which counts its commands together where an evaluation counts each alone. */
const ADOPTED_BYTES_MAX = size('script-adopted-bytes', 256 * 1024, 300);
/** Smaller costs are reported together with the next one: each yield passes through all generators above. */
const UNREPORTED_STEPS_MAX = 512;
/** A scan is charged for this many records at a time. It yields more often, since each record may hold a large value. */
const LOT_RECORDS = 32;
const STEP_RECORDS = 4;
/** A command costs `KEY_STEPS`, and one step for each `BYTES_PER_STEP` read or written. */
const KEY_STEPS = 10;
const BYTES_PER_STEP = 512;
/** Pattern matching makes a scan dearer: each record is charged once more for every this many bytes of the pattern. */
const PATTERN_BYTES = 64;

/** No command of a workspace adds to it. */
const NO_DROPS = new Map<string, Index>();
export const LEAVES_SHARD = failure('leaves-shard');

/** A script has touched a key that its shard does not have, or that is locked. */
export class OutsideShard extends Error {
  readonly result: Result;

  constructor(result: Result) {
    super('a script has left its shard');
    this.result = result;
  }
}

export class Workspace {
  readonly limits: ScriptLimits;
  /** It has touched several slots, or another one than `keepTo` has named. */
  crossesSlots = false;
  readonly #base: StateMachine;
  readonly #draft: Draft;
  readonly #keys: LiveKeys;
  readonly #isPart: boolean;
  readonly #effects: ScriptEffects;
  /** The cost of the commands that have ended without yielding it. */
  #steps = 0;
  #touchedBytes = 0;
  #changedBytes = 0;
  /** A failed write is left out of the entry. If it had changed the draft, adopting that draft would be wrong. */
  #hasFailedWrite = false;
  /** The last write has outgrown a transaction. */
  #mustPack = false;
  #records = 0;
  /** The slot of the first declared key. */
  #slot = -1;

  /** @param base Is not changed. */
  constructor(base: StateMachine, { index, timeMs, limits, isPart }: WorkspaceOptions) {
    const { nowMs, wallOffsetMs, drops, nextDueMs, catalogue, shard } = base.state;
    this.limits = limits;
    this.#effects = new ScriptEffects();
    this.#base = base;
    this.#draft = base.draft();
    // The time advances to the log entry's timestamp, as it will when the entry is applied.
    this.#keys = new LiveKeys(this.#draft, {
      nowMs: Math.max(nowMs, timeMs),
      wallOffsetMs,
      drops: drops.size === 0 ? NO_DROPS : new Map(drops),
      nextDueMs,
      catalogue,
      shard,
    });
    this.#keys.revision = index;
    this.#isPart = isPart === true;
  }

  get nowMs(): number {
    const { state } = this.#keys;
    return toWallMs(state, state.nowMs);
  }

  /** The cost that no command has yielded yet. */
  takeSteps(): number {
    const steps = this.#steps + this.#keys.takeCost();
    this.#steps = 0;
    return steps;
  }

  /** Null if nothing was written. */
  toEntry(): EffectsEntry | null {
    return this.#effects.toEntry();
  }

  /** The records that it has written. Undefined if a command failed, or if applying the entry might meet a limit. */
  toAttempt(): Attempt | undefined {
    const draft = this.#draft;
    const { state } = this.#keys;
    const bytes = this.#touchedBytes + this.#effects.bytes + draft.heldBytes;
    const isAdoptable = bytes <= ADOPTED_BYTES_MAX.value && !this.#hasFailedWrite && !draft.hasLargeValue;
    return isAdoptable ? { draft, state, bytes } : undefined;
  }

  get hasFailedWrite(): boolean {
    return this.#hasFailedWrite;
  }

  /** Writes its records to the base, which must be a fork. */
  commitToFork(): Work<void> {
    return this.#draft.commit();
  }

  keepTo(declared: Footprint): void {
    if (declared !== 'all' && declared.length > 0) this.#slot = slotOf(declared[0].key);
    this.#noteSlots(declared);
  }

  /** Returns the transaction's result if a guard does not hold, otherwise null. @throws OutsideShard */
  *compare(guards: readonly Guard[]): Work<Result | null> {
    const { shard } = this.#keys.state;
    for (const guard of guards) {
      // The footprint of a transaction with a scan names no keys, and a split may have taken this one away.
      if (shard !== null) this.#checkShard({ type: 'get', bucket: guard.bucket, key: guard.key }, shard);
      this.#keys.touchedBytes = 0;
      const started = runTransaction(this.#keys, { ...NO_EFFECTS, guards: [guard] });
      const compared = this.#metered(finished(started));
      yield KEY_STEPS + (this.#keys.touchedBytes + bytesOfFields(guard)) / BYTES_PER_STEP;
      if (compared.type !== 'transaction' || compared.branch === 'failure') return compared;
    }
    return null;
  }

  /**
   * Executes a command. Work that it returns has begun, so the caller must take its first step at once.
   * @throws TooLarge, OutsideShard, CorruptionError, DiskError
   */
  call(step: Exclude<Step, Script>): ResultOrWork {
    const { shard } = this.#keys.state;
    if (shard !== null) this.#checkShard(step, shard);
    else if (!this.crossesSlots) this.#noteSlots(footprintOf(step));
    if (!isPoint(step)) return isLongRead(step) ? this.#scan(step) : this.#empty(step.bucket);
    return this.#effects.isLarge && step.type === 'delete' ? this.#deleteExisting(step) : this.#run(step);
  }

  #run(point: Point): ResultOrWork {
    const keys = this.#keys;
    const operation = operationOf(point);
    keys.touchedBytes = 0;
    this.#changedBytes += formOf(point).wholeValueBytes(keys, point);
    if (this.#changedBytes > TRANSACTION_VALUE_BYTES_MAX) throw new TooLarge(TOO_MUCH);
    const measuredBytes = keys.touchedBytes;
    keys.touchedBytes = 0;
    const started = runPoint(keys, point);
    if (isWork(started)) return this.#finish(point, started, measuredBytes);
    this.#account(operation, point, started, measuredBytes);
    const mustPause = this.#steps >= UNREPORTED_STEPS_MAX || this.#mustPack || maybe('short-slice');
    return mustPause ? this.#pause(started) : started;
  }

  *#finish(point: Point, work: Work<Result>, measuredBytes: number): Work<Result> {
    const result = yield* work;
    this.#account(operationOf(point), point, result, measuredBytes);
    return yield* this.#pause(result);
  }

  *#pause(result: Result): Work<Result> {
    if (this.#mustPack) yield* this.#effects.pack();
    this.#mustPack = false;
    yield this.takeSteps();
    return result;
  }

  /** @param measuredBytes What `wholeValueBytes` has looked up. A transaction counts that too. */
  #account(operation: Operation, point: Point, result: Result, measuredBytes: number): void {
    const { touchedBytes } = this.#keys;
    this.#metered(result);
    this.#steps += KEY_STEPS + touchedBytes / BYTES_PER_STEP;
    // Applying the entry finds the events again.
    this.#draft.dropEvents();
    const bytes = bytesOfFields(point);
    this.#steps += bytes / BYTES_PER_STEP;
    if (operation.is !== 'point-write') return;
    if (result.type === 'error') {
      this.#hasFailedWrite = true;
      return;
    }
    this.#checkDraftSize();
    this.#effects.addWrite(point as PointWrite, {
      bytes,
      touchedBytes: touchedBytes + measuredBytes,
      answerBytes: answerBytes(result),
    });
    this.#mustPack = this.#effects.mustPack;
  }

  /** Clean-up scripts delete many keys just in case, and each would cost a tombstone. */
  *#deleteExisting(write: RequestOf<'delete'>): Work<Result> {
    const keys: Uint8Array[] = [];
    for (const key of write.keys) {
      this.#keys.touchedBytes = 0;
      if (this.#metered(this.#keys.find(write.bucket, key)) !== null) keys.push(key);
      this.#steps += recordCost(key.length, this.#keys.touchedBytes);
      if (this.#steps >= UNREPORTED_STEPS_MAX) yield this.takeSteps();
    }
    if (keys.length === 0) return { type: 'count', count: 0 };
    const started = this.#run({ ...write, keys });
    return isWork(started) ? yield* started : started;
  }

  #checkDraftSize(): void {
    const { writeBytesMax } = this.limits;
    if (this.#draft.heldBytes <= writeBytesMax) return;
    throw new TooLarge(
      overLimit('writeBytesMax', `the changed records have more than ${writeBytesMax} bytes`),
    );
  }

  #noteSlots(footprint: Footprint): void {
    if (footprint === 'all') this.crossesSlots = true;
    else for (const { key } of footprint) this.crossesSlots ||= slotOf(key) !== this.#slot;
  }

  #checkShard(step: Exclude<Step, Script>, shard: ShardState): void {
    if (shard.end - shard.first < SLOTS && !this.#isPart && footprintOf(step) === 'all')
      throw new OutsideShard(LEAVES_SHARD);
    const refusal = shardRefusal(shard, step);
    if (refusal !== null) throw new OutsideShard(refusal === LOCKED ? refusal : LEAVES_SHARD);
  }

  /** Counts the bytes that the last command has read against the limit. */
  #metered<T>(result: T): T {
    const { readBytesMax } = this.limits;
    this.#touchedBytes += this.#keys.touchedBytes;
    if (this.#touchedBytes <= readBytesMax) return result;
    throw new TooLarge(overLimit('readBytesMax', `the values have more than ${readBytesMax} bytes together`));
  }

  *#scan(read: Exclude<LongRead, { type: 'feed' }>): Work<Result> {
    const { scanRecordsMax } = this.limits;
    const mayPause = !operationOf(read).cannotPause;
    const recordsMax = Math.min(scanRecordsMax, mayPause ? scanRecordsMax : SCANNED_WITHOUT_PAUSE_MAX);
    const walk = this.#base.walkOver({ store: this.#draft, state: this.#keys.state }, read);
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
    const started = this.call({ type: keys.length > 0 ? 'flush-keys' : 'delete', bucket, keys });
    if (isWork(started)) yield* started;
    return { type: 'ok' };
  }
}
