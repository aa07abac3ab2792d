/** A driver's call gets from other nodes what the same command gets on a connection of Redis' protocol. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ShardRig } from '../../shards/rig.ts';
import { ask, command, RawDriver } from './raw_driver.ts';

const LIBRARY = `#!lua name=reading
redis.register_function{function_name = 'one', callback = function() return 1 end, flags = {'no-writes'}}`;

describe("a driver's call", () => {
  const rig = new ShardRig(3);
  const client = rig.client(1);

  it('reads on in the rows that another node holds for a cursor', () => {
    // Only the first block of rows goes to all nodes by itself.
    const keys = Array.from({ length: 12 }, (_none, n) => `k${n}`);
    const writes = keys.map((key, n) => `HSET ${key} n ${n} p ${'x'.repeat(40_000)}`);
    client.pipeline('FT.CREATE i SCHEMA n NUMERIC', ...writes);
    let [, cursor] = client.ask('FT.AGGREGATE i * LOAD 1 @p SORTBY 1 @n MAX 12 WITHCURSOR COUNT 1');
    client.ask(['DEL', ...keys]);
    const driver = new RawDriver(rig, 2);
    let pages = 1;
    for (; cursor !== 0; pages++) {
      const { error, reply } = driver.call(command(`FT.CURSOR READ i ${cursor}`));
      expect(error).toBeUndefined();
      cursor = Number(reply.list.items[1].integer);
    }
    expect(pages).toBeGreaterThanOrEqual(keys.length);
  });

  it('repeats a function that cannot write', () => {
    client.ask(['FUNCTION', 'LOAD', LIBRARY]);
    const driver = new RawDriver(rig, 2);
    const once = driver.open();
    expect(driver.call(command('FCALL one 0', once(0, 1, true)))).toEqual({ reply: { integer: 1 } });
  });
});

it('a relay that waits for the functions keeps its bucket while another is answered', () => {
  const rig = new ShardRig(3);
  const client = rig.client(1);
  client.ask(['FUNCTION', 'LOAD', LIBRARY]);
  const proxy = new RawDriver(rig, rig.leader(), { features: ['relay'] });
  const once = proxy.open();
  proxy.send(ask('relay', { bucket: 'other', input: utf8('GET k\r\n') }));
  proxy.call(ask('relay', { input: utf8('FCALL one 0\r\nSET k mine\r\n') }, once(0, 1)));
  expect(client.pipeline('GET k', 'USE other', 'GET k')).toEqual(['mine', 'OK', null]);
});
