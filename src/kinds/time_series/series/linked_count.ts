/**
 * Counts a group's series that have a rule or a source. While there is one, a shard's leader rehearses the writes that may reach other
 * keys. `00 'n'` has their number, and each has an empty record under `00 'n'` and its store key.
 *
 * The follower of `labels/label_index.ts` counts the series that come and go.
 */

import { concatBytes } from '../../../codec/bytes.ts';
import { decodeOwner, leadingVarint, ownerKey, pack } from '../../../kv/records/collections.ts';
import { reachKey, storeKey } from '../../../kv/records/key_space.ts';
import type { Cells } from '../../../kv/records/key_value_store.ts';
import type { OfKey } from '../../../kv/requests/request.ts';
import { SERIES_LAYOUT, type Series } from './series.ts';

/** @param series What the key holds. */
export function countLinked(cells: Cells, { bucket, key }: OfKey, series: Series | null): void {
  const [mark, isLinked] = [concatBytes([reachKey, storeKey(bucket, key)]), series?.isLinked === true];
  if (isLinked === (cells.peek(mark) !== null)) return;
  const count = leadingVarint(cells.get(reachKey)) + (isLinked ? 1 : -1);
  if (isLinked) cells.put(mark, new Uint8Array(0));
  else cells.delete(mark);
  if (count > 0) cells.put(reachKey, pack([count]));
  else cells.delete(reachKey);
}

/**
 * Whether the key held a series before this entry. The follower may not hear of such a key, so a command that changes its labels or
 * links updates their records. A new series is left to the follower, which would not remove them if the entry deleted it again.
 */
export function hadSeries(cells: Cells, { bucket, key }: OfKey): boolean {
  return decodeOwner(cells.get(ownerKey(storeKey(bucket, key)))).tag === SERIES_LAYOUT.tag;
}
