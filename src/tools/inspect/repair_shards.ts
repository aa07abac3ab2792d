/**
 * Turns the groups of a node with shards into a standalone server.
 *
 * Damage, and replicas that lag or lie on other nodes, can leave groups that contradict each other. A server would then wait
 * for a shard that does not exist, or serve a slot twice. So the entries are applied here, and the result is put in order:
 *
 * 1. Each replica is salvaged and replayed, and gets slots that end where the next shard's begin. Slots that no replica has
 *    become an empty shard.
 * 2. Each open intent is committed if its home has the decision, and otherwise aborted. The decisions are forgotten.
 * 3. All shards get the same search indexes.
 * 4. The first group gives up its keys, and continues after every index that a shard knows as a session.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { SLOTS } from '../../codec/slots.ts';
import { writeLog } from '../../directory/log_writing.ts';
import { shardDirectory, shardsWithDirectory } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import {
  changesOfIndexes,
  commonIndexes,
  type DefinedIndex,
  definedIndexes,
  titleOf,
} from '../../kinds/search/repair.ts';
import { NO_JOURNAL } from '../../kv/changes/journal.ts';
import { loadState } from '../../kv/expiry/sweep.ts';
import { decodeWrite } from '../../kv/operations/write_codec.ts';
import { keysIn } from '../../kv/records/collections.ts';
import { configurationKey, sessionOfKey, sessionRange, userRange } from '../../kv/records/key_space.ts';
import { loadShardState, type ShardState, saveShardRecord } from '../../kv/records/shard_state.ts';
import type { Write } from '../../kv/requests/request.ts';
import { finishOf } from '../../kv/shard/intents.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import { StateMachine } from '../../kv/state_machine.ts';
import { EntryKind, type GroupId, type Index, NEW_STORE_TERM } from '../../log/entry.ts';
import { Store } from '../../lsm/store.ts';
import { encodeConfiguration, foundingConfiguration } from '../../raft/configuration.ts';
import { readVotes } from '../../replica/hard_state_file.ts';
import { ANY_KEY, type Loss } from './loss.ts';
import { GROUP, STANDALONE, writeVotes } from './new_store.ts';
import { readWhole } from './read_around.ts';
import { type GroupSalvageOptions, type SalvagedGroup, salvageGroup } from './salvage_group.ts';

export interface ShardRepairOptions extends GroupSalvageOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly partial: string;
}

export interface ShardRepair {
  readonly groups: Pick<SalvagedGroup, 'tablesRead' | 'recordsKept' | 'flushedIndex' | 'lastIndex'>[];
  readonly losses: Loss[];
  readonly notes: string[];
}

const MEMBERS = encodeConfiguration(foundingConfiguration([STANDALONE]));
/** A replica that has missed a transaction's lock has no trace of it, so no repair can name that transaction. */
const MAY_BE_HALF_APPLIED =
  'if this node was one of several, its shards may have lagged by different amounts: one of the last transactions over shards may be half applied';
const BLANK: ShardState = {
  first: 0,
  end: SLOTS,
  rootIndex: 0,
  sweepFrom: null,
  epoch: 0,
  sessionsIndex: 0,
  intents: new Map(),
  decisions: new Map(),
};

/**
 * Writes everything but the first group's votes.
 * @param first The first group, already salvaged.
 * @throws EnvelopeError `USAGE` if the node has no keys at all; see `salvageGroup`
 */
export function repairShards(options: ShardRepairOptions, first: SalvagedGroup): Steps<ShardRepair> {
  return new ShardRepairer(options).run(first);
}

class ShardRepairer {
  readonly #options: ShardRepairOptions;
  readonly #report: ShardRepair = { groups: [], losses: [], notes: [] };
  /** The shards that have tables in the old directory, in slot order. */
  readonly #replicas: readonly number[];
  /** The state of each new shard after step 1. */
  readonly #states = new Map<number, ShardState>();
  /** The new shards that have none of their old keys. */
  readonly #empty = new Set<number>();
  /** The last index of each new shard. */
  readonly #indices = new Map<GroupId, Index>();
  /** The search indexes of each new shard. */
  readonly #searches = new Map<number, readonly DefinedIndex[]>();
  /** The highest index of the first group that a shard has heard of. */
  #sessionsIndex: Index = 0;

  constructor(options: ShardRepairOptions) {
    const { disk, directory } = options;
    this.#options = options;
    this.#replicas = shardsWithDirectory(disk, directory).filter((shard) =>
      disk.exists(`${shardDirectory(directory, shard)}/tables`),
    );
  }

  *run(first: SalvagedGroup): Steps<ShardRepair> {
    const { disk, clock, partial } = this.#options;
    if (this.#replicas.length > 0) yield* this.#rebuildShards();
    for (const [shard, state] of this.#states) yield* this.#endTransactions(shard, state);
    if (this.#replicas.length > 1) this.#report.notes.push(MAY_BE_HALF_APPLIED);
    yield* this.#alignSearchIndexes();
    const lastIndex = yield* this.#change(null, (store) => this.#rebuildFirst(store, first));
    const log = {
      group: GROUP,
      term: NEW_STORE_TERM,
      flushedIndex: lastIndex,
      lastIndex,
      entry: first.entry,
    };
    yield* writeLog({ disk, clock, logger: silentLogger }, `${partial}/log`, log, this.#indices);
    return { ...this.#report, losses: withoutRepeats(this.#report.losses) };
  }

  *#rebuildShards(): Steps<void> {
    const { disk, directory, partial } = this.#options;
    for (let first = 0; first < SLOTS; first = this.#states.get(first)?.end ?? SLOTS) {
      const place = shardDirectory(partial, first);
      disk.makeDirectory(`${place}/tables`);
      const salvaged = this.#replicas.includes(first)
        ? yield* salvageGroup(disk, directory, partial, first, this.#options)
        : null;
      yield* this.#change(first, (store) => this.#rebuildShard(store, first, salvaged));
      yield* writeVotes(disk, place, STANDALONE.id, null, groupOfShard(first));
    }
  }

  *#rebuildShard(store: Store, first: number, salvaged: SalvagedGroup | null): Steps<void> {
    const path = shardDirectory(this.#options.directory, first);
    const machine = salvaged === null ? null : yield* this.#replay(store, first, salvaged);
    const replayed = machine?.shard ?? { ...BLANK, first };
    const next = this.#replicas.find((shard) => shard > first) ?? SLOTS;
    const end = replayed.end > first ? Math.min(replayed.end, next) : next;
    if (store.appliedIndex === 0) {
      this.#empty.add(first);
      const what = `this node has no replica of slots ${first} to ${end - 1}`;
      this.#lose(path, what, 'their keys are missing, unless another node or a backup has them');
    }
    store.beginEntry(store.appliedIndex + 1);
    // After a loss, keys that an earlier sweep has deleted may be back.
    saveShardRecord(store, { ...replayed, first, end, sweepFrom: userRange.gte });
    store.put(configurationKey, MEMBERS);
    const state = loadShardState(store) ?? BLANK;
    this.#states.set(first, state);
    this.#sessionsIndex = keysIn(store, sessionRange).reduce(
      (highest, key) => Math.max(highest, sessionOfKey(key) ?? 0),
      Math.max(this.#sessionsIndex, state.sessionsIndex),
    );
  }

  *#rebuildFirst(store: Store, salvaged: SalvagedGroup): Steps<void> {
    const machine = yield* this.#replay(store, null, salvaged);
    if (this.#replicas.length === 0 && machine.shard !== null)
      throw new EnvelopeError(
        'USAGE',
        `${this.#options.directory} has no replica of any shard, and so no keys: repair another node, or restore a backup`,
      );
    if (this.#replicas.length > 0 && machine.shard === null) apply(machine, { type: 'shard-split', at: 0 });
    // A session's id is an index. A new session must not get the answers that a shard keeps for an old one.
    machine.applyNothing(Math.max(store.appliedIndex, this.#sessionsIndex) + 1);
  }

  /** Applies the entries after the salvaged tables. @param shard Null for the first group. */
  *#replay(store: Store, shard: number | null, salvaged: SalvagedGroup): Steps<StateMachine> {
    const { flushedIndex, lastIndex, tablesRead, recordsKept } = salvaged;
    const state = loadState(store);
    let machine: StateMachine | null = null;
    const startWith = (write: Write | null): StateMachine => {
      // A shard's tables are its parent's until it has applied `shard-adopt`. That entry, or the record, may be lost.
      if (shard !== null && write?.type !== 'shard-adopt' && state.shard?.first !== shard)
        state.shard = { ...(state.shard ?? BLANK), first: shard };
      // A split has waited for all intents, so any that its tables show have come back by damage.
      else if (state.shard !== null && write?.type === 'shard-adopt')
        state.shard = { ...state.shard, intents: new Map() };
      return new StateMachine(store, NO_JOURNAL, 'throw', null, state);
    };
    for (let index = flushedIndex + 1; index <= lastIndex; index++) {
      const { kind, payload } = salvaged.entry(index);
      const timed = kind === EntryKind.Command ? decodeWrite(payload) : null;
      machine ??= startWith(timed?.write ?? null);
      const isLeftOut =
        timed?.write.type === 'shard-split' &&
        (shard !== null || this.#replicas.length === 0) &&
        this.#isUnforked(timed.write.at, index, salvaged);
      if (timed === null || isLeftOut) machine.applyNothing(index);
      else machine.applyWrite(index, timed, 'not-wanted');
      if (!store.writable) yield (done) => store.flush(done);
      else if (index % 1024 === 0) yield null;
    }
    this.#report.groups.push({ flushedIndex, lastIndex, tablesRead, recordsKept });
    const prefix = shard === null ? '' : `shard ${shard}: `;
    for (const loss of salvaged.losses)
      this.#report.losses.push(loss.keys === null ? loss : { ...loss, effect: prefix + loss.effect });
    for (const note of salvaged.notes) this.#report.notes.push(prefix + note);
    return machine ?? startWith(null);
  }

  /**
   * Whether the node stopped before it had forked the child of this split, so that only the parent has those keys. Otherwise
   * the child has moved away, or the node joined the parent later, and the parent's copies of the keys are outdated.
   */
  #isUnforked(child: number, index: Index, parent: SalvagedGroup): boolean {
    const { disk, directory } = this.#options;
    const hasHadReplica = ['vote-a', 'vote-b'].some((name) => {
      const path = `${shardDirectory(directory, child)}/${name}`;
      const votes = disk.exists(path) ? [...readVotes(readWhole(disk, path), path)] : [];
      return votes.some(({ record }) => record !== null && record.term > 0);
    });
    return !this.#replicas.includes(child) && !hasHadReplica && parent.configurationIndex() < index;
  }

  *#endTransactions(shard: number, { intents, decisions }: ShardState): Steps<void> {
    const path = shardDirectory(this.#options.directory, shard);
    const writes: Write[] = [...decisions.keys()].map((txn) => ({ type: 'txn-forget', txn }));
    for (const [txn, { home }] of intents) {
      const finish = finishOf(txn, this.#states.get(home)?.decisions.get(txn), shard);
      writes.push(finish);
      if (this.#states.has(home) && !this.#empty.has(home))
        this.#report.notes.push(
          `shard ${shard}: an open transaction was ${finish.commits ? 'committed' : 'aborted'}`,
        );
      else {
        const what = `the decision on transaction ${txn} is in shard ${home}, which is not here`;
        this.#lose(path, what, 'it was aborted, and may have taken effect in other shards');
      }
    }
    yield* this.#applyAll(shard, writes);
  }

  *#alignSearchIndexes(): Steps<void> {
    const common = commonIndexes([...this.#searches.values()]);
    for (const [shard, own] of [...this.#searches]) {
      const changes = changesOfIndexes(own, common);
      for (const change of changes)
        if (change.type === 'search-define' && change.action === 'create')
          this.#report.notes.push(
            `shard ${shard}: ${titleOf({ bucket: change.bucket, name: change.index })} is defined as in another shard`,
          );
      yield* this.#applyAll(shard, changes);
    }
  }

  *#applyAll(shard: number, writes: readonly Write[]): Steps<void> {
    if (writes.length === 0) return;
    yield* this.#change(shard, function* (store) {
      const machine = new StateMachine(store, NO_JOURNAL);
      for (const write of writes) {
        apply(machine, write);
        yield null;
      }
    });
  }

  /** Opens a group's new store, changes it and flushes it. Returns its last index. */
  *#change(shard: number | null, change: (store: Store) => Steps<void>): Steps<Index> {
    const { disk, clock, partial } = this.#options;
    const directory = `${shardDirectory(partial, shard)}/tables`;
    const store = yield* resultOf<Store>(
      (done) => Store.open({ disk, directory, clock, logger: silentLogger }, done),
      (opened) => opened.close(),
    );
    try {
      yield* change(store);
      yield (done) => store.flush(done);
      if (shard !== null) {
        this.#indices.set(groupOfShard(shard), store.flushedIndex);
        this.#searches.set(shard, definedIndexes(store));
      }
      return store.flushedIndex;
    } finally {
      store.close();
    }
  }

  #lose(path: string, what: string, effect: string): void {
    this.#report.losses.push({ path, offset: 0, what, effect, keys: ANY_KEY });
  }
}

function apply(machine: StateMachine, write: Write): void {
  machine.applyWrite(machine.appliedIndex + 1, { timeMs: 0, write }, 'not-wanted');
}

/** Every group meets the damage in the shared log. A place is reported as harmless once, if it has cost no group anything. */
function withoutRepeats(losses: readonly Loss[]): Loss[] {
  const placeOf = ({ path, offset }: Loss): string => `${offset} ${path}`;
  const reported = new Set(losses.filter(({ keys }) => keys !== null).map(placeOf));
  return losses.filter((loss) => {
    if (loss.keys !== null) return true;
    const isNew = !reported.has(placeOf(loss));
    reported.add(placeOf(loss));
    return isNew;
  });
}
