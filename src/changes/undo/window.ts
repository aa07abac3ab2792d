/**
 * The **window** is the part of the log whose deletions an undo takes back. It opens at the chosen time. It closes at the chosen end.
 * Without one it closes where any undo has begun, so that a repeat takes back no more than the first run.
 *
 * A bound that is the time of a moment, as a listing prints it, lies exactly there. Any other is compared with the times of the
 * entries, since moments may be far apart.
 */

import type { Replay } from '../../backup/restore/replay.ts';
import type { AppliedEntry } from '../../kv/changes/change_record.ts';
import type { MachineState } from '../../kv/records/live_keys.ts';
import { Reading } from '../../kv/records/reading.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { Store } from '../../lsm/store.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';

/** A leader's time may be rounded down twice, and so lie before that of a client that has just read its clock. */
const ROUNDING_MS = 2;

export interface Bound {
  readonly timeMs: number;
  readonly isMoment: boolean;
}

/** An entry that is about to be applied. */
export interface Coming {
  readonly group: GroupId;
  readonly store: Store;
  readonly entry: AppliedEntry;
  readonly wallMs: number;
}

export interface UndoBeginning {
  readonly group: GroupId;
  readonly index: Index;
  readonly wallMs: number;
  /** It is that of this run. */
  readonly isOwn: boolean;
}

interface GroupWindow {
  /** The first entries inside, and after. Infinite until they are known. */
  opensAt: Index;
  closesAt: Index;
  /** The entry with which this undo began. */
  ownAt: Index;
  /** The group just before the window, or its parent. */
  start: Reading | null;
}

export class Window {
  /** The first beginning of an undo that has closed it in some group. */
  closedBy: UndoBeginning | null = null;
  readonly until: Bound | null;
  readonly #at: Bound;
  readonly #groups = new Map<GroupId, GroupWindow>();
  /** Transactions that were committed before the first moment, and that some shard executes only after it. */
  readonly #decided = new Set<string>();

  /** @param replay It is at the newest moment that is not after `at`. */
  constructor(at: Bound, until: Bound | null, replay: Replay) {
    this.#at = at;
    this.until = until;
    for (const [group, { machine, store }] of replay.groups) {
      const window = unopened();
      if (at.isMoment) open(window, store, machine.state, machine.appliedIndex + 1);
      this.#groups.set(group, window);
      for (const txn of machine.shard?.decisions.keys() ?? []) this.#decided.add(txn);
    }
  }

  /** Call it for each entry of a group, in order. `beyond`: after this undo's beginning, from which the cluster notes what is touched. */
  placeOf(coming: Coming): 'before' | 'inside' | 'after' | 'beyond' {
    const { group, store, entry, wallMs } = coming;
    const { index, write, state } = entry;
    const window = this.#groups.get(group) ?? this.#inherit(coming);
    const { until } = this;
    if (index > window.ownAt) return 'beyond';
    if (index < window.opensAt) {
      if (wallMs + ROUNDING_MS < this.#at.timeMs) return 'before';
      open(window, store, state, index);
    }
    if (index < window.closesAt && until?.isMoment === false && wallMs > until.timeMs)
      window.closesAt = index;
    if (!('txn' in write)) return index < window.closesAt ? 'inside' : 'after';
    if (this.#decided.has(write.txn)) return 'before';
    // A transaction over shards is inside in all of them if it has begun there.
    return (state.shard?.intents.get(write.txn)?.revision ?? index) < window.closesAt ? 'inside' : 'after';
  }

  onUndoBegun(beginning: UndoBeginning): void {
    const { group, index, isOwn } = beginning;
    const window = this.#groups.get(group);
    if (window === undefined) return;
    if (isOwn) window.ownAt = Math.min(window.ownAt, index);
    if (this.until !== null || index >= window.closesAt) return;
    this.closedBy ??= beginning;
    window.closesAt = index;
  }

  /** The replay has reached the moment of that time. */
  onMoment(timeMs: number, replay: Replay): void {
    if (this.until?.isMoment !== true || timeMs < this.until.timeMs) return;
    for (const [group, { machine }] of replay.groups) {
      const window = this.#groups.get(group);
      if (window !== undefined) window.closesAt = Math.min(window.closesAt, machine.appliedIndex + 1);
    }
  }

  isClosedIn(group: GroupId): boolean {
    return Number.isFinite(this.#groups.get(group)?.closesAt);
  }

  /** The group's keys as they were when the window opened. */
  startOf(group: GroupId): Reading | null {
    return this.#groups.get(group)?.start ?? null;
  }

  release(): void {
    for (const { start } of this.#groups.values()) start?.release();
  }

  /** A new shard still has its parent's state, and the parent's log may have been applied beyond the split. */
  #inherit({ group, entry: { index, state } }: Coming): GroupWindow {
    const parent = this.#groups.get(state.shard === null ? GROUP : groupOfShard(state.shard.first));
    const window = parent !== undefined && parent.opensAt <= index ? { ...parent } : unopened();
    if (window.closesAt > index) window.closesAt = Number.POSITIVE_INFINITY;
    if (window.ownAt > index) window.ownAt = Number.POSITIVE_INFINITY;
    this.#groups.set(group, window);
    return window;
  }
}

function unopened(): GroupWindow {
  return {
    opensAt: Number.POSITIVE_INFINITY,
    closesAt: Number.POSITIVE_INFINITY,
    ownAt: Number.POSITIVE_INFINITY,
    start: null,
  };
}

function open(window: GroupWindow, store: Store, state: MachineState, index: Index): void {
  window.opensAt = index;
  window.start = new Reading(store, state, null);
}
