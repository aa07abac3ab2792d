/** Walks the keys of a range, for the events that concern many: those of a snapshot, a drop and a correction of the clocks. */

import { size } from '../../base/sizes.ts';
import { hasKey, type SlotRange } from '../../codec/slots.ts';
import { userKeyOf } from '../../kv/records/key_space.ts';
import type { KeyRange, StoreView } from '../../kv/records/key_value_store.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import type { EventBatch } from './event_batch.ts';
import { addEventsOfKey, type Origin, type Versions } from './key_events.ts';

/** The iterator passes at most this many tombstones between two yields. */
export const STEP_RECORDS = size('change-step-records', 64, 2);

export interface KeyWalk {
  readonly store: StoreView;
  /** The store may still have the keys of other shards. */
  readonly shard: SlotRange | null;
  readonly range: Required<KeyRange>;
  /** The ordinal of the next key. */
  ordinal: number;
  /** The last store key that has all its events. */
  last: Uint8Array | null;
}

export interface Walk extends KeyWalk {
  readonly origin: Origin;
  readonly versions: Versions;
}

/** Yields only between keys, or within one that has many events. */
export function walkKeys(batch: EventBatch, walk: Walk): Work<void> {
  return forEachKey(batch, walk, (key) =>
    addEventsOfKey(batch, walk.origin, walk.ordinal, key, walk.versions),
  );
}

/** Visits the keys of the shard that the batch selects. */
export function* forEachKey(batch: EventBatch, walk: KeyWalk, visit: (key: OfKey) => Work<void>): Work<void> {
  using iterator = walk.store.iterator(walk.range);
  for (;;) {
    const state = iterator.nextWithin(STEP_RECORDS.value);
    if (state === 'end') return;
    if (state === 'more') {
      yield STEP_RECORDS.value;
      continue;
    }
    const name = new Uint8Array(iterator.key());
    const key = userKeyOf(name);
    const cost = 2 * recordCost(name.length, iterator.peek().length);
    if (batch.selects(key) && hasKey(walk.shard, key.key)) yield* visit(key);
    walk.ordinal++;
    walk.last = name;
    yield batch.isFull ? 'wait' : cost;
  }
}
