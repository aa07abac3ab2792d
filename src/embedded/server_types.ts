/** The records of hashes, lists, sets, sorted sets and streams are no values. Neither is that of a string that a server has cut into chunks. */

import { EnvelopeError } from '../base/errors.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { isCollectionTag } from '../kinds/collection/stored_collection.ts';
import { readableString } from '../kv/records/chunked_strings.ts';
import type { StoreView } from '../kv/records/key_value_store.ts';
import { kindOfValue } from '../kv/records/kind.ts';
import type { MachineState } from '../kv/records/live_keys.ts';
import { Reading } from '../kv/records/reading.ts';
import type { Head, StoredValue } from '../kv/records/stored_value.ts';

const KEY_BYTES_SHOWN = 100;
const NOUNS: Readonly<Record<string, string>> = {
  zset: 'sorted set',
  string: 'long bitmap',
  trietype0: 'dictionary of suggestions',
  'MBbloom--': 'Bloom filter',
  MBbloomCF: 'cuckoo filter',
  'CMSk-TYPE': 'count-min sketch',
  'TopK-TYPE': 'top-k list',
  'TDIS-TYPE': 't-digest',
  'TSDB-TYPE': 'time series',
};

export function isServerType({ tag }: Head): boolean {
  return isCollectionTag(tag);
}

/** Joins the chunks of a string. Null for the other types, and for a bitmap that is longer than a value may be. */
export function joinedString(
  view: Omit<StoreView, 'peek'>,
  state: MachineState,
  found: StoredValue,
): StoredValue | null {
  const get = view.get.bind(view);
  return readableString(
    new Reading({ get, peek: get, iterator: view.iterator.bind(view) }, state, null).keys,
    found,
  );
}

export function refuseServerType(found: Head, bucket: string, key: Uint8Array): never {
  const { name } = kindOfValue(found);
  const advice = name === 'string' ? 'which only a server can read' : 'which is no value';
  throw new EnvelopeError(
    'REFUSED',
    `the key ${JSON.stringify(fromUtf8(key.subarray(0, KEY_BYTES_SHOWN)))} in bucket '${bucket}' holds a ${NOUNS[name] ?? name}, ${advice}`,
  );
}
