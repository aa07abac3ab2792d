/** Estimates a shard's size from its table indexes. After a split its tables hold the other half too, which does not count. */

import { hasSlot, type SlotRange, slotOf } from '../../../codec/slots.ts';
import { isUserKey, keyInStoreKey, userRange } from '../../../kv/records/key_space.ts';
import type { Store } from '../../../lsm/store.ts';

export interface ShardSize {
  readonly bytes: number;
  /** The slot at which a split would about halve the keys. */
  readonly middle: number;
}

const SAMPLES = 256;
const START = new Uint8Array(0);

/** @param range Null for a group that was never split. */
export function measureShard(
  store: Pick<Store, 'approximateBytes' | 'sampleKeys'>,
  range: SlotRange | null,
): ShardSize {
  const all = store
    .sampleKeys(userRange.gte, userRange.lt, SAMPLES)
    .filter(isUserKey)
    .map((key) => slotOf(keyInStoreKey(key)));
  const own = all.filter((slot) => range === null || hasSlot(range, slot)).sort((a, b) => a - b);
  const share = all.length === 0 ? 1 : own.length / all.length;
  const { first = 0, end = 0 } = range ?? {};
  const median = own[own.length >> 1] ?? (first + end) >> 1;
  return {
    bytes: Math.round(share * store.approximateBytes(START, userRange.lt)),
    middle: Math.max(first + 1, median),
  };
}
