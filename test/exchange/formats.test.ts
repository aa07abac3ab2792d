import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatJson } from '../../src/tools/exchange/json_format.ts';
import { readWrites } from '../../src/tools/exchange/read_writes.ts';
import { RecordError, setCommand, type Write } from '../../src/tools/exchange/record.ts';
import { formatRedis } from '../../src/tools/exchange/redis_format.ts';

const RUNS = { seed: 1, numRuns: 100 };
const bytes = fc
  .oneof(fc.uint8Array(), fc.string(), fc.string({ unit: 'binary' }), fc.constant('\ufeff\r\n'))
  .map((content) => Buffer.from(content));
const entry = fc.record({
  key: bytes,
  value: bytes,
  expiresAtMs: fc.option(fc.integer({ min: 1e12, max: 1e14 })),
});
const chunkSize = fc.integer({ min: 1, max: 50 });

async function read(content: string | Buffer, size = 7, keyField: string | null = null): Promise<Write[]> {
  async function* chunks(all: Buffer): AsyncGenerator<Buffer> {
    for (let at = 0; at < all.length; at += size) yield all.subarray(at, at + size);
  }
  const writes: Write[] = [];
  for await (const write of readWrites(chunks(Buffer.from(content)), keyField)) writes.push(write);
  return writes;
}

function shown(writes: Write[]): string[] {
  return writes.map(({ line, words }) => `${line}: ${words.join('|')}`);
}

describe.each([formatJson, formatRedis])('%o', (format) => {
  it('is read back exactly, in chunks of any size', () =>
    fc.assert(
      fc.property(fc.array(entry), chunkSize, async (entries, size) => {
        const writes = await read(Buffer.concat(entries.map(format)), size);
        expect(writes.map(({ words }) => words)).toEqual(entries.map(setCommand));
      }),
      RUNS,
    ));

  it('is refused when it is truncated inside a record', () =>
    fc.assert(
      fc.property(entry, fc.nat(), async (one, cut) => {
        const whole = format(one);
        await expect(read(whole.subarray(0, 1 + (cut % (whole.length - 3))))).rejects.toThrow(RecordError);
      }),
      RUNS,
    ));
});

it('imports any JSON object as one value, keyed by the field that --key names', () =>
  fc.assert(
    fc.property(fc.jsonValue(), fc.nat(2), chunkSize, async (data, indent, size) => {
      const text = JSON.stringify({ data, id: 7, inner: { id: 8 } }, null, indent);
      expect(shown(await read(`[\n${text}]`, size, 'id'))).toEqual([`2: SET|7|${text}`]);
    }),
    RUNS,
  ));

it('reads any bytes from a quoted word', () =>
  fc.assert(
    fc.property(bytes, async (value) => {
      const [{ words }] = await read(`SET k "${value.toString('hex').replace(/../g, '\\x$&')}"`);
      expect(words[2]).toEqual(value);
    }),
    RUNS,
  ));

it.each([
  ['', []],
  ['[ ]', []],
  ['{"key":12345678901234567890,"value": {"n": 1.10e400} }', ['1: SET|12345678901234567890|{"n": 1.10e400}']],
  [String.raw`MSET "a\n\"" 'it\'s\n' c\d ""`, ['1: MSET|a\n"|it\'s\\n|c\\d|']],
  ['# note\n*2\n$3\nDEL\n$1\na\nincr\tb', ['2: DEL|a', '7: incr|b']],
])('reads %j', async (text, expected) => {
  expect(shown(await read(text))).toEqual(expected);
});

it.each([
  '{"key":"a","value":"é😀"}\r\n\r\n{"key":"b","value":2}',
  '[{"key":"a",\n"value":"é😀"},\n {"key":"b","value":2}\n]\n',
  'SET a é😀\r\n\r\nSET b 2',
])('reads %j in UTF-8 and UTF-16, with and without a byte order mark', async (plain) => {
  for (const text of [plain, `\ufeff${plain}`]) {
    for (const saved of [text, Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()]) {
      expect(shown(await read(saved, 1))).toEqual(['1: SET|a|é😀', '3: SET|b|2']);
    }
  }
});

it.each([
  ['gzip', 1, gzipSync('SET a 1')],
  ['Latin-1', 2, Buffer.from('\n{"key":"é","value":1}', 'latin1')],
  ['Latin-1', 1, Buffer.from('SET a é', 'latin1')],
  ['CSV', 1, 'key,value\na,1'],
  ['CSV', 1, '"first name";"age"'],
  ['Markdown', 1, '```json'],
  ['comment', 1, '// note'],
  ['lone CR', 1, 'DEL a\rDEL b'],
  ['--key FIELD', 1, '{"id":1}'],
  ['"ttl" would be lost', 1, '{"key":1,"value":1,"ttl":5}'],
  ['string or a number', 1, '{"key":null,"value":1}'],
  ['milliseconds', 1, '{"key":1,"value":1,"expires_at_ms":4102444800}'],
  ['base64', 1, '{"key":1,"value_base64":"a!"}'],
  ['surrogate', 1, '{"key":1,"value":"\\ud800"}'],
  ['invalid JSON', 3, '{\n"key":1\n"value":1}'],
  ['closing quote or bracket', 1, '{"key":1,"value":1\n{"key":2,"value":2}'],
  ['end of the input', 2, '[\n{"key":1,"value":1}'],
  ['not closed', 1, 'SET a "b\\'],
  ['followed by a space', 1, 'SET a "b"c'],
  ['another length', 4, '*2\r\n$3\r\nDEL\r\n$2\r\na\r\n'],
  ['not FLUSHALL', 2, 'SET a 1\nflushall'],
  ['not EVAL', 1, 'EVAL "return 1" 0'],
  ['not GET', 1, 'GET a'],
  ['--bucket', 1, 'COPY a b DB 1'],
])('names the cause (%s) and the line (%i)', async (cause, line, content) => {
  await expect(read(content)).rejects.toMatchObject({ line, message: expect.stringContaining(cause) });
});
