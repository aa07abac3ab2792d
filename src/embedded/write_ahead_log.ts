/**
 * The embedded store's write-ahead log, with group commit: the writes of one event-loop turn, and those that arrive during a
 * sync, share the next sync. Entries are dropped once tables cover them.
 *
 * A buffered write is answered once the operating system has it, so only a crash of the machine can lose it.
 */

import { type Outcome, toError } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { rarely } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Timer } from '../io/clock.ts';
import type { Result } from '../kv/requests/result.ts';
import type { EntryKind, Index } from '../log/entry.ts';
import type { GroupLog } from '../log/group_log.ts';
import type { Log } from '../log/log.ts';
import { assertLogContinuesTables } from '../log/log_presence.ts';
import type { Store } from '../lsm/store.ts';
import { DEFAULTS } from '../lsm/store_options.ts';
import type { EngineOptions } from './engine_options.ts';
import type { PinnedStoreState } from './live_copy.ts';

const GROUP = 1;
const TERM = 1;
/** Buffered writes are synced early at this size, so that little is left to sync when a segment ends. */
const SYNC_BYTES = size('embedded-sync-bytes', 512 * 1024, 256);

/** The entries that no table covers may take as many bytes as this many memtables. */
const UNFLUSHED_MEMTABLES_MAX = 8;

export type Done = (outcome: Outcome<Result>) => void;

interface Waiter {
  readonly index: Index;
  readonly result: Result;
  readonly done: Done;
}

interface Hooks {
  readonly beforeFlush: () => void;
  readonly onFailure: (error: Error) => void;
}

export class WriteAheadLog {
  readonly entries: GroupLog;
  /** The write or sync error after which no write may be acknowledged. */
  failure: Error | null = null;
  isClosed = false;
  readonly #options: EngineOptions;
  readonly #log: Log;
  readonly #store: Store;
  readonly #hooks: Hooks;
  /** Writes that wait for a sync, sorted by index. */
  #waiters: Waiter[] = [];
  /** Buffered writes that the operating system does not have yet, sorted by index. */
  readonly #unwritten = new Queue<Waiter>();
  /** The entries up to this index survive the end of the process. */
  #writtenIndex: Index = 0;
  #isGathering = false;
  #syncIsPlanned = false;
  /** Bytes of buffered writes since the last sync was scheduled. */
  #unsyncedBytes = 0;
  #bufferedTimer: Timer | null = null;
  #compactedIndex: Index = 0;
  #isFlushingStore = false;
  /** One log index for each running checkpoint or backup. The entries after it must not be dropped. */
  readonly #holds = new Set<{ readonly index: Index }>();

  constructor(options: EngineOptions, log: Log, store: Store, hooks: Hooks) {
    this.#options = options;
    this.#log = log;
    this.#store = store;
    this.#hooks = hooks;
    this.entries = log.group(GROUP);
    const { flushedIndex } = store;
    assertLogContinuesTables(options.directory, flushedIndex, this.entries.firstIndex);
    // A flush can make writes durable before the log does. The log then restarts after the tables.
    if (this.entries.lastIndex < flushedIndex) this.entries.reset(flushedIndex, TERM);
    log.onFailure = (error) => this.fail(error);
    this.entries.onDurable = (index) => this.#onDurable(index);
  }

  /** Calls `done` once the operating system has all entries, usually before this returns. They are synced later. */
  awaitWrite(bytes: number, result: Result, done: Done): void {
    if (bytes > 0) this.#syncSoon(bytes);
    this.#unwritten.push({ index: this.entries.lastIndex, result, done });
    if (!this.#isGathering) this.#write();
  }

  /** Runs `task`, whose buffered writes share one system call at its end. */
  gather(task: () => void): void {
    this.#isGathering = true;
    try {
      task();
    } finally {
      this.#isGathering = false;
      this.#write();
    }
  }

  #write(): void {
    if (this.#unwritten.size === 0 || this.failure !== null) return;
    if (!this.isClosed) {
      if (this.#log.failure === null && this.#log.writeAhead()) this.#writtenIndex = this.entries.lastIndex;
      else if (this.#log.failure === null) this.#planSync();
      else this.fail(this.#log.failure);
    }
    const index = Math.max(this.#writtenIndex, this.entries.durableIndex);
    for (
      let next = this.#unwritten.first;
      next !== null && next.index <= index;
      next = this.#unwritten.first
    ) {
      this.#unwritten.shift();
      next.done({ ok: true, value: next.result });
    }
  }

  /** Schedules the sync of a buffered write: after `bufferedMs`, or in this turn if many bytes are unsynced. */
  #syncSoon(bytes: number): void {
    this.#unsyncedBytes += bytes;
    if (this.#unsyncedBytes >= SYNC_BYTES.value) this.#planSync();
    this.#bufferedTimer ??= this.#options.clock.after(this.#options.bufferedMs, () => {
      this.#bufferedTimer = null;
      this.#planSync();
    });
  }

  /** Cancels the scheduled syncs and compactions, before the log is closed. */
  stop(): void {
    this.isClosed = true;
    this.#bufferedTimer?.cancel();
  }

  /** Answers all waiting writes: with their result if they are durable, otherwise with `error`. */
  settle(error: Error): void {
    const waiters = this.#waiters.splice(0);
    for (let next = this.#unwritten.shift(); next !== null; next = this.#unwritten.shift())
      waiters.push(next);
    for (const { index, result, done } of waiters)
      done(index <= this.entries.durableIndex ? { ok: true, value: result } : { ok: false, error });
  }

  /** Pins the current tables and log entries for a copy, until `release`. */
  hold(): PinnedStoreState {
    const { flushedIndex, tables, release } = this.#store.holdTables();
    const hold = { index: flushedIndex };
    this.#holds.add(hold);
    return {
      tablesDirectory: `${this.#options.directory}/tables`,
      tables,
      mark: this.#store.mark,
      flushedIndex,
      lastIndex: this.entries.lastIndex,
      group: GROUP,
      term: TERM,
      entry: (index) => this.entries.entry(index),
      release: () => {
        this.#holds.delete(hold);
        release();
      },
    };
  }

  append(index: Index, kind: EntryKind, payload: Uint8Array): void {
    try {
      if (this.#log.failure !== null) throw this.#log.failure;
      this.entries.append({ index, term: TERM, kind, payload });
    } catch (error) {
      // The memtable is now ahead of the log, so no later write may be acknowledged.
      this.fail(toError(error));
    }
  }

  /** Calls `done` once the log is durable up to `index`, which must be its last index. */
  awaitSync(index: Index, result: Result, done: Done): void {
    if (index <= this.entries.durableIndex) {
      done({ ok: true, value: result });
      return;
    }
    this.#waiters.push({ index, result, done });
    this.#planSync();
  }

  flush(): void {
    if (this.failure !== null) return;
    this.#hooks.beforeFlush();
    try {
      this.#log.flush();
    } catch (error) {
      this.fail(toError(error));
    }
  }

  /** Drops the entries that tables cover and no copy needs. */
  compact(): void {
    if (this.isClosed || this.failure !== null) return;
    let index = Math.min(this.#store.flushedIndex, this.entries.durableIndex);
    for (const hold of this.#holds) index = Math.min(index, hold.index);
    if (index <= this.#compactedIndex) {
      if (this.#holds.size > 0) rarely('a running copy pins log entries');
      return;
    }
    this.#compactedIndex = index;
    this.entries.compact(index);
  }

  /** Records a fatal error and fails all waiting writes. */
  fail(error: Error): void {
    if (this.failure !== null) return;
    this.failure = error;
    this.#bufferedTimer?.cancel();
    this.settle(error);
    this.#hooks.onFailure(error);
  }

  /** Schedules one sync at the end of the turn, for all its writes. */
  #planSync(): void {
    if (this.#syncIsPlanned) return;
    this.#syncIsPlanned = true;
    this.#unsyncedBytes = 0;
    this.#options.clock.later(() => {
      this.#syncIsPlanned = false;
      if (!this.isClosed) this.flush();
    });
  }

  #onDurable(durableIndex: Index): void {
    let count = 0;
    while (count < this.#waiters.length && this.#waiters[count].index <= durableIndex) count++;
    const waiters = this.#waiters.splice(0, count);
    this.compact();
    this.#flushIfLong();
    for (const { result, done } of waiters) done({ ok: true, value: result });
    this.#write();
  }

  /** Large writes may leave little in the memtable, as when they change a resident record. */
  #flushIfLong(): void {
    const bytesMax = UNFLUSHED_MEMTABLES_MAX * (this.#options.store?.memtableBytes ?? DEFAULTS.memtableBytes);
    if (this.#isFlushingStore || this.isClosed || this.entries.storedBytes <= bytesMax) return;
    if (this.entries.indexWithin(bytesMax) <= this.#store.flushedIndex + 1) return;
    this.#isFlushingStore = true;
    // The store reports a failed flush itself.
    this.#store.flush(() => {
      this.#isFlushingStore = false;
      this.compact();
    });
  }
}
