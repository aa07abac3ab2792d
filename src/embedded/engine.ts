/**
 * The embedded store's engine: one log, one store and the state machine over the seams, without promises or encodings.
 *
 * A write is applied to the memtable at once and is durable when the log's sync that covers it has ended; all writes of a
 * turn of the event loop, and those that come while a sync is under way, share one sync (group commit). So a read may see
 * a write that a crash would still undo, but nobody has been told that it will last.
 *
 * A start applies the entries behind what tables cover. Tables may cover more than the log has made durable: then they are
 * ahead, and the log begins anew behind them.
 */

import { assert } from '../base/assert.ts';
import { EnvelopeError, type Outcome, toError } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { rarely } from '../base/rare.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { Compression } from '../io/compression.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import { VectorIndexes, type VectorTuning } from '../kinds/vector_set/indexes.ts';
import type { Reading } from '../kinds/vector_set/reading.ts';
import { ClockAlarm } from '../kv/clock_alarm.ts';
import { NO_JOURNAL } from '../kv/journal.ts';
import type { Write } from '../kv/request.ts';
import type { Result } from '../kv/result.ts';
import { StateMachine } from '../kv/state_machine.ts';
import { SteadyTime } from '../kv/steady_time.ts';
import { storedExpiry } from '../kv/stored_expiry.ts';
import { decodeStored, decodeStoredAt, NEVER, type StoredValue } from '../kv/stored_value.ts';
import { lendEncodedWrite } from '../kv/write_codec.ts';
import { EntryKind, type Index } from '../log/entry.ts';
import type { GroupLog } from '../log/group_log.ts';
import { Log } from '../log/log.ts';
import { assertJoined, assertNoLog, holdsLog } from '../log/log_presence.ts';
import { recordBytes } from '../log/record.ts';
import type { IteratorRange } from '../lsm/iterator_range.ts';
import { type AbandonMerge, type ReadSnapshot, Store, type StoreOptions } from '../lsm/store.ts';
import { readState } from '../lsm/store_files.ts';
import type { StoreIterator } from '../lsm/store_iterator.ts';
import type { HeldState } from './backup/live_copy.ts';
import { type DatabaseStatistics, databaseStatistics } from './database_statistics.ts';
import { ownedWrite } from './owned_write.ts';
import { WritePace } from './write_pace.ts';

const GROUP = 1;
const TERM = 1;
/** Buffered writes of so many bytes are synced before their time: gathering more would end in one long write to the file. */
const SYNC_BYTES = 512 * 1024;
/** Writes of so many bytes wait while there is no space; more are refused. */
const GATHERED_BYTES_MAX = 64 * 1024 * 1024;
/** Nobody but a copy reads the log of an open store. */
const LOG_CACHE_BYTES = 1024 * 1024;

export type StoreTuning = Omit<
  StoreOptions,
  'disk' | 'directory' | 'clock' | 'logger' | 'expiry' | 'compressions' | 'idleClock'
>;

export interface EngineOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  /** See `StoreOptions`. */
  readonly idleClock?: StoreOptions['idleClock'];
  readonly logger: Logger;
  readonly segmentBytes?: number;
  readonly store?: StoreTuning;
  readonly vectors?: VectorTuning;
  /** Those that tables may be compressed with. */
  readonly compressions?: readonly Compression[];
  /** A buffered write is durable this long after it was made, and the time of a sync, at the latest. */
  readonly bufferedMs: number;
}

/** `sync`: told when it survives a crash of the machine. `buffered`: told at once; a crash may lose the last of them. */
export type Durability = 'sync' | 'buffered';

type Done = (outcome: Outcome<Result>) => void;

/** Tells from what it reads what is to be written; null: nothing. It reads, and does nothing else with the store. */
export type Decide = () => Write | null;

interface Waiter {
  readonly index: Index;
  readonly result: Result;
  readonly done: Done;
}

interface Postponed {
  /** Null: nothing, `done` only waits for those before it. */
  readonly write: Write | Decide | null;
  readonly durability: Durability;
  readonly done: Done;
}

const NOTHING_DONE: Result = { type: 'ok' };
/** Moves the state machine's time on. Unlike a tick, it reads no values. */
const TIME_ONLY: Write = { type: 'transaction', guards: [], success: [], failure: [] };
/** A decision that writes nothing counts as so many bytes of its turn. */
const DECISION_BYTES = 64;
/** What a function that waits is taken to hold, beside the bytes that its caller tells. */
const WAITING_DECISION_BYTES = 1024;

export class Engine {
  readonly vectors: VectorIndexes;
  readonly #options: EngineOptions;
  readonly #log: Log;
  readonly #entries: GroupLog;
  readonly #store: Store;
  readonly #machine: StateMachine;
  /** Told when the log is durable up to their index; by index. */
  #waiters: Waiter[] = [];
  /** They wait for room in memory, or for the next turn of the event loop, in order. */
  readonly #postponed = new Queue<Postponed>();
  readonly #pace: WritePace;
  /** Of the writes that came since there has been no space. */
  #gatheredBytes = 0;
  #syncIsPlanned = false;
  /** Bytes of writes since a sync was planned last. */
  #unsyncedBytes = 0;
  #bufferedTimer: Timer | null = null;
  #compactedIndex: Index = 0;
  /** Entries behind these are still needed. */
  readonly #holds = new Set<{ readonly index: Index }>();
  readonly #time: SteadyTime;
  readonly #clockAlarm: ClockAlarm;
  #logWrittenBytes = 0;
  #failure: Error | null = null;
  #closed = false;
  /** The time that the `Decide` at work sees; null: none is at work. */
  #decidingAtMs: number | null = null;
  /** What the `Decide` at work has been told when it called for a write. */
  #writeWithin: EnvelopeError | null = null;

  /** `done` gets CorruptionError when a file is damaged or missing, DiskError when the disk fails. */
  static open(options: EngineOptions, done: (outcome: Outcome<Engine>) => void): void {
    const { disk, directory, clock, logger, segmentBytes } = options;
    const fail = (error: unknown): void => done({ ok: false, error: toError(error) });
    try {
      // Opening it would make a new one, and nobody would know.
      if (!holdsLog(disk, `${directory}/log`) && disk.exists(`${directory}/tables`)) {
        assertNoLog(`${directory}/log`, readState(disk, `${directory}/tables`).flushedIndex);
      }
    } catch (error) {
      clock.later(() => fail(error));
      return;
    }
    const tuning = { cacheBytes: LOG_CACHE_BYTES, ...(segmentBytes === undefined ? {} : { segmentBytes }) };
    Log.open({ disk, directory: `${directory}/log`, clock, logger, ...tuning }, (log) => {
      if (!log.ok) return fail(log.error);
      const place = { disk, directory: `${directory}/tables`, clock, idleClock: options.idleClock, logger };
      const { compressions = [] } = options;
      Store.open({ ...options.store, compressions, expiry: storedExpiry, ...place }, (store) => {
        if (!store.ok) {
          log.value.close(() => fail(store.error));
          return;
        }
        try {
          const engine = new Engine(options, log.value, store.value);
          engine.#recover(() => done({ ok: true, value: engine }), fail);
        } catch (error) {
          store.value.close();
          log.value.close(() => fail(error));
        }
      });
    });
  }

  private constructor(options: EngineOptions, log: Log, store: Store) {
    this.#options = options;
    this.#log = log;
    this.#entries = log.group(GROUP);
    this.#store = store;
    const { flushedIndex } = store;
    assertJoined(options.directory, flushedIndex, this.#entries.firstIndex);
    if (this.#entries.lastIndex < flushedIndex) this.#entries.reset(flushedIndex, TERM);
    this.#machine = new StateMachine(store, NO_JOURNAL);
    const isReady = (): boolean => store.appliedIndex >= this.#entries.lastIndex;
    this.vectors = new VectorIndexes({ ...options, ...options.vectors, store, isReady, onDamage: () => {} });
    this.#machine.useIndexes(this.vectors);
    this.#pace = new WritePace(options.clock, store, log, () => this.#resume());
    this.#time = new SteadyTime(options);
    this.#clockAlarm = new ClockAlarm(options.logger, { directory: options.directory });
    log.onFailure = (error) => this.#fail(error);
    log.onSpace = () => this.#resume();
    log.onRest = () => store.rest();
    this.#entries.onDurable = (index) => this.#onDurable(index);
  }

  /** Milliseconds since the Unix epoch; never goes back while the store is open. See `SteadyTime`. */
  get timeMs(): number {
    // All that a decision reads is of one time.
    if (this.#decidingAtMs !== null) return this.#decidingAtMs;
    return Math.floor(this.#time.nowMs(this.#machine.nowMs));
  }

  get store(): Store {
    return this.#store;
  }

  /** See `DatabaseStatistics`. */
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

  /** Why the log or tables cannot be written at present; null: they can. It is tried again, and writes wait. */
  get outOfSpace(): Error | null {
    return this.#log.outOfSpace ?? this.#store.outOfSpace;
  }

  /** Why writes are refused; null: they are not. */
  get failure(): Error | null {
    return this.#failure;
  }

  /**
   * Writes are carried out in the order of these calls. Their bytes are copied, but those of a batch, which must stay.
   * `done` may be called before this returns when `durability` is `buffered`. It is told the outcome of conditions, and errors: what a write depends on is damaged; the store is closed;
   * or it has failed, after which no write is accepted until it is opened again.
   */
  write(write: Write, durability: Durability, done: Done): void {
    if (this.#refuses(done)) return;
    if (!this.#mustWait()) this.#carryOut(write, durability, done);
    else if (this.#mayGather(() => lendEncodedWrite(write, this.timeMs).length, done)) {
      this.#postponed.push({ write: ownedWrite(write), durability, done });
    }
  }

  /**
   * As `write` of what `decide` returns, which is called when all writes that were called before have been carried out: no
   * other write comes between what it reads and what is written. What it throws is the outcome. When it writes nothing and
   * `durability` is `sync`, `done` comes when what it may have read is durable. `heldBytes`: what `decide` keeps in memory.
   */
  writeDecided(decide: Decide, durability: Durability, done: Done, heldBytes = 0): void {
    if (this.#refuses(done)) return;
    if (!this.#mustWait()) this.#decide(decide, durability, done);
    else if (this.#mayGather(() => heldBytes + WAITING_DECISION_BYTES, done)) {
      this.#postponed.push({ write: decide, durability, done });
    }
  }

  /**
   * What is there for a store key, in memory that is valid until control returns to the event loop; null: nothing.
   * @throws CorruptionError, DiskError when it cannot be told.
   */
  find(name: Uint8Array, snapshot: Moment | null): StoredValue | null {
    this.assertOpen();
    const place = snapshot === null ? this.#store.find(name) : snapshot.view.find(name);
    if (place === null) return null;
    const stored = decodeStoredAt(place.bytes, place.start, place.end);
    // Most values never expire: then nobody asks what time it is.
    if (stored.expiresAtMs === NEVER) return stored;
    return stored.expiresAtMs > (snapshot?.timeMs ?? this.timeMs) ? stored : null;
  }

  /** Store keys of a range, as of `snapshot`, or of now. Close it. */
  iterator(range: IteratorRange, snapshot: Moment | null): StoreIterator {
    this.assertOpen();
    return snapshot === null ? this.#store.iterator(range) : snapshot.view.iterator(range);
  }

  /** See `StateMachine.reading`. */
  reading(): Reading {
    this.assertOpen();
    return this.#machine.reading();
  }

  /** The state of now, until it is released. */
  moment(): Moment {
    this.assertOpen();
    return { view: this.#store.takeSnapshot(), timeMs: this.timeMs };
  }

  /**
   * `done` comes when the writes that were called before, and wait for room or their turn, have been carried out: at once if
   * none does. It is told why they never will be.
   */
  afterWrites(done: (error: Error | null) => void): void {
    const told: Done = (outcome) => done(outcome.ok ? null : outcome.error);
    if (this.#decidingAtMs !== null) done(this.#refusal());
    else if (this.#postponed.size === 0) done(null);
    else this.#postponed.push({ write: null, durability: 'buffered', done: told });
  }

  /** `done` comes when all that was written before is durable in tables. */
  flush(done: (error: Error | null) => void): void {
    this.afterWrites((refusal) => {
      if (refusal !== null) done(refusal);
      else this.#flushStore(done);
    });
  }

  /** Compaction drops what has expired by the time in the tables, and only an entry moves that time. */
  #flushWithTime(done: (error: Error | null) => void): void {
    if (this.#machine.nowMs > 0) this.write(TIME_ONLY, 'buffered', () => {});
    this.flush(done);
  }

  #flushStore(done: (error: Error | null) => void): void {
    this.#store.flush((error) => {
      if (error === null) this.#shortenLog();
      done(error);
    });
  }

  /**
   * As `flush`, and all tables are merged: what is deleted, superseded or expired is gone.
   * @returns gives it up, with this error for `done` if that was not called yet; what was flushed stays so.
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
        if (error === null) this.#shortenLog();
        end(error);
      });
    };
    // What has expired goes by the time that tables hold: an entry brings that up to now, if there was ever need of one.
    if (this.#machine.nowMs === 0 || this.#failure !== null || this.#closed) this.afterWrites(merge);
    else this.write({ type: 'tick' }, 'buffered', (outcome) => merge(outcome.ok ? null : outcome.error));
    return (error) => {
      if (isOver) return;
      abandon?.();
      end(error);
    };
  }

  get directory(): string {
    return this.#options.directory;
  }

  /** The state of now: its files and its part of the log stay until it is released. @throws EnvelopeError */
  hold(): HeldState {
    if (this.#failure !== null || this.#closed) throw this.#refusal();
    const { flushedIndex, tables, release } = this.#store.holdTables();
    const hold = { index: flushedIndex };
    this.#holds.add(hold);
    return {
      tablesDirectory: `${this.#options.directory}/tables`,
      tables,
      flushedIndex,
      lastIndex: this.#entries.lastIndex,
      group: GROUP,
      term: TERM,
      entry: (index) => this.#entries.entry(index),
      release: () => {
        this.#holds.delete(hold);
        release();
      },
    };
  }

  /**
   * Makes durable what was written, then closes the files. Writes that wait are carried out as far as memtables have room, and
   * refused beyond. Idempotent; `done` comes later.
   */
  close(done: (error: Error | null) => void): void {
    if (this.#decidingAtMs !== null) {
      this.#options.clock.later(() => this.close(done));
      return;
    }
    if (this.#closed) {
      this.#options.clock.later(() => done(null));
      return;
    }
    // They were called before: those that there is room for are carried out.
    while (this.#postponed.size > 0 && this.#store.writable && this.#failure === null) {
      const next = this.#postponed.shift();
      if (next !== null) this.#carryOutPostponed(next);
    }
    this.#closed = true;
    this.vectors.stop();
    this.#bufferedTimer?.cancel();
    this.#refusePostponed(this.#refusal());
    this.#flushLog();
    this.#log.close((error) => {
      this.#settle(error ?? null);
      this.#store.close();
      done(error ?? this.#failure);
    });
  }

  #refuses(done: Done): boolean {
    if (this.#failure === null && !this.#closed && this.#decidingAtMs === null) return false;
    done({ ok: false, error: this.#refusal() });
    return true;
  }

  /** For room in memory, for those before it, or for the next turn. */
  #mustWait(): boolean {
    if (this.#postponed.size === 0 && this.#pace.mayGoOn) return false;
    this.#pace.onWait();
    return true;
  }

  /** While there is no space, what waits is bounded: the write is refused, unless this is true. */
  #mayGather(size: () => number, done: Done): boolean {
    const { outOfSpace } = this;
    if (outOfSpace === null) return true;
    const bytes = size();
    if (this.#gatheredBytes > 0 && this.#gatheredBytes + bytes > GATHERED_BYTES_MAX) {
      rarely('a write is refused for want of space');
      const what = `the write was refused: ${GATHERED_BYTES_MAX} bytes of others wait already for space`;
      done({ ok: false, error: new EnvelopeError('NO_SPACE', `${what}: ${outOfSpace.message}`) });
      return false;
    }
    this.#gatheredBytes += bytes;
    return true;
  }

  #carryOutPostponed({ write, durability, done }: Postponed): void {
    if (write === null) done({ ok: true, value: NOTHING_DONE });
    else if (typeof write === 'function') this.#decide(write, durability, done);
    else this.#carryOut(write, durability, done);
  }

  #decide(decide: Decide, durability: Durability, done: Done): void {
    this.#decidingAtMs = this.timeMs;
    let write: Write | null = null;
    let error: Error | null = null;
    try {
      write = decide();
    } catch (thrown) {
      error = toError(thrown);
    }
    error = this.#writeWithin ?? error;
    this.#writeWithin = null;
    this.#decidingAtMs = null;
    if (error === null && write !== null) {
      this.#carryOut(write, durability, done);
      return;
    }
    this.#pace.countBytes(DECISION_BYTES);
    if (error !== null) done({ ok: false, error });
    else if (durability === 'sync') this.#awaitSync(this.#entries.lastIndex, NOTHING_DONE, done);
    else done({ ok: true, value: NOTHING_DONE });
  }

  /** `done` comes when the log is durable up to `index`, which is its end. */
  #awaitSync(index: Index, result: Result, done: Done): void {
    if (index <= this.#entries.durableIndex) {
      done({ ok: true, value: result });
      return;
    }
    this.#waiters.push({ index, result, done });
    this.#planSync();
  }

  #carryOut(write: Write, durability: Durability, done: Done): void {
    const index = this.#entries.lastIndex + 1;
    const { timeMs } = this;
    // The log copies it.
    const payload = lendEncodedWrite(write, timeMs);
    this.#pace.countBytes(payload.length);
    this.#logWrittenBytes += recordBytes(payload.length);
    let result: Result | null;
    try {
      result = this.#machine.applyWrite(index, { timeMs, write }, 'wanted');
    } catch (error) {
      // Nothing of it stays; the entry's place is taken all the same.
      this.#store.abandonEntry();
      this.#machine.abandonEntry();
      this.#machine.applyNothing(index);
      this.#append(index, EntryKind.Noop, new Uint8Array(0));
      done({ ok: false, error: toError(error) });
      return;
    }
    assert(result !== null, 'a wanted result is given', { index });
    this.#append(index, EntryKind.Command, payload);
    if (this.#failure !== null) {
      done({ ok: false, error: this.#failure });
      return;
    }
    if (durability === 'sync') this.#awaitSync(index, result, done);
    else {
      this.#unsyncedBytes += payload.length;
      if (this.#unsyncedBytes >= SYNC_BYTES) this.#planSync();
      this.#bufferedTimer ??= this.#options.clock.after(this.#options.bufferedMs, () => {
        this.#bufferedTimer = null;
        this.#planSync();
      });
      done({ ok: true, value: result });
    }
  }

  #append(index: Index, kind: EntryKind, payload: Uint8Array): void {
    try {
      if (this.#log.failure !== null) throw this.#log.failure;
      this.#entries.append({ index, term: TERM, kind, payload });
    } catch (error) {
      // The memtable is ahead of the log: no further write may be told to last.
      this.#fail(toError(error));
    }
  }

  /** At the end of the turn: one sync for all that it has brought. */
  #planSync(): void {
    if (this.#syncIsPlanned) return;
    this.#syncIsPlanned = true;
    this.#unsyncedBytes = 0;
    this.#options.clock.later(() => {
      this.#syncIsPlanned = false;
      if (!this.#closed) this.#flushLog();
    });
  }

  #flushLog(): void {
    if (this.#failure !== null) return;
    this.#clockAlarm.review(this.#options.clock.monotonicMs(), () =>
      this.#time.wallAheadMs(this.#machine.nowMs),
    );
    try {
      this.#log.flush();
    } catch (error) {
      this.#fail(toError(error));
    }
  }

  #onDurable(durableIndex: Index): void {
    let told = 0;
    while (told < this.#waiters.length && this.#waiters[told].index <= durableIndex) told++;
    const waiters = this.#waiters.splice(0, told);
    this.#shortenLog();
    for (const { result, done } of waiters) done({ ok: true, value: result });
  }

  /** Entries that tables cover are not needed any more. */
  #shortenLog(): void {
    if (this.#closed || this.#failure !== null) return;
    let index = Math.min(this.#store.flushedIndex, this.#entries.durableIndex);
    for (const hold of this.#holds) index = Math.min(index, hold.index);
    if (index <= this.#compactedIndex) {
      if (this.#holds.size > 0) rarely('the log keeps what a copy may still need');
      return;
    }
    this.#compactedIndex = index;
    this.#entries.compact(index);
  }

  #resume(): void {
    this.#pace.onResume();
    while (this.#postponed.size > 0 && this.#pace.mayGoOn && this.#failure === null && !this.#closed) {
      const next = this.#postponed.shift();
      if (next !== null) this.#carryOutPostponed(next);
    }
    if (this.#postponed.size > 0) this.#pace.onWait();
    else this.#gatheredBytes = 0;
  }

  /** Applies what tables do not cover, as memory allows. */
  #recover(done: () => void, fail: (error: unknown) => void): void {
    let index = this.#store.flushedIndex + 1;
    let isOver = false;
    const giveUp = (error: unknown): void => {
      if (isOver) return;
      isOver = true;
      this.vectors.stop();
      this.#store.close();
      this.#log.close(() => fail(error));
    };
    const proceed = (): void => {
      try {
        for (; !isOver && index <= this.#entries.lastIndex; index++) {
          if (!this.#store.writable) return;
          const { kind, payload } = this.#entries.entry(index);
          if (kind === EntryKind.Command) this.#machine.apply(index, payload, 'not-wanted');
          else this.#machine.applyNothing(index);
        }
      } catch (error) {
        giveUp(error);
      }
      if (isOver) return;
      this.#store.onWritable = () => this.#resume();
      this.#store.onFailure = (error) => this.#fail(error);
      this.#store.reclaimWith({ timeMs: () => this.timeMs, flush: (end) => this.#flushWithTime(end) });
      this.vectors.review();
      done();
    };
    this.#store.onWritable = proceed;
    // A memtable that cannot be flushed makes no room.
    this.#store.onFailure = giveUp;
    this.#options.clock.later(proceed);
  }

  #fail(error: Error): void {
    if (this.#failure !== null) return;
    this.#failure = error;
    this.#bufferedTimer?.cancel();
    this.#settle(error);
  }

  #settle(error: Error | null): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    const why = error ?? this.#refusal();
    for (const { index, result, done } of waiters) {
      const isDurable = index <= this.#entries.durableIndex;
      done(isDurable ? { ok: true, value: result } : { ok: false, error: why });
    }
    this.#refusePostponed(why);
  }

  #refusePostponed(error: Error): void {
    for (let next = this.#postponed.shift(); next !== null; next = this.#postponed.shift()) {
      next.done({ ok: false, error });
    }
  }

  /** @throws EnvelopeError `CLOSED` */
  assertOpen(): void {
    if (this.#closed) throw this.#refusal();
  }

  #refusal(): EnvelopeError {
    if (this.#decidingAtMs !== null) {
      this.#writeWithin ??= new EnvelopeError(
        'INVALID',
        'the function of a transaction writes through the transaction alone, not through the store or a bucket',
      );
      return this.#writeWithin;
    }
    if (this.#failure !== null) {
      const why = this.#failure.message;
      return new EnvelopeError('FAILED', `the store accepts no writes until it is opened again: ${why}`);
    }
    return new EnvelopeError('CLOSED', 'the store is closed');
  }
}

/** A state of the store, and its time. */
export interface Moment {
  readonly view: ReadSnapshot;
  readonly timeMs: number;
}

/** Null: it has expired. */
export function live(bytes: Uint8Array, timeMs: number): StoredValue | null {
  const stored = decodeStored(bytes);
  return stored.expiresAtMs === NEVER || stored.expiresAtMs > timeMs ? stored : null;
}
