/**
 * Executes the commands of one evaluation (`evaluation.ts`) on a fork of one group's state machine, within the limits of a script.
 * It collects their writes for the log (`script_effects.ts`). Dropping it undoes them.
 */

import { size } from '../../base/sizes.ts';
import { SLOTS, type SlotRange, slotOf } from '../../codec/slots.ts';
import type { Index } from '../../log/entry.ts';
import { isLongRead, isPointWrite, operationOf } from '../requests/operation.ts';
import {
  bytesOfFields,
  type Guard,
  type LongRead,
  type Point,
  type RequestOf,
  type Script,
  type Step,
  TRANSACTION_VALUE_BYTES_MAX,
} from '../requests/request.ts';
import { answerBytes } from '../requests/request_batch.ts';
import { failure, type Result } from '../requests/result.ts';
import { type Footprint, footprintOf, LOCKED } from '../shard/footprint.ts';
import { finished, isWork, recordCost } from '../slices.ts';
import type { StateMachine } from '../state_machine.ts';
import type { Work } from '../work.ts';
import type { ForkWrites } from './adopt.ts';
import { type EffectsEntry, NO_EFFECTS, ScriptEffects } from './script_effects.ts';
import { overLimit, type ScriptLimits, TooLarge } from './script_limits.ts';
import { TOO_MUCH } from './transaction.ts';

export interface WorkspaceOptions {
  /** The revision of the writes. */
  readonly index: Index;
  readonly timeMs: number;
  readonly limits: ScriptLimits;
  /** Whether all members can apply packed writes. */
  readonly mayPack: () => boolean;
  /** Whether all members can apply `flush-keys`. */
  readonly mayFlush?: (() => boolean) | undefined;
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
const UNREPORTED_STEPS_MAX = 100;
/** A scan is charged for this many records at a time. It yields more often, since each record may hold a large value. */
const LOT_RECORDS = 32;
const STEP_RECORDS = 4;
/** A command on the fork costs `KEY_STEPS`, and one step for each `BYTES_PER_STEP` read or written. */
const KEY_STEPS = 10;
const BYTES_PER_STEP = 512;
/** Pattern matching makes a scan dearer: each record is charged once more for every this many bytes of the pattern. */
const PATTERN_BYTES = 64;
/** The cheapest request there is. */
const NO_READ: Point = { type: 'revisions', bucket: '', keys: [] };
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
  readonly #machine: StateMachine;
  readonly #writes: ForkWrites;
  readonly #index: Index;
  readonly #timeMs: number;
  readonly #isPart: boolean;
  readonly #mayFlush: WorkspaceOptions['mayFlush'];
  readonly #effects: ScriptEffects;
  #touchedBytes = 0;
  #changedBytes = 0;
  /** A failed write is left out of the entry. If it had changed the fork, adopting that fork would be wrong. */
  #hasFailedWrite = false;
  #records = 0;
  /** The slot of the first declared key. */
  #slot = -1;

  /** @param base Is not changed. */
  constructor(base: StateMachine, { index, timeMs, limits, mayPack, mayFlush, isPart }: WorkspaceOptions) {
    const machine = base.fork();
    this.limits = limits;
    this.#effects = new ScriptEffects(mayPack);
    this.#machine = machine;
    this.#writes = machine.writes;
    this.#index = index;
    this.#timeMs = timeMs;
    this.#mayFlush = mayFlush;
    this.#isPart = isPart === true;
    // Advance the fork's time to the log entry's timestamp, as applying the entry will.
    finished(machine.attempt(index, timeMs, NO_READ));
  }

  get nowMs(): number {
    return this.#machine.nowMs;
  }

  /** Null if nothing was written. */
  toEntry(): EffectsEntry | null {
    return this.#effects.toEntry();
  }

  /** The records that it has written. Undefined if a command failed, or if applying the entry might meet a limit. */
  toAttempt(): Attempt | undefined {
    const { draft, state } = this.#writes;
    const bytes = this.#touchedBytes + this.#effects.bytes + draft.heldBytes;
    const isAdoptable = bytes <= ADOPTED_BYTES_MAX.value && !this.#hasFailedWrite && !draft.hasLargeValue;
    return isAdoptable ? { draft, state, bytes } : undefined;
  }

  keepTo(declared: Footprint): void {
    if (declared !== 'all' && declared.length > 0) this.#slot = slotOf(declared[0].key);
    this.#noteSlots(declared);
  }

  /** Returns the transaction's result if a guard does not hold, otherwise null. */
  *compare(guards: readonly Guard[]): Work<Result | null> {
    for (const guard of guards) {
      const started = this.#machine.attempt(this.#index, this.#timeMs, { ...NO_EFFECTS, guards: [guard] });
      const compared = this.#metered(finished(started));
      yield KEY_STEPS + (this.#machine.touchedBytes + bytesOfFields(guard)) / BYTES_PER_STEP;
      if (compared.type !== 'transaction' || compared.branch === 'failure') return compared;
    }
    return null;
  }

  /** @throws TooLarge, OutsideShard, CorruptionError, DiskError */
  *call(step: Exclude<Step, Script>): Work<Result> {
    if (this.#machine.shard !== null) this.#checkShard(step, this.#machine.shard);
    else if (!this.crossesSlots) this.#noteSlots(footprintOf(step));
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
    if (footprint === 'all') this.crossesSlots = true;
    else for (const { key } of footprint) this.crossesSlots ||= slotOf(key) !== this.#slot;
  }

  #checkShard(step: Exclude<Step, Script>, { first, end }: SlotRange): void {
    if (end - first < SLOTS && !this.#isPart && footprintOf(step) === 'all')
      throw new OutsideShard(LEAVES_SHARD);
    const refusal = this.#machine.shardRefusal(step);
    if (refusal !== null) throw new OutsideShard(refusal === LOCKED ? refusal : LEAVES_SHARD);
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
    const isSilent = keys.length > 0 && this.#mayFlush?.() === true;
    yield* this.call({ type: isSilent ? 'flush-keys' : 'delete', bucket, keys });
    return { type: 'ok' };
  }
}
