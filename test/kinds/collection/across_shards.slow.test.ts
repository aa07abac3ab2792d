import { expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { LAYOUTS, StoredCollection } from '../../../src/kinds/collection/stored_collection.ts';
import { dumpValue } from '../../../src/kinds/collection/whole_value.ts';
import { runPoint } from '../../../src/kv/operations/operation.ts';
import { isWork } from '../../../src/kv/slices.ts';
import { finish } from '../../../src/kv/work.ts';
import { memoryKeys } from './memory_keys.ts';

it("uses the copy of a key that only its own shard's time keeps alive", () => {
  const [own, ahead] = [memoryKeys().keys, memoryKeys().keys];
  const [bucket, key] = ['0', utf8('source')];
  const list = StoredCollection.create(own, { bucket, key }, LAYOUTS.list);
  list.members.insertAt(0, utf8('element'));
  finish(list.save());
  const found = own.find(bucket, key) ?? expect.fail('the key is there');
  own.put(bucket, key, found.copy(), 1000, found);
  ahead.state.nowMs = 2000;
  const started = runPoint(ahead, {
    type: 'read-with-copies',
    bucket,
    key: utf8('first'),
    others: [key],
    dumps: [finish(dumpValue(own, { bucket, key }))],
    point: { type: 'exists', bucket, keys: [key] },
  });
  expect(isWork(started) ? finish(started) : started).toEqual({ type: 'count', count: 1 });
});
