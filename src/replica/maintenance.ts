/**
 * A replica's background work: fetching and serving snapshots, repairing tables, detecting and repairing divergence, and
 * compacting the log. This class creates those parts and connects them.
 */

import { CorruptionError, toError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { VectorIndexes } from '../kinds/vector_set/indexes.ts';
import type { Result } from '../kv/requests/result.ts';
import type { Index, Term } from '../log/entry.ts';
import type { Configuration } from '../raft/configuration.ts';
import type { NodeId } from '../raft/message.ts';
import type { Output } from '../raft/output.ts';
import type { Raft } from '../raft/raft.ts';
import { configurationOf } from './known_configuration.ts';
import { LogRetention } from './log_retention.ts';
import { BEING_REBUILT, DIVERGED } from './refusal.ts';
import { DivergenceRepair } from './repair/divergence_repair.ts';
import { DamageReport, dropFlushedDamagedEntries } from './repair/log_damage.ts';
import { StateComparison } from './repair/state_comparison.ts';
import { TableRepair } from './repair/table_repair.ts';
import type { ReplicaOptions } from './replica_options.ts';
import type { SnapshotMessage } from './transfer/codec.ts';
import { RangeSource } from './transfer/range_source.ts';
import { Snapshots, snapshotPath } from './transfer/snapshots.ts';

export interface MaintenanceOptions {
  readonly replica: ReplicaOptions;
  readonly raft: Raft;
  /** Called when a raft snapshot has replaced the state up to this index. */
  readonly onInstalled: (index: Index) => void;
  /** This node is the only member of its group. */
  readonly isAlone: () => boolean;
  /** See `Raft.transferLeadership`. */
  readonly handOver: (to: NodeId | null) => NodeId | null;
  readonly planTurn: () => void;
}

/** A snapshot held for a peer is released after this long without a request. */
const RANGE_IDLE_MS = size('range-idle-ms', 30_000, 5000);
const REINSTALLED_MAX = 3;
/** Minimum pause between leadership transfers caused by a full disk, in case every node's disk is full. */
const HAND_OVER_EVERY_MS = 2000;

export class Maintenance {
  readonly #options: MaintenanceOptions;
  readonly snapshots: Snapshots;
  readonly tableRepair: TableRepair;
  /** Null if the state machine keeps no digests. */
  readonly comparison: StateComparison | null;
  readonly repair: DivergenceRepair;
  readonly retention: LogRetention;
  readonly vectors: VectorIndexes;
  readonly #ranges: RangeSource;
  readonly #damageReport: DamageReport;
  /** Index of the last snapshot offered to this node. */
  #offeredIndex: Index = 0;
  /** How many times in a row a snapshot was installed again because its configuration could not be read back. */
  #reinstalled = 0;
  /** True while the store is being flushed so that damaged log entries can be dropped. */
  #isFlushing = false;
  #handOvers = 0;
  /** Earliest time of the next leadership transfer caused by a full disk. */
  #nextHandOverMs = 0;
  #stopped = false;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
    const { store, log, clock, snapshots: limits, id, logger } = options.replica;
    this.snapshots = this.#makeSnapshots();
    this.#ranges = new RangeSource({
      store,
      clock,
      termAt: (index) => log.termAt(index),
      isSound: () => !this.snapshots.isInstalling && !this.tableRepair.mustRebuild,
      isPeer: (node) => this.#peers().includes(node) || options.raft.followers.has(node),
      chunkBytes: limits.chunkBytes,
      idleMs: RANGE_IDLE_MS.value,
    });
    this.tableRepair = this.#makeTableRepair();
    this.repair = this.#makeRepair();
    this.comparison = this.#makeComparison();
    this.repair.resume(options.isAlone());
    this.retention = new LogRetention({
      log,
      store,
      limits,
      space: () => options.replica.diskStatus().space,
      followers: () => options.raft.followers,
      heldIndex: () => this.#ranges.heldIndex,
    });
    this.#damageReport = new DamageReport(id, logger);
    this.vectors = this.#makeVectors();
  }

  /** Handles a snapshot or digest message from a peer. @throws EnvelopeError `FORMAT`; DiskError. */
  onMessage(from: NodeId, message: SnapshotMessage): void {
    const { sendSnapshot } = this.#options.replica;
    if (message.type === 'range-fetch') sendSnapshot(from, this.#ranges.answer(from, message));
    else if (message.type === 'range-chunk') {
      // Each receiver ignores chunks with another request id.
      this.tableRepair.onChunk(from, message);
      this.snapshots.onChunk(from, message);
    } else this.comparison?.onMessage(from, message);
  }

  /** The error for requests while the local state must not be read; otherwise null. */
  get refusal(): Result | null {
    if (!this.tableRepair.mustRebuild) return null;
    return this.repair.isDiverged ? DIVERGED : BEING_REBUILT;
  }

  /** Applying is blocked until damaged or diverged data is replaced. */
  get canApplyNothing(): boolean {
    return this.tableRepair.isBlocked || this.tableRepair.mustRebuild;
  }

  /** This follower gets no entries until it has installed the offered snapshot, which may take minutes. */
  get awaitsSnapshot(): boolean {
    const { raft } = this.#options;
    return raft.commitIndex < this.#offeredIndex && raft.role !== 'leader';
  }

  /** A full disk blocks applying: either the log cannot grow, or the memtables are full and cannot be flushed. */
  get lacksSpace(): boolean {
    const { log, store } = this.#options.replica;
    return log.outOfSpace !== null || (store.outOfSpace !== null && !store.writable);
  }

  /** The disk has become full or has space again, which changes how much the store and the log may keep. */
  onSpaceChange(): void {
    if (this.#stopped) return;
    this.#options.replica.store.reviewDeadBytes();
    this.#options.planTurn();
  }

  onPeerReset(peer: NodeId): void {
    this.snapshots.onPeerReset(peer);
    this.tableRepair.onPeerReset(peer);
  }

  /** Starts or cancels a snapshot fetch, according to this turn's Raft output. */
  takeOffer({ snapshot }: Output): void {
    const { raft, replica } = this.#options;
    // A diverged replica ignores offers: the leader may have diverged too, or be down. `TableRepair` picks a source instead.
    if (snapshot !== null && !this.repair.isDiverged) {
      this.#offeredIndex = snapshot.index;
      this.snapshots.onOffer(snapshot.from, snapshot.index);
    }
    const { log, store } = replica;
    if (snapshot !== null && log.firstDamaged <= store.appliedIndex) this.#flushDamaged();
    // If the log has damaged entries, the snapshot is needed until its index is applied, not just committed.
    const reached = log.damagedCount === 0 ? raft.commitIndex : store.appliedIndex;
    this.snapshots.onCommitted(reached, this.#offeredIndex);
  }

  /**
   * Flushes the store so that its tables cover the damaged entries, which can then be dropped. This node has already applied
   * them, but the peers have compacted them and may never offer a newer snapshot.
   */
  #flushDamaged(): void {
    if (this.#isFlushing) return;
    rarely('damaged entries that were applied are flushed');
    this.#isFlushing = true;
    // The store reports a failed flush itself, and the next offer retries.
    this.#options.replica.store.flush(() => {
      this.#isFlushing = false;
      this.#options.planTurn();
    });
  }

  /** Call once per turn, after applying entries. */
  review(nowMs: number): void {
    this.comparison?.review(nowMs);
    this.tableRepair.review(nowMs);
    this.retention.review();
    this.vectors.review();
    this.#handOverForSpace(nowMs);
  }

  /** A leader with a full disk cannot answer requests, and another node may have space. */
  #handOverForSpace(nowMs: number): void {
    const { raft, isAlone, handOver } = this.#options;
    if (!this.lacksSpace || raft.role !== 'leader' || isAlone()) return;
    if (nowMs < this.#nextHandOverMs) return;
    rarely('a leader without space hands over');
    this.#nextHandOverMs = nowMs + HAND_OVER_EVERY_MS;
    handOver(null);
  }

  /** Drops damaged log entries that tables cover, and logs the state of the others. */
  reportDamage(nowMs: number): void {
    const { raft, replica } = this.#options;
    const { log, store } = replica;
    if (log.firstDamaged <= store.flushedIndex) dropFlushedDamagedEntries(log, store);
    this.#damageReport.review(raft.refetchStatus, log, nowMs);
  }

  stop(): void {
    this.#stopped = true;
    this.snapshots.stop();
    this.tableRepair.stop();
    this.#ranges.stop();
    this.vectors.stop();
  }

  #makeVectors(): VectorIndexes {
    const { store, log, stateMachine, disk, directory, clock, logger, vectors } = this.#options.replica;
    // Vector indexes wait until the log is replayed. Until then an index's checkpoint may be newer than the store, and would
    // be mistaken for one of different data.
    let replayedIndex = log.lastIndex;
    const isReady = (): boolean => {
      replayedIndex = Math.min(replayedIndex, log.lastIndex);
      return (
        store.appliedIndex >= replayedIndex && !this.snapshots.isInstalling && !this.tableRepair.mustRebuild
      );
    };
    const onDamage = (error: CorruptionError): void => stateMachine.onDamage(error);
    const indexes = new VectorIndexes({
      store,
      ...vectors,
      disk,
      directory,
      clock,
      logger,
      isReady,
      onDamage,
    });
    stateMachine.useIndexes(indexes);
    return indexes;
  }

  #makeSnapshots(): Snapshots {
    const { raft, planTurn, replica } = this.#options;
    return new Snapshots({
      limits: replica.snapshots,
      ...replica,
      send: replica.sendSnapshot,
      onInstall: () => this.tableRepair.onInstall(),
      onInstalled: (index, term) => this.#onInstalled(index, term),
      onKnown: (index, term) => {
        raft.restore(index, term, replica.clock.monotonicMs());
        planTurn();
      },
    });
  }

  #makeTableRepair(): TableRepair {
    const { raft, planTurn, replica } = this.#options;
    const { directory, snapshots, sendSnapshot } = replica;
    return new TableRepair({
      wholePath: snapshotPath(directory),
      ...replica,
      bytesPerSecondMax: snapshots.bytesPerSecondMax,
      isAlone: this.#options.isAlone,
      peers: () => this.#peers(),
      send: sendSnapshot,
      isBusy: () => this.snapshots.isBusy,
      leads: () => raft.role === 'leader',
      mayRebuild: () => this.repair.mayBegin,
      handOver: () => this.#handOver(),
      releaseHeld: () => this.#ranges.release(),
      install: (identity, atLeast) => this.snapshots.install(identity, atLeast),
      onProgress: planTurn,
    });
  }

  /**
   * Transfers leadership. A diverged leader tries the majority's replicas in rotation, because a diverged successor would
   * only transfer again.
   */
  #handOver(): void {
    const { handOver } = this.#options;
    const { sources } = this.repair;
    const first = this.#handOvers++;
    for (let n = 0; n < sources.length; n++) {
      if (handOver(sources[(first + n) % sources.length]) !== null) return;
    }
    handOver(null);
  }

  #makeRepair(): DivergenceRepair {
    const { raft, replica } = this.#options;
    return new DivergenceRepair({
      leads: () => raft.role === 'leader',
      ...replica,
      rebuild: (sources) => {
        this.snapshots.giveUp();
        this.tableRepair.rebuild(sources);
      },
    });
  }

  #makeComparison(): StateComparison | null {
    const { raft, isAlone } = this.#options;
    const { id, logger, stateMachine, sendSnapshot } = this.#options.replica;
    const { digest } = stateMachine;
    if (digest === null) return null;
    digest.setActive(!isAlone());
    return new StateComparison({
      id,
      digest,
      logger,
      leads: () => raft.role === 'leader',
      peers: () => this.#peers(),
      configurations: () => raft.configurations,
      send: sendSnapshot,
      onDiverged: (verdict) => this.repair.onDiverged(verdict),
    });
  }

  /** The other members, the leader first. */
  #peers(): NodeId[] {
    const { leader, configuration } = this.#options.raft;
    const { id: self } = this.#options.replica;
    const { members } = configuration;
    // If the configuration is unknown, use the replicas that the divergence marker file lists.
    const known = members.length > 0 ? members.map(({ id }) => id) : this.repair.sources;
    const others = known.filter((id) => id !== self);
    if (leader !== null && leader !== self && !others.includes(leader)) others.push(leader);
    return others.sort((a, b) => Number(b === leader) - Number(a === leader) || a - b);
  }

  /** A snapshot at `index` is in the store: resume Raft and the state machine from there. */
  #onInstalled(index: Index, term: Term): void {
    if (this.#stopped) return;
    const { raft, onInstalled, planTurn } = this.#options;
    const { logger, id, clock, log, store, onFailure } = this.#options.replica;
    logger.log('info', 'snapshot-installed', { node: id, index, term });
    try {
      const configuration = this.#configurationInstalled(index, term);
      if (configuration === null) return;
      raft.restore(index, term, clock.monotonicMs(), configuration);
      raft.learn(configuration, index);
      this.comparison?.onReplaced();
      this.tableRepair.onInstalled();
      this.repair.onInstalled(index);
      this.#reloadIfReadable();
    } catch (error) {
      onFailure(toError(error));
      return;
    }
    onInstalled(index);
    dropFlushedDamagedEntries(log, store);
    planTurn();
  }

  /**
   * Reads the configuration of an installed snapshot, which Raft needs in order to resume. If the new tables are unreadable,
   * reinstalls them from the snapshot file and returns null.
   * @throws CorruptionError when reinstalling has not helped.
   */
  #configurationInstalled(index: Index, term: Term): Configuration | null {
    const { isAlone, replica } = this.#options;
    const { store } = replica;
    try {
      const configuration = configurationOf(replica);
      this.#reinstalled = 0;
      return configuration;
    } catch (error) {
      const isDamage = error instanceof CorruptionError && !isAlone() && store.noteDamage(error);
      if (!isDamage || this.#reinstalled === REINSTALLED_MAX) throw error;
      rarely('the configuration of an installed snapshot is unreadable');
      this.#reinstalled++;
      // Block reads and applying until the reinstall ends.
      this.tableRepair.rebuild();
      this.snapshots.reinstall({ index, term });
      return null;
    }
  }

  /**
   * Reloads the state machine. If the new tables are already damaged, blocks reads and applying until the state is fetched
   * again.
   * @throws CorruptionError when no other node has a copy.
   */
  #reloadIfReadable(): void {
    const { isAlone, replica } = this.#options;
    const { stateMachine, store } = replica;
    try {
      stateMachine.reload();
    } catch (error) {
      if (!(error instanceof CorruptionError) || isAlone() || !store.noteDamage(error)) throw error;
      rarely('a state that was installed cannot be read');
      this.tableRepair.rebuild();
    }
  }
}
