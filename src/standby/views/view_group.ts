/** One group of a view: a state machine that only reads, over the group's pinned state. */

import { SLOTS } from '../../codec/slots.ts';
import { Journal, type JournalLimits, NO_JOURNAL } from '../../kv/changes/journal.ts';
import { LOCKED_PAUSE_MS } from '../../kv/expiry/sweep.ts';
import type { FollowedChange } from '../../kv/reads/change_pages.ts';
import { readFeed } from '../../kv/reads/feed.ts';
import { damageGuard } from '../../kv/reads/stepped_reads.ts';
import { userKeyOf } from '../../kv/records/key_space.ts';
import type { PinnedView } from '../../kv/records/key_value_store.ts';
import { LiveKeys, type MachineState } from '../../kv/records/live_keys.ts';
import type { DerivedIndexes } from '../../kv/records/reading.ts';
import type { ShardState } from '../../kv/records/shard_state.ts';
import { fromWallMs } from '../../kv/records/wall_time.ts';
import type { Read, RequestOf, Write } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { isWork } from '../../kv/slices.ts';
import { StateMachine } from '../../kv/state_machine.ts';
import type { Work } from '../../kv/work.ts';
import type { Done } from '../../server/cluster/routing/router_job.ts';
import type { Routing } from '../../server/cluster/shards/shard_calls.ts';
import type { ReadShard } from '../../server/cluster/transactions/shard_reads.ts';
import type { CopiedGroup } from './copy.ts';
import { EndedStore, MomentStore } from './moment_store.ts';

/** Executes a prefix of the reads, each on its state machine. */
export type RunReads = (reads: readonly Read[], machines: readonly StateMachine[], done: Done) => void;

const FLUSH: FollowedChange = { id: '', name: 'flush', bucket: '', key: new Uint8Array(0), channels: 0 };
const NO_INDEXES: DerivedIndexes = { wake: () => {}, onElementWritten: () => {}, reload: () => {} };
/** The limits of a transaction bound its changes. */
const WHOLE: JournalLimits = {
  changes: Number.POSITIVE_INFINITY,
  keyBytes: Number.POSITIVE_INFINITY,
  marksFinishes: true,
};

export class ViewGroup implements ReadShard {
  readonly copied: CopiedGroup;
  readonly first: number;
  readonly end: number;
  readonly router: Routing;
  readonly isCurrent = true;
  readonly hosted = null;
  readonly pinned: MomentStore;
  readonly machine: StateMachine;
  /** What the ended transactions have changed. The journal lacks it. */
  readonly early: FollowedChange[] = [];
  /** The same changes and their events, as if the last entry had made them. Null if there are none. */
  #earlyJournal: Journal | null = null;
  readonly #held: PinnedView;
  readonly #store: MomentStore | EndedStore;
  readonly #state: MachineState;

  /** Takes over the pin of the group's present state. Call `prepare` before any read. */
  constructor(copied: CopiedGroup, pin: PinnedView, run: RunReads) {
    const { store, machine: live } = copied;
    const state = { ...live.state, drops: new Map(live.state.drops), retirement: undefined };
    this.copied = copied;
    this.first = state.shard?.first ?? 0;
    this.end = state.shard?.end ?? SLOTS;
    this.pinned = new MomentStore(store, pin);
    this.#held = this.pinned.pin();
    this.#store = (state.shard?.intents.size ?? 0) > 0 ? new EndedStore(this.pinned) : this.pinned;
    this.#state = state;
    const machine = new StateMachine(this.#store, NO_JOURNAL, 'throw', null, state);
    this.machine = machine;
    machine.inheritCounts(live, () => this.pinned.isLatest && this.early.length === 0);
    machine.onDamage = (error) => live.onDamage(error);
    this.router = {
      route: (batch, done) =>
        run(
          batch as readonly Read[],
          batch.map(() => machine),
          done,
        ),
    };
  }

  get state(): ShardState | null {
    return this.#state.shard;
  }

  /** For the commands of one transaction. */
  keys(): LiveKeys {
    return new LiveKeys(this.#store, { ...this.#state });
  }

  /**
   * @param finishes End the group's open transactions.
   * @throws CorruptionError, DiskError
   */
  *prepare(finishes: readonly Write[], wallMs: number): Work<void> {
    const store = this.#store;
    if (store instanceof EndedStore) yield* this.#end(store, finishes);
    this.machine.inheritJournal(this.copied.machine);
    this.#state.nowMs = timeOfView(this.#state, wallMs);
  }

  /** Reads then miss the keys that expire within that time, as they do between a deadline and the sweep. */
  passTime(ms: number): void {
    this.#state.nowMs += ms;
  }

  /** The feed's page of all that the ended transactions have changed, or null if that is nothing. */
  readEarly(read: RequestOf<'feed'>): Result | null {
    const [journal, { appliedIndex, onDamage }] = [this.#earlyJournal, this.machine];
    if (journal === null) return null;
    const whole = { ...read, since: appliedIndex - 1, limit: Number.POSITIVE_INFINITY };
    return damageGuard(onDamage)(() => readFeed(this.keys(), journal, appliedIndex, whole));
  }

  /** Call it when the indexes begin to follow a later view. */
  outdate(): void {
    this.pinned.isOutdated = true;
    // The log may give the sequence numbers of these vectors to others.
    if (this.#store instanceof EndedStore && this.#store.hasOwnVectors) this.machine.useIndexes(NO_INDEXES);
  }

  release(): void {
    this.#held.release();
  }

  *#end(store: EndedStore, finishes: readonly Write[]): Work<void> {
    const { machine, early } = this;
    const noteVectors = (): void => {
      store.hasOwnVectors = true;
    };
    machine.useIndexes({ wake: noteVectors, onElementWritten: noteVectors, reload: noteVectors });
    machine.onKeyWritten = (key) => {
      early.push({ ...FLUSH, name: 'write', ...userKeyOf(key.slice()) });
    };
    const journal = new Journal(store.appliedIndex - 1, WHOLE);
    machine.useJournal(journal);
    // They get no index of their own, so that positions mean the same as at the primary.
    for (const write of finishes) {
      const started = machine.begin(store.appliedIndex, { timeMs: 0, write }, 'not-wanted');
      if (isWork(started)) yield* started;
    }
    const { drops } = this.copied.machine.state;
    const hasDropped = [...this.#state.drops].some(([bucket, index]) => drops.get(bucket) !== index);
    if (hasDropped || store.hasErased) early.push(FLUSH);
    if (early.length > 0) this.#earlyJournal = journal;
    yield* store.prepareIterator();
  }
}

/**
 * Times to live count from the moment. But only the log expires a key: a later entry may have an earlier time than the moment, and
 * prolong it. So the time stops short of the next expiry.
 */
function timeOfView(state: MachineState, wallMs: number): number {
  const { nowMs, nextDueMs, shard } = state;
  // The sweep may have put off a locked hash, whose fields then expire before `nextDueMs`.
  if (shard !== null && nextDueMs <= nowMs + LOCKED_PAUSE_MS) return nowMs;
  return Math.max(nowMs, Math.min(Math.floor(fromWallMs(state, wallMs)), nextDueMs - 1));
}
