/** Keys over a map, for tests that call a kind's code directly. */
import '../../../src/kinds/index.ts';
import { compareBytes } from '../../../src/codec/bytes.ts';
import { emptyCatalogue } from '../../../src/kv/records/collections.ts';
import { Owner } from '../../../src/kv/records/key_space.ts';
import type { Cells, KeyValueIterator } from '../../../src/kv/records/key_value_store.ts';
import { LiveKeys } from '../../../src/kv/records/live_keys.ts';
import { wholeOf } from '../../../src/lsm/large_value.ts';

export function memoryKeys() {
  const records = new Map<string, { key: Uint8Array; value: Uint8Array }>();
  const counts = { reads: 0 };
  const get = (key: Uint8Array) => {
    counts.reads++;
    return records.get(key.join())?.value ?? null;
  };
  const cells: Cells = {
    get,
    peek: get,
    put: (key, value) => void records.set(key.join(), { key: key.slice(), value: wholeOf(value).slice() }),
    delete: (key) => void records.delete(key.join()),
    deleteRange() {
      throw new Error('only the upkeep deletes ranges');
    },
    iterator({ gte = Uint8Array.of(), lt = Uint8Array.of(255) } = {}) {
      const inRange = [...records.values()].filter(
        ({ key }) => compareBytes(key, gte) >= 0 && compareBytes(key, lt) < 0,
      );
      let at = -1;
      const partial: Partial<KeyValueIterator> = {
        nextWithin: () => (++at < inRange.length ? 'key' : 'end'),
        key: () => inRange[at].key,
        value: () => inRange[at].value,
        close: () => {},
        [Symbol.dispose]: () => {},
      };
      return partial as KeyValueIterator;
    },
  };
  const state = {
    nowMs: 0,
    wallOffsetMs: 0,
    drops: new Map(),
    nextDueMs: Number.POSITIVE_INFINITY,
    catalogue: emptyCatalogue(),
    shard: null,
  };
  const recordBytes = () =>
    [...records.values()].reduce(
      (sum, { key, value }) => sum + (key[0] === 0 && key[1] === Owner.Members ? value.length : 0),
      0,
    );
  return { keys: new LiveKeys(cells, state), records, counts, recordBytes };
}
