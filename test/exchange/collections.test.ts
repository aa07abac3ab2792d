/** The JSON records of collections, the paging of their export, and the URL of `import --from`. */
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { parse } from '../../src/cli/args.ts';
import { EXCHANGE_COMMANDS } from '../../src/cli/exchange_commands.ts';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { LIST_EXCHANGE } from '../../src/kinds/list/exchange.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { ExportRun } from '../../src/tools/exchange/export_run.ts';
import { parseRedisUrl } from '../../src/tools/exchange/from_redis/redis_url.ts';
import { readWrites } from '../../src/tools/exchange/read_writes.ts';

async function commandOf(json: string): Promise<string> {
  const [{ words }] = await Readable.from(readWrites(Readable.from([Buffer.from(json)]), null)).toArray();
  return words.join(' ');
}

it.each([
  ['{"key":7,"sorted_set":"member","member_base64":"YQ==","score":1.50}', 'ZADD 7 1.50 a'],
  ['{"key":"x","stream":"entry","id":"1-1","fields":["a","b"]}', 'XADD x 1-1 a b'],
  ['{"key":"x","stream":"group","group":"g","last_id":"0"}', 'XGROUP CREATE x g 0'],
  ['{"key":"x","stream":"consumer","group":"g","consumer":"c"}', 'XGROUP CREATECONSUMER x g c'],
  [
    '{"key":"x","stream":"consumer","group":"g","consumer":"c","idle_ms":5,"inactive_ms":-1}',
    'XGROUP SETCONSUMER x g c 5 -1',
  ],
])('imports %s', async (json, command) => expect(await commandOf(json)).toBe(command));

it.each([
  ['{"key":"a","hash":"constructor"}', 'name its key with --key'],
  ['{"key":"a","hash":"field","field":"f"}', 'has no "value"'],
  ['{"key":"a","set":"member","member":"m","score":1}', '"score" would be lost'],
  ['{"key":"a","list":"expire","expires_at_ms":60}', 'milliseconds since 1970'],
  ['{"key":"a","stream":"entry","id":"1-1","fields":{"a":"b"}}', 'an array of strings'],
  ['{"key":null,"list":"begin"}', 'a string or a number'],
])('refuses %s', (json, why) => expect(commandOf(json)).rejects.toThrow(why));

it('export shortens a page whose answer is too long, and warns of a list that changes', async () => {
  let length = 20;
  const answer = ([verb, , start, stop]: Words): ClientReply => {
    if (verb !== 'LRANGE') return { type: 'integer', value: verb === 'LLEN' ? length++ : -1 };
    if (Number(stop) - Number(start) >= 3) return { type: 'error', text: 'ERR too long (max answer bytes)' };
    const all = Array.from({ length: 20 }, (_none, at) => ({ type: 'bulk', value: Buffer.of(at) }) as const);
    return { type: 'array', items: all.slice(Number(start), Number(stop) + 1) };
  };
  const send = async (commands: readonly Words[]) => commands.map(answer);
  const warnings: string[] = [];
  const run = new ExportRun(LIST_EXCHANGE.exportKey(Buffer.from('l')), (warning) => warnings.push(warning));
  const records = (await Readable.from(run.pages({ send, ask: send })).toArray()).flat();
  expect(records.slice(1).map(({ words }) => words[2][0])).toEqual([...Array(20).keys()]);
  expect(warnings).toEqual([expect.stringContaining('changed while it was read')]);
});

it('reads the URL of a Redis, and never repeats its password', () => {
  expect(parseRedisUrl('rediss://:a%2Fb@[::1]/12')).toEqual({
    ok: true,
    value: { address: { host: '::1', port: 6379 }, access: { password: 'a/b', tls: {} }, database: 12 },
  });
  for (const url of [
    'redis://:secret/1@host',
    'redis://:secret%@host',
    'http://:secret@host',
    'redis://:secret@host/x',
  ])
    expect(parseRedisUrl(url)).toEqual({ ok: false, why: expect.not.stringContaining('secret') });
  const misplaced = parse(['import', 'file', 'redis://:secret@host'], EXCHANGE_COMMANDS, {
    name: 'e',
    version: '1',
  });
  expect(misplaced).toMatchObject({ exitCode: 2, text: expect.not.stringContaining('secret') });
});
