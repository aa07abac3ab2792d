import { expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ShardRig } from '../../shards/rig.ts';
import { ask, command, RawDriver } from './raw_driver.ts';

it("a driver gets a long list whole, where Redis' clients get it in pieces", () => {
  const rig = new ShardRig(1, { store: {}, log: {} });
  const [client, driver] = [rig.client(), new RawDriver(rig, 1)];
  const keys = Array.from({ length: 10 }, (_none, at) => `k${at}`);
  const value = 'v'.repeat(200_000);
  client.ask(['MSET', ...keys.flatMap((key) => [key, value])]);
  client.ask(['RPUSH', 'list', ...keys.map(() => value)]);
  for (const call of [ask('getMany', { keys: keys.map(utf8) }), command('LRANGE list 0 -1')])
    expect(JSON.stringify(driver.call(call)).length).toBeGreaterThan(keys.length * value.length);
  expect(rig.machine(1).node?.internals.pieces.answers.size).toBe(0);
});
