/** The ways of a module's value through RDB strings, whole keys and files of Redis commands. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeHead } from '../../src/kinds/count_min/sketch.ts';
import * as encode from '../../src/kinds/rdb/encode.ts';
import { expandLzf } from '../../src/kinds/rdb/lzf.ts';
import { longString, Tag } from '../../src/kinds/rdb/module_items.ts';
import { MORE, RdbInput } from '../../src/kinds/rdb/rdb_input.ts';
import { Input } from '../../src/tools/exchange/input.ts';
import { keyPlaceOf } from '../../src/tools/exchange/key_writer.ts';
import type { KindRecord } from '../../src/tools/exchange/record.ts';
import { redisCommands } from '../../src/tools/exchange/redis_commands.ts';
import { redisWrites } from '../../src/tools/exchange/redis_format.ts';
import { bytesOf } from './payloads.ts';

const LZF = 0xc3;

/** What `longString` passes on, put into zeros. The input arrives in chunks of that size. */
function readInPieces(item: Buffer, bytes: number, pieceBytes: number, chunkBytes: number): Buffer {
  const [input, pieces] = [new RdbInput(), new Map<number, Buffer>()];
  let at = 0;
  const onPiece = (piece: Buffer, offset: number): [] => {
    pieces.set(offset, piece);
    return [];
  };
  for (const part of longString(input, { bytes, pieceBytes }, onPiece)) {
    expect([part, at < item.length]).toEqual([MORE, true]);
    input.push(item.subarray(at, at + chunkBytes));
    at += chunkBytes;
  }
  const whole = Buffer.alloc(bytes);
  for (const [offset, piece] of pieces) {
    expect([offset % pieceBytes, piece.some((byte) => byte !== 0)]).toEqual([0, true]);
    whole.set(piece, offset);
  }
  return whole;
}

function packedItem(packed: Buffer, bytes: number): Buffer {
  return bytesOf(Tag.string, LZF, encode.length(packed.length), encode.length(bytes), packed);
}

it('reads a long string in pieces, and leaves out those of zeros', async () => {
  const run = fc.record({
    literal: fc.oneof(fc.constant(Uint8Array.of(0)), fc.uint8Array({ minLength: 1, maxLength: 32 })),
    distance: fc.oneof(fc.constant(0), fc.constant(8191), fc.nat(8191)),
    matches: fc.nat(400),
  });
  const sizes = fc.constantFrom(1000, 4096, 65_536, 300_000);
  await fc.assert(
    fc.property(fc.array(run, { minLength: 1, maxLength: 12 }), sizes, sizes, (runs, piece, chunk) => {
      let bytes = 0;
      const tokens = runs.map(({ literal, distance, matches }) => {
        const back = Math.min(distance, bytes + literal.length - 1);
        bytes += literal.length + 264 * matches;
        const match = Buffer.of(0xe0 | (back >> 8), 255, back & 0xff);
        return bytesOf(literal.length - 1, Buffer.from(literal), Buffer.alloc(3 * matches, match));
      });
      const packed = Buffer.concat(tokens);
      const plain = expandLzf(packed, bytes) ?? expect.fail('the tokens are valid');
      for (const item of [packedItem(packed, bytes), bytesOf(Tag.string, encode.string(plain))])
        expect(readInPieces(item, bytes, piece, chunk).equals(plain)).toBe(true);
    }),
    { numRuns: 25 },
  );
});

it.each([
  ['expands to fewer bytes', [1, 7, 7], 3],
  ['expands to more bytes', [1, 7, 7], 1],
  ['goes on after its end', [0, 7, 0, 7], 1],
  ['ends inside a token', [0, 7, 0xe0], 10],
  ['copies from before its start', [0, 7, 0x20, 1], 4],
])('refuses a long string that %s', (_name, packed, bytes) => {
  expect(() => readInPieces(packedItem(Buffer.from(packed), bytes), bytes, 2, 3)).toThrow(/damaged/);
});

/** The verbs that an import reads from the Redis commands of a sketch with one counter set. */
async function verbsOfSketch(width: number): Promise<string[]> {
  const key = Buffer.from('k');
  async function* pages(): AsyncGenerator<KindRecord[]> {
    yield [
      { count_min: 'begin' },
      { count_min: 'head', head: encodeHead({ width, depth: 1, count: 1n }) },
      { count_min: 'bytes', offset: 4 * width - 4, value: Uint8Array.of(1) },
      { count_min: 'expire' },
    ].map((fields, at) => ({ key, fields, words: ['PEXPIREAT', key, '1'], isFirst: at === 0 }) as KindRecord);
  }
  const verbs: string[] = [];
  for await (const { words } of redisWrites(new Input(redisCommands(pages(), expect.fail))))
    verbs.push(String(words[0]));
  return verbs;
}

it('exports a sketch as one RESTORE, which an import takes apart if it is too long for a node', async () => {
  expect(await verbsOfSketch(10)).toEqual(['RESTORE', 'PEXPIREAT']);
  expect(await verbsOfSketch(2 ** 22)).toEqual(['DEL', 'CMS.SETHEAD', 'CMS.SETBYTES', 'PEXPIREAT']);
});

it('takes a TS.MADD for a part of a whole key only if it names no other key', () => {
  const placeOf = (command: string) => keyPlaceOf(command.split(' ').map((word) => Buffer.from(word)));
  expect(['TS.MADD a 1 1 a 2 2', 'TS.MADD a 1 1 b 2 2'].map(placeOf)).toEqual([1, null]);
});
