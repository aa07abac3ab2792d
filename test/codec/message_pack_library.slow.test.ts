/** Our reader and writer of MessagePack must agree with the library, which wrote the logs and frames of earlier versions. */
import { decode, encode } from '@msgpack/msgpack';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { packIntoSharedBuffer } from '../../src/codec/message_pack.ts';
import { unpack } from '../../src/codec/message_pack_reader.ts';
import { runs } from '../long.ts';

const EDGES = [0, 15, 16, 31, 32, 127, 128, 255, 256, 65_535, 65_536];
const edge = fc.constantFrom(...EDGES);
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    fc.constantFrom<unknown>(null, undefined, true, false, -0, 2 ** 32 - 1, 2 ** 32, { field: 1 }),
    edge,
    fc.integer({ min: -200, max: 200 }),
    fc.maxSafeInteger(),
    fc.double(),
    fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 5 }),
    fc.string({ unit: 'binary', maxLength: 40 }),
    edge.map((length) => 'x'.repeat(length)),
    fc.uint8Array({ maxLength: 40 }),
    edge.map((length) => new Uint8Array(length).fill(7)),
    fc.array(tie('value'), { maxLength: 20 }),
  ),
}));

const outcomeOf = (read: () => unknown): string => {
  try {
    return Buffer.from(encode(read())).toString('latin1');
  } catch {
    return 'refused';
  }
};

it('a value gets the bytes that the library gives it, and is read as the library reads it', async () => {
  await fc.assert(
    fc.property(value, (made) => {
      const bytes = encode(made);
      expect(Buffer.compare(packIntoSharedBuffer(made), bytes)).toBe(0);
      expect(outcomeOf(() => unpack(bytes))).toBe(outcomeOf(() => decode(bytes)));
    }),
    { numRuns: runs(1000) },
  );
});

it.each(EDGES)('an array of %d items equals that of the library', (length) => {
  const items = Array.from({ length }, (_none, at) => at);
  expect(Buffer.compare(packIntoSharedBuffer(items), encode(items))).toBe(0);
  expect(unpack(encode(items))).toEqual(items);
});

it.each([0, 10, 196, 197, 198, 199, 5000])(
  'a byte order mark before %d characters is read back',
  (length) => {
    for (const text of ['\ufeff', '\ufeff\ufeff'].map((marks) => marks + 'a'.repeat(length))) {
      const bytes = packIntoSharedBuffer([text]).slice();
      expect([unpack(bytes), decode(bytes)]).toEqual([[text], [text]]);
    }
  },
);

it('cut, extended or changed bytes are read or refused as by the library', async () => {
  await fc.assert(
    fc.property(value, fc.nat(), fc.nat(255), fc.integer({ min: -9, max: 1 }), (made, at, byte, longer) => {
      const whole = encode(made);
      const bytes = new Uint8Array(Math.max(0, whole.length + Math.max(longer, -whole.length)));
      bytes.set(whole.subarray(0, bytes.length));
      if (longer % 2 === 0) bytes[at % bytes.length] = byte;
      expect(outcomeOf(() => unpack(bytes))).toBe(outcomeOf(() => decode(bytes)));
    }),
    { numRuns: runs(2000) },
  );
});

it.each(['92a1c010', '92a2e18010', '92d901c010', '92d903f1808010'])(
  'the cut character in %s is read as by the library',
  (hex) => {
    const bytes = Buffer.from(hex, 'hex');
    expect(unpack(bytes)).toEqual(decode(bytes));
  },
);
