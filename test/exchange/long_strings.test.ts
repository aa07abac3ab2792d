/** Strings over 16 MiB in an RDB file. */
import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import * as encode from '../../src/kinds/rdb/encode.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { rdbPages } from '../../src/tools/exchange/rdb/import_rdb.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { EXPIRY, RealRedis } from './real_redis.ts';

const LENGTH = 2 ** 24 + 1;

async function commandsOf(file: Buffer): Promise<Words[]> {
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let at = 0; at < file.length; at += 50_001) yield file.subarray(at, at + 50_001);
  }
  const commands: Words[] = [];
  for await (const parts of rdbPages(chunks()))
    for (const part of parts) {
      if (part.type === 'omission') throw new Error(part.why);
      if (part.type === 'command') commands.push(part.words);
    }
  return commands;
}

/** The key `k`, whose compressed value is claimed to have `LENGTH` bytes. */
function fileWith(packed: Buffer): Buffer {
  const head = Buffer.from('REDIS0009\x00\x01k\xc3', 'latin1');
  const lengths = [packed.length, LENGTH].map(encode.length);
  return Buffer.concat([head, ...lengths, packed, Buffer.of(0xff), Buffer.alloc(8)]);
}

describe('a string over 16 MiB in an RDB file', () => {
  it.skipIf(!HAS_REDIS_8).each(['yes', 'no'])(
    'is read in pieces, with rdbcompression %s',
    async (setting) => {
      const redis = await RealRedis.start({ config: [`rdbcompression ${setting}`] });
      const noise = (bytes: number) => createHash('shake128', { outputLength: bytes }).digest();
      const value = Buffer.alloc(LENGTH)
        .fill(noise(8000), 0, 900_000)
        .fill('end', LENGTH - 3);
      noise(600_000).copy(value, 5_000_000);
      await redis.link.ask([
        ['SET', 'long', value, 'PXAT', EXPIRY],
        ['SET', 'short', '12'],
      ]);
      const commands = await commandsOf((await redis.save()).bytes);
      expect(commands.length).toBeLessThan(15);
      expect(Math.max(...commands.flat().map(({ length }) => length))).toBe(256 * 1024);
      await redis.link.ask([['FLUSHALL'], ['RPUSH', 'long', 'of another type'], ...commands]);
      expect(await redis.text('EVAL', "return redis.sha1hex(redis.call('get', 'long'))", '0')).toBe(
        createHash('sha1').update(value).digest('hex'),
      );
      expect([await redis.text('PEXPIRETIME', 'long'), await redis.text('GET', 'short')]).toEqual([
        EXPIRY,
        '12',
      ]);
    },
  );

  it.each([
    ['too few bytes', Buffer.of(0, 1)],
    ['too many bytes', Buffer.concat([Buffer.of(0, 0), Buffer.alloc(3 * 65_000, Buffer.of(0xe0, 255, 0))])],
    ['a match before its start', Buffer.of(0, 1, 0x20, 1)],
    ['a cut literal run', Buffer.of(5, 1)],
    ['a cut match', Buffer.of(0, 1, 0xe0)],
  ])('is refused if it is compressed and has %s', async (_what, packed) => {
    await expect(commandsOf(fileWith(packed))).rejects.toThrow('a compressed string is damaged');
  });
});
