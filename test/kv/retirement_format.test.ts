/** Logs and tables hold these bytes, so their meaning never changes. */
import { expect, it } from 'vitest';
import '../../src/kinds/index.ts';
import { decodeWrite, lendEncodedWrite } from '../../src/kv/operations/write_codec.ts';
import { loadRetirement, retirementKey, saveRetirement } from '../../src/kv/records/retirement_record.ts';

const RETIREMENT = { successor: ['a:1'], ids: ['b'], isServing: true };
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

it('the entry that retires a group keeps its bytes', () => {
  const [write, fixture] = [
    { type: 'retire', ...RETIREMENT, replaces: false } as const,
    '07e80795a672657469726591a3613a3191a162c3c2',
  ];
  expect(hexOf(lendEncodedWrite(write, 1000, null))).toBe(fixture);
  expect(decodeWrite(Buffer.from(fixture, 'hex')).write).toEqual(write);
});

it('the record of a retired group keeps its bytes', () => {
  const [stored, fixture] = [[] as string[], '9391a3613a3191a162c3'];
  saveRetirement(
    { put: (key, value) => void stored.push(hexOf(key), hexOf(value as Uint8Array)) },
    RETIREMENT,
  );
  expect(stored).toEqual(['0065', fixture]);
  expect(
    loadRetirement({ get: (key) => (key === retirementKey ? Buffer.from(fixture, 'hex') : null) }),
  ).toEqual(RETIREMENT);
});
