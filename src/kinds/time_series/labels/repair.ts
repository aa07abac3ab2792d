/** Builds the index of labels anew, after a repair has lost records or brought older ones back. */

import {
  emptyCatalogue,
  encodeOwner,
  eraseUncounted,
  loadCatalogue,
  ownerKey,
  recordsIn,
  saveCatalogue,
} from '../../../kv/records/collections.ts';
import { Owner, rangeOf, userRange } from '../../../kv/records/key_space.ts';
import type { KeyValueStore } from '../../../kv/records/key_value_store.ts';
import { LiveKeys } from '../../../kv/records/live_keys.ts';
import { decodeStored, isTagged } from '../../../kv/records/stored_value.ts';
import { finish } from '../../../kv/work.ts';
import { SERIES_LAYOUT } from '../series/series.ts';
import { indexKey } from './label_index.ts';

/** Call it while applying one log entry, after the collections are repaired and counted. Returns whether the store has a series. */
export function repairLabels(store: KeyValueStore): boolean {
  const time = { nowMs: 0, wallOffsetMs: 0, nextDueMs: 0 };
  const keys = new LiveKeys(store, { ...time, drops: new Map(), catalogue: emptyCatalogue(), shard: null });
  for (const owner of [Owner.Labels, Owner.Reach]) finish(eraseUncounted(store, rangeOf(owner)));
  let [hasSeries, owners] = [false, 0];
  for (const [key, value] of recordsIn(store, userRange)) {
    const found = isTagged(value) ? decodeStored(value) : null;
    if (found?.tag !== SERIES_LAYOUT.tag) continue;
    hasSeries = true;
    finish(indexKey(keys, key));
    if (found.collection !== 0) continue;
    store.put(ownerKey(key), encodeOwner(found));
    owners++;
  }
  const catalogue = loadCatalogue(store);
  if (owners > 0) saveCatalogue(store, { ...catalogue, sets: catalogue.sets + owners });
  return hasSeries;
}
