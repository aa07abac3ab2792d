/**
 * Applies a cluster's log to the tables of its groups, as its replicas did, splits included. The tables and the entries may come
 * from a history (`restore_moment.ts`), straight from the cluster (`fetch_backup.ts`), or from either without end (`follower`).
 */

import { assert } from '../../base/assert.ts';
import { EnvelopeError, toError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { linkOrCopy } from '../../directory/file_copy.ts';
import { removeTree, SHARDS_FILE, shardDirectory } from '../../directory/paths.ts';
import { encodeShardsFile } from '../../directory/shards_file.ts';
import { writeFile } from '../../directory/write_file.ts';
import type { Clock } from '../../io/clock.ts';
import type { Compression } from '../../io/compression.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import { resultOf, type Steps, type Wait } from '../../io/steps.ts';
import type { CommandReader } from '../../kv/changes/change_record.ts';
import { type JournalLimits, NO_JOURNAL } from '../../kv/changes/journal.ts';
import { Stage } from '../../kv/changes/stage.ts';
import { decodeToApply } from '../../kv/operations/write_codec.ts';
import type { Write } from '../../kv/requests/request.ts';
import { finishOf } from '../../kv/shard/intents.ts';
import { groupOfShard, shardOfGroup } from '../../kv/shard/shard_group.ts';
import { isWork, SLICE_COST, Slices } from '../../kv/slices.ts';
import { StateMachine } from '../../kv/state_machine.ts';
import { cancel, type Work } from '../../kv/work.ts';
import { type Entry, EntryKind, type GroupId, type Index } from '../../log/entry.ts';
import { ResidentBudget } from '../../lsm/resident_budget.ts';
import { type HeldTables, Store, type StoreOptions } from '../../lsm/store.ts';
import { readState, tablePath } from '../../lsm/store_files.ts';
import { DEFAULTS } from '../../lsm/store_options.ts';
import { GROUP, writeManifest } from '../../tools/inspect/new_store.ts';
import type { EntryRun } from '../../wire/backup/history_transfer.ts';
import { titleOf } from '../cluster/log_reader.ts';
import { EntriesAhead } from './entries_ahead.ts';
import { portableSettings, SETTINGS_KEY } from './restored_shards.ts';
import { type GroupTables, writeStore } from './store_writing.ts';

import '../../migrate/index.ts';

/** The groups share this much for their memtables. A lone group catches up a fifth faster with the most than with a node's size. */
const MEMTABLE_BYTES = { ofAll: 128 * 1024 * 1024, most: 64 * 1024 * 1024 };
const ENTRIES_PER_STEP = 1024;
const BYTES_PER_STEP = 1024 * 1024;

/** Reads the records of the commands. */
export interface ReplayWatcher {
  readerOf(group: GroupId, store: Store): CommandReader;
  /** Called after each entry, and between the slices of a long one, which is suspended. The replay waits for the steps, if any. */
  onPause(): Steps<void> | null;
}

export interface ReplayOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly compressions: readonly Compression[];
  /** Has the groups' tables. */
  readonly directory: string;
  /** How many groups there will be. */
  readonly groups: number;
  readonly memtableBytes?: number | undefined;
  /** Without `memtableBytes`: what the groups share. A store may have two memtables. */
  readonly memtablesBytes?: number;
  /** Further options of the stores. By default they neither scrub nor reclaim, which suits a short life. */
  readonly tuning?: Partial<Omit<StoreOptions, 'disk' | 'clock' | 'directory'>> | undefined;
  /** By default the state machines keep no journal. */
  readonly journalLimits?: JournalLimits | undefined;
  readonly watcher?: ReplayWatcher | undefined;
}

export interface ReplayedGroup {
  readonly store: Store;
  readonly machine: StateMachine;
}

export class Replay {
  readonly groups = new Map<GroupId, ReplayedGroup>();
  readonly #options: ReplayOptions;
  readonly #residents = new ResidentBudget(DEFAULTS.residentBytes);
  /** A store has failed, or an entry was left half applied. */
  #failure: Error | null = null;
  #isClosed = false;
  /** Since the event loop has last run. */
  #stepBytes = 0;
  /** Each ends a wait for a store. */
  readonly #waits = new Set<(error: Error) => void>();

  constructor(options: ReplayOptions) {
    this.#options = options;
  }

  get directory(): string {
    return this.#options.directory;
  }

  /** Why it can apply nothing more, or null. */
  get failure(): Error | null {
    return this.#failure;
  }

  /** @param base The first group, then the shards. */
  *open(base: readonly GroupTables[]): Steps<void> {
    const { disk, directory } = this.#options;
    for (const { shard } of base) disk.makeDirectory(`${shardDirectory(directory, shard)}/tables`);
    yield* writeStore(this.#options, directory, base);
    for (const { shard } of base) yield* this.#open(shard === null ? GROUP : groupOfShard(shard));
  }

  *#open(group: GroupId): Steps<void> {
    const { disk, clock, compressions, groups, tuning, watcher, journalLimits = NO_JOURNAL } = this.#options;
    const shareOf = (whole: number): number => Math.ceil(whole / Math.max(groups, this.groups.size + 1));
    const memtableBytes =
      this.#options.memtableBytes ??
      Math.min(MEMTABLE_BYTES.most, shareOf(this.#options.memtablesBytes ?? MEMTABLE_BYTES.ofAll));
    const options = { disk, clock, compressions, memtableBytes, residents: this.#residents };
    const scrubBytesPerSecond = shareOf(tuning?.scrubBytesPerSecond ?? 0);
    const tuned = { logger: silentLogger, reclaimAfterMs: 0, ...tuning, scrubBytesPerSecond };
    const store = yield* resultOf<Store>(
      (done) => Store.open({ ...options, ...tuned, directory: this.#tablesOf(group) }, done),
      (opened) => opened.close(),
    );
    store.onFailure = (error) => this.#fail(error);
    try {
      if (this.#isClosed) throw new EnvelopeError('CLOSED', 'the replay is closed');
      const machine = new StateMachine(
        watcher ? new Stage(store, watcher.readerOf(group, store)) : store,
        journalLimits,
      );
      this.groups.set(group, { store, machine });
    } catch (error) {
      store.close();
      throw error;
    }
  }

  /**
   * Skips the entries that the tables cover, so it can be repeated after a full disk.
   * @param address Names the log object in an error.
   */
  *apply({ group, firstIndex, entries }: EntryRun, address: string): Steps<void> {
    if (this.#failure !== null) throw this.#failure;
    const found = this.groups.get(group);
    if (found === undefined || firstIndex > found.store.appliedIndex + 1)
      throw new EnvelopeError('DAMAGED_OBJECT', `${address} does not continue the log of ${titleOf(group)}`);
    const { store, machine } = found;
    const { watcher } = this.#options;
    const ahead = new EntriesAhead({ firstIndex, entries }, store);
    for (let entry = ahead.next(); entry !== null; entry = ahead.next()) {
      if (!store.writable) yield* this.#awaitWritable(store);
      else if (entry.index % ENTRIES_PER_STEP === 0 || this.#stepBytes >= BYTES_PER_STEP) {
        this.#stepBytes = 0;
        yield null;
      }
      if (this.#failure !== null) throw this.#failure;
      const { index, kind, payload } = entry;
      if (kind === EntryKind.Command) {
        const timed = ahead.decoded ?? decodeToApply(payload);
        if (
          !isWork(timed) &&
          timed.write.type === 'shard-split' &&
          machine.shardRefusal(timed.write) === null
        )
          yield* this.#fork(group, found, entry, timed.write.at);
        try {
          const started = machine.begin(index, timed, 'not-wanted');
          if (isWork(started)) yield* this.#finishEntry(found, started);
          this.#stepBytes += payload.length + machine.touchedBytes;
          const watching = watcher?.onPause();
          if (watching) yield* watching;
        } catch (error) {
          this.#fail(toError(error));
          throw error;
        }
      } else if (kind === EntryKind.Configuration) machine.applyConfiguration(index, payload);
      else machine.applyNothing(index);
    }
  }

  /**
   * Flushes all that has been applied, and gives `use` the tables of exactly that state. Later entries may be applied as soon as
   * the steps have begun.
   */
  *withFlushedTables<T>(use: (groups: readonly GroupTables[]) => Steps<T>): Steps<T> {
    const held = new Map<Store, HeldTables>();
    let isOver = false;
    const groups = [...this.groups].sort(([a], [b]) => a - b);
    const flushes = groups.map(([group, { store }]) => {
      const flush = { group, store, index: store.appliedIndex, onEnd: (): void => {} };
      // The store's next flush has later entries, so the tables are held at once. A failure ends the waits by itself.
      store.flush((error) => {
        if (error !== null || isOver || this.#failure !== null) return;
        held.set(store, store.holdTables());
        flush.onEnd();
      });
      return flush;
    });
    try {
      const all: GroupTables[] = [];
      for (const flush of flushes) {
        const { group, store, index } = flush;
        if (!held.has(store))
          yield* this.#waitFor(store, (end) => {
            flush.onEnd = () => end(null);
          });
        const found = held.get(store);
        assert(found?.flushedIndex === index, 'the tables cover exactly the applied entries', {
          group,
          index,
        });
        all.push({ shard: shardOfGroup(group), index, tables: found.tables });
      }
      if (this.#failure !== null) throw this.#failure;
      return yield* use(all);
    } finally {
      isOver = true;
      for (const { release } of held.values()) release();
    }
  }

  /** Checks that each group is at the cut. */
  assertAt(positions: readonly { readonly group: GroupId; readonly index: Index }[], address: string): void {
    const off = positions.find(({ group, index }) => this.groups.get(group)?.store.appliedIndex !== index);
    if (off === undefined && positions.length === this.groups.size) return;
    throw new EnvelopeError('DAMAGED_OBJECT', `the base and the log do not lead to the moment of ${address}`);
  }

  /** Commits each open transaction whose home has decided so, and aborts the others, as the cluster would after a power cut. */
  endTransactions(): void {
    const shards = [...this.groups].flatMap(([group, { machine }]) => {
      const [shard, state] = [shardOfGroup(group), machine.shard];
      return shard === null || state === null ? [] : { shard, machine, ...state };
    });
    const decisionsOf = new Map(shards.map(({ shard, decisions }) => [shard, decisions]));
    for (const { shard, machine, intents, decisions } of shards) {
      // Sorted, because the order of the maps depends on which of their entries the tables had.
      const writes: Write[] = [...decisions.keys()].sort().map((txn) => ({ type: 'txn-forget', txn }));
      for (const [txn, { home }] of [...intents].sort(([, a], [, b]) => a.revision - b.revision))
        writes.push(finishOf(txn, decisionsOf.get(home)?.get(txn), shard));
      if (intents.size > 0) sometimes('a restore ends an open transaction');
      for (const write of writes)
        machine.applyWrite(machine.appliedIndex + 1, { timeMs: 0, write }, 'not-wanted');
    }
  }

  /**
   * Flushes and closes the stores, which leaves a backup that only lacks its list of files.
   * @param id Differs between any two moments.
   */
  *finish(id: string, mark: number): Steps<void> {
    const { disk, directory } = this.#options;
    const settings = portableSettings(this.groups.get(GROUP)?.store.get(SETTINGS_KEY) ?? null);
    const all: GroupTables[] = [];
    for (const [group, { store }] of [...this.groups].sort(([a], [b]) => a - b)) {
      yield* this.#flush(store);
      store.close();
      this.groups.delete(group);
      const { flushedIndex: index, tables } = readState(disk, this.#tablesOf(group));
      all.push({ shard: shardOfGroup(group), index, tables, mark });
    }
    yield* writeStore(this.#options, directory, all);
    if (all.length > 1)
      yield* writeFile(disk, `${directory}/${SHARDS_FILE}`, encodeShardsFile({ id, settings }));
  }

  close(): void {
    this.#isClosed = true;
    this.#fail(this.#failure ?? new EnvelopeError('CLOSED', 'the replay is closed'));
    for (const { store } of this.groups.values()) store.close();
    this.groups.clear();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    for (const end of this.#waits) end(error);
  }

  /** Runs a long entry in slices. */
  *#finishEntry({ store, machine }: ReplayedGroup, work: Work<unknown>): Steps<void> {
    const slices = new Slices(work);
    try {
      while (slices.next() === 'unfinished') {
        machine.suspend();
        store.suspendEntry(() => {});
        yield* this.#options.watcher?.onPause() ?? [null];
        if (this.#failure !== null) throw this.#failure;
        store.resumeEntry();
        machine.resume();
      }
      this.#stepBytes += (slices.cost / SLICE_COST) * BYTES_PER_STEP;
    } finally {
      cancel(work);
    }
  }

  /** The child starts from the parent's tables, unless the base has it already. */
  *#fork(parent: GroupId, { store, machine }: ReplayedGroup, split: Entry, at: number): Steps<void> {
    const { disk, directory } = this.#options;
    const child = groupOfShard(at);
    if (this.groups.has(child)) return;
    sometimes('a restore replays a split');
    yield* this.#flush(store);
    const { release, ...held } = store.holdTables();
    try {
      // A full disk may have ended an earlier attempt.
      if (disk.exists(this.#tablesOf(child))) removeTree(disk, this.#tablesOf(child));
      disk.makeDirectory(this.#tablesOf(child));
      for (const { number } of held.tables)
        yield* linkOrCopy(
          disk,
          tablePath(this.#tablesOf(parent), number),
          tablePath(this.#tablesOf(child), number),
        );
      yield* writeManifest(disk, shardDirectory(directory, at), { ...held, flushedIndex: split.index - 1 });
    } finally {
      release();
    }
    yield* this.#open(child);
    this.groups.get(child)?.machine.inheritJournal(machine);
  }

  #flush(store: Store): Steps<void> {
    return this.#waitFor(store, (end) => store.flush(end));
  }

  #awaitWritable(store: Store): Steps<void> {
    return this.#waitFor(store, (end) => {
      store.onWritable = () => end(null);
    });
  }

  /** A store waits for free space for ever, but a restore must say that there is none. */
  *#waitFor(store: Store, start: Wait): Steps<void> {
    const { clock } = this.#options;
    if (this.#failure !== null) throw this.#failure;
    yield (done) => {
      const end = (error: Error | null): void => {
        if (!this.#waits.delete(end)) return;
        timer.cancel();
        done(error);
      };
      const watch = (): void => {
        if (store.outOfSpace !== null) end(store.outOfSpace);
        else timer = clock.after(DEFAULTS.outOfSpaceRetryMs, watch);
      };
      let timer = clock.after(DEFAULTS.outOfSpaceRetryMs, watch);
      this.#waits.add(end);
      start((error) => clock.later(() => end(error)));
    };
  }

  #tablesOf(group: GroupId): string {
    return `${shardDirectory(this.#options.directory, shardOfGroup(group))}/tables`;
  }
}
