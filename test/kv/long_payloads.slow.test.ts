import { decode, encode } from '@msgpack/msgpack';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import '../../src/kinds/index.ts';
import { unpackInSlices } from '../../src/kv/operations/long_payloads.ts';
import { decodeWrite, decodeWriteInSlices, encodeWrite } from '../../src/kv/operations/write_codec.ts';
import type { Point, Transaction, Write } from '../../src/kv/requests/request.ts';
import { isWork, SLICE_COST } from '../../src/kv/slices.ts';
import { finish } from '../../src/kv/work.ts';
import { runs } from '../long.ts';

const lengths = fc.constantFrom(0, 31, 32, 255, 256, 65_535, 65_536);
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(null, true, false, 0, -1, -33, 200, -200, 4e4, -4e4, 3e9, -3e9, 2 ** 40, 0.5),
    lengths.map((length) => 'x'.repeat(length)),
    lengths.map((length) => new Uint8Array(length).fill(0x91)),
    fc.constantFrom(15, 16, 70_000).map((length) => Array(length).fill(1)),
    fc.array(tie('value'), { maxLength: 6 }),
  ),
}));

it('unpacks the same values as the MessagePack library', async () => {
  const agrees = (items: unknown[]) => {
    const bytes = encode(items);
    return Buffer.from(encode(finish(unpackInSlices(bytes)))).equals(encode(decode(bytes)));
  };
  await fc.assert(fc.property(fc.array(value, { maxLength: 6 }), agrees), { seed: 31, numRuns: runs(200) });
});

const keys = Array.from({ length: 20_000 }, (_none, at) => utf8(`key ${at}`));
const adds = keys.map((key): Point => ({ type: 'add', bucket: 'b', key, by: 1n }));
const transaction: Transaction = {
  type: 'transaction',
  guards: keys.slice(0, 1500).map((key) => ({ type: 'revision', bucket: 'b', key, is: '=', revision: 7 })),
  success: adds,
  failure: adds.slice(0, 3),
};

function inSlices(bytes: Uint8Array) {
  const started = decodeWriteInSlices(bytes);
  if (!isWork(started)) throw new Error('it was decoded at once');
  const costs = [0];
  return { timed: finish(started, (cost) => costs.push(cost)), costMax: Math.max(...costs) };
}

it.each<Write>([
  transaction,
  { type: 'session-write', session: 1, number: 2, write: transaction, owner: 'ann' },
  { type: 'set-many', bucket: 'b', keys, values: keys, condition: 'always' },
])('decodes a long $type in short slices and gets the same write', (write) => {
  const bytes = encodeWrite(write, 5);
  const { timed, costMax } = inSlices(bytes);
  expect(JSON.stringify(timed, showBigInts)).toBe(JSON.stringify(decodeWrite(bytes), showBigInts));
  expect(costMax).toBeLessThan(SLICE_COST);
});

it('refuses a long payload that is truncated or has trailing bytes', () => {
  const bytes = encodeWrite(transaction, 5);
  for (const wrong of [bytes.subarray(0, bytes.length - 3), Uint8Array.from([...bytes, 1])])
    expect(() => inSlices(wrong)).toThrow(/a write is malformed/);
});

function showBigInts(_name: string, field: unknown): unknown {
  return typeof field === 'bigint' ? `${field}n` : field;
}
