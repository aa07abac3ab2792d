/** Export and import against a real node. Most cases skip the command line, which saves a process each. */
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { answerOfReply } from '../../sim/database/spec/answer.ts';
import { BucketLink } from '../../src/tools/exchange/bucket_link.ts';
import { formatRedis } from '../../src/tools/exchange/redis_format.ts';
import { exportBucket, importBucket } from '../../src/tools/exchange/transfer.ts';
import { runCli, startCli } from '../cli/run_cli.ts';
import { SEARCH_WRITES, SEARCHES } from '../shards/search_sample.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const MIB = 1024 * 1024;
let cluster: ProcessCluster;
let path: string;

beforeAll(async () => {
  cluster = await ProcessCluster.prepare([], 1);
  cluster.start(cluster.ports[0]);
  path = join(cluster.directory, 'file');
  await eventually('the node', 60_000, () => cluster.info(cluster.ports[0]));
});

afterAll(() => cluster.stop());

function optionsFor(bucket: string) {
  const addresses = [{ host: '127.0.0.1', port: cluster.ports[0] }];
  return { addresses, bucket, path, access: {}, timeoutMs: 120_000, onProgress: () => {} };
}

function flagsFor(bucket: string): string[] {
  return ['--node', `127.0.0.1:${cluster.ports[0]}`, '--bucket', bucket];
}

function load(bucket: string, content: string | Buffer): Promise<unknown> {
  writeFileSync(path, content);
  return importBucket({ ...optionsFor(bucket), keyField: null });
}

async function dump(bucket: string, format: 'jsonl' | 'redis' = 'jsonl', prefix = ''): Promise<Buffer> {
  await exportBucket({ ...optionsFor(bucket), format, prefix });
  return readFileSync(path);
}

it('keeps bytes and expiry through both formats, up to the limits', async () => {
  const entries = [
    { key: Buffer.alloc(0), value: Buffer.alloc(0), expiresAtMs: null },
    // This value fills a page, so the next one starts at `-`.
    {
      key: Buffer.alloc(64 * 1024, '00ff', 'hex'),
      value: Buffer.alloc(16 * MIB, 'fe0d0a', 'hex'),
      expiresAtMs: 9e12,
    },
    { key: Buffer.from('-'), value: Buffer.from('\ufeffé\n'), expiresAtMs: 9e12 + 1 },
  ];
  const original = Buffer.concat(entries.map(formatRedis));
  await load('first', original);
  await load('second', await dump('first'));
  expect((await dump('second', 'redis')).equals(original)).toBe(true);
});

it('keeps a bitmap that is longer than a value through both formats, and replaces the key', async () => {
  const bytes = (offset: number, value: string) => `{"key":"b","bitmap":"bytes","offset":${offset},${value}}`;
  const original = [
    '{"key":"a","value":"1"}',
    '{"key":"b","bitmap":"begin"}',
    '{"key":"b","bitmap":"extend","last_bit":4294967295}',
    bytes(7, '"value_base64":"gAAB"'),
    ...Array.from({ length: 70 }, (_none, at) =>
      bytes(20 * MIB + 4096 * at, `"value":"${'x'.repeat(4096)}"`),
    ),
    bytes(512 * MIB - 2, '"value":"z"'),
    '{"key":"b","bitmap":"expire","expires_at_ms":9000000000000}',
    '{"key":"z","value":"2"}\n',
  ].join('\n');
  await load('bitmaps', original);
  await load('bitmaps-again', 'SETBIT b 200000000 1');
  await load('bitmaps-again', await dump('bitmaps', 'redis'));
  expect(String(await dump('bitmaps-again'))).toBe(original);
});

it('keeps vector sets through both formats, and replaces the key', async () => {
  const element = (name: string, rest: string) =>
    `{"key":"s","vector_set":"element",${name},${rest},"quantization":"f32","metric":"l2","m":8,"ef":20}`;
  const original = [
    '{"key":"a","value":"1"}',
    '{"key":"s","vector_set":"begin"}',
    element('"name":""', '"vector":[0.333333343,1e-30]'),
    ...Array.from({ length: 200 }, (_none, at) => element(`"name":"${100 + at}"`, `"vector":[${at},0.1]`)),
    element('"name_base64":"/w=="', '"vector":[0,-1],"attributes":"{\\"n\\": 1}"'),
    '{"key":"s","vector_set":"expire","expires_at_ms":9000000000000}',
    '{"key":"z","value":"2"}\n',
  ].join('\n');
  await load('sets', original);
  await load('copied', 'VADD s VALUES 1 1 old');
  await load('copied', await dump('sets', 'redis'));
  expect(String(await dump('copied'))).toBe(original);
});

it.each([
  ['"other"', 'must be "begin"'],
  ['"begin","value":1', 'would be lost'],
  ['"reduce"', 'needs "input_dimensions"'],
  ['"expire"', 'needs "expires_at_ms"'],
  ['"element","name":"a","vector":[null]', 'array of numbers'],
  ['"element","name":"a","vector":[1],"quantization":"x"', 'must be one of'],
])('refuses the vector record %s', async (fields, why) => {
  await expect(load('sets', `{"key":"k","vector_set":${fields}}`)).rejects.toThrow(why);
});

async function ask(bucket: string, ...lines: (string | string[])[]): Promise<unknown[]> {
  const link = new BucketLink(optionsFor(bucket));
  onTestFinished(() => link.close());
  return (await link.ask(lines.map((line) => (Array.isArray(line) ? line : line.split(' '))))).map(
    answerOfReply,
  );
}

it.each(['jsonl', 'redis'] as const)(
  'restores REDUCE and vector indexes from the format %s',
  async (format) => {
    const [from, to] = [`from-${format}`, `to-${format}`];
    const reads = [
      'VADD s VALUES 3 4 2 1 b',
      'VSIM s VALUES 3 1 2 3 WITHSCORES',
      `VSEARCH ${format} VECTOR 1 1`,
      'PEXPIRETIME s',
    ];
    await load(
      from,
      `VADD s REDUCE 2 VALUES 3 1 2 4 a
    VINDEX CREATE ${format} PREFIX "\\xff" PATH on DIM 2 NOQUANT METRIC ip M 8 EF 20
    PEXPIREAT s 9000000000000
    MSET "\\xff1" '{"on":[1,2]}' uncovered '{"on":[3,4]}'`,
    );
    const [file, original] = [await dump(from, format), String(await dump(from))];
    expect(original).toContain(
      `{"vector_index":"${format}","prefix_base64":"/w==","path":"on","dimensions":2,"quantization":"f32","metric":"ip","m":8,"ef":20}\n`,
    );
    const answers = await ask(from, ...reads);
    await ask(from, `VINDEX DROP ${format}`);
    await load(to, file);
    expect(String(await dump(to))).toBe(original);
    expect(await ask(to, ...reads)).toEqual(answers);
  },
);

it('keeps an index whose name an import meets, and warns unless it is the same', async () => {
  await ask('indexed', 'VINDEX CREATE i PREFIX doc: PATH e DIM 2');
  const file = String(await dump('indexed'));
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await load('indexed', file);
  expect(write).not.toHaveBeenCalled();
  await load('indexed', file.replace('"e"', '"other"'));
  await load('another', `${file}{"key":"a","value":"1"}`);
  expect(write.mock.calls.flat()).toEqual([
    expect.stringContaining('VINDEX CREATE name ON indexed PREFIX doc: PATH other DIM 2'),
    expect.stringContaining('an index on bucket indexed has that name'),
  ]);
  expect(String(await dump('another'))).toBe('{"key":"a","value":"1"}\n');
  for (const prefix of ['d', 'doc:1']) expect(String(await dump('indexed', 'jsonl', prefix))).toBe(file);
  expect(String(await dump('indexed', 'jsonl', 'user:'))).toBe('');
});

it.each(['jsonl', 'redis'] as const)(
  'restores search indexes and aliases from the format %s',
  async (format) => {
    const [from, to] = [`search-from-${format}`, `search-to-${format}`];
    await ask(from, ...SEARCH_WRITES);
    await load(
      from,
      'FT.CREATE odd PREFIX 1 "\\xff" FILTER "@n > 1" STOPWORDS 0 SCHEMA n NUMERIC "" AS t TAG SEPARATOR ;',
    );
    await load(to, await dump(from, format));
    expect(await ask(to, ...SEARCHES)).toEqual(await ask(from, ...SEARCHES));
    expect(String(await dump(to))).toBe(String(await dump(from)));
  },
);

it('keeps a search index or alias whose name an import meets, and warns unless it is the same', async () => {
  const lines = 'FT.CREATE i PREFIX 2 doc: page: SCHEMA f TAG\nFT.ALIASADD a i\n';
  await load('searched', lines);
  const file = String(await dump('searched'));
  expect(file).toMatch(/^{"search_index":"i","arguments":\["ON",.*\n{"search_index":"i","alias":"a"}\n$/);
  for (const prefix of ['d', 'page:1']) expect(String(await dump('searched', 'jsonl', prefix))).toBe(file);
  expect(String(await dump('searched', 'jsonl', 'user:'))).toBe('');
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  for (const same of [lines, file]) await load('searched', same);
  expect(write).not.toHaveBeenCalled();
  await load('searched', 'FT.CREATE i SCHEMA f TEXT\nFT.CREATE j PREFIX 1 j SCHEMA f TEXT\nFT.ALIASADD a j');
  await exportBucket({ ...optionsFor('searched'), isBucketNamed: true, format: 'rdb', prefix: 'd' });
  expect(write.mock.calls.flat()).toEqual(
    [
      "index 'i' is not imported",
      "alias 'a' is not imported",
      "index 'i' is left out",
      "alias 'a' is left out",
    ].map((text) => expect.stringContaining(text)),
  );
  expect(String(await dump('searched', 'jsonl', 'd'))).toBe(file);
});

it.each([
  ['{"search_index":"j"}', '"arguments"'],
  ['{"search_index":"j","alias":"a","arguments":[]}', 'would be lost'],
  [
    '{"search_index":"j","arguments":["TEMPORARY","9","SCHEMA","f","TAG"]}',
    'TEMPORARY index is not supported',
  ],
  ['{"search_index":"j","alias":"a"}', 'Unknown index name'],
  ['FT.DROPINDEX i DD', 'not FT.DROPINDEX'],
  ['{"vector_index":"j","path":"e"}', 'needs "dimensions"'],
  ['{"vector_index":"j","path":"e","dimensions":2,"bucket":"b"}', 'would be lost'],
  ['{"vector_index":"j","path":"e","dimensions":0}', 'invalid DIM'],
  ['VINDEX CREATE j PATH e on b DIM 2', 'names a bucket'],
  ['VINDEX DROP i', 'not VINDEX'],
])('refuses the index record %s', async (record, why) => {
  await expect(load('sets', record)).rejects.toThrow(why);
});

const MEMBERS = 5000;
const PADDING = '.'.repeat(100);
/** Each `step` drops the oldest member and adds a new one, so the key always has `MEMBERS` consecutive numbers. */
it.each<[string, (at: number) => string, (at: number) => string]>([
  ['list', (at) => `RPUSH k <${at}>${PADDING}`, () => 'LPOP k'],
  ['hash', (at) => `HSET k <${at}> ${PADDING}`, (at) => `HDEL k <${at}>`],
  ['sorted set', (at) => `ZADD k ${at} <${at}>${PADDING}`, () => 'ZPOPMIN k'],
  ['stream', (at) => `XADD k ${at + 1} <${at}> ${PADDING}`, (at) => `XDEL k ${at + 1}`],
  ['vector set', (at) => `VADD k VALUES 1 1 <${at}>${PADDING} M 4 EF 4`, (at) => `VREM k <${at}>${PADDING}`],
])('exports a busy %s as it was at one instant', async (kind, add, remove) => {
  const bucket = `busy-${kind.replace(' ', '-')}`;
  const link = new BucketLink(optionsFor(bucket));
  onTestFinished(() => link.close());
  await load(bucket, Array.from({ length: MEMBERS }, (_none, at) => add(at)).join('\n'));
  let [isExported, steps] = [false, 0];
  const exporting = dump(bucket, 'redis').finally(() => {
    isExported = true;
  });
  for (; !isExported; steps++)
    await link.ask(['MULTI', remove(steps), add(MEMBERS + steps), 'EXEC'].map((line) => line.split(' ')));
  const numbers = [...String(await exporting).matchAll(/<(\d+)>/g)].map(([, number]) => Number(number));
  numbers.sort((one, other) => one - other);
  expect(steps).toBeGreaterThan(1);
  expect(numbers).toEqual(Array.from({ length: MEMBERS }, (_none, at) => numbers[0] + at));
});

it('exports a list whose elements are too long for one page', async () => {
  const elements = ['a', 'b', 'c'].map((letter) => letter.repeat(9 * MIB));
  const original = Buffer.from(
    `*2\r\n$3\r\nDEL\r\n$1\r\nl\r\n${elements.map((one) => `*3\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$${one.length}\r\n${one}\r\n`).join('')}`,
  );
  await load('wide', original);
  expect((await dump('wide', 'redis')).equals(original)).toBe(true);
});

it('exports only the keys with a prefix', async () => {
  await load('prefix', 'MSET + 1 -a 2 b 3');
  expect(String(await dump('prefix', 'jsonl', '-'))).toBe('{"key":"-a","value":"2"}\n');
});

it.each([
  ['refused', 'INCRBYFLOAT n x'],
  ['failing', 'RENAME none n'],
  ['malformed', 'SET "'],
])('imports exactly the records that precede a %s record', async (bucket, bad) => {
  await expect(load(bucket, `${'INCR n\n'.repeat(1030)}\n${bad}\nINCR n`)).rejects.toThrow(
    /line 1032 \(record 1031\): .*\nImported: up to record 1030 \(line 1030\)\.$/,
  );
  expect(String(await dump(bucket))).toBe('{"key":"n","value":"1030"}\n');
});

it('keeps the old file when an export fails', async () => {
  writeFileSync(path, 'old');
  await expect(dump('bad name')).rejects.toThrow('was not written');
  expect(readFileSync(path, 'utf8')).toBe('old');
  expect(readdirSync(cluster.directory).join()).not.toContain('partial');
});

it('imports objects from the command line, and exports quietly into a closed pipe', async () => {
  writeFileSync(path, '[{"id":1}]');
  const imported = await runCli(['import', path, '--key', 'id', ...flagsFor('own')]);
  expect(imported).toEqual({ code: 0, stdout: '', stderr: 'imported 1 record into bucket own\n' });
  const child = startCli(['export', ...flagsFor('own')]);
  child.stdout.destroy();
  expect(await Promise.all([text(child.stderr), once(child, 'close')])).toEqual(['', [0, null]]);
});

async function loadKeeping(bucket: string, content: string | Buffer): Promise<number> {
  const kept = { keys: 0, libraries: 0 };
  writeFileSync(path, content);
  await importBucket({ ...optionsFor(bucket), isBucketNamed: true, keyField: null, kept });
  return kept.keys;
}

it.each(['jsonl', 'redis', 'rdb'] as const)(
  'keeps existing keys of any size and type, from %s',
  async (format) => {
    const commandsOf = (name: string): string[] => [
      `SET ${name}:string 1 PXAT 9000000000000`,
      `JSON.SET ${name}:document $ [1]`,
      `HSET ${name}:hash a 1`,
      ...Array.from({ length: 1100 }, (_none, at) => `XADD ${name}:stream ${at + 1}-1 f v`),
      `XGROUP CREATE ${name}:stream group 5-1`,
      `PEXPIREAT ${name}:stream 9000000000000`,
    ];
    const [source, target] = [`keep-${format}-source`, `keep-${format}`];
    const present = ['document', 'hash', 'stream', 'string'].map(
      (type) => `{"key":"old:${type}","value":"mine"}\n`,
    );
    await load(source, [...commandsOf('new'), ...commandsOf('old')].join('\n'));
    await load(target, present.join(''));
    await exportBucket({ ...optionsFor(source), isBucketNamed: true, format, prefix: '' });
    expect(await loadKeeping(target, readFileSync(path))).toBe(4);
    expect(String(await dump(target))).toBe((await dump(source, 'jsonl', 'new:')) + present.join(''));
  },
);

it('keeps existing keys only where the input has whole keys, and writes no part of a refused one', async () => {
  const scattered = 'DEL a\nHSET a f 1\nSET b 1\nHSET a g 2';
  await expect(loadKeeping('whole', scattered)).rejects.toThrow('line 4: --keep-existing needs whole keys');
  const mixed = 'SET c 1\nSET c 2\nDEL d\nHSET d f 1\nSADD d x\nSET e 1';
  await expect(loadKeeping('whole', mixed)).rejects.toThrow(
    /line 3: WRONGTYPE.*\nImported: 1 key, each whole. Kept: 1./,
  );
  expect(
    String(await dump('whole'))
      .match(/"key":"."/g)
      ?.join(),
  ).toBe('"key":"a","key":"a","key":"c"');
});

it('keeps no part of a key of which a member is too long', async () => {
  const string = (text: string): Buffer => {
    const head = Buffer.from([0x80, 0, 0, 0, 0]);
    head.writeUInt32BE(text.length, 1);
    return Buffer.concat([head, Buffer.from(text)]);
  };
  const list = [
    Buffer.from([1]),
    string('list'),
    Buffer.from([2]),
    string('short'),
    string('x'.repeat(16 * MIB + 1)),
  ];
  const rest = [Buffer.from([0]), string('next'), string('1'), Buffer.from([0xff]), Buffer.alloc(8)];
  await loadKeeping('too-long', Buffer.concat([Buffer.from('REDIS0009'), ...list, ...rest]));
  expect(String(await dump('too-long'))).toBe('{"key":"next","value":"1"}\n');
});
