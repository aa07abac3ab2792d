/**
 * Applies committed entries to the state machine in order, a bounded amount per turn. An entry must also be durable on this
 * node, so the tables never get ahead of the log.
 *
 * A large entry is applied in slices and suspended between them. Meanwhile the store and the state machine show the state
 * before the entry, so reads neither wait nor see a partial write.
 */

import { CorruptionError } from '../base/errors.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { witness } from '../base/witness.ts';
import { decodeToApply, type TimedWrite, withTimeOf } from '../kv/operations/write_codec.ts';
import { hasOrigin } from '../kv/requests/origin.ts';
import type { RequestOf, Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { isWork, SLICE_COST, Slices } from '../kv/slices.ts';
import { cancel, type Work } from '../kv/work.ts';
import { type Entry, EntryKind } from '../log/entry.ts';
import type { Raft } from '../raft/raft.ts';
import type { ExecutedEntries } from './executed_entries.ts';
import type { LateCounts } from './late_counts.ts';
import type { Outbox } from './outbox.ts';
import type { OwnEntries } from './own_entries.ts';
import type { Proposals } from './proposals.ts';
import type { RecentResults } from './recent_results.ts';
import type { TableRepair } from './repair/table_repair.ts';
import type { ReplicaOptions } from './replica_options.ts';
import type { Snapshots } from './transfer/snapshots.ts';
import { hasMissingGuards } from './watch_guards.ts';
import type { WriteAnswers } from './write_answers.ts';

export interface ApplierOptions
  extends Pick<ReplicaOptions, 'log' | 'store' | 'stateMachine' | 'prepareSplit'> {
  readonly raft: Pick<Raft, 'commitIndex'>;
  readonly proposals: Proposals;
  readonly ownEntries: Pick<OwnEntries, 'onApplied'>;
  readonly recent: Pick<RecentResults, 'add'>;
  readonly executed: Pick<ExecutedEntries, 'find'>;
  /** Without it, no write's answer has a source of pieces. */
  readonly answers?: WriteAnswers;
  /** Without it, every DEL is counted in its entry. */
  readonly lateCounts?: Pick<LateCounts, 'pin' | 'onApplied' | 'release'>;
  readonly outbox: Pick<Outbox, 'isHoldingBack'>;
  readonly snapshots: Pick<Snapshots, 'isInstalling'>;
  readonly tableRepair: Pick<TableRepair, 'applyLimit' | 'block'>;
  /** This node is the only member of its group. */
  readonly isAlone: () => boolean;
  /** Called when a configuration entry is applied. */
  readonly onConfiguration: (entry: Entry) => void;
  /** Called after each slice of an entry that needs more. */
  readonly onSuspended: () => void;
  readonly planTurn: () => void;
}

/** The most entries applied per event-loop turn, so that other work is not starved. */
const TURN_ENTRIES = size('apply-turn-entries', 1024, 3);
/** The most bytes (payloads plus values read or written) applied per event-loop turn. One entry may exceed it. */
const TURN_BYTES = size('apply-turn-bytes', 1024 * 1024, 128);
/** How many entries are read from the log at once. After a write stall, the unapplied ones must be read again. */
const READ_ENTRIES = size('apply-read-entries', 128, 2);

/** A script's commands read and write about this many bytes in a microsecond. */
const ADOPTED_BYTES_PER_COST = 128;

interface SuspendedEntry {
  readonly entry: Entry;
  readonly slices: Slices<Result | null>;
}

export class Applier {
  readonly #options: ApplierOptions;
  #suspended: SuspendedEntry | null = null;
  /** The bytes and the estimated cost of the entries applied in this event-loop turn. */
  #bytes = 0;
  #cost = 0;
  /** The cost that this turn has saved by adopting the records of scripts. */
  #adoptedCost = 0;

  constructor(options: ApplierOptions) {
    this.#options = options;
  }

  /** An estimate of how long the entries of the last `apply` would take after a restart. */
  get replayMs(): number {
    return (this.#cost + this.#adoptedCost) / 1000;
  }

  /** @throws CorruptionError when an entry depends on damaged data and no other node has a copy. */
  apply(): void {
    const { store, log, raft, tableRepair, outbox, snapshots, planTurn } = this.#options;
    const target = Math.min(raft.commitIndex, log.durableIndex, tableRepair.applyLimit);
    if (snapshots.isInstalling || store.appliedIndex >= target) this.abandon();
    this.#bytes = 0;
    this.#cost = 0;
    this.#adoptedCost = 0;
    // Apply nothing until term and vote are durable: in a single-node group no other node remembers them.
    if (outbox.isHoldingBack || snapshots.isInstalling) return;
    if (this.#suspended !== null && !this.#applyIfReadable(this.#suspended.entry)) return;
    let applied = 0;
    // Check `writable` before reading entries, or every turn of a write stall would read them again.
    while (store.writable && store.appliedIndex < target && applied < TURN_ENTRIES.value && this.#hasTime()) {
      const from = store.appliedIndex + 1;
      const until = Math.min(target, from + READ_ENTRIES.value - 1);
      const entries = log.entries(from, until + 1, TURN_BYTES.value);
      // The next entry is damaged and must be refetched first.
      if (entries.length === 0) return;
      for (const entry of entries) {
        if (!store.writable) {
          sometimes('a write stall blocks applying');
          return;
        }
        if (!this.#applyIfReadable(entry)) return;
        applied++;
        if (!this.#hasTime()) break;
      }
    }
    // Schedule more applying if work is left. During a write stall, `onWritable` schedules it instead.
    if (this.#suspended !== null || (store.writable && store.appliedIndex < target)) planTurn();
  }

  /** Rolls back the suspended entry, if any. It is applied again later, unless a raft snapshot covers it. */
  readonly abandon = (): void => {
    const unfinished = this.#resume();
    if (unfinished === null) return;
    rarely('a suspended entry is abandoned');
    cancel(unfinished.slices.work);
    this.#takeBack();
  };

  #hasTime(): boolean {
    return this.#suspended === null && this.#bytes < TURN_BYTES.value && this.#cost < SLICE_COST;
  }

  /**
   * Returns false if the entry waits for a new shard, or depends on damaged data. Other replicas can apply it, so it must not be skipped: it is rolled
   * back, and applying stops until the damage is repaired.
   * @throws CorruptionError when no other node has a copy.
   */
  #applyIfReadable(entry: Entry): boolean {
    const { store, tableRepair, isAlone } = this.#options;
    try {
      return this.#applyEntry(entry);
    } catch (error) {
      if (!(error instanceof CorruptionError) || isAlone() || !store.noteDamage(error)) throw error;
      if (store.begunIndex >= entry.index) this.#takeBack();
      tableRepair.block();
      return false;
    }
  }

  #applyEntry(entry: Entry): boolean {
    const { log, stateMachine, proposals, recent, answers, onConfiguration } = this.#options;
    let result: Result | null | 'unfinished' | 'not-begun' = null;
    if (entry.kind === EntryKind.Command) result = this.#applyCommand(entry);
    else if (entry.kind === EntryKind.Configuration) {
      stateMachine.applyConfiguration(entry.index, entry.payload);
      onConfiguration(entry);
    } else stateMachine.applyNothing(entry.index);
    if (result === 'not-begun') return false;
    if (result === 'unfinished') return true;
    if (result !== null && answers !== undefined) result = answers.open(result);
    if (result !== null) this.#options.lateCounts?.onApplied(result);
    witness?.onApplied(log.group, entry.index, entry.term, result, stateMachine.nowMs);
    if (result !== null && hasOrigin(entry.payload)) recent.add(entry, result);
    this.#options.ownEntries.onApplied(entry);
    proposals.onApplied(entry, result);
    return true;
  }

  /** Begins the entry, or resumes it. */
  #applyCommand(entry: Entry): Result | null | 'unfinished' | 'not-begun' {
    const { log, store, stateMachine, proposals } = this.#options;
    let slices = this.#resume()?.slices;
    if (slices === undefined) {
      const isOwn = proposals.holds(entry);
      const isWanted =
        isOwn || hasOrigin(entry.payload) || witness?.wantsResult(log.group, entry.index, entry.term);
      const wanted = isWanted ? 'wanted' : 'not-wanted';
      const adopted = this.#options.executed.find(entry);
      if (adopted !== null) this.#adoptedCost += adopted.executed.bytes / ADOPTED_BYTES_PER_COST;
      const timed = adopted ?? writeOf(entry, isOwn ? proposals.writeOf(entry) : undefined);
      if (!isWork(timed) && timed.write.type === 'shard-split' && !this.#maySplit(entry, timed.write))
        return 'not-begun';
      if (isOwn && !isWork(timed)) this.#options.answers?.pin(timed.write);
      const isLate = isOwn && !isWork(timed) && this.#options.lateCounts?.pin(timed.write) === true;
      const started = stateMachine.begin(
        entry.index,
        isLate ? { ...timed, isCountedLate: true } : timed,
        wanted,
      );
      this.#bytes += entry.payload.length;
      if (!isWork(started)) {
        this.#bytes += stateMachine.touchedBytes;
        return started;
      }
      slices = new Slices(started);
    }
    const result = slices.next();
    this.#cost += slices.cost;
    this.#bytes += stateMachine.touchedBytes;
    if (result !== 'unfinished') return result;
    sometimes('an entry is suspended');
    this.#suspended = { entry, slices };
    stateMachine.suspend();
    store.suspendEntry(this.abandon);
    this.#options.onSuspended();
    return result;
  }

  /** The new shard must be durable before this store changes, because nothing else holds its keys afterwards. */
  #maySplit(entry: Entry, split: RequestOf<'shard-split'>): boolean {
    const { stateMachine, prepareSplit } = this.#options;
    return stateMachine.shardRefusal(split) !== null || (prepareSplit?.(entry, split.at) ?? true);
  }

  #resume(): SuspendedEntry | null {
    const unfinished = this.#suspended;
    if (unfinished === null) return null;
    this.#suspended = null;
    this.#options.store.resumeEntry();
    this.#options.stateMachine.resume();
    return unfinished;
  }

  #takeBack(): void {
    this.#options.answers?.release();
    this.#options.lateCounts?.release();
    this.#options.store.abandonEntry();
    this.#options.stateMachine.abandonEntry();
  }
}

/** The node that has proposed an entry need not decode it, unless it logged other guards than its client gave. */
function writeOf({ payload }: Entry, proposed: Write | undefined): TimedWrite | Work<TimedWrite> {
  if (proposed === undefined || hasMissingGuards(proposed)) return decodeToApply(payload);
  return withTimeOf(payload, proposed);
}
