/**
 * The events that bring a target from the predecessor's last state to the successor's first: one for each key that differs. After a
 * planned switch there are usually none. The follower must stay at that first moment meanwhile.
 */

import type { Reached } from '../../backup/follower/moment_log.ts';
import type { Replay } from '../../backup/restore/replay.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { hasKey, hasSlot, SLOTS, type SlotRange } from '../../codec/slots.ts';
import type { Steps } from '../../io/steps.ts';
import { keyAfter, memberRange } from '../../kv/records/collections.ts';
import { userRange } from '../../kv/records/key_space.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { TIMED_TAG } from '../../kv/records/member_times.ts';
import { NEVER, PLAIN, type StoredValue } from '../../kv/records/stored_value.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import { recordCost, Slices } from '../../kv/slices.ts';
import { cancel, DONE, type Work } from '../../kv/work.ts';
import type { GroupId } from '../../log/entry.ts';
import type { Store } from '../../lsm/store.ts';
import { type Definition, differences } from './definitions.ts';
import type { Deriver } from './deriver.ts';
import type { EventBatch } from './event_batch.ts';
import { entryId } from './event_id.ts';
import { addEventsOfKey, type Origin, timeless } from './key_events.ts';
import { forEachKey, type KeyWalk, STEP_RECORDS } from './key_walk.ts';
import { addDefinitions, wantedDefinitions } from './notices.ts';
import type { SnapshotCursor } from './snapshot.ts';

/** For each of the successor's groups, one pass finds the deleted keys in each earlier group, and a last one the others. */
export interface RepairCursor extends SnapshotCursor {
  readonly pass: number;
}

export const REPAIR_START: RepairCursor = { group: 0, pass: 0, last: null, ordinal: 0 };

interface Side {
  readonly group: GroupId;
  readonly store: Store;
  readonly keys: LiveKeys;
  readonly shard: SlotRange | null;
}

export class Repair {
  /** How many keys have differed, since it was opened. */
  keys = 0;
  readonly #deriver: Deriver;
  readonly #slices: Slices<void>;
  #place: Pick<RepairCursor, 'group' | 'pass'>;
  #walk: Pick<KeyWalk, 'last' | 'ordinal'>;

  constructor(before: Replay, after: Replay, moment: Reached, deriver: Deriver, from: RepairCursor) {
    this.#deriver = deriver;
    this.#place = this.#walk = from;
    this.#slices = new Slices(this.#walkGroups(sidesOf(before), sidesOf(after), moment, from));
  }

  /** Between steps, the sink has the events up to it. */
  get cursor(): RepairCursor {
    const [{ group, pass }, { last, ordinal }] = [this.#place, this.#walk];
    return { group, pass, last, ordinal };
  }

  /** Writes some events. Returns whether they were the last. */
  *step(): Steps<boolean> {
    const isDone = this.#slices.next() !== 'unfinished';
    yield* this.#deriver.flush();
    yield null;
    return isDone;
  }

  close(): void {
    cancel(this.#slices.work);
  }

  *#walkGroups(olds: Side[], nows: Side[], { history, timeMs }: Reached, from: RepairCursor): Work<void> {
    const { batch } = this.#deriver;
    for (const now of nows.filter(({ group }) => group >= from.group)) {
      const position = { history, shard: shardOfGroup(now.group), index: now.store.appliedIndex };
      const id = `${entryId(position)}:0`;
      const origin = { position, timeMs, transaction: id, id };
      const earlier = olds.filter(({ shard }) => overlap(shard, now.shard));
      const start = now.group === from.group ? from : REPAIR_START;
      let { ordinal } = start;
      for (const [pass, { store, shard }] of [...earlier, now].entries()) {
        if (pass < start.pass) continue;
        const last = pass === start.pass ? start.last : null;
        const range = { gte: last === null ? userRange.gte : keyAfter(last), lt: userRange.lt };
        const walk: KeyWalk = { store, shard, range, ordinal, last };
        [this.#place, this.#walk] = [{ group: now.group, pass }, walk];
        yield* forEachKey(batch, walk, (key) => {
          const old = earlier.find((one) => hasKey(one.shard, key.key)) ?? null;
          const isDue = hasKey(now.shard, key.key) && (find(now, key) !== null) === (pass === earlier.length);
          return isDue ? this.#compare(batch, origin, walk.ordinal, key, old, now) : DONE;
        });
        ({ ordinal } = walk);
      }
      addDefinitions(batch, origin, yield* changedDefinitions(batch, olds, now));
    }
  }

  *#compare(
    batch: EventBatch,
    origin: Origin,
    ordinal: number,
    key: OfKey,
    old: Side | null,
    now: Side,
  ): Work<void> {
    if (yield* isSame(key, old, now)) return;
    this.keys++;
    // The two histories may have given one id to different collections, so these are replaced whole.
    const isReplaced = (find(now, key)?.tag ?? PLAIN.tag) !== PLAIN.tag;
    const before = isReplaced ? null : (old?.keys ?? null);
    const versions = { before, after: now.keys, nowMs: 0, cause: 'switch', touchedIn: () => [] } as const;
    yield* addEventsOfKey(batch, origin, ordinal, key, versions);
  }
}

/** The first group tells of the libraries, and the one with the first slot of the indexes. */
function* changedDefinitions(batch: EventBatch, olds: readonly Side[], now: Side): Work<Definition[]> {
  const before = new Map<string, Definition>();
  for (const old of olds) {
    const [hasLibraries, hasIndexes] = [
      shardOfGroup(now.group) === null,
      now.shard === null || hasSlot(now.shard, 0),
    ];
    if (!hasLibraries && !hasIndexes) break;
    for (const [id, one] of yield* wantedDefinitions(batch, old.store, old.keys.state))
      if (one.bucket === null ? hasLibraries : hasIndexes) before.set(id, one);
  }
  return differences(before, yield* wantedDefinitions(batch, now.store, now.keys.state));
}

function sidesOf({ groups }: Replay): Side[] {
  return [...groups]
    .sort(([a], [b]) => a - b)
    .map(([group, { store, machine }]) => ({
      group,
      store,
      keys: timeless(store, machine.state),
      shard: machine.shard,
    }));
}

function overlap(one: SlotRange | null, other: SlotRange | null): boolean {
  return Math.max(one?.first ?? 0, other?.first ?? 0) < Math.min(one?.end ?? SLOTS, other?.end ?? SLOTS);
}

function find(side: Side | null, { bucket, key }: OfKey): StoredValue | null {
  if (side === null) return null;
  side.keys.touchedBytes = 0;
  return side.keys.find(bucket, key);
}

function* isSame(key: OfKey, old: Side | null, now: Side): Work<boolean> {
  const before = find(old, key)?.detached() ?? null;
  const after = find(now, key);
  if (old === null || before === null || after === null) return before === after;
  const expires = after.expiresAtMs !== NEVER || after.tag === TIMED_TAG;
  // No revision of the successor's is also one of a lost write, so equal ones are of the same write.
  const hasSameHead =
    before.revision === after.revision &&
    before.expiresAtMs === after.expiresAtMs &&
    before.collection === after.collection &&
    (!expires || old.keys.state.wallOffsetMs === now.keys.state.wallOffsetMs) &&
    equalBytes(before.value, after.value);
  if (!hasSameHead || after.collection === 0) return hasSameHead;
  // Not every change of a member changes the key's revision.
  const [ours, theirs] = [old, now].map(({ store }) => store.iterator(memberRange(after.collection)));
  try {
    for (;;) {
      const states = [];
      for (const iterator of [ours, theirs]) {
        let state = iterator.nextWithin(STEP_RECORDS.value);
        for (; state === 'more'; state = iterator.nextWithin(STEP_RECORDS.value)) yield STEP_RECORDS.value;
        // A record is valid only until the next pause.
        states.push(
          state === 'end' ? null : [new Uint8Array(iterator.key()), new Uint8Array(iterator.value())],
        );
      }
      const [one, other] = states;
      if (one === null || other === null) return one === other;
      if (!equalBytes(one[0], other[0]) || !equalBytes(one[1], other[1])) return false;
      yield 2 * recordCost(one[0].length, one[1].length);
    }
  } finally {
    ours.close();
    theirs.close();
  }
}
