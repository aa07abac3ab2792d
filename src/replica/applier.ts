/**
 * Applies what is committed to the state machine, in order, a share in each turn. An entry is applied only when it is
 * committed and durable here, so tables never cover more than the log does.
 *
 * A long entry is applied in slices. Between them it is suspended: store and state machine show the state before it, so readers
 * need not wait and never see a part of it.
 */
import { CorruptionError } from '../base/errors.ts';
import { rarely, sometimes } from '../base/rare.ts';
import type { Result } from '../kv/result.ts';
import { isWork, SLICE_COST, Slices } from '../kv/slices.ts';
import { cancel } from '../kv/work.ts';
import { decodeWriteInSlices } from '../kv/write_codec.ts';
import { type Entry, EntryKind } from '../log/entry.ts';
import type { Raft } from '../raft/raft.ts';
import type { Outbox } from './outbox.ts';
import type { Proposals } from './proposals.ts';
import type { TableRepair } from './repair/table_repair.ts';
import type { ReplicaOptions } from './replica_options.ts';
import type { Snapshots } from './transfer/snapshots.ts';

export interface ApplierOptions extends Pick<ReplicaOptions, 'log' | 'store' | 'stateMachine'> {
  readonly raft: Pick<Raft, 'commitIndex'>;
  readonly proposals: Proposals;
  readonly outbox: Pick<Outbox, 'isHoldingBack'>;
  readonly snapshots: Pick<Snapshots, 'isInstalling'>;
  readonly tableRepair: Pick<TableRepair, 'applyLimit' | 'block'>;
  /** Nobody else holds what this node holds. */
  readonly isAlone: () => boolean;
  /** The configuration of this entry is applied. */
  readonly onConfiguration: (entry: Entry) => void;
  readonly planTurn: () => void;
}

/** Entries applied in one turn, so that other work gets its share of the loop. */
const APPLY_ENTRIES_MAX = 1024;
/** Of entries, and of the values that they change or look at: one may exceed it. */
const APPLY_BYTES_MAX = 1024 * 1024;
/** Entries read from the log at a time: what the store does not take any more has to be read again. */
const APPLY_READ_MAX = 128;

interface Unfinished {
  readonly entry: Entry;
  readonly slices: Slices<Result | null>;
}

export class Applier {
  readonly #options: ApplierOptions;
  #suspended: Unfinished | null = null;
  /** Spent in this turn. */
  #bytes = 0;
  #cost = 0;

  constructor(options: ApplierOptions) {
    this.#options = options;
  }

  /** @throws CorruptionError when an entry depends on what is damaged and nobody has another copy. */
  apply(): void {
    const { store, log, raft, tableRepair, outbox, snapshots, planTurn } = this.#options;
    const target = Math.min(raft.commitIndex, log.durableIndex, tableRepair.applyLimit);
    if (snapshots.isInstalling || store.appliedIndex >= target) this.abandon();
    // In a group of one nobody else vouches for the hard state: nothing is decided before it is durable.
    if (outbox.isHoldingBack || snapshots.isInstalling) return;
    this.#bytes = 0;
    this.#cost = 0;
    if (this.#suspended !== null && !this.#applyIfReadable(this.#suspended.entry)) return;
    let applied = 0;
    // Asked before the entries are read: while the store holds writers up, turns must not read them over and over.
    while (store.writable && store.appliedIndex < target && applied < APPLY_ENTRIES_MAX && this.#hasTime) {
      const from = store.appliedIndex + 1;
      const until = Math.min(target, from + APPLY_READ_MAX - 1);
      const entries = log.entries(from, until + 1, APPLY_BYTES_MAX);
      // The next one has turned out to be damaged: it is mended first.
      if (entries.length === 0) return;
      for (const entry of entries) {
        if (!store.writable) {
          sometimes('the store holds the replica up');
          return;
        }
        if (!this.#applyIfReadable(entry)) return;
        applied++;
        if (!this.#hasTime) break;
      }
    }
    // Otherwise `onWritable` plans the next turn.
    if (this.#suspended !== null || (store.writable && store.appliedIndex < target)) planTurn();
  }

  /** Takes back the suspended entry, if there is one. It is applied again later, unless a raft snapshot covers it. */
  readonly abandon = (): void => {
    const unfinished = this.#resume();
    if (unfinished === null) return;
    rarely('a suspended entry is abandoned');
    cancel(unfinished.slices.work);
    this.#takeBack();
  };

  get #hasTime(): boolean {
    return this.#suspended === null && this.#bytes < APPLY_BYTES_MAX && this.#cost < SLICE_COST;
  }

  /**
   * False when the entry depends on what is damaged here. The others go on with what this replica cannot know, so nothing of
   * it is left, and nothing behind it is applied before the damage is mended.
   * @throws CorruptionError when nobody has another copy.
   */
  #applyIfReadable(entry: Entry): boolean {
    const { store, tableRepair, isAlone } = this.#options;
    try {
      this.#applyEntry(entry);
      return true;
    } catch (error) {
      if (!(error instanceof CorruptionError) || isAlone() || !store.noteDamage(error)) throw error;
      this.#takeBack();
      tableRepair.block();
      return false;
    }
  }

  #applyEntry(entry: Entry): void {
    const { stateMachine, proposals, onConfiguration } = this.#options;
    let result: Result | null | 'unfinished' = null;
    if (entry.kind === EntryKind.Command) result = this.#applyCommand(entry);
    else if (entry.kind === EntryKind.Configuration) {
      stateMachine.applyConfiguration(entry.index, entry.payload);
      onConfiguration(entry);
    } else stateMachine.applyNothing(entry.index);
    if (result !== 'unfinished') proposals.onApplied(entry, result);
  }

  /** Begins the entry, or resumes it. */
  #applyCommand(entry: Entry): Result | null | 'unfinished' {
    const { store, stateMachine, proposals } = this.#options;
    let slices = this.#resume()?.slices;
    if (slices === undefined) {
      const wanted = proposals.holds(entry) ? 'wanted' : 'not-wanted';
      const started = stateMachine.begin(entry.index, decodeWriteInSlices(entry.payload), wanted);
      this.#bytes += entry.payload.length;
      if (!isWork(started)) return started;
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
    return result;
  }

  #resume(): Unfinished | null {
    const unfinished = this.#suspended;
    if (unfinished === null) return null;
    this.#suspended = null;
    this.#options.store.resumeEntry();
    this.#options.stateMachine.resume();
    return unfinished;
  }

  #takeBack(): void {
    this.#options.store.abandonEntry();
    this.#options.stateMachine.abandonEntry();
  }
}
