/**
 * The **window** is the part of the log whose deletions an undo takes back. It opens at the chosen time. It closes at the chosen end.
 * Without one it closes where any undo has begun, so that a repeat takes back no more than the first run.
 *
 * A bound that is the time of a moment, as a listing prints it, lies exactly there. Any other is compared with the times of the
 * entries, since moments may be far apart.
 */

import type { Reading } from '../../kv/records/reading.ts';
import type { Write } from '../../kv/requests/request.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import type { StateMachine } from '../../kv/state_machine.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';
import type { Replay } from '../restore/replay.ts';

/** A leader's time may be rounded down twice, and so lie before that of a client that has just read its clock. */
const ROUNDING_MS = 2;

export interface Bound {
  readonly timeMs: number;
  readonly isMoment: boolean;
}

/** An entry that is about to be applied. */
export interface Coming {
  readonly group: GroupId;
  readonly machine: StateMachine;
  readonly index: Index;
  readonly write: Write;
  readonly wallMs: number;
  readonly beginsUndo: boolean;
}

interface GroupWindow {
  /** The first entries inside, and after. Infinite until they are known. */
  opensAt: Index;
  closesAt: Index;
  /** The group just before the window, or its parent. */
  start: Reading | null;
}

export class Window {
  /** The first beginning of an undo that has closed it in some group. */
  closedBy: Pick<Coming, 'group' | 'index' | 'wallMs'> | null = null;
  readonly until: Bound | null;
  readonly #at: Bound;
  readonly #groups = new Map<GroupId, GroupWindow>();
  /** Transactions that were committed before the first moment, and that some shard executes only after it. */
  readonly #decided = new Set<string>();

  /** @param replay It is at the newest moment that is not after `at`. */
  constructor(at: Bound, until: Bound | null, replay: Replay) {
    this.#at = at;
    this.until = until;
    for (const [group, { machine }] of replay.groups) {
      const window = unopened();
      if (at.isMoment) open(window, machine, machine.appliedIndex + 1);
      this.#groups.set(group, window);
      for (const txn of machine.shard?.decisions.keys() ?? []) this.#decided.add(txn);
    }
  }

  /** Call it for each command of a group, in order. */
  placeOf(coming: Coming): 'before' | 'inside' | 'after' {
    const { group, machine, index, write, wallMs, beginsUndo } = coming;
    const window = this.#groups.get(group) ?? this.#inherit(coming);
    const { until } = this;
    if (index < window.opensAt) {
      if (wallMs + ROUNDING_MS < this.#at.timeMs) return 'before';
      open(window, machine, index);
    }
    if (index < window.closesAt) {
      if (until === null && beginsUndo) this.closedBy ??= { group, index, wallMs };
      if (until === null ? beginsUndo : !until.isMoment && wallMs > until.timeMs) window.closesAt = index;
    }
    if (!('txn' in write) || beginsUndo) return index < window.closesAt ? 'inside' : 'after';
    if (this.#decided.has(write.txn)) return 'before';
    // A transaction over shards is inside in all of them if it has begun there.
    return (machine.shard?.intents.get(write.txn)?.revision ?? index) < window.closesAt ? 'inside' : 'after';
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
  #inherit({ group, machine, index }: Coming): GroupWindow {
    const parent = this.#groups.get(machine.shard === null ? GROUP : groupOfShard(machine.shard.first));
    const window = parent !== undefined && parent.opensAt <= index ? { ...parent } : unopened();
    if (window.closesAt > index) window.closesAt = Number.POSITIVE_INFINITY;
    this.#groups.set(group, window);
    return window;
  }
}

function unopened(): GroupWindow {
  return { opensAt: Number.POSITIVE_INFINITY, closesAt: Number.POSITIVE_INFINITY, start: null };
}

function open(window: GroupWindow, machine: StateMachine, index: Index): void {
  window.opensAt = index;
  window.start = machine.reading(machine.nowMs);
}
