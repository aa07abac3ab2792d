/**
 * Creates and removes this node's replicas of shards while it runs.
 *
 * A replica is forked from its parent when that is about to apply the split: the parent flushes, and the child links its
 * tables. The child's log begins with its two first entries, the same on every node. A node that has no parent to fork, because
 * it joined later or skipped the split by a snapshot, creates an empty replica at the first message, and fetches a snapshot.
 */
import { type Outcome, toError } from '../../../base/errors.ts';
import { rarely, sometimes } from '../../../base/rare.ts';
import { isShortage } from '../../../base/shortage.ts';
import { hasSlot, SLOTS } from '../../../codec/slots.ts';
import type { Timer } from '../../../io/clock.ts';
import { DEFAULT_JOURNAL_LIMITS } from '../../../kv/changes/journal.ts';
import { encodeWrite } from '../../../kv/operations/write_codec.ts';
import { type Entry, EntryKind, type GroupId } from '../../../log/entry.ts';
import { type Configuration, encodeConfiguration, memberOf } from '../../../raft/configuration.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { HardStateFile } from '../../../replica/hard_state_file.ts';
import { configurationOf } from '../../../replica/known_configuration.ts';
import type { TimedMessage } from '../../../replica/message_codec.ts';
import type { ShardHooks } from '../../../replica/replica_options.ts';
import { foundersOf, hostGroup, type SharedParts } from '../groups/host_group.ts';
import type { GroupParts, HostedGroup } from '../groups/hosted_group.ts';
import { directoryOf, openHardState, openStore } from '../groups/node_opening.ts';
import {
  publishTables,
  removeTables,
  type ShardDisk,
  stageTables,
  type TableSource,
} from '../groups/shard_files.ts';
import type { Shard } from './shard.ts';
import type { ShardMap } from './shard_map.ts';

export interface ShardReplicasOptions {
  readonly shared: SharedParts;
  readonly groups: Map<GroupId, HostedGroup>;
  readonly map: ShardMap;
  readonly hooksOf: (shard: Shard) => ShardHooks;
}

interface Fork {
  readonly parent: HostedGroup;
  /** The split. */
  readonly entry: Entry;
  readonly configuration: Configuration;
}

type Step = (done: (error: Error | null) => void) => void;

const RETRY_MS = 1000;
/** This many messages are kept for a replica that is being created, so that its first election need not be repeated. */
const EARLY_MESSAGES_MAX = 8;
/** The shards share the capacity of one feed journal by their slots, but each has at least this share. */
const JOURNAL_SHARE_MIN = 1 / 64;

export class ShardReplicas {
  readonly #options: ShardReplicasOptions;
  /** The shards whose files are being created or removed. */
  readonly #changing = new Set<Shard>();
  /** The shards that have had a replica here. A fork would bring back a state older than what that one acknowledged. */
  readonly #removed = new Set<Shard>();
  readonly #early = new Map<Shard, [NodeId, TimedMessage][]>();
  readonly #journalLimits = new WeakMap<Shard, { changes: number; keyBytes: number }>();
  readonly #retries = new Set<Timer>();
  /** Releases what the unfinished creations have opened. */
  readonly #cleanUps = new Set<() => void>();
  #isStopped = false;

  constructor(options: ShardReplicasOptions) {
    this.#options = options;
  }

  /** Starts a replica from its opened files. */
  host(shard: Shard, parts: GroupParts): HostedGroup {
    const { shared, groups, hooksOf } = this.#options;
    this.#journalLimits.set(shard, { ...DEFAULT_JOURNAL_LIMITS });
    const journalLimits = this.fitJournal(shard);
    const hosted = hostGroup(parts, shared, { router: shard.router, hooks: hooksOf(shard), journalLimits });
    groups.set(shard.group, hosted);
    shard.host(hosted);
    hosted.replica.onLeaderChange = () => {
      shard.noticeLeader();
      shard.router.onLeaderChange();
    };
    return hosted;
  }

  fitJournal(shard: Shard): { changes: number; keyBytes: number } {
    const share = Math.max(JOURNAL_SHARE_MIN, (shard.end - shard.first) / SLOTS);
    const { changes, keyBytes } = DEFAULT_JOURNAL_LIMITS;
    const fitted = { changes: Math.ceil(changes * share), keyBytes: Math.ceil(keyBytes * share) };
    return Object.assign(this.#journalLimits.get(shard) ?? {}, fitted);
  }

  /** See `ReplicaOptions.prepareSplit`. @throws CorruptionError if the parent's configuration is damaged. */
  prepareSplit(parent: HostedGroup, entry: Entry, at: number): boolean {
    const { map, shared } = this.#options;
    const child = map.learn(at);
    if (this.#changing.has(child)) return false;
    if (child.hosted !== null || this.#removed.has(child)) return true;
    const configuration = configurationOf({ ...parent, founders: foundersOf(parent.group, shared.options) });
    // A node that joined later replays splits that it took no part in.
    if (memberOf(configuration, shared.options.id) === undefined) return true;
    this.#hurry(parent);
    this.#create(child, { parent, entry, configuration });
    return false;
  }

  /** Writes wait for the fork, so what it needs later begins now. */
  #hurry({ replica, store }: HostedGroup): void {
    this.#options.shared.options.clock.later(() => {
      if (replica.isStopped || replica.isInstalling) return;
      store.flush(() => {});
      // The append tells the followers that the split is committed. The next heartbeat would be later.
      if (replica.isLeader) replica.propose({ type: 'tick' }, () => {});
    });
  }

  /** Takes a Raft message for a shard without a replica here. */
  onStrayMessage(shard: Shard, from: NodeId, message: TimedMessage): void {
    // Replies go to a replica that was removed. These messages are sent only to members.
    if (!['append', 'heartbeat', 'snapshot-offer', 'pre-vote', 'vote'].includes(message.type)) return;
    const early = this.#early.get(shard) ?? [];
    if (message.type === 'vote' && early.length < EARLY_MESSAGES_MAX)
      this.#early.set(shard, [...early, [from, message]]);
    if (this.#changing.has(shard) || this.#hasAncestor(shard)) return;
    sometimes('a node creates an empty replica of a shard');
    this.#create(shard, null);
  }

  remove(shard: Shard): void {
    const { shared, groups } = this.#options;
    const { hosted } = shard;
    if (hosted === null || this.#changing.has(shard)) return;
    sometimes('a node removes its replica of a shard');
    this.#changing.add(shard);
    this.#removed.add(shard);
    groups.delete(shard.group);
    hosted.replica.stop();
    shard.host(null);
    hosted.store.close();
    hosted.hardState.close();
    const step: Step = (done) => removeTables(this.#placeOf(shard), done);
    this.#run([step], () => {
      shared.log.forget(shard.group);
      shared.options.logger.log('info', 'shard-removed', { node: shared.options.id, shard: shard.first });
      this.#settle(shard);
    });
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#retries) timer.cancel();
    for (const cleanUp of this.#cleanUps) cleanUp();
  }

  /** Whether a replica here still has the shard's slots. It will fork the shard when it applies the split. */
  #hasAncestor({ first }: Shard): boolean {
    const { groups, map } = this.#options;
    const root = this.#options.shared.first();
    if (root.stateMachine.shard === null) return true;
    return map.all.some((other) => {
      const state = groups.get(other.group)?.stateMachine.shard ?? null;
      if (other.first >= first) return false;
      return (
        this.#changing.has(other) ||
        (state !== null && hasSlot(state, first)) ||
        (state === null && other.hosted !== null && other.hosted.store.appliedIndex > 0)
      );
    });
  }

  #create(shard: Shard, fork: Fork | null): void {
    const { options } = this.#options.shared;
    const place = this.#placeOf(shard);
    let hardState: HardStateFile | null = null;
    let source: (TableSource & { readonly release: () => void }) | null = null;
    const releaseTables = (): void => {
      source?.release();
      source = null;
    };
    const cleanUp = (): void => {
      this.#cleanUps.delete(cleanUp);
      releaseTables();
      hardState?.close();
    };
    const giveUp = (): void => {
      cleanUp();
      this.#options.shared.log.forget(shard.group);
      this.#settle(shard);
    };
    const take =
      <T>(done: (error: Error | null) => void, use: (value: T) => void) =>
      (outcome: Outcome<T>): void => {
        if (outcome.ok) use(outcome.value);
        else done(outcome.error);
      };
    this.#changing.add(shard);
    this.#cleanUps.add(cleanUp);
    const openVotes: Step = (done) =>
      openHardState(
        options,
        shard.group,
        'may-be-new',
        take<HardStateFile>(done, (file) => {
          hardState = file;
          if (file.initial.term > 0) this.#removed.add(shard);
          if (this.#isStopped || (fork !== null && file.initial.term > 0)) giveUp();
          else done(null);
        }),
      );
    const holdTables: Step = (done) => {
      if (fork === null) return done(null);
      const { store, replica, group } = fork.parent;
      const isAtSplit = (): boolean =>
        !replica.isStopped && !replica.isInstalling && store.appliedIndex === fork.entry.index - 1;
      if (!isAtSplit()) return giveUp();
      store.flush((error) => {
        if (!isAtSplit()) return giveUp();
        if (error !== null) return done(error);
        const held = store.holdTables();
        source = {
          directory: `${directoryOf(options.directory, group)}/tables`,
          held,
          readers: store.tableReaders(),
          release: held.release,
        };
        done(null);
      });
    };
    const beginLog: Step = (done) => this.#beginLog(shard, fork ?? hardState?.initial.term ?? 0, done);
    const open: Step = (done) => {
      openStore(
        options,
        shard.group,
        this.#options.map.all.length,
        take(done, (store) => {
          releaseTables();
          if (this.#isStopped || hardState === null) return store.close();
          this.#cleanUps.delete(cleanUp);
          this.#start(shard, { group: shard.group, store, hardState }, fork);
        }),
        source?.readers,
      );
    };
    // The log comes first: a replica exists once its tables are published, and must then find its log.
    const stage: Step = (done) => stageTables(place, source, done);
    this.#run([openVotes, holdTables, beginLog, stage, (done) => publishTables(place, done), open], () => {});
  }

  /** @param start A fork, or for an empty replica the term up to which an earlier one may have acknowledged entries. */
  #beginLog({ group, first }: Shard, start: Fork | number, done: (error: Error | null) => void): void {
    const shared = this.#options.shared.log;
    const log = shared.group(group);
    if (typeof start === 'number') {
      log.reset(0, 0);
      if (start > 0) rarely('a shard returns to a node that had it');
      if (start > 0) log.fence(start);
    } else {
      const { index, term } = start.entry;
      log.reset(index - 1, start.parent.log.termAt(index - 1));
      log.append({
        index,
        term,
        kind: EntryKind.Command,
        payload: encodeWrite({ type: 'shard-adopt', first }, 0),
      });
      log.append({
        index: index + 1,
        term,
        kind: EntryKind.Configuration,
        payload: encodeConfiguration(start.configuration),
      });
    }
    log.onDurable = () => {
      if (!log.isResetDurable || log.durableIndex < log.lastIndex) return;
      log.onDurable = () => {};
      done(null);
    };
    shared.flush();
  }

  #start(shard: Shard, parts: GroupParts, fork: Fork | null): void {
    const { options } = this.#options.shared;
    const { replica, stateMachine } = this.host(shard, parts);
    options.logger.log('info', 'shard-added', {
      node: options.id,
      shard: shard.first,
      by: fork === null ? 'snapshot' : 'split',
    });
    if (fork !== null && fork.parent.store.appliedIndex === fork.entry.index - 1) {
      sometimes('a shard is forked from its parent');
      stateMachine.inheritJournal(fork.parent.stateMachine);
      if (fork.parent.replica.isLeader) replica.campaign();
    }
    for (const [from, message] of this.#early.get(shard) ?? []) replica.step(from, message);
    this.#settle(shard);
  }

  /** Ends a change, and lets a parent that waits for it go on. */
  #settle(shard: Shard): void {
    this.#changing.delete(shard);
    this.#early.delete(shard);
    const { map, shared } = this.#options;
    shared.first().replica.review();
    for (const { hosted } of map.all)
      if (hosted !== null && !hosted.replica.isAsleep) hosted.replica.review();
  }

  /** Runs the steps in order. A step is repeated while it lacks space or file descriptors, and any other error stops the node. */
  #run([step, ...rest]: readonly Step[], done: () => void): void {
    const { options, onFailure } = this.#options.shared;
    if (this.#isStopped) return;
    const next = (error: Error | null): void => {
      if (this.#isStopped) return;
      if (error === null) this.#run(rest, done);
      else if (!isShortage(error)) onFailure(error);
      else {
        const timer = options.clock.after(RETRY_MS, () => {
          this.#retries.delete(timer);
          this.#run([step, ...rest], done);
        });
        this.#retries.add(timer);
      }
    };
    try {
      if (step === undefined) done();
      else step(next);
    } catch (error) {
      onFailure(toError(error));
    }
  }

  #placeOf({ group }: Shard): ShardDisk {
    const { disk, clock, directory } = this.#options.shared.options;
    return { disk, clock, directory: directoryOf(directory, group) };
  }
}
