/** The RDB reader, on what real Redis servers save. Redis also judges the result: it executes the commands that were read. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import * as encode from '../../src/kinds/rdb/encode.ts';
import { Checksum, Opcode, ValueType } from '../../src/kinds/rdb/layout.ts';
import { type RdbPart, readPayload } from '../../src/kinds/rdb/read_rdb.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { rdbPages } from '../../src/tools/exchange/rdb/import_rdb.ts';
import { Spool } from '../../src/tools/exchange/spool.ts';
import { HAS_REDIS_8, REDIS_7 } from '../kinds/beside_redis.ts';
import { IS_LONG } from '../long.ts';
import { bytesOf, moduleId, payloadOf, string } from './payloads.ts';
import { contentOf, LIBRARY, RealRedis, range, sampleData } from './real_redis.ts';

const RUNS = { seed: 53, numRuns: IS_LONG ? 20_000 : 1000 };
const UNREADABLE = /^the RDB file is unreadable at byte \d+: /;
/** Without a checksum. */
const fileOf = (header: string, ...entries: Parameters<typeof bytesOf>): Buffer =>
  bytesOf(header, ...entries, 0xff, Buffer.alloc(8));

async function read(file: Buffer, chunkBytes = 65_536): Promise<RdbPart[]> {
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let at = 0; at < file.length; at += chunkBytes) yield file.subarray(at, at + chunkBytes);
  }
  const parts: RdbPart[] = [];
  for await (const page of rdbPages(chunks())) parts.push(...page);
  return parts;
}

function commandsOf(parts: Iterable<RdbPart>): Words[] {
  return [...parts].flatMap((part): Words[] => {
    if (part.type !== 'command') return [];
    const { words } = part;
    return [String(words[1]) === 'SETCONSUMER' ? ['XGROUP', 'CREATECONSUMER', ...words.slice(2, 5)] : words];
  });
}

const linesOf = (parts: RdbPart[]): string[] => commandsOf(parts).map((words) => words.join(' '));
const omissionsOf = (parts: RdbPart[]): string[] =>
  parts.flatMap((part) => (part.type === 'omission' ? `${part.key}: ${part.why}` : []));

async function expectRestored(redis: RealRedis, parts: Iterable<RdbPart>): Promise<void> {
  const before = await contentOf(redis.link);
  await redis.link.ask([['FLUSHALL'], ...commandsOf(parts)]);
  expect(await contentOf(redis.link)).toEqual(before);
}

describe('the RDB reader', () => {
  it.runIf(REDIS_7 !== undefined)('restores all that Redis 7.0 has saved', async () => {
    const redis = await RealRedis.start({ program: REDIS_7, config: ['maxmemory-policy allkeys-lru'] });
    await redis.link.ask(sampleData(7));
    await expectRestored(redis, await read((await redis.save()).bytes));
  });

  it("computes the check value of Redis' CRC-64", () => {
    const checksum = new Checksum().add(Buffer.from('1234')).add(Buffer.from('56789'));
    expect(checksum.finish().readBigUInt64LE()).toBe(0xe9c6d914c4b8d9can);
  });

  it("reads Valkey's field expiries, and refuses the types that it shares only by number", async () => {
    const fields = [string('a'), string('1'), encode.time(-1), string('b'), string('2'), encode.time(5000)];
    const entry = [ValueType.valkeyExpiringHash, string('h'), 2, ...fields];
    expect(linesOf(await read(fileOf('VALKEY080', ...entry)))).toEqual([
      'DEL h',
      'HSET h a 1 b 2',
      'HPEXPIREAT h 5000 FIELDS 1 b',
    ]);
    await expect(read(fileOf('REDIS0012', ...entry))).rejects.toThrow('unknown type 22');
  });

  it('carries JSON values over, and names the keys of other modules', async () => {
    const parts = await read(
      fileOf(
        'REDIS0012',
        bytesOf(
          ValueType.module,
          string('filter'),
          moduleId('graphdata', 4),
          2,
          7,
          3,
          Buffer.alloc(4),
          4,
          Buffer.alloc(8),
          5,
          string('x'),
          0,
        ),
        bytesOf(ValueType.module, string('doc'), moduleId('ReJSON-RL', 3), 5, string('{"a":1}'), 0),
      ),
    );
    expect(linesOf(parts)).toEqual(['DEL filter', 'DEL doc', 'JSON.SET doc $ {"a":1}']);
    expect(omissionsOf(parts)).toEqual(['filter: its type graphdata (version 4) is not supported']);
  });

  it('allocates nothing for a claimed length, and skips a value that is too long', async () => {
    const huge = encode.length(2n ** 62n);
    for (const value of [
      bytesOf(0, string('k'), huge),
      bytesOf(1, string('k'), huge),
      bytesOf(0, string('k'), 0xc3, 1, encode.length(2 ** 24), 0),
    ])
      await expect(read(bytesOf('REDIS0009', value))).rejects.toThrow(UNREADABLE);
    const parts = await read(
      fileOf(
        'REDIS0009',
        1,
        string('long'),
        1,
        string(Buffer.alloc(18 * 2 ** 20)),
        0,
        string('k'),
        string('v'),
      ),
    );
    expect([...omissionsOf(parts), ...linesOf(parts)]).toEqual([
      expect.stringMatching(/^long: .*max value bytes/),
      'DEL long',
      'SET k v',
    ]);
  });
});

describe.skipIf(!HAS_REDIS_8)('the RDB reader, with Redis 8,', () => {
  it('restores every encoding, however the file is cut into chunks', async () => {
    const redis = await RealRedis.start({ config: ['maxmemory-policy allkeys-lfu'] });
    await redis.link.ask([...sampleData(), ['FUNCTION', 'LOAD', LIBRARY]]);
    const { bytes } = await redis.save();
    const parts = await read(bytes);
    expect(omissionsOf(parts)).toEqual([]);
    expect(parts.flatMap((part) => (part.type === 'library' ? String(part.code) : []))).toEqual([LIBRARY]);
    for (const chunkBytes of [1, 7]) expect(linesOf(await read(bytes, chunkBytes))).toEqual(linesOf(parts));
    await expectRestored(redis, parts);
  });

  it.each(['NOQUANT', 'Q8', 'BIN'])('reads the vectors that VEMB answers, with %s', async (quantization) => {
    const redis = await RealRedis.start();
    const values = range(70).map((at) => String(3 * Math.sin(at + 1)));
    await redis.text(
      'VADD',
      'v',
      'VALUES',
      '70',
      ...values,
      'e',
      quantization,
      'M',
      '8',
      'SETATTR',
      '{"a":1}',
    );
    const [, [, , , vector, ...rest]] = commandsOf(await read((await redis.save()).bytes));
    expect(rest.join(' ')).toBe(`e ${quantization} M 8 SETATTR {"a":1}`);
    for (const [at, text] of (await redis.text('VEMB', 'v', 'e')).split(' ').entries())
      expect(Buffer.from(vector).readFloatLE(4 * at)).toBeCloseTo(Number(text), 5);
  });

  it('reads the encodings of old versions as Redis does', async () => {
    const ziplist = (...items: Buffer[]): Buffer => {
      const entries: Buffer[] = [];
      for (const item of items) {
        const previous = entries.at(-1)?.length ?? 0;
        entries.push(
          bytesOf(previous < 254 ? previous : bytesOf(254, encode.time(previous).subarray(0, 4)), item),
        );
      }
      const bytes = bytesOf(Buffer.alloc(10), ...entries, 0xff);
      bytes.writeUInt32LE(bytes.length);
      bytes.writeUInt32LE(bytes.length - 1 - entries[entries.length - 1].length, 4);
      bytes.writeUInt16LE(items.length, 8);
      return string(bytes);
    };
    const integers = [
      [0xf1],
      [0xfd],
      [0xfe, 200],
      [0xc0, 1, 200],
      [0xf0, 1, 2, 200],
      [0xd0, 1, 2, 3, 200],
      [0xe0, ...range(7), 200],
    ];
    const items = [
      string('a'),
      string('b'.repeat(300)),
      string('c'.repeat(20_000)),
      ...integers.map((one) => Buffer.from(one)),
    ];
    const values = [
      bytesOf(ValueType.list, 2, string('a'), 0xc0, 200),
      bytesOf(ValueType.listZiplist, ziplist(...items)),
      bytesOf(ValueType.quicklistOfZiplists, 2, ziplist(...items), ziplist(items[0])),
      bytesOf(ValueType.hashZiplist, ziplist(...items)),
      bytesOf(ValueType.sortedSetZiplist, ziplist(items[4], items[5], string('a'), string('1.5'))),
      bytesOf(ValueType.sortedSetWithText, 2, string('a'), string('1.5'), string('b'), 255),
      bytesOf(ValueType.hashZipmap, string(bytesOf(2, 1, 'a', 2, 1, 'xy?', 1, 'b', 0, 0, 0xff))),
    ];
    const redis = await RealRedis.start();
    const parts: RdbPart[] = [];
    for (const [at, value] of values.entries()) {
      const payload = payloadOf(value);
      await redis.text('RESTORE', `k${at}`, '0', payload);
      parts.push(...readPayload(Buffer.from(`k${at}`), payload, { expiresAtMs: null, nowMs: null }));
    }
    await expectRestored(redis, parts);
  });

  it('names what Redis 8.8 adds, and reads on', async ({ skip }) => {
    const redis = await RealRedis.start();
    if ((await redis.text('COMMAND', 'DOCS', 'XNACK')) === '') skip();
    await redis.link.ask([
      ['ARSET', 'array', '0', 'a long enough text', '5', '1.5', 'ab'],
      ['ARINSERT', 'array', 'x'],
      ['SET', 's', 'v'],
    ]);
    const omissions = omissionsOf(await read((await redis.save()).bytes));
    expect(omissions.sort().join('\n')).toMatch(/^array: its type array.*$/);
  });

  it('carries idempotency ids and their settings, also of trimmed entries', async ({ skip }) => {
    const redis = await RealRedis.start();
    if ((await redis.text('COMMAND', 'DOCS', 'XNACK')) === '') skip();
    await redis.link.ask([
      ['XADD', 's', '99999999999999-0', 'f', 'v'],
      ['XCFGSET', 's', 'IDMP-MAXSIZE', '7'],
      ['XADD', 's', 'MAXLEN', '0', 'IDMP', 'p', 'i', '*', 'f', 'v'],
    ]);
    const commands = (await read((await redis.save()).bytes)).flatMap((part) =>
      part.type === 'command' ? [part.words.join(' ')] : [],
    );
    expect(commands.slice(-2)).toEqual([
      'XCFGSET s IDMP-DURATION 100 IDMP-MAXSIZE 7',
      'XIDMPRECORD s p i 99999999999999-1',
    ]);
  });

  it('carries the entries that XNACK has released', async ({ skip }) => {
    const redis = await RealRedis.start();
    if ((await redis.text('COMMAND', 'DOCS', 'XNACK')) === '') skip();
    await redis.link.ask([
      ...['1-1', '2-2'].map((id) => ['XADD', 't', id, 'f', 'v']),
      ['XGROUP', 'CREATE', 't', 'g', '0'],
      ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 't', '>'],
      ['XNACK', 't', 'g', 'FAIL', 'IDS', '1', '1-1', 'RETRYCOUNT', '7'],
    ]);
    const commands = (await read((await redis.save()).bytes)).flatMap((part) =>
      part.type === 'command' ? [part.words.join(' ')] : [],
    );
    expect(commands.at(-1)).toBe('XNACK t g FAIL IDS 1 1-1 RETRYCOUNT 7 FORCE');
  });

  it("reads the four forms of Redis 8.10's hash templates", async () => {
    const listpack = (...items: (string | number)[]) =>
      string(encode.listpack(items.map((item) => (typeof item === 'string' ? Buffer.from(item) : item))));
    const [fields, values] = [
      bytesOf(2, string('age'), string('name')),
      bytesOf(string('42'), string('Ann')),
    ];
    const file = (id: number) =>
      bytesOf(
        ...['REDIS0015', Opcode.hashTemplate, id, fields],
        ...[ValueType.templateListpackById, string('a'), listpack(3, 42, 'Ann')],
        ...[ValueType.templateArrayById, string('b'), 3, values],
        ...[ValueType.templateListpack, string('c'), 0, listpack('age', 'name'), listpack(0, 42, 'Ann')],
        ...[ValueType.templateArray, string('d'), 1, fields, values],
        ...[Opcode.end, Buffer.alloc(8)],
      );
    const commands = (await read(file(3))).flatMap((part) =>
      part.type === 'command' ? [part.words.join(' ')] : [],
    );
    expect(commands).toEqual([...'abcd'].flatMap((key) => [`DEL ${key}`, `HSET ${key} age 42 name Ann`]));
    await expect(read(file(4))).rejects.toThrow('a hash refers to the unknown template 3');
    const wide = fileOf('REDIS0015', Opcode.hashTemplate, 0, encode.length(200_001));
    await expect(read(wide)).rejects.toThrow('over 200000 fields');
  });

  it('refuses a truncated or damaged file with a clear error', async () => {
    const redis = await RealRedis.start({
      config: ['rdbcompression no', 'hash-max-listpack-entries 2', 'zset-max-listpack-entries 2'],
    });
    await redis.link.ask([
      ...sampleData().filter(
        (words) =>
          words.length < 30 &&
          words.join().length < 200 &&
          words[0] !== 'XADD' &&
          words[1] !== 'stream' &&
          words[2] !== 'stream' &&
          words[0] !== 'XREADGROUP',
      ),
      ...range(4).map((at) => ['XADD', 's', `${at}-1`, `f${at >> 1}`, 'v']),
      ['XGROUP', 'CREATE', 's', 'g', '0'],
      ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>'],
      ['VADD', 'v', 'VALUES', '2', '1', '2', 'e'],
    ]);
    const files = [(await redis.save()).bytes];
    await redis.text('CONFIG', 'SET', 'rdbcompression', 'yes');
    files.push((await redis.save()).bytes);
    // Redis orders its keys at random, so a failure shows the file.
    const damage = fc.tuple(
      fc.constantFrom(...files),
      fc.nat(),
      fc.integer({ min: 0, max: 255 }),
      fc.integer({ min: 1, max: 999 }),
    );
    const property = fc.property(damage, async ([file, place, flipped, chunkBytes]) => {
      const at = place % file.length;
      const damaged = flipped < 32 ? file.subarray(0, at) : Buffer.from(file);
      if (flipped >= 32) damaged[at] ^= flipped % 2 ? flipped : 1 << ((flipped >> 1) % 8);
      await expect(read(damaged, chunkBytes), damaged.toString('hex')).rejects.toThrow(UNREADABLE);
    });
    await fc.assert(property, RUNS);
  });
});

it('a spool returns its bytes in order, from memory and from files', async () => {
  const steps = fc.array(fc.option(fc.uint8Array({ maxLength: 20 }), { freq: 3 }), {
    maxLength: 40,
    size: 'max',
  });
  const property = fc.property(steps, (chunks) => {
    const spool = new Spool({ memoryBytes: 16, segmentBytes: 30 });
    const taken: Buffer[] = [];
    for (const chunk of chunks) {
      if (chunk === null) taken.push(spool.shift() ?? Buffer.alloc(0));
      else spool.push(Buffer.from(chunk));
    }
    expect(Buffer.concat([...taken, ...spool.drain()])).toEqual(
      Buffer.concat(chunks.filter((chunk) => chunk !== null)),
    );
  });
  await fc.assert(property, { seed: 53 });
});
