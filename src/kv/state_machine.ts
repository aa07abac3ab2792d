/**
 * The state machine applies committed writes to the store, in order, and answers reads. The same entries give the same store
 * on every replica.
 *
 * Its time is the latest that an entry has carried. The time is stored only once an entry has needed it, so a store without
 * expiries and sessions pays nothing. Expired keys, dropped buckets and closed sessions disappear at once for readers. Ticks
 * delete their records later; the leader proposes a tick when `isTickDue`.
 */

import { assert } from '../base/assert.ts';
import type { CorruptionError } from '../base/errors.ts';
import { witness } from '../base/witness.ts';
import type { Index } from '../log/entry.ts';
import { adopt, type EntryToApply } from './adopt.ts';
import type { AppliedEntry } from './changes/change_record.ts';
import {
  ChangeKind,
  DEFAULT_JOURNAL_LIMITS,
  Journal,
  type JournalLimits,
  NO_JOURNAL,
} from './changes/journal.ts';
import { eventRecorderOf } from './changes/key_events.ts';
import { Recorder } from './changes/recorder.ts';
import { Stage } from './changes/stage.ts';
import { deleteKeys } from './delete_keys.ts';
import { Draft } from './drafts/draft.ts';
import { isWorthPruning } from './expiry/expiry_index.ts';
import { loadIfReadable, loadState } from './expiry/sweep.ts';
import { hasLapsedUndo } from './expiry/undo_leases.ts';
import { shardRefusal } from './operations/footprint.ts';
import type { ApplyContext, ScanContext } from './operations/operation.ts';
import {
  formOf,
  isCollectionScan,
  isPointWrite,
  operationOf,
  runPoint,
  runWrite,
} from './operations/operation.ts';
import { decodeWrite, type TimedWrite } from './operations/write_codec.ts';
import { readFeed } from './reads/feed.ts';
import { damageGuard, GuardedRead, PinnedRead, scanCollection } from './reads/stepped_reads.ts';
import { isLongString } from './records/chunked_strings.ts';
import { emptyCatalogue } from './records/collections.ts';
import { configurationKey, laneKey, lentStoreKey, reachKey } from './records/key_space.ts';
import type { KeyValueStore } from './records/key_value_store.ts';
import { hasRemains, LiveKeys, type MachineState } from './records/live_keys.ts';
import type { ReadMemory } from './records/read_memory.ts';
import type { DerivedIndexes, SteppedRead } from './records/reading.ts';
import { Reading, SteppedReading } from './records/reading.ts';
import { RecordCounts } from './records/record_counts.ts';
import type { ShardState } from './records/shard_state.ts';
import { encodeStored, encodeStoredRange, NEVER } from './records/stored_value.ts';
import { Upkeep } from './records/upkeep.ts';
import { saveTime } from './records/wall_time.ts';
import { OK } from './requests/answers.ts';
import {
  type LongRead,
  type OfKey,
  type Point,
  type PointRead,
  type Request,
  type ScriptLane,
  SYSTEM_BUCKET,
  type Write,
} from './requests/request.ts';
import type { Result } from './requests/result.ts';
import { SetInPayload } from './requests/set_in_payload.ts';
import { isTimeless } from './requests/write_batch.ts';
import { changesData, retiredResult } from './retire.ts';
import type { OnPin } from './shard/pinned_store.ts';
import { firstSlice, isWork, type ResultOrWork } from './slices.ts';
import { StateBefore } from './state_before.ts';
import { DigestedStore, type StateDigest } from './state_digest.ts';
import { answerInLane } from './transactions/lanes.ts';
import { loadSession, type SessionRecord } from './transactions/sessions.ts';

import { finish, type Work } from './work.ts';

/** `not-wanted` spares the lookups that only the answer needs. */
type Wanted = 'wanted' | 'not-wanted';

type Started = Result | null | Work<Result | null>;

function isPlainSet(entry: AppliedEntry): entry is AppliedEntry<SetInPayload> {
  return entry.write instanceof SetInPayload;
}

export class StateMachine {
  /** The store without the wrappers that writes pass through. */
  readonly #base: KeyValueStore;
  readonly #store: Upkeep;
  #indexes: DerivedIndexes | null = null;
  #state: MachineState;
  #keys: LiveKeys;
  #journal: Journal;
  readonly #recorder: Recorder;
  /** Null unless somebody reads records with values. */
  readonly #stage: Stage | null;

  readonly #journalLimits: JournalLimits;
  readonly #before = new StateBefore();
  /** The state and keys of the suspended entry. Meanwhile `#state` and `#keys` show the state before it. */
  #suspended: LiveKeys | null = null;
  /** A digest of the applied writes; null if no replica compares it. */
  readonly digest: StateDigest | null;
  /** Admits what its long reads hold, together with those of other groups. Without it each read is only bounded alone. */
  readMemory: ReadMemory | undefined;
  /** Called when a read finds damage. The read answers with an error. */
  onDamage: (error: CorruptionError) => void = () => {};
  /** Called during an entry that may have changed the system bucket. The callback must not write. */
  onSystemChange: () => void = () => {};
  /** Called during an entry that has retired the group, or after a raft snapshot of a retired one. The callback must not write. */
  onRetirement: () => void = () => {};
  /** Called during an entry for each store key that it writes. The callback must not read or write. */
  onKeyWritten: (key: Uint8Array) => void = () => {};

  /** The state machine's own records could not be read. It is unusable until `reload`. */
  readonly isUnreadable: boolean;

  /**
   * @param unreadable What to do if the state machine's own records are damaged.
   * @param digest Records the applied writes, for comparison with other replicas.
   * @param known The store's state, if the caller already has it.
   * @throws DiskError, and with `throw` also CorruptionError.
   */
  constructor(
    store: KeyValueStore,
    journalLimits: JournalLimits = DEFAULT_JOURNAL_LIMITS,
    unreadable: 'throw' | 'wait' = 'throw',
    digest: StateDigest | null = null,
    known: MachineState | null = null,
  ) {
    this.digest = digest;
    this.#base = store;
    this.#journalLimits = journalLimits;
    const state = known ?? (unreadable === 'wait' ? loadIfReadable(store) : loadState(store));
    this.isUnreadable = state === null;
    this.#state = state ?? {
      nowMs: 0,
      wallOffsetMs: 0,
      drops: new Map(),
      nextDueMs: Number.POSITIVE_INFINITY,
      catalogue: emptyCatalogue(),
      shard: null,
      retirement: undefined,
    };
    this.#store = new Upkeep(digest === null ? store : new DigestedStore(store, digest), this.#state);
    this.#journal = new Journal(store.appliedIndex, journalLimits);
    this.#stage = store instanceof Stage ? store : null;
    this.#recorder = new Recorder(this.#store, { machine: this, onKey: this.#onKey, onEvent: null });
    this.#keys = new LiveKeys(this.#recorder, this.#state);
    this.useJournal(this.#journal);
  }

  readonly #onKey = (key: Uint8Array, kind: ChangeKind): void => {
    this.#journal.add(this.#store.appliedIndex, kind, key);
    if (kind === ChangeKind.Key || kind === ChangeKind.Delete) this.onKeyWritten(key);
  };

  readonly #onEvent = (event: Uint8Array): void => {
    this.#journal.events.add(this.#store.appliedIndex, ChangeKind.Key, event);
  };

  /** Call it after a raft snapshot has replaced the store. */
  reload(): void {
    this.digest?.clear();
    this.#indexes?.reload();
    this.#store.counts = null;
    this.#state = loadState(this.#store);
    this.useJournal(new Journal(this.#store.appliedIndex, this.#journalLimits));
    this.#store.state = this.#state;
    this.onSystemChange();
    if (this.#state.retirement !== undefined) this.onRetirement();
  }

  /**
   * A state machine that continues from this one without changing it. The fork reads through to this store, so it is valid
   * only while this one applies no entry that the fork lacks.
   */
  fork(changes?: Pick<MachineState, 'nowMs' | 'wallOffsetMs' | 'shard'>, draft = this.draft()): StateMachine {
    const state = { ...this.#state, drops: new Map(this.#state.drops) };
    if (changes !== undefined) Object.assign(state, changes);
    const fork = new StateMachine(draft, NO_JOURNAL, 'throw', null, state);
    fork.#indexes = this.#indexes;
    fork.readMemory = this.readMemory;
    return fork;
  }

  /** An empty draft over the store, valid as long as a fork would be. */
  draft(): Draft {
    return Draft.fork(this.#base);
  }

  /** Without indexes, a search reads the whole collection. */
  useIndexes(indexes: DerivedIndexes): void {
    this.#indexes = indexes;
    this.#store.indexes = indexes;
  }

  get expiredKeys(): number {
    return this.#store.expiredKeys;
  }

  /** Pins the current state for a long read. @param groupMs The time up to which it measures idle times. */
  reading(groupMs = 0): Reading {
    const reading = new Reading(this.#base, this.#state, this.#indexes, this.readMemory);
    reading.keys.asOfMs = groupMs;
    return reading;
  }

  /** Executes a request on a fork of the state machine, as part of entry `index`. @throws CorruptionError, DiskError */
  attempt(index: Index, timeMs: number, request: Point): ResultOrWork {
    const keys = this.#keys;
    keys.revision = index;
    keys.touchedBytes = 0;
    this.#state.nowMs = Math.max(this.#state.nowMs, timeMs);
    return runPoint(keys, request);
  }

  /** Whether the key exists at the time of the last `attempt`. @throws CorruptionError, DiskError */
  has(bucket: string, key: Uint8Array): boolean {
    this.#keys.touchedBytes = 0;
    return this.#keys.find(bucket, key) !== null;
  }

  /** See `isLongString`. @throws CorruptionError, DiskError */
  hasLongString({ bucket, key }: OfKey): boolean {
    return isLongString(this.#keys.find(bucket, key));
  }

  /** Starts a scan at the state machine's own time. Unlike `readLong`, it throws on corruption. */
  walk(request: Exclude<LongRead, { type: 'feed' }>): SteppedRead {
    const { pinned } = request as OnPin;
    if (pinned !== undefined) return this.walkOver(pinned, request);
    const store = this.#store;
    if (request.type === 'count' || request.type === 'census') {
      store.counts ??= new RecordCounts(store);
      store.counts.isSuspended = this.#suspended !== null;
    }
    return this.walkOver({ store, state: this.#state, counts: store.counts }, request);
  }

  /** Like `walk`, for one of its drafts and the state that belongs to it. */
  walkOver(scanning: ScanContext, request: Exclude<LongRead, { type: 'feed' }>): SteppedRead {
    if (!isCollectionScan(request)) return operationOf(request).start(scanning, request);
    const reading = new Reading(scanning.store, scanning.state, this.#indexes, this.readMemory);
    return new SteppedReading(reading, scanCollection(reading, request));
  }

  /** Milliseconds since the epoch; 0 as long as no entry needed it. */
  get nowMs(): number {
    return this.#state.nowMs;
  }

  /** Whether expired or dropped keys await deletion at this time, so that the leader should propose a `tick` entry. */
  isTickDue(groupMs: number): boolean {
    return this.hasBacklog || this.#state.nextDueMs <= groupMs || hasLapsedUndo(this.#state, groupMs);
  }

  /** Whether a tick would sweep anything even without advancing the time. */
  get hasBacklog(): boolean {
    return this.hasRemains || this.#state.nextDueMs <= this.#state.nowMs;
  }

  /** Whether a drop or a split has left keys to sweep. */
  get hasRemains(): boolean {
    return hasRemains(this.#state);
  }

  get appliedIndex(): Index {
    return this.#store.appliedIndex;
  }

  get journal(): Omit<Journal, 'add' | 'onRedefined'> {
    return this.#journal;
  }

  get state(): Readonly<MachineState> {
    return this.#state;
  }

  /** Null unless the cluster was split. */
  get shard(): ShardState | null {
    return this.#state.shard;
  }

  /** The error for a request that touches keys of another shard or locked keys; otherwise null. */
  shardRefusal(request: Request): Result | null {
    const { shard } = this.#state;
    return shard === null ? null : shardRefusal(shard, request);
  }

  /** Whether a value here has ever named another key. Damage counts as yes. */
  get hasLinkedKeys(): boolean {
    return this.#guarded(() => (this.#base.has(reachKey) ? OK : null)) !== null;
  }

  /** The session, if it is open in this group. @throws CorruptionError, DiskError */
  session(id: number): SessionRecord | null {
    return loadSession(this.#keys, id);
  }

  /** What the lane answers to this attempt, or null if it is to be executed. @throws CorruptionError, DiskError */
  answerInLane({ session, lane, number }: Pick<ScriptLane, 'session' | 'lane' | 'number'>): Result | null {
    const record = this.#store.get(laneKey(session, lane));
    return record === null ? null : answerInLane(record, number);
  }

  /** Lets a new shard's feeds continue from positions in its parent, which must be at the same index. */
  inheritJournal(parent: StateMachine): void {
    this.useJournal(parent.#journal.fork(this.#journalLimits));
  }

  /** For a machine over a pinned copy of the parent's present state. @param isSame See `RecordCounts.fork`. */
  inheritCounts(parent: StateMachine, isSame: () => boolean): void {
    parent.#store.counts ??= new RecordCounts(parent.#store);
    this.#store.counts = parent.#store.counts.fork(this.#store, parent.#state, isSame);
  }

  useJournal(journal: Journal): void {
    this.#journal = journal;
    this.#recorder.readers.onEvent = journal.isKept ? this.#onEvent : null;
    this.#recorder.record = null;
    this.#keys = new LiveKeys(this.#recorder, this.#state);
  }

  /** Whether stale entries of the expiry index take much of the disk. Reads a few keys. */
  isWorthPruning(): boolean {
    return this.#guarded(() => (isWorthPruning(this.#base) ? OK : null)) === OK;
  }

  /** Whether a tick with `migrates` would convert records. */
  get hasOldForms(): boolean {
    return this.#store.followers.some((follower) => follower.hasOldForms === true);
  }

  /** See `Follower.unmergedBytes`. */
  get unmergedBytes(): number | null {
    let sum: number | null = null;
    for (const { unmergedBytes = null } of this.#store.followers)
      if (unmergedBytes !== null) sum = (sum ?? 0) + unmergedBytes;
    return sum;
  }

  /** Whether a tick would add keys to an index. */
  get isIndexing(): boolean {
    return this.#store.followers.some((follower) => follower.hasBacklog);
  }

  /**
   * @returns null if the result is not wanted.
   * @throws EnvelopeError `FORMAT` if the payload is not a write.
   * @throws CorruptionError, DiskError if the write depends on an unreadable record. This replica must then stop applying, or
   * it would diverge.
   */
  apply(index: Index, payload: Uint8Array, result: Wanted): Result | null {
    return this.applyWrite(index, decodeWrite(payload), result);
  }

  /** Like `apply`, for a caller that has the decoded write. It must equal what the entry decodes to. */
  applyWrite(index: Index, timed: EntryToApply, result: Wanted): Result | null {
    const started = this.begin(index, timed, result);
    return isWork(started) ? finish(started) : started;
  }

  /** Like `applyWrite`, but may return unfinished work. Call `suspend` and `resume` around each pause in that work. */
  begin(index: Index, timed: EntryToApply | Work<TimedWrite>, result: Wanted): Started {
    const keys = this.#keys;
    this.#before.remember(this.#state);
    this.#store.beginEntry(index);
    keys.revision = index;
    keys.asOfMs = 0;
    keys.touchedBytes = 0;
    return isWork(timed) ? this.#decodeAndStart(timed, result) : this.#start(timed, result);
  }

  *#decodeAndStart(decoding: Work<TimedWrite>, result: Wanted): Work<Result | null> {
    const started = this.#start(yield* decoding, result);
    return isWork(started) ? yield* started : started;
  }

  #start({ timeMs, write, executed, isCountedLate }: EntryToApply, result: Wanted): Started {
    const store = this.#store;
    const { retirement } = this.#state;
    const refusal =
      this.shardRefusal(write) ??
      (retirement !== undefined && changesData(this.#keys.cells, write) ? retiredResult(retirement) : null);
    if (refusal !== null) return result === 'wanted' ? refusal : null;

    const hasValues = this.#stage !== null && this.#askReader(this.#stage, timeMs, write);
    this.#moveTime(timeMs, write);
    if (hasValues) return this.#finishEntry(write, runWrite(this.#applying(result), write), result);
    if (write.type === 'set' && eventRecorderOf(this.#keys) === null) {
      const index = this.#keys.revision;
      let key: Uint8Array;
      if (write instanceof SetInPayload) {
        const { bucket, payload, keyStart, keyEnd, view } = write;
        key = lentStoreKey(bucket, payload, keyStart, keyEnd);
        store.put(
          key,
          encodeStoredRange(payload, keyEnd, payload.length, index, NEVER, view, payload.byteOffset),
        );
      } else {
        key = lentStoreKey(write.bucket, write.key, 0, write.key.length);
        store.put(key, encodeStored(write.value, index, NEVER));
      }
      this.#recorder.note(key, ChangeKind.Key);
      if (store.needsSettling) return this.#finishEntry(write, OK, result);
      return result === 'wanted' ? OK : null;
    }
    const wanted = isCountedLate ? 'not-wanted' : result;
    const started = executed ? adopt(this.#keys, executed, write) : this.#execute(write, wanted);
    if (isWork(started) || store.needsSettling) return this.#finishEntry(write, started, result);
    return this.#endEntry(write, started, result);
  }

  /** Returns whether the entry's commands get records with values. A split only moves keys. */
  #askReader(stage: Stage, timeMs: number, write: Write): boolean {
    const { reader } = stage;
    const entry = { index: this.#keys.revision, timeMs, write, state: this.#state };
    const isWanted =
      reader?.onEntry(entry) === true &&
      (isPlainSet(entry)
        ? !reader.onPlainSet(entry)
        : write.type !== 'shard-split' && write.type !== 'shard-adopt');
    this.#recorder.values = isWanted ? { stage, reader } : null;
    return isWanted;
  }

  #execute(write: Write, result: Wanted): ResultOrWork {
    if (write.type === 'delete')
      return deleteKeys(this.#keys, write, result === 'wanted' ? this.#guarded : null);
    return isPointWrite(write)
      ? runPoint(this.#keys, write)
      : formOf(write).apply(this.#applying(result), write);
  }

  *#finishEntry(write: Write, started: ResultOrWork, result: Wanted): Work<Result | null> {
    const answer = isWork(started) ? yield* started : started;
    if (this.#store.needsSettling) yield* this.#store.settle();
    return this.#endEntry(write, answer, result);
  }

  #endEntry(write: Write, answer: Result, result: Wanted): Result | null {
    if (write.type === 'set-if' && write.bucket === SYSTEM_BUCKET) this.onSystemChange();
    else if (write.type === 'retire') this.onRetirement();
    return result === 'wanted' ? answer : null;
  }

  /** Shows readers the state before the unfinished entry. The store must be suspended too. */
  suspend(): void {
    this.#suspended = this.#keys;
    this.#state = this.#before.copy();
    this.#keys = new LiveKeys(this.#keys.cells, this.#state);
    this.digest?.suspend();
  }

  resume(): void {
    assert(this.#suspended !== null, 'only a suspended entry is resumed');
    this.#keys = this.#suspended;
    this.#state = this.#keys.state;
    this.#suspended = null;
    this.digest?.resume();
  }

  /** Bytes of the values that the last entry or `readInSlices` looked up. A short request can touch long values. */
  get touchedBytes(): number {
    return this.#keys.touchedBytes;
  }

  /** Undoes the in-memory effects of a failed entry, after the store has rolled it back. Feeds must start over. */
  abandonEntry(): void {
    this.digest?.abandonEntry();
    this.#store.counts = null;
    this.#before.restore(this.#state);
    this.#keys.revision = this.#store.appliedIndex;
    this.#restartJournal();
  }

  /** The latest applied membership configuration, as opaque bytes; null if there is none. @throws CorruptionError, DiskError */
  get configuration(): Uint8Array | null {
    return this.#store.get(configurationKey)?.slice() ?? null;
  }

  applyConfiguration(index: Index, configuration: Uint8Array): void {
    this.#store.beginEntry(index);
    this.#store.put(configurationKey, configuration);
  }

  /** An entry without a command. */
  applyNothing(index: Index): void {
    this.#store.beginEntry(index);
  }

  /**
   * Answers a read. The caller has passed the read barrier, and owns the returned values.
   *
   * @param groupMs The leader's time. A stale read passes 0 and uses the state machine's time.
   * @returns `due` if the read met a key that should have expired by `groupMs`: retry after a tick.
   */
  read(request: PointRead, groupMs: number): Result | 'due' {
    return this.#readPoint(request, groupMs, finish);
  }

  /** Like `read`, but a read that exceeds one time slice restarts on a snapshot and continues in steps. */
  readInSlices(request: PointRead, groupMs: number): SteppedRead | Result | 'due' {
    const result = this.#readPoint(request, groupMs, firstSlice);
    if (result !== null) return result;
    if (this.mayMeetDue(groupMs)) return 'due';
    const reading = this.reading(groupMs);
    // WATCH answers the index of the state that it has read.
    reading.keys.revision = this.appliedIndex;
    return new GuardedRead(new PinnedRead(reading, request), this.#guarded);
  }

  /** Answers a read as an entry with that time would. Returns null if it takes more than one time slice, or meets damage. */
  readAt(request: PointRead, timeMs: number): Result | null {
    const state = this.#state;
    const { nowMs } = state;
    state.nowMs = Math.max(nowMs, timeMs);
    const result = this.#readPoint(request, 0, firstSlice);
    state.nowMs = nowMs;
    const isFailure =
      result === 'due' ||
      (result?.type === 'error' && ['corruption', 'internal', 'unavailable'].includes(result.code));
    return isFailure ? null : result;
  }

  #readPoint<T extends Result | null>(
    request: PointRead,
    groupMs: number,
    run: (work: Work<Result>) => T,
  ): T | Result | 'due' {
    const keys = this.#keys;
    witness?.onEvaluated(request, Math.max(groupMs, this.#state.nowMs));
    keys.asOfMs = groupMs;
    keys.metDue = false;
    keys.touchedBytes = 0;
    keys.sparedBytes = 0;
    const refusal = this.shardRefusal(request);
    if (refusal !== null) return refusal;
    const result = this.#guarded(() => {
      const started = runPoint(keys, request);
      return isWork(started) ? run(started) : started;
    });
    // After a read, the count only decides when its batch ends.
    keys.touchedBytes -= keys.sparedBytes;
    return keys.metDue ? 'due' : result;
  }

  /** Whether a key that is still live here may have expired by that time. */
  mayMeetDue(groupMs: number): boolean {
    return this.#state.nowMs < Math.floor(groupMs) && this.#state.nextDueMs <= groupMs;
  }

  /** Like `read`, for scans and change feeds. */
  readLong(request: LongRead, groupMs: number): SteppedRead | Result | 'due' {
    const refusal = this.shardRefusal(request);
    if (refusal !== null) return refusal;
    if (request.type !== 'shard-mark' && this.mayMeetDue(groupMs)) return 'due';
    if (request.type === 'feed') {
      this.#keys.asOfMs = 0;
      return this.#guarded(() => readFeed(this.#keys, this.#journal, this.#store.appliedIndex, request));
    }
    let read: SteppedRead | null = null;
    const failure = this.#guarded(() => {
      read = this.walk(request);
      return null;
    });
    if (failure !== null) return failure;
    assert(read !== null, 'a read that did not fail has begun');
    return new GuardedRead(read, this.#guarded);
  }

  #applying(result: Wanted): ApplyContext {
    return {
      keys: this.#keys,
      store: this.#store,
      journal: this.#journal,
      isResultWanted: result === 'wanted',
      restartJournal: this.#restartJournal,
    };
  }

  /** The journal cannot list the keys of a deleted range, so feed readers must read all keys again. */
  readonly #restartJournal = (): void => {
    const { revision } = this.#keys;
    this.useJournal(new Journal(revision, this.#journalLimits));
    this.#keys.revision = revision;
  };

  #moveTime(timeMs: number, write: Write): void {
    const state = this.#state;
    const isNeeded = state.nowMs > 0 || !isTimeless(write);
    if (!isNeeded || timeMs <= state.nowMs) return;
    state.nowMs = timeMs;
    saveTime(this.#store, this.#keys.revision, state);
  }

  readonly #guarded = damageGuard((error) => this.onDamage(error));
}
