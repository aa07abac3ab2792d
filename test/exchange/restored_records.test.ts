/** Replicas run the RDB readers when they apply a large RESTORE. If a digest here changes, the change needs a new request. */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import * as encode from '../../src/kinds/rdb/encode.ts';
import { ValueType } from '../../src/kinds/rdb/layout.ts';
import { Owner, rangeOf } from '../../src/kv/records/key_space.ts';
import { ShardRig } from '../shards/rig.ts';
import { bytesOf, payloadOf, string } from './payloads.ts';

const NAMES = Array.from({ length: 1500 }, (_none, at) => `${at}`.padEnd(100, 'm'));
const COUNT = encode.length(NAMES.length);
const each = (item: (name: string) => Buffer): Buffer => Buffer.concat(NAMES.map(item));
const ENTRIES = encode.listpack([
  NAMES.length,
  0,
  1,
  bytesOf('f'),
  0,
  ...NAMES.flatMap((name, at) => [2, 0, at + 1, bytesOf(name), 4]),
]);

const PAYLOADS = {
  list: payloadOf(ValueType.list, COUNT, each(string)),
  set: payloadOf(ValueType.set, COUNT, each(string)),
  hash: payloadOf(
    ValueType.hash,
    COUNT,
    each((name) => bytesOf(string(name), string('v'))),
  ),
  sortedSet: payloadOf(
    ValueType.sortedSet,
    COUNT,
    each((name) => bytesOf(string(name), Buffer.alloc(8))),
  ),
  stream: payloadOf(ValueType.stream1, 1, string(Buffer.alloc(16)), string(ENTRIES), COUNT, 0, COUNT, 0),
};

it('a large payload of each collection yields the same records as ever', () => {
  const digests = Object.entries(PAYLOADS).map(([kind, payload]) => {
    const rig = new ShardRig(1);
    expect(rig.client().pipeline(['RESTORE', 'k', '0', payload], 'FLUSH')).toEqual(['OK', 'OK']);
    const [hash, records] = [
      createHash('sha256'),
      rig.shardsOf(1).first.store.iterator(rangeOf(Owner.Members)),
    ];
    while (records.next()) hash.update(records.key()).update(records.value());
    records.close();
    return `${kind} ${hash.digest('hex').slice(0, 16)}`;
  });
  expect(digests).toMatchInlineSnapshot(`
    [
      "list 77bd137f141e6831",
      "set bffb4438668f4437",
      "hash 95c95d7072614a4f",
      "sortedSet 227fe6bc4f98f73c",
      "stream 42811031d9e7ca3c",
    ]
  `);
});
