/**
 * The embedded store's engine: a write-ahead log, a store and the state machine, without promises or encodings.
 *
 * A write is applied to the memtable at once and becomes durable with the next log sync (`write_ahead_log.ts`). So a read
 * may see a write that a crash would undo, but only before that write is acknowledged as durable.
 */

import { OLDEST_PEER_REVISION } from '../base/peer_revision.ts';
import '../migrate/index.ts';
import { assert } from '../base/assert.ts';
import { EnvelopeError, type Outcome, toError } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { rarely } from '../base/rare.ts';
import type { Clock } from '../io/clock.ts';
import { WAIT_MS_MAX } from '../kinds/vector_set/back_pressure.ts';
import { VectorIndexes } from '../kinds/vector_set/indexes.ts';
import { NO_JOURNAL } from '../kv/changes/journal.ts';
import { ClockAlarm } from '../kv/expiry/clock_alarm.ts';
import { CorrectedTime } from '../kv/expiry/corrected_time.ts';
import { loadState } from '../kv/expiry/sweep.ts';
import { holds } from '../kv/operations/conditions.ts';
import { peerRevisionNeeded } from '../kv/operations/operation.ts';
import { lendEncodedWrite } from '../kv/operations/write_codec.ts';
import { OWN_ROOM, ReadMemory } from '../kv/records/read_memory.ts';
import type { Reading } from '../kv/records/reading.ts';
import { decodePlaced, NEVER, type StoredValue } from '../kv/records/stored_value.ts';
import { toWallMs } from '../kv/records/wall_time.ts';
import type { Condition, Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { isTimeless } from '../kv/requests/write_batch.ts';
import { StateMachine } from '../kv/state_machine.ts';
import { EntryKind } from '../log/entry.ts';
import type { Log } from '../log/log.ts';
import { recordBytes } from '../log/record.ts';
import { closeFlushed } from '../lsm/close_flushed.ts';
import { FreeSpace } from '../lsm/free_space.ts';
import type { IteratorRange } from '../lsm/iterator_range.ts';
import type { AbandonMerge, Store } from '../lsm/store.ts';
import type { StoreIterator } from '../lsm/store_iterator.ts';
import { ClockWatch } from './clock_watch.ts';
import { type DatabaseStatistics, databaseStatistics } from './database_statistics.ts';
import type { Durability, EngineOptions } from './engine_options.ts';
import type { PinnedStoreState } from './live_copy.ts';
import type { Moment } from './moment.ts';
import { ownedWrite, releaseWrite } from './owned_write.ts';
import { openFiles, replay } from './recovery.ts';
import { isServerType, joinedString } from './server_types.ts';
import { fitToDisk, StoreReserve } from './store_reserve.ts';
import { Waiters } from './waiters.ts';
import { type Done, WriteAheadLog } from './write_ahead_log.ts';
import { WritePace } from './write_pace.ts';

/** Limit on the writes that wait for disk space. Further writes are refused. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024;

/** How often `close` looks whether the queued writes have executed. */
const CLOSE_POLL_MS = 5;

/** Reads the store and returns the write to execute, or null. It must not write to the store itself. */
export type Decide = () => Write | null;

interface Postponed {
  /** Null for a barrier, which only waits for the writes before it. */
  readonly write: Write | Decide | null;
  readonly durability: Durability;
  readonly done: Done;
}

const NOTHING_DONE: Result = { type: 'ok' };
/** An empty write that only advances the state machine's time. Unlike a `tick` write, it sweeps no expired keys. */
const TIME_ONLY: Write = { type: 'transaction', guards: [], success: [], failure: [] };
/** A `Decide` callback that writes nothing counts as this many bytes against the write limit per event-loop turn. */
const DECISION_BYTES = 64;
/** The memory assumed for a queued `Decide` callback, in addition to the bytes that its caller declares. */
const WAITING_DECISION_BYTES = 1024;
/** A draft's write keeps the time of its decision, so that a stream gets the id that was returned. */
const isDrafted = ({ type }: Write): boolean => type === 'transaction' || type === 'packed-writes';

export class Engine {
  readonly vectors: VectorIndexes;
  readonly machine: StateMachine;
  readonly waiters: Waiters;
  /** Called before each batch of entries goes to the log. It must not write. */
  onLogWrite: () => void = () => {};
  readonly #options: EngineOptions;
  readonly #log: Log;
  readonly #wal: WriteAheadLog;
  readonly #store: Store;
  #markAsked = 0;
  /** The peer revision that a reader needs for what was applied since the store was opened. */
  #markNeeded = 0;
  /** True from the call of `close` on. The log stays open until the queued writes have executed. */
  #isClosing = false;
  /** Writes that wait for memtable room, disk space or the next turn, in order. */
  readonly #postponed = new Queue<Postponed>();
  readonly #pace: WritePace;
  readonly #reserve: StoreReserve;
  /** Bytes of the writes queued since the disk became full. */
  #queuedBytes = 0;
  readonly #time: CorrectedTime;
  readonly #clockWatch: ClockWatch;
  #logWrittenBytes = 0;
  /** The fixed time that all reads of the running `Decide` callback see. Null if none is running. */
  #decidingAtMs: number | null = null;
  /** Set if the running `Decide` callback tried to write to the store, which it must not do. */
  #nestedWriteError: EnvelopeError | null = null;

  /** Fails with CorruptionError when a file is damaged or missing, and with DiskError when the disk fails. */
  static open(given: EngineOptions, done: (outcome: Outcome<Engine>) => void): void {
    const fail = (error: unknown): void => done({ ok: false, error: toError(error) });
    const options = fitToDisk(given);
    const space = new FreeSpace();
    openFiles(options, space.shared, fail, (log, store) => {
      const engine = new Engine(options, log, store, space);
      engine.#recover(() => {
        engine.#markIfNew();
        done({ ok: true, value: engine });
      }, fail);
    });
  }

  private constructor(options: EngineOptions, log: Log, store: Store, space: FreeSpace) {
    this.#options = options;
    this.#log = log;
    this.#store = store;
    const alarm = new ClockAlarm(options.logger, { directory: options.directory });
    this.#wal = new WriteAheadLog(options, log, store, {
      beforeFlush: () => {
        alarm.review(options.clock.monotonicMs(), () => this.#time.wallAheadMs);
        this.#markIfNew();
        this.onLogWrite();
      },
      onFailure: (error) => {
        this.#reserve.stop();
        this.#refusePostponed(error);
      },
    });
    // A store that was copied from a retired cluster takes writes again.
    const state = { ...loadState(store), retirement: undefined };
    this.machine = new StateMachine(store, NO_JOURNAL, 'throw', null, state);
    this.waiters = new Waiters(this.machine, options.clock, () => this.timeMs);
    const isReady = (): boolean => store.appliedIndex >= this.#wal.entries.lastIndex;
    this.vectors = new VectorIndexes({ ...options, ...options.vectors, store, isReady, onDamage: () => {} });
    this.machine.useIndexes(this.vectors);
    this.machine.readMemory = new ReadMemory({
      ...OWN_ROOM,
      later: (task) => options.clock.later(task),
    });
    this.#reserve = new StoreReserve(options, space, store, () => this.#resume());
    this.#pace = new WritePace(options.clock, store, log, this.#reserve, () => this.#resume());
    this.#time = new CorrectedTime({ ...options, applied: () => this.machine.state });
    this.#clockWatch = new ClockWatch({
      clock: options.clock,
      idleClock: options.idleClock ?? options.clock,
      state: () => this.machine.state,
      correct: () => {
        if (this.#wal.failure === null && this.outOfSpace === null) this.#correctTime(this.timeMs);
      },
      write: (write, done) => this.write(write, 'buffered', done),
    });
    log.onSpace = () => this.#resume();
    log.onRest = () => store.rest();
  }

  /** The time by which keys expire. It never goes back while the store is open. See `CorrectedTime`. */
  get timeMs(): number {
    // All reads within one `Decide` callback, such as a transaction, see the same time.
    if (this.#decidingAtMs !== null) return this.#decidingAtMs;
    return Math.floor(this.#time.nowMs());
  }

  /** A stored time by the wall clock, as of the last `timeMs`. */
  toWallMs(ms: number): number {
    return toWallMs({ wallOffsetMs: this.#time.dueOffsetMs ?? this.machine.state.wallOffsetMs }, ms);
  }

  get clock(): Clock {
    return this.#options.clock;
  }

  get store(): Store {
    return this.#store;
  }

  statistics(): DatabaseStatistics {
    const log = this.#log.statistics();
    return databaseStatistics(this.#store.statistics(), {
      logBytes: log.bytes,
      logWrittenBytes: this.#logWrittenBytes,
      logSyncs: log.syncs,
      ...this.#pace.statistics(),
      waitingWrites: this.#postponed.size,
    });
  }

  /** The error that currently blocks the log or the tables, or null. Writes wait while the store retries. */
  get outOfSpace(): Error | null {
    return this.#log.outOfSpace ?? this.#store.outOfSpace ?? this.#reserve.shortage;
  }

  /** The error that made the store refuse all writes, or null. */
  get failure(): Error | null {
    return this.#wal.failure;
  }

  /**
   * Executes writes in call order. Their bytes are copied, except a batch's, which must not change until `done`. With
   * `buffered`, `done` may be called before this returns.
   *
   * A write fails if data that it depends on is damaged, if the store is closed, or if the store has failed. A failed store
   * accepts no writes until it is reopened.
   */
  write(write: Write, durability: Durability, done: Done): void {
    if (this.#refuses(done)) return;
    if (!this.#mustWait()) this.#execute(write, durability, done);
    else if (this.#mayQueue(() => lendEncodedWrite(write, this.timeMs).length, done)) {
      this.#postponed.push({ write: ownedWrite(write), durability, done });
    }
  }

  /**
   * Calls `decide` after all earlier writes, and executes the write that it returns before any other. An error that it
   * throws becomes the outcome. If it writes nothing, `sync` still waits until everything that it could read is durable.
   * @param heldBytes The memory that `decide` retains while it is queued.
   */
  writeDecided(decide: Decide, durability: Durability, done: Done, heldBytes = 0): void {
    if (this.#refuses(done)) return;
    if (!this.#mustWait()) this.#decide(decide, durability, done);
    else if (this.#mayQueue(() => heldBytes + WAITING_DECISION_BYTES, done)) {
      this.#postponed.push({ write: decide, durability, done });
    }
  }

  /** Calls `done` once all executed writes have the durability. For a call that has read them, and writes nothing. */
  awaitLog(durability: Durability, done: Done): void {
    if (this.#wal.failure !== null || this.#wal.isClosed) done({ ok: false, error: this.#refusal() });
    else if (durability === 'sync') this.#wal.awaitSync(this.#wal.entries.lastIndex, NOTHING_DONE, done);
    else this.#wal.awaitWrite(0, NOTHING_DONE, done);
  }

  /** Looks up a store key. The bytes are valid until the next event-loop turn. @throws CorruptionError, DiskError */
  find(name: Uint8Array, snapshot: Moment | null): StoredValue | null {
    this.assertOpen();
    const place = snapshot === null ? this.#store.find(name) : snapshot.view.find(name);
    if (place === null) return null;
    const stored = decodePlaced(place);
    // Most values never expire, so avoid reading the clock.
    if (stored.expiresAtMs === NEVER) return stored;
    return stored.expiresAtMs > (snapshot?.timeMs ?? this.timeMs) ? stored : null;
  }

  /** See `joinedString`. @param snapshot The state in which the record was found. */
  joined(found: StoredValue, snapshot: Moment | null): StoredValue | null {
    return joinedString(snapshot?.view ?? this.#store, this.machine.state, found);
  }

  /** Whether the store key meets the condition now. */
  meets(name: Uint8Array, condition: Condition): boolean {
    const found = this.find(name, null);
    const isJoined = condition.type === 'value' && found !== null && isServerType(found);
    return holds(condition, isJoined ? this.joined(found, null) : found);
  }

  /** Iterates over a range of store keys, in `snapshot` or in the current state. The caller must close the iterator. */
  iterator(range: IteratorRange, snapshot: Moment | null): StoreIterator {
    this.assertOpen();
    return snapshot === null ? this.#store.iterator(range) : snapshot.view.iterator(range);
  }

  /** Pins the current state for a long read. */
  reading(): Reading {
    this.assertOpen();
    return this.machine.reading();
  }

  /** Takes a snapshot. The caller must release its `view`. */
  moment(): Moment {
    this.assertOpen();
    return { view: this.#store.takeSnapshot(), timeMs: this.timeMs };
  }

  /** Calls `done` when all queued writes have executed, or at once if none is queued. Passes an error if they are refused. */
  afterWrites(done: (error: Error | null) => void): void {
    const onDone: Done = (outcome) => done(outcome.ok ? null : outcome.error);
    if (this.#decidingAtMs !== null) done(this.#refusal());
    else if (this.#postponed.size === 0) done(null);
    else this.#postponed.push({ write: null, durability: 'buffered', done: onDone });
  }

  /** Calls `done` once all earlier writes are durable in tables. */
  flush(done: (error: Error | null) => void): void {
    this.afterWrites((refusal) => {
      if (refusal !== null) done(refusal);
      else this.#flushStore(done);
    });
  }

  #flushStore(done: (error: Error | null) => void): void {
    this.#store.flush((error) => {
      if (error === null) this.#wal.compact();
      done(error);
    });
  }

  /**
   * Advances the time before flushing, because compaction drops expired keys by the time stored in the tables. It passes the
   * queued writes, which may be waiting for the space that it frees.
   */
  #flushWithTime(done: (error: Error | null) => void): void {
    if (this.machine.nowMs > 0 && this.#store.writable && this.#wal.failure === null && !this.#wal.isClosed)
      this.#execute(TIME_ONLY, 'buffered', () => {});
    this.#flushStore(done);
  }

  /**
   * Like `flush`, but also merges all tables, dropping deleted, overwritten and expired data.
   * @returns a function that aborts the merge and passes its error to `done`. A finished flush is not undone.
   */
  compact(done: (error: Error | null) => void): (error: Error) => void {
    let abandon: AbandonMerge | null = null;
    let isOver = false;
    const end = (error: Error | null): void => {
      if (isOver) return;
      isOver = true;
      done(error);
    };
    const merge = (refusal: Error | null): void => {
      if (refusal !== null) end(refusal);
      if (isOver) return;
      abandon = this.#store.merge((error) => {
        if (error === null) this.#wal.compact();
        end(error);
      });
    };
    // Compaction expires keys by the stored time, so advance it with a tick first. Skip the tick if no time is stored yet.
    if (this.machine.nowMs === 0 || this.#wal.failure !== null || this.#wal.isClosed) this.afterWrites(merge);
    else this.write({ type: 'tick' }, 'buffered', (outcome) => merge(outcome.ok ? null : outcome.error));
    return (error) => {
      if (isOver) return;
      abandon?.();
      end(error);
    };
  }

  /** Pins the current tables and log entries for a checkpoint or backup. @throws EnvelopeError */
  hold(): PinnedStoreState {
    if (this.#wal.failure !== null || this.#isClosing) throw this.#refusal();
    return this.#wal.hold();
  }

  get directory(): string {
    return this.#options.directory;
  }

  /**
   * Executes the queued writes, syncs the log, flushes and closes the files. Writes that wait for disk space are refused.
   * Idempotent; `done` is called asynchronously.
   */
  close(done: (error: Error | null) => void): void {
    if (this.#decidingAtMs !== null) {
      this.#options.clock.later(() => this.close(done));
      return;
    }
    if (this.#isClosing) {
      this.#options.clock.later(() => done(null));
      return;
    }
    this.#isClosing = true;
    this.#clockWatch.stop();
    this.#closeAfterQueue(done);
  }

  #closeAfterQueue(done: (error: Error | null) => void): void {
    // These writes were submitted before `close`.
    while (this.#store.writable && !this.#reserve.isAwaited && this.#wal.failure === null) {
      const next = this.#postponed.shift();
      if (next === null) break;
      this.#executePostponed(next);
    }
    // A flush will make room in the memtables, whereas a full disk may stay full.
    if (this.#postponed.size > 0 && this.outOfSpace === null && this.#wal.failure === null) {
      this.#options.clock.after(CLOSE_POLL_MS, () => this.#closeAfterQueue(done));
      return;
    }
    // Reads may have found keys expired, which must not return if the clock is set back before the next start.
    if (this.#store.writable && this.#wal.failure === null && this.machine.mayMeetDue(this.timeMs))
      this.#execute(TIME_ONLY, 'buffered', () => {});
    this.#reserve.stop();
    this.#wal.stop();
    this.vectors.stop();
    this.#refusePostponed(this.#refusal());
    this.#wal.flush();
    this.#log.close((error) => {
      this.#wal.settle(error ?? this.#refusal());
      const failure = error ?? this.#wal.failure;
      if (failure !== null) this.#store.close();
      closeFlushed([this.#store], this.#options.clock, () => done(failure));
    });
  }

  /**
   * An earlier release would misread what a new kind of entry has written. It refuses a log that has such entries, and the mark
   * reaches the manifest before the flush that makes them needless.
   */
  #markIfNew(): void {
    if (Math.max(this.#markAsked, this.#store.mark) >= this.#markNeeded) return;
    this.#markAsked = this.#markNeeded;
    this.#store.saveMark(this.#markAsked, () => {});
  }

  #onApplied(write: Write): void {
    this.#markNeeded = Math.max(this.#markNeeded, OLDEST_PEER_REVISION, peerRevisionNeeded(write));
  }

  #refuses(done: Done): boolean {
    if (this.#wal.failure === null && !this.#isClosing && this.#decidingAtMs === null) return false;
    done({ ok: false, error: this.#refusal() });
    return true;
  }

  /** Whether a new write must queue: earlier ones wait, memory or disk is full, or this turn's byte limit is used up. */
  #mustWait(): boolean {
    if (this.#postponed.size === 0 && this.#pace.mayWrite) return false;
    this.#pace.onWait();
    return true;
  }

  /** Whether the write may queue. On a full disk the queue is bounded, and further writes fail through `done`. */
  #mayQueue(size: () => number, done: Done): boolean {
    const { outOfSpace } = this;
    if (outOfSpace === null) return true;
    const bytes = size();
    if (this.#queuedBytes > 0 && this.#queuedBytes + bytes > QUEUED_BYTES_MAX) {
      rarely('a write is refused because the disk is full');
      const what = `the write was refused: ${QUEUED_BYTES_MAX} bytes of others wait already for space`;
      done({ ok: false, error: new EnvelopeError('NO_SPACE', `${what}: ${outOfSpace.message}`) });
      return false;
    }
    this.#queuedBytes += bytes;
    return true;
  }

  #executePostponed({ write, durability, done }: Postponed): void {
    if (write === null) done({ ok: true, value: NOTHING_DONE });
    else if (typeof write === 'function') this.#decide(write, durability, done);
    else {
      this.#execute(write, durability, done);
      releaseWrite(write);
    }
  }

  /** Holds up a write that does not fit beside the reserve, and with it all later ones. */
  #awaitRoom(postponed: Postponed, bytes: number): void {
    this.#postponed.unshift(postponed);
    this.#reserve.awaitRoom(bytes);
    this.#pace.onWait();
  }

  #decide(decide: Decide, durability: Durability, done: Done): void {
    // Once `decide` has run, its write must be the next. So it waits beforehand, whatever it would write.
    if (this.#options.whenFull !== 'fail' && !this.#reserve.admits(null, DECISION_BYTES)) {
      this.#awaitRoom({ write: decide, durability, done }, DECISION_BYTES);
      return;
    }
    const { timeMs } = this;
    this.#correctTime(timeMs);
    this.#decidingAtMs = timeMs;
    let write: Write | null = null;
    let error: Error | null = null;
    try {
      write = decide();
    } catch (thrown) {
      error = toError(thrown);
    }
    error = this.#nestedWriteError ?? error;
    this.#nestedWriteError = null;
    this.#decidingAtMs = null;
    if (error === null && write !== null) {
      this.#execute(write, durability, done, isDrafted(write) ? timeMs : this.timeMs);
      return;
    }
    this.#pace.countBytes(DECISION_BYTES);
    if (error !== null) done({ ok: false, error });
    else this.awaitLog(durability, done);
  }

  #execute(write: Write, durability: Durability, done: Done, decidedAtMs: number | null = null): void {
    const timeMs = decidedAtMs ?? this.timeMs;
    if (decidedAtMs === null && !isTimeless(write)) this.#correctTime(timeMs);
    const index = this.#wal.entries.lastIndex + 1;
    // The buffer is only borrowed: the log copies it.
    const payload = lendEncodedWrite(write, timeMs);
    if (!this.#reserve.admits(write, payload.length)) {
      if (
        this.#options.whenFull === 'fail' ||
        (decidedAtMs !== null && !this.#reserve.lends(payload.length))
      ) {
        // A caller that retries at once must not keep the store from freeing space.
        this.#pace.countBytes(DECISION_BYTES + payload.length);
        const message = `the write was refused: ${this.#reserve.error().message}`;
        done({ ok: false, error: new EnvelopeError('NO_SPACE', message) });
        return;
      }
      if (decidedAtMs === null) {
        this.#awaitRoom({ write: ownedWrite(write), durability, done }, payload.length);
        return;
      }
    }
    this.#reserve.take(payload.length);
    this.#pace.countBytes(payload.length);
    this.#logWrittenBytes += recordBytes(payload.length);
    let result: Result | null;
    try {
      result = this.machine.applyWrite(index, { timeMs, write }, 'wanted');
    } catch (error) {
      // Roll the write back, and fill its index with a no-op.
      this.#store.abandonEntry();
      this.machine.abandonEntry();
      this.machine.applyNothing(index);
      this.#wal.append(index, EntryKind.Noop, new Uint8Array(0));
      done({ ok: false, error: toError(error) });
      return;
    }
    assert(result !== null, 'the state machine returns a requested result', { index });
    this.#onApplied(write);
    this.#wal.append(index, EntryKind.Command, payload);
    this.waiters.onApplied(write);
    if (this.#wal.failure !== null) {
      done({ ok: false, error: this.#wal.failure });
      return;
    }
    const { pressure } = this.vectors;
    const answer = pressure.isOn ? pressure.delayed([write], WAIT_MS_MAX, done) : done;
    if (durability === 'sync') this.#wal.awaitSync(index, result, answer);
    else this.#wal.awaitWrite(payload.length, result, answer);
  }

  /** Logs a jump, or a new offset if the wall clock has been set. Call it before a write that may name a point in time. */
  #correctTime(timeMs: number): void {
    const tick = this.#time.dueTick;
    if (tick === null || !this.#store.writable) return;
    const { logger, directory } = this.#options;
    const beforeMs = this.machine.state.wallOffsetMs;
    const done: Done = ({ ok }) => {
      if (ok && tick.wallOffsetMs !== undefined)
        logger.log('warn', 'clock-followed', { directory, by_ms: beforeMs - tick.wallOffsetMs });
    };
    this.#execute(tick, 'buffered', done, timeMs);
    this.#clockWatch.review();
  }

  #resume(): void {
    this.#pace.onResume();
    if (this.#postponed.size > 0) this.#wal.gather(() => this.#executeQueue());
    if (this.#postponed.size > 0) this.#pace.onWait();
    else this.#queuedBytes = 0;
  }

  #executeQueue(): void {
    while (
      this.#postponed.size > 0 &&
      this.#pace.mayWrite &&
      this.#wal.failure === null &&
      !this.#wal.isClosed
    ) {
      const next = this.#postponed.shift();
      if (next !== null) this.#executePostponed(next);
    }
  }

  #recover(done: () => void, fail: (error: unknown) => void): void {
    const parts = {
      clock: this.#options.clock,
      entries: this.#wal.entries,
      store: this.#store,
      machine: this.machine,
      onApplied: (write: Write) => this.#onApplied(write),
    };
    replay(parts, (error) => {
      if (error !== null) {
        this.vectors.stop();
        this.#store.close();
        this.#log.close(() => fail(error));
        return;
      }
      this.#store.onWritable = () => this.#resume();
      this.#store.onFailure = (failure) => this.#wal.fail(failure);
      this.#store.reclaimWith({ timeMs: () => this.timeMs, flush: (end) => this.#flushWithTime(end) });
      this.vectors.review();
      this.#reserve.measure();
      if (this.machine.nowMs > 0) this.#correctTime(this.timeMs);
      this.#clockWatch.review();
      done();
    });
  }

  #refusePostponed(error: Error): void {
    this.waiters.end(this.#refusal());
    for (let next = this.#postponed.shift(); next !== null; next = this.#postponed.shift())
      next.done({ ok: false, error });
  }

  /** @throws EnvelopeError `CLOSED` */
  assertOpen(): void {
    // A transaction that was queued before `close` still reads.
    if (this.#isClosing && this.#decidingAtMs === null) throw this.#refusal();
  }

  #refusal(): EnvelopeError {
    if (this.#decidingAtMs !== null) {
      this.#nestedWriteError ??= new EnvelopeError(
        'INVALID',
        'the function of a transaction writes through the transaction alone, not through the store or a bucket',
      );
      return this.#nestedWriteError;
    }
    if (this.#wal.failure !== null) {
      const why = this.#wal.failure.message;
      return new EnvelopeError('FAILED', `the store accepts no writes until it is opened again: ${why}`);
    }
    return new EnvelopeError('CLOSED', 'the store is closed');
  }
}
