/** A driver's call gets from other nodes what the same command gets on a connection of Redis' protocol. */
import { describe, expect, it } from 'vitest';
import { ShardRig } from '../../shards/rig.ts';
import { command, RawDriver } from './raw_driver.ts';

const LIBRARY = `#!lua name=reading
redis.register_function{function_name = 'one', callback = function() return 1 end, flags = {'no-writes'}}`;

describe("a driver's call", () => {
  const rig = new ShardRig(3);
  const client = rig.client(1);

  it('continues a cursor that another node has opened', () => {
    client.pipeline('FT.CREATE i SCHEMA n NUMERIC', 'HSET a n 1', 'HSET b n 2');
    const [, cursor] = client.ask('FT.AGGREGATE i * LOAD 1 @__key SORTBY 1 @n WITHCURSOR COUNT 1');
    const answer = new RawDriver(rig, 2).call(command(`FT.CURSOR READ i ${cursor}`));
    expect(JSON.stringify(answer)).toContain('{"data":"__key"},{"data":"b"}');
  });

  it('repeats a function that cannot write', () => {
    client.ask(['FUNCTION', 'LOAD', LIBRARY]);
    const driver = new RawDriver(rig, 2);
    const once = driver.open();
    expect(driver.call(command('FCALL one 0', once(0, 1, true)))).toEqual({ reply: { integer: 1 } });
  });
});
