/**
 * Applies the entries of one group, and adds the events of each command to a batch.
 *
 * A command writes to a staged store. Its events are the differences between the two states, and then its writes go to the real
 * store. So no command has code for events, and what writes no key gives none.
 *
 * A transaction or script runs on a draft of its own, and writes only its net effect. Once it has succeeded there, its commands
 * are **rehearsed**: they run again one by one, on a draft that is then dropped. So the store gets what every replica's gets.
 */

import { assert } from '../../base/assert.ts';
import { sometimes } from '../../base/rare.ts';
import { slabCopy } from '../../codec/slab.ts';
import { hasKey } from '../../codec/slots.ts';
import { isPointWrite, runPoint } from '../../kv/operations/operation.ts';
import type { TimedWrite } from '../../kv/operations/write_codec.ts';
import type { CommandWatcher } from '../../kv/records/command_watcher.ts';
import { bucketRange, lentStoreKey, userKeyOf, userRange } from '../../kv/records/key_space.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import { LiveKeys, type MachineState } from '../../kv/records/live_keys.ts';
import { decodeStored, NEVER, PLAIN, storedTag } from '../../kv/records/stored_value.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import type { Point } from '../../kv/requests/request.ts';
import { isWork, recordCost } from '../../kv/slices.ts';
import type { StateMachine } from '../../kv/state_machine.ts';
import { Draft } from '../../kv/transactions/draft.ts';
import type { Work } from '../../kv/work.ts';
import type { Index } from '../../log/entry.ts';
import type { ChangePosition, KeyEvent } from './event.ts';
import type { EventBatch } from './event_batch.ts';
import { entryId } from './event_id.ts';
import { addEventsOfKey, NO_MEMBERS, type Origin, timeless, type Versions } from './key_events.ts';
import { type Walk, walkKeys } from './key_walk.ts';
import { StagedStore } from './staged_store.ts';

/** The cost of staging a command, as `Work` yields it. */
const COMMAND_COST = 5;
/** How the id of an entry's first event ends. */
const FIRST_EVENT = ':1:0:0';

/** The entry that is being applied. */
interface Applying {
  readonly position: ChangePosition;
  /** The state machine's own, which the entry changes. */
  readonly state: MachineState;
  /** For a tick, a copy from before it: it may end a sweep, and correct the clocks. Otherwise `state`. */
  readonly before: MachineState;
  /** Null while it is being decoded. */
  timed: TimedWrite | null;
  commands: number;
}

export class WatchedGroup implements CommandWatcher {
  /** For the group's state machine. */
  readonly store: StagedStore;
  readonly #shard: number | null;
  readonly #batch: EventBatch;
  #applying: Applying | null = null;

  constructor(shard: number | null, store: KeyValueStore, batch: EventBatch) {
    this.store = new StagedStore(store, this);
    this.#shard = shard;
    this.#batch = batch;
  }

  /**
   * Adds the event of a SET that replaces no key or a lasting string, without staging it. That halves its cost.
   * @returns false for any other entry, which needs `apply`. Otherwise the caller has the state machine apply it.
   */
  addPlainSet(machine: StateMachine, history: string, index: Index, { timeMs, write }: TimedWrite): boolean {
    const { state } = machine;
    if (write.type !== 'set' || state.drops.size > 0) return false;
    if (state.retirement !== undefined || machine.shardRefusal(write) !== null) return false;
    const { bucket, key } = write;
    if (!this.#batch.selects(bucket, key)) return true;
    const record = this.store.before.peek(lentStoreKey(bucket, key, 0, key.length));
    const found = record && decodeStored(record);
    if (found !== null && (storedTag(found) !== PLAIN.tag || found.expiresAtMs !== NEVER)) return false;
    const position = { history, shard: this.#shard, index };
    const id = entryId(position) + FIRST_EVENT;
    const [before, after] = [found?.copy() ?? null, slabCopy(write.value)];
    const event: KeyEvent = {
      id,
      position,
      timeMs: toWallMs(state, timeMs),
      // V8 then joins the parts once for both.
      transaction: id.slice(0, -FIRST_EVENT.length),
      op: found === null ? 'create' : 'update',
      cause: 'write',
      bucket,
      key: slabCopy(key),
      type: 'string',
      before,
      after,
      members: NO_MEMBERS,
      expiresBeforeMs: null,
      expiresAtMs: null,
      continues: false,
    };
    this.#batch.add(event, key.length + (before?.length ?? 0) + after.length);
    return true;
  }

  /** Takes the place of `machine.begin`. */
  *apply(
    machine: StateMachine,
    history: string,
    index: Index,
    timed: TimedWrite | Work<TimedWrite>,
  ): Work<void> {
    const { state } = machine;
    const applying: Applying = {
      position: { history, shard: this.#shard, index },
      state,
      before:
        !isWork(timed) && timed.write.type === 'tick' ? { ...state, drops: new Map(state.drops) } : state,
      timed: isWork(timed) ? null : timed,
      commands: 0,
    };
    this.#applying = applying;
    this.store.begin();
    const started = machine.begin(index, isWork(timed) ? decode(timed, applying) : timed, 'not-wanted');
    if (isWork(started)) yield* started;
    yield* this.#endCommand(applying, this.store, state.nowMs);
    if (state.wallOffsetMs !== applying.before.wallOffsetMs) yield* this.#correctExpiries(applying);
    this.#applying = null;
  }

  *onWriteEnded(nowMs: number): Work<void> {
    if (this.#applying === null) return;
    yield* this.#endCommand(this.#applying, this.store, nowMs);
    this.store.begin();
  }

  *beforeCommit({ state, revision }: LiveKeys, points: Iterable<Point>): Work<void> {
    const applying = this.#applying;
    if (applying === null) return;
    yield* this.#endCommand(applying, this.store, state.nowMs);
    const rehearsal = new StagedStore(Draft.fork(this.store.before));
    const keys = new LiveKeys(rehearsal, { ...state });
    keys.revision = revision;
    for (const point of points) {
      if (!isPointWrite(point)) continue;
      keys.touchedBytes = 0;
      rehearsal.begin();
      const started = runPoint(keys, point);
      const result = isWork(started) ? yield* started : started;
      assert(result.type !== 'error', 'a command that has succeeded succeeds in its rehearsal');
      yield* this.#endCommand(applying, rehearsal, state.nowMs);
      yield keys.takeCost() + COMMAND_COST;
    }
  }

  *beforeDrop(bucket: string | null): Work<void> {
    const applying = this.#applying;
    if (applying === null) return;
    const { state } = applying;
    yield* this.#endCommand(applying, this.store, state.nowMs);
    const origin = nextOrigin(applying);
    if (bucket !== null && !this.#batch.selectsBucket(bucket)) return;
    const before = timeless(this.store.before, state);
    const walk = this.#walk(applying, origin, { before, after: null, nowMs: state.nowMs, cause: 'drop' });
    const walked = { ...walk, range: bucket === null ? userRange : bucketRange(bucket) };
    yield* walkKeys(this.#batch, walked);
    this.#batch.add({ ...origin, id: `${origin.id}:${walked.ordinal}:0`, op: 'drop', bucket, key: null }, 0);
  }

  /** Adds the events of what is staged, and commits that. */
  *#endCommand(applying: Applying, staged: StagedStore, nowMs: number): Work<void> {
    const { written } = staged;
    const batch = this.#batch;
    if (written.length > 0) {
      const { shard } = applying.before;
      const origin = nextOrigin(applying);
      const versions: Versions = {
        before: timeless(staged.before, applying.before),
        after: timeless(staged.after, applying.before),
        nowMs,
        cause: applying.timed?.write.type === 'tick' ? 'tick' : 'write',
        touchedIn: (collection) => staged.touchedIn(collection),
      };
      // Until a split's sweep has ended, ticks delete and expire the keys of other shards.
      const slots = shard?.sweepFrom === null && shard.end > shard.first ? null : shard;
      for (let ordinal = 0; ordinal < written.length; ordinal++) {
        const key = userKeyOf(written[ordinal].key);
        if (batch.selects(key.bucket, key.key) && hasKey(slots, key.key))
          yield* addEventsOfKey(batch, origin, ordinal, key, versions);
        if (written.length > 1 || batch.isFull)
          yield batch.isFull ? 'wait' : 2 * recordCost(key.key.length, 0);
      }
    }
    yield* staged.commit();
  }

  /** A duration keeps its remaining time when the clocks are corrected, so its Unix time moves. */
  #correctExpiries(applying: Applying): Work<void> {
    sometimes('the change stream follows a correction of the clocks');
    const { state } = applying;
    const before = timeless(this.store.before, { ...state, wallOffsetMs: applying.before.wallOffsetMs });
    const after = timeless(this.store.before, state);
    const versions = { before, after, nowMs: 0, cause: 'clock' } as const;
    return walkKeys(this.#batch, this.#walk(applying, nextOrigin(applying), versions));
  }

  #walk({ state }: Applying, origin: Origin, versions: Omit<Versions, 'touchedIn'>): Walk {
    return {
      store: this.store.before,
      shard: state.shard,
      range: userRange,
      origin,
      versions: { ...versions, touchedIn: () => [] },
      ordinal: 0,
      last: null,
    };
  }
}

function* decode(decoding: Work<TimedWrite>, applying: Applying): Work<TimedWrite> {
  applying.timed = yield* decoding;
  return applying.timed;
}

function nextOrigin(applying: Applying): Origin {
  const { position, timed, state } = applying;
  assert(timed !== null, 'an entry is decoded before it writes');
  const { write } = timed;
  const entry = entryId(position);
  const isAcrossShards = write.type === 'txn-commit' || write.type === 'txn-finish';
  return {
    position,
    timeMs: toWallMs(state, timed.timeMs),
    transaction: isAcrossShards ? `${position.history}:${write.txn}` : entry,
    id: `${entry}:${++applying.commands}`,
  };
}
