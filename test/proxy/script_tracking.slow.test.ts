/** CLIENT TRACKING of the keys that scripts touch, and beside large writes: at a follower and through the proxy. */

import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { Trackers, type TrackingClient } from '../../src/server/features/tracking/trackers.ts';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

const LIBRARY = `#!lua name=reads
local function get(_, names) return redis.call('GET', names[1]) end
redis.register_function('get', get)
redis.register_function{function_name = 'get_ro', callback = get, flags = {'no-writes'}}`;

const script = (source: string, ...keys: string[]) => ['EVAL', source, `${keys.length}`, ...keys];
const get = (key: string) => script(`return redis.call('GET', '${key}')`);

describe.each([
  ['a follower', 1],
  ['a follower', 4],
  ['the proxy', 1],
  ['the proxy', 4],
])('at %s, with %i shards', (place, shards) => {
  const rig = new ProxyRig(shards);
  const writer = rig.client(rig.leader());
  writer.ask(['FUNCTION', 'LOAD', LIBRARY]);

  function tracking(options = ''): ShardClient {
    rig.run(100);
    const client = place === 'the proxy' ? rig.application() : rig.client((rig.leader() % 3) + 1);
    expect(client.pipeline('HELLO 3', `CLIENT TRACKING ON ${options}`.trim())[1]).toBe('OK');
    return client;
  }

  function received(client: ShardClient, ms = 200): unknown[] {
    const replies: unknown[] = [];
    rig.run(ms);
    for (let reply = client.poll(); reply !== undefined; reply = client.poll()) replies.push(reply);
    return replies;
  }

  /** Writes the keys, and returns those that are invalidated. */
  function invalidatedOf(client: ShardClient, keys: string[]): unknown[] {
    expect(received(client)).toEqual([]);
    writer.ask(['MSET', ...keys.flatMap((key) => [key, 'new'])]);
    return (received(client) as unknown[][]).flatMap(([, named]) => named).sort();
  }

  it('tracks what scripts and functions read, declared or not', () => {
    const client = tracking();
    const far = [0, 3].map((shard) => keyIn(shard, 4, 'far'));
    const replies = client.pipeline(
      script("return redis.call('GET', KEYS[1])", 'a', 'unread'),
      ['EVAL_RO', "return redis.call('HSCAN', 'b', 0)[1]", '0'],
      'FCALL get 0 c',
      'FCALL_RO get_ro 0 d',
      script(
        "redis.call('SET', 'written', 1) redis.call('PUBLISH', 'news', 1) return redis.call('LLEN', 'e')",
      ),
      script(`return redis.call('EXISTS', '${far.join("', '")}')`, far[0]),
      'MULTI',
      get('g'),
      'EXEC',
      script("redis.call('GET', 'h') return redis.error_reply('NO such thing')"),
      script("redis.call('GET', 'i') error('raised', 0)"),
    );
    expect(replies).toEqual([
      null,
      '0',
      null,
      null,
      0,
      0,
      'OK',
      'QUEUED',
      [null],
      '-NO such thing',
      '-ERR raised',
    ]);
    const read = [...'abcdeghi', ...far].sort();
    expect(invalidatedOf(client, [...read, 'unread', 'written'])).toEqual(read);
  });

  it('tracks only the scripts that OPTIN names', () => {
    const client = tracking('OPTIN');
    client.pipeline('CLIENT CACHING YES', get('a'));
    client.ask(get('b'));
    expect(invalidatedOf(client, ['a', 'b'])).toEqual(['a']);
  });

  it("invalidates what the client's script writes before its reply, and not what it only declares", () => {
    const client = tracking();
    client.ask('MGET a b');
    client.send(script("return redis.call('SET', 'a', 1)", 'b'));
    expect(received(client)).toEqual([['invalidate', ['a']], 'OK']);
  });

  it('flushes the cache after a script that reads too many keys to name', () => {
    const client = tracking();
    client.send(script("for i = 1, 20 do redis.call('GET', string.rep('k', 60000) .. i) end return 1"));
    expect(received(client, 1000).slice(-2)).toEqual([1, ['invalidate', null]]);
  });

  // A shard's journal is smaller, and so cheaper to fill.
  if (shards === 1) return;

  it('flushes the cache after a write that overflows the journal, and goes on tracking', () => {
    const client = tracking();
    client.ask('GET a');
    writer.ask(
      script("for i = 1, 40 do redis.call('SET', '{a}' .. string.rep('k', 64000) .. i, '') end", 'a'),
    );
    expect(received(client, 1000)).toContainEqual(['invalidate', null]);
    expect(client.raw.isClosed).toBe(false);
    client.ask('GET b');
    expect(invalidatedOf(client, ['b'])).toEqual(['b']);
  });
});

it.each([
  ['all', 'write'],
  ['all', 'flush'],
  ['broadcast', 'write'],
] as const)("in mode %s, a %s that overtakes a script's result invalidates after the reply", (mode, name) => {
  const key = utf8('k');
  const sent: unknown[] = [];
  const { clock } = new ShardRig(1).machine(1);
  const trackers = new Trackers({
    clock,
    maySee: () => true,
    send: (_to, keys) => sent.push(keys) > 0,
    evict() {},
  });
  const client: TrackingClient = { tracker: null, protocol: 3, subscriber: null };
  trackers.turnOn(
    client,
    { mode, prefixes: mode === 'all' ? [] : [key], redirect: 0, isNoLoop: false },
    client,
  );
  const request = {
    type: 'script',
    bucket: '',
    keys: [],
    args: [],
    source: utf8(''),
    mode: 'write',
  } as const;
  client.tracker?.onCommand({ verb: 'eval', request }, request, false);
  trackers.add({ name, key });
  trackers.tell();
  client.tracker?.onScript({ read: [key, utf8('unchanged')], written: [], unlisted: false });
  sent.length = 0;
  client.tracker?.onAnswered();
  expect(sent).toEqual([name === 'flush' ? null : [key]]);
});

it('a script that writes 80,000 other keys closes no tracking client', () => {
  const rig = new ShardRig(1);
  const [client, writer] = [rig.client(), rig.client()];
  client.pipeline('HELLO 3', 'CLIENT TRACKING ON', 'GET k');
  expect(writer.ask(script("for i = 1, 80000 do redis.call('SET', 'other:' .. i, i) end return 1"))).toBe(1);
  writer.ask('SET k 1');
  rig.run(1000);
  expect(client.next()).toBeOneOf([
    ['invalidate', null],
    ['invalidate', ['k']],
  ]);
  expect(client.ask('GET k')).toBe('1');
});

it('a script that holds up the feed for seconds flushes the cache, and closes no client', () => {
  const rig = new ShardRig(1);
  const [client, writer] = [rig.client(), rig.client()];
  client.pipeline('HELLO 3', 'CLIENT TRACKING ON', 'GET k');
  // Reads wait for the tick that expires this key, and the tick waits for the script.
  writer.ask('SET short v PX 100');
  writer.ask(script("local text = ('x'):rep(1e6) for i = 1, 1500 do local copy = text .. i end"));
  expect([client.poll(), client.raw.isClosed]).toEqual([['invalidate', null], false]);
});
