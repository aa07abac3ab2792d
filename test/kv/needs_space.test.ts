/** Which packed writes of a large script a full disk refuses. `test/server/disk_reserve` covers the commands. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import '../../src/kinds/index.ts';
import { needsSpace } from '../../src/kv/operations/needs_space.ts';
import { WritePacker } from '../../src/kv/transactions/packed_writes.ts';

it.each([
  [100, 0, 0, false],
  [100, 1, 100, false],
  [100, 1, 5000, true],
  [100, 10, 1, true],
  [0, 1, 1, true],
])('%i deletions and %i values of %i bytes need space: %s', (deletions, values, bytes, expected) => {
  const [packer, bucket, key] = [new WritePacker(), 'default', utf8('key')];
  for (let n = 0; n < deletions; n++) packer.add({ type: 'delete', bucket, keys: [key] });
  for (let n = 0; n < values; n++) packer.add({ type: 'set', bucket, key, value: new Uint8Array(bytes) });
  expect(needsSpace(packer.finish())).toBe(expected);
});
