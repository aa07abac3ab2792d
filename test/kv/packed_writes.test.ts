import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import '../../src/kinds/index.ts';
import { encodeRequest } from '../../src/kv/operations/request_codec.ts';
import { decodeWrite, encodeWrite } from '../../src/kv/operations/write_codec.ts';
import type { PointWrite } from '../../src/kv/requests/request.ts';
import { type PackedWrites, unpackWrites, WritePacker } from '../../src/kv/transactions/packed_writes.ts';
import { runs } from '../long.ts';
import { pointWrite } from './arbitrary_writes.ts';

function pack(writes: readonly PointWrite[]): PackedWrites {
  const packer = new WritePacker();
  for (const write of writes) packer.add(write);
  return decodeWrite(encodeWrite(packer.finish(), 1)).write as PackedWrites;
}

it('unpacks the writes that were packed', async () => {
  const keeps = (writes: PointWrite[]) => {
    expect([...unpackWrites(pack(writes))].map(encodeRequest)).toEqual(writes.map(encodeRequest));
  };
  await fc.assert(fc.property(fc.array(pointWrite, { maxLength: 30 }), keeps), {
    seed: 49,
    numRuns: runs(50),
  });
});

it('takes a few bytes for each of many similar writes, in several chunks', () => {
  const writes = Array.from(
    { length: 3000 },
    (_none, n): PointWrite => ({ type: 'delete', bucket: 'default', keys: [utf8(`bull:mail:${n}:logs`)] }),
  );
  const packed = pack(writes);
  expect(packed.chunks.length).toBeGreaterThan(1);
  expect(encodeWrite(packed, 1).length).toBeLessThan(6 * writes.length);
  expect([...unpackWrites(packed)]).toEqual(writes);
});

it.each([
  ['a header that is cut short', [0, 0]],
  ['bytes that are cut short', [0, 0, 0, 5, 1]],
  ['a reference to no write', [1, 0, 0, 0]],
  ['a prefix of nothing', [0, 1, 0, 0]],
  ['bytes that are no request', [0, 0, 0, 1, 7]],
  ['a request that is no write of keys', [0, 0, 0, 6, 0x91, 0xa4, ...utf8('tick')]],
])('refuses %s', (_what, bytes) => {
  expect(() => [...unpackWrites({ ...pack([]), chunks: [Uint8Array.from(bytes)] })]).toThrow(/malformed/);
});
