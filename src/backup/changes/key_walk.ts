/** Walks the keys of a range, for the events that concern many: those of a snapshot, a drop and a correction of the clocks. */

import { size } from '../../base/sizes.ts';
import { hasKey, type SlotRange } from '../../codec/slots.ts';
import { userKeyOf } from '../../kv/records/key_space.ts';
import type { KeyRange, StoreView } from '../../kv/records/key_value_store.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import type { EventBatch } from './event_batch.ts';
import { addEventsOfKey, type Origin, type Versions } from './key_events.ts';

/** The iterator passes at most this many tombstones between two yields. */
const STEP_RECORDS = size('change-step-records', 64, 2);

export interface Walk {
  readonly store: StoreView;
  /** The store may still have the keys of other shards. */
  readonly shard: SlotRange | null;
  readonly range: Required<KeyRange>;
  readonly origin: Origin;
  readonly versions: Versions;
  /** The ordinal of the next key. */
  ordinal: number;
  /** The last store key that has all its events. */
  last: Uint8Array | null;
}

/** Yields only between keys, or within one that has many events. */
export function* walkKeys(batch: EventBatch, walk: Walk): Work<void> {
  const iterator = walk.store.iterator(walk.range);
  try {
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
      if (batch.selects(key.bucket, key.key) && hasKey(walk.shard, key.key))
        yield* addEventsOfKey(batch, walk.origin, walk.ordinal, key, walk.versions);
      walk.ordinal++;
      walk.last = name;
      yield batch.isFull ? 'wait' : cost;
    }
  } finally {
    iterator.close();
  }
}
