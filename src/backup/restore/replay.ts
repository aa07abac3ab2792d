/**
 * Applies a cluster's log to the tables of its groups, as its replicas did, splits included. The tables and the entries may come
 * from a history (`restore_moment.ts`) or straight from the cluster (`fetch_backup.ts`).
 */

import { EnvelopeError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { linkOrCopy } from '../../directory/file_copy.ts';
import { SHARDS_FILE, shardDirectory } from '../../directory/paths.ts';
import { encodeShardsFile } from '../../directory/shards_file.ts';
import { writeFile } from '../../directory/write_file.ts';
import type { Clock } from '../../io/clock.ts';
import type { Compression } from '../../io/compression.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import { NO_JOURNAL } from '../../kv/journal.ts';
import { decodeToApply } from '../../kv/operations/write_codec.ts';
import type { Write } from '../../kv/requests/request.ts';
import { finishOf } from '../../kv/shard/intents.ts';
import { groupOfShard, shardOfGroup } from '../../kv/shard/shard_group.ts';
import { isWork } from '../../kv/slices.ts';
import { StateMachine } from '../../kv/state_machine.ts';
import { finish } from '../../kv/work.ts';
import { type Entry, EntryKind, type GroupId, type Index } from '../../log/entry.ts';
import { ResidentBudget } from '../../lsm/resident_budget.ts';
import { Store } from '../../lsm/store.ts';
import { readState, tablePath } from '../../lsm/store_files.ts';
import { DEFAULTS } from '../../lsm/store_options.ts';
import { GROUP, writeManifest } from '../../tools/inspect/new_store.ts';
import { type EntryRun, unpackEntries } from '../../wire/backup/history_transfer.ts';
import { titleOf } from '../cluster/log_reader.ts';
import { portableSettings, SETTINGS_KEY } from './restored_shards.ts';
import { type GroupTables, writeStore } from './store_writing.ts';

import '../../migrate/index.ts';

/** The groups share this much for their memtables. */
const MEMTABLES_BYTES = 128 * 1024 * 1024;
const ENTRIES_PER_STEP = 1024;

export interface ReplayOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly compressions: readonly Compression[];
  /** Has the groups' tables. */
  readonly directory: string;
  /** How many groups there will be. */
  readonly groups: number;
  readonly memtableBytes?: number | undefined;
}

export interface ReplayedGroup {
  readonly store: Store;
  readonly machine: StateMachine;
}

export class Replay {
  readonly groups = new Map<GroupId, ReplayedGroup>();
  readonly #options: ReplayOptions;
  readonly #residents = new ResidentBudget(DEFAULTS.residentBytes);
  #failure: Error | null = null;
  /** Ends the wait for a flush. */
  #onFailure: (error: Error) => void = () => {};

  constructor(options: ReplayOptions) {
    this.#options = options;
  }

  /** @param base The first group, then the shards. */
  *open(base: readonly GroupTables[]): Steps<void> {
    const { disk, directory } = this.#options;
    for (const { shard } of base) disk.makeDirectory(`${shardDirectory(directory, shard)}/tables`);
    yield* writeStore(this.#options, directory, base);
    for (const { shard } of base) yield* this.#open(shard === null ? GROUP : groupOfShard(shard));
  }

  *#open(group: GroupId): Steps<void> {
    const { disk, clock, compressions, groups } = this.#options;
    const memtableBytes =
      this.#options.memtableBytes ?? Math.min(DEFAULTS.memtableBytes, Math.ceil(MEMTABLES_BYTES / groups));
    const options = { disk, clock, compressions, memtableBytes, residents: this.#residents };
    const quiet = { logger: silentLogger, scrubBytesPerSecond: 0, reclaimAfterMs: 0 };
    const store = yield* resultOf<Store>(
      (done) => Store.open({ ...options, ...quiet, directory: this.#tablesOf(group) }, done),
      (opened) => opened.close(),
    );
    store.onFailure = (error) => {
      this.#failure ??= error;
      this.#onFailure(error);
    };
    try {
      this.groups.set(group, { store, machine: new StateMachine(store, NO_JOURNAL) });
    } catch (error) {
      store.close();
      throw error;
    }
  }

  /** Skips the entries that the tables cover. @param address Names the log object in an error. */
  *apply({ group, firstIndex, entries }: EntryRun, address: string): Steps<void> {
    const found = this.groups.get(group);
    if (found === undefined || firstIndex > found.store.appliedIndex + 1)
      throw new EnvelopeError('DAMAGED_OBJECT', `${address} does not continue the log of ${titleOf(group)}`);
    const { store, machine } = found;
    for (const entry of unpackEntries(entries, firstIndex)) {
      if (entry.index <= store.appliedIndex) continue;
      if (!store.writable) yield* this.#flush(store);
      else if (entry.index % ENTRIES_PER_STEP === 0) yield null;
      const { index, kind, payload } = entry;
      if (kind === EntryKind.Command) {
        const timed = decodeToApply(payload);
        if (
          !isWork(timed) &&
          timed.write.type === 'shard-split' &&
          machine.shardRefusal(timed.write) === null
        )
          yield* this.#fork(group, store, entry, timed.write.at);
        const started = machine.begin(index, timed, 'not-wanted');
        if (isWork(started)) finish(started);
      } else if (kind === EntryKind.Configuration) machine.applyConfiguration(index, payload);
      else machine.applyNothing(index);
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
      const writes: Write[] = [...decisions.keys()].map((txn) => ({ type: 'txn-forget', txn }));
      for (const [txn, { home }] of intents)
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
    for (const { store } of this.groups.values()) store.close();
    this.groups.clear();
  }

  /** The child starts from the parent's tables, unless the base has it already. */
  *#fork(parent: GroupId, store: Store, split: Entry, at: number): Steps<void> {
    const { disk, directory } = this.#options;
    const child = groupOfShard(at);
    if (this.groups.has(child)) return;
    sometimes('a restore replays a split');
    yield* this.#flush(store);
    const { release, ...held } = store.holdTables();
    try {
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
  }

  /** A store waits for free space for ever, but a restore must say that there is none. */
  *#flush(store: Store): Steps<void> {
    const { clock } = this.#options;
    if (this.#failure !== null) throw this.#failure;
    yield (done) => {
      const end = (error: Error | null): void => {
        if (this.#onFailure !== end) return;
        this.#onFailure = () => {};
        timer.cancel();
        done(error);
      };
      const watch = (): void => {
        if (store.outOfSpace !== null) end(store.outOfSpace);
        else timer = clock.after(DEFAULTS.outOfSpaceRetryMs, watch);
      };
      let timer = clock.after(DEFAULTS.outOfSpaceRetryMs, watch);
      this.#onFailure = end;
      store.flush((error) => clock.later(() => end(error)));
    };
  }

  #tablesOf(group: GroupId): string {
    return `${shardDirectory(this.#options.directory, shardOfGroup(group))}/tables`;
  }
}
