import { encode } from '@msgpack/msgpack';
import { expect, it } from 'vitest';
import { concatBytes } from '../../src/codec/bytes.ts';
import { Packer } from '../../src/codec/message_pack.ts';

const LONG = new Uint8Array(2 * 1024 * 1024 + 3).fill(9);

it.each([0, 14, 15, 65_534, 65_535])(
  'packs an array of %i items and a long byte string as the MessagePack library does',
  (items) => {
    const value = [1, ['set', null, [LONG, ...Array<number>(items).fill(300)]], Uint8Array.of(4), LONG, true];
    const packer = new Packer('uncopied');
    packer.write(value);
    const parts = packer.takeParts();
    expect(Buffer.from(concatBytes(parts)).equals(encode(value))).toBe(true);
    expect(parts.filter((part) => part === LONG).length).toBe(2);
  },
);

it.each([
  ['a', 65_535],
  ['a', 65_536],
  ['é€😀', 20_000],
  ['\ud800a\udc00', 30_000],
])('packs %j, repeated %i times, as the MessagePack library does', (text, count) => {
  const value = [1, text.repeat(count), 'end'];
  for (const longBytes of ['copied', 'uncopied'] as const) {
    const packer = new Packer(longBytes);
    packer.write(value);
    expect(Buffer.from(concatBytes(packer.takeParts())).equals(encode(value))).toBe(true);
  }
});

it('a packer never changes the bytes that it has given away with their head', () => {
  const packer = new Packer('uncopied', 8);
  const values = Array.from({ length: 200 }, (_none, at) => new Uint8Array(37 * at).fill(at));
  const taken = values.map((value) => {
    packer.write(value);
    return packer.takeWithHead();
  });
  for (const [at, bytes] of taken.entries()) {
    const alone = new Packer('copied');
    alone.write(values[at]);
    expect(Buffer.compare(bytes.subarray(8), alone.takeBytes())).toBe(0);
  }
});
