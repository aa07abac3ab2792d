/**
 * Executes the commands of one evaluation (`evaluation.ts`) on a draft over one group's store, within the limits of a script.
 * It collects their writes for the log (`script_effects.ts`). Dropping it undoes them.
 *
 * An entry updates indexes when it ends. So before a command that uses one, the workspace does that in its draft.
 */

import { settleLayout } from '../../base/object_layout.ts';
import { maybe } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { SLOTS, slotOf } from '../../codec/slots.ts';
import type { Index } from '../../log/entry.ts';
import type { ForkWrites } from '../adopt.ts';
import { withEvents } from '../changes/drafted.ts';
import { Journal, NO_JOURNAL } from '../changes/journal.ts';
import { Draft } from '../drafts/draft.ts';
import { type Footprint, footprintOf, LEAVES_SHARD, LOCKED, shardRefusal } from '../operations/footprint.ts';
import {
  formOf,
  isLongRead,
  isPoint,
  keysOf,
  type Operation,
  operationOf,
  runPoint,
  runWrite,
  usesIndexes,
} from '../operations/operation.ts';
import { answerBytes } from '../operations/request_batch.ts';
import { storeKey } from '../records/key_space.ts';
import type { Cells } from '../records/key_value_store.ts';
import { KEY_FOLLOWERS } from '../records/kind.ts';
import { type Catalogue, LiveKeys, wrongTypeResult } from '../records/live_keys.ts';
import type { ShardState } from '../records/shard_state.ts';
import { Upkeep } from '../records/upkeep.ts';
import { toWallMs } from '../records/wall_time.ts';
import { OK } from '../requests/answers.ts';
import {
  bytesOfFields,
  COMMAND_OVERHEAD_BYTES,
  type Guard,
  type LongRead,
  type OnceWrite,
  type Point,
  type PointWrite,
  type RequestOf,
  type Script,
  type Step,
  TRANSACTION_VALUE_BYTES_MAX,
} from '../requests/request.ts';
import { hasReason, type Result } from '../requests/result.ts';
import { finished, isWork, type ResultOrWork, recordCost } from '../slices.ts';
import type { StateMachine } from '../state_machine.ts';
import {
  checkEntryBytes,
  type EffectsEntry,
  NO_EFFECTS,
  ScriptEffects,
} from '../transactions/script_effects.ts';
import {
  DEFAULT_SCRIPT_LIMITS,
  overLimit,
  type ScriptLimits,
  TooLarge,
} from '../transactions/script_limits.ts';
import { runTransaction, TOO_MUCH } from '../transactions/transaction.ts';
import type { SequencePart } from '../transactions/write_sequence.ts';
import type { Work } from '../work.ts';

export interface WorkspaceOptions {
  /** The revision of the writes. */
  readonly index: Index;
  readonly timeMs: number;
  readonly limits: ScriptLimits;
  /** A coordinator divides each command among the shards, so a scan asks for this shard's part alone. */
  readonly isPart?: true;
  /** That of the workspace that was last committed to the base. */
  readonly indexing?: Indexing;
}

/** The indexes of a draft, and the store keys whose writes they have not seen. */
export interface Indexing {
  readonly catalogue: Catalogue;
  readonly written: readonly Uint8Array[];
}

/** The records that an evaluation has written. Applying its entry would write the same. */
export type Attempt = ForkWrites;

/** Scans that cannot pause, such as vector searches, stop here whatever the setting says. */
const SCANNED_WITHOUT_PAUSE_MAX = 200_000;
/** Far below the limits of a transaction, which counts its commands together where an evaluation counts each alone. */
const ADOPTED_BYTES_MAX = size('script-adopted-bytes', 256 * 1024, 300);
/** A deletion that finds no key is logged, since `undo` must not bring that key back. Beyond this, it is left out. */
const MISSING_KEY_BYTES_MAX = size('script-missing-key-bytes', 1024 * 1024, 20);
/** Smaller costs are reported together with the next one: each yield passes through all generators above. */
const UNREPORTED_STEPS_MAX = 512;
/** A scan is charged for this many records at a time. It yields more often, since each record may hold a large value. */
const LOT_RECORDS = 32;
const STEP_RECORDS = 4;
/** A command costs `KEY_STEPS`, and one step for each `BYTES_PER_STEP` read or written. */
const KEY_STEPS = 10;
const DEFINE_STEPS = 200;
const BYTES_PER_STEP = 512;
/** Pattern matching makes a scan dearer: each record is charged once more for every this many bytes of the pattern. */
const PATTERN_BYTES = 64;

/** The size of the draft is checked after indexing so many keys. */
const INDEXED_AT_ONCE = 64;
/** Each does the work of a tick, while all other writes wait. */
const CATCH_UPS_MAX = 256;

/** After these a key may hold a time series that the index of labels lacks. */
const MAY_PLACE_SERIES: ReadonlySet<string> = new Set([
  'series-create',
  'series-alter',
  'series-add',
  'series-increment',
  'rename',
  'copy',
  'move',
  'restore',
  'restore-payload',
  'restore-packed',
  'named-write',
  'write-apart',
]);

/** No command of a workspace adds to it. */
const NO_DROPS = new Map<string, Index>();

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
  readonly #events: Uint8Array[] = [];
  readonly #isPart: boolean;
  /** The writes since the last definition of an index, and all before them with their size. */
  #effects: ScriptEffects;
  #sequence: SequencePart[] | null = null;
  #sequenceBytes = 0;
  /** See `Indexing`. Without a search index it has only keys that may have got labels. */
  #written: Uint8Array[];
  /** The draft has records of indexes, which applying the entry writes in its own way. */
  #hasIndexed = false;
  /** The cost of the commands that have ended without yielding it. */
  #steps = 0;
  #touchedBytes = 0;
  #changedBytes = 0;
  /** A failed write is left out of the entry. If it had changed the draft, adopting that draft would be wrong. */
  #hasFailedWrite = false;
  /** About the size of the missing keys that it has deleted. */
  #missingKeyBytes = 0;
  /** The last write has outgrown a transaction. */
  #mustPack = false;
  #records = 0;
  /** The slot of the first declared key. */
  #slot = -1;

  /** @param base Is not changed. */
  constructor(base: StateMachine, { index, timeMs, limits, isPart, indexing }: WorkspaceOptions) {
    const { nowMs, wallOffsetMs, drops, nextDueMs, catalogue, shard } = base.state;
    this.limits = limits;
    this.#effects = new ScriptEffects();
    this.#base = base;
    this.#draft = base.draft();
    // The time advances to the log entry's timestamp, as it will when the entry is applied.
    const state = {
      nowMs: Math.max(nowMs, timeMs),
      wallOffsetMs,
      drops: drops.size === 0 ? NO_DROPS : new Map(drops),
      nextDueMs,
      catalogue: indexing?.catalogue ?? catalogue,
      shard,
    };
    // Only the writes of a whole script are adopted. Those of a part are executed by their entry, which finds their events.
    this.#keys = new LiveKeys(isPart ? this.#draft : withEvents(this.#draft, state, this.#events), state);
    this.#keys.revision = index;
    this.#isPart = isPart === true;
    this.#written = indexing?.written.slice() ?? [];
  }

  get indexing(): Indexing {
    return { catalogue: this.#keys.state.catalogue, written: this.#written };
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
    const last = this.#effects.toEntry();
    if (this.#sequence === null) return last;
    return { type: 'write-sequence', writes: last === null ? this.#sequence : [...this.#sequence, last] };
  }

  /** The records that it has written. Undefined if a command failed, or if applying the entry might meet a limit. */
  toAttempt(): Attempt | undefined {
    const draft = this.#draft;
    const { state } = this.#keys;
    const bytes = this.#touchedBytes + this.#effects.bytes + draft.heldBytes;
    const isAdoptable = bytes <= ADOPTED_BYTES_MAX.value && !this.#hasFailedWrite && !draft.hasLargeValue;
    return isAdoptable && !this.#hasIndexed ? { draft, events: this.#events, state, bytes } : undefined;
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
    if (isPoint(step))
      return step.type === 'delete' && this.#missingKeyBytes > MISSING_KEY_BYTES_MAX.value
        ? this.#deleteExisting(step)
        : this.#run(step);
    if (usesIndexes(step)) return this.#useIndexes(step);
    return isLongRead(step) ? this.#scan(step) : this.#empty(step.bucket);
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
    if (!this.#isPart && hasReason(result, 'leaves-shard')) throw new OutsideShard(result);
    const { touchedBytes } = this.#keys;
    this.#metered(result);
    this.#steps += KEY_STEPS + touchedBytes / BYTES_PER_STEP;
    if (this.#effects.bytes > ADOPTED_BYTES_MAX.value) this.#events.length = 0;
    const bytes = bytesOfFields(point);
    this.#steps += bytes / BYTES_PER_STEP;
    if (operation.is !== 'point-write') return;
    if (result.type === 'error') {
      this.#hasFailedWrite = true;
      return;
    }
    if (point.type === 'delete' && result.type === 'count')
      this.#missingKeyBytes += (1 - result.count / point.keys.length) * bytes;
    this.#checkDraftSize();
    this.#effects.addWrite(point as PointWrite, {
      bytes,
      touchedBytes: touchedBytes + measuredBytes,
      answerBytes: answerBytes(result),
    });
    this.#mustPack = this.#effects.mustPack;
    if (this.#sequence !== null) checkEntryBytes(this.#sequenceBytes + this.#effects.entryBytes);
    if (this.#keys.state.catalogue.searches === undefined && !MAY_PLACE_SERIES.has(point.type)) return;
    for (const { bucket, key } of keysOf(point)) this.#written.push(storeKey(bucket, key));
  }

  *#useIndexes(step: Exclude<Step, Script | Point>): Work<Result> {
    const store = new Upkeep(this.#draft, this.#keys.state);
    this.#hasIndexed = true;
    const written = this.#written.splice(0);
    for (let from = 0; from < written.length; from += INDEXED_AT_ONCE) {
      const keys = written.slice(from, from + INDEXED_AT_ONCE);
      for (const follower of store.followers.slice(0, KEY_FOLLOWERS.length))
        yield* follower.settle(keys, new Set());
      this.#checkDraftSize();
    }
    if (isLongRead(step)) return yield* this.#search(store, step);
    const { asSteps } = operationOf(step);
    let steps: readonly Exclude<Step, Script>[] = [step];
    try {
      if (asSteps !== null) steps = yield* asSteps(store, step);
    } catch (error) {
      return wrongTypeResult(error);
    }
    let result = OK;
    for (const one of steps) {
      const started = isPoint(one) ? this.#run(one) : this.#define(store, one as OnceWrite);
      result = isWork(started) ? yield* started : started;
    }
    return result;
  }

  /** No tick can run meanwhile, so it does in its draft what the search would otherwise wait for. */
  *#search(store: Upkeep, read: Exclude<LongRead, { type: 'feed' }>): Work<Result> {
    for (let ticks = 0; ; ticks++) {
      const result = yield* this.#scan(read);
      if (!hasReason(result, 'index-behind') || ticks === CATCH_UPS_MAX) return result;
      for (const follower of store.followers) if (follower.catchUp) yield* follower.catchUp();
      this.#checkDraftSize();
    }
  }

  *#define(store: Upkeep, write: OnceWrite): Work<Result> {
    const journal = new Journal(0, NO_JOURNAL);
    const applying = { keys: this.#keys, store, journal, isResultWanted: true, restartJournal: () => {} };
    const result = yield* runWrite(applying, write);
    yield DEFINE_STEPS;
    if (result.type === 'error') return result;
    this.#checkDraftSize();
    const earlier = this.#effects.toEntry();
    this.#sequence ??= [];
    this.#sequence.push(...(earlier === null ? [write] : [earlier, write]));
    this.#sequenceBytes += this.#effects.entryBytes + COMMAND_OVERHEAD_BYTES + bytesOfFields(write);
    this.#effects = new ScriptEffects();
    checkEntryBytes(this.#sequenceBytes);
    return result;
  }

  /** A job queue's clean-up deletes a million keys just in case. They would not fit into one entry. */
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
    // Even the only shard answers just its part of a search.
    if (usesIndexes(step) && !this.#isPart) throw new OutsideShard(LEAVES_SHARD);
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
    const { cannotPause } = operationOf(read);
    const mayPause = !(typeof cannotPause === 'boolean' ? cannotPause : cannotPause(read));
    const recordsMax = Math.min(scanRecordsMax, mayPause ? scanRecordsMax : SCANNED_WITHOUT_PAUSE_MAX);
    const walk = this.#base.walkOver({ store: this.#draft, state: this.#keys.state }, read);
    try {
      const weight = 1 + Math.floor((('match' in read && read.match?.length) || 0) / PATTERN_BYTES);
      const before = this.#records;
      while (this.#records < recordsMax) {
        this.#records += LOT_RECORDS * weight;
        for (let left = LOT_RECORDS; left > 0;) {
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
    const started = this.call({ type: 'flush-keys', bucket, keys });
    if (isWork(started)) yield* started;
    return { type: 'ok' };
  }
}

const ANY_BASE = {
  state: { nowMs: 0, wallOffsetMs: 0, nextDueMs: 0, drops: new Map(), catalogue: {} },
  draft: () => new Draft({} as Cells),
} as StateMachine;
settleLayout(() => new Workspace(ANY_BASE, { index: 0, timeMs: 0, limits: DEFAULT_SCRIPT_LIMITS }));
