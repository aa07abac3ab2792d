/** An index over JSON values names the keys that it cannot use. */
import { expect, it } from 'vitest';
import type { LogFields } from '../../src/io/logger.ts';
import { keyIn, ShardClient, ShardRig } from '../shards/rig.ts';
import { ServerRig } from './rig.ts';

const CREATE = 'VINDEX CREATE i ON default PATH e DIM 2';

function lastSkipped(client: ShardClient): string[][] {
  const info = client.ask('VINDEX INFO i');
  // Clients take the reply for a flat list.
  expect(info.some(Array.isArray)).toBe(false);
  const text = String(info[info.indexOf('last-skipped') + 1]);
  return [...text.matchAll(/^(".*"): (.*)$/gm)].map(([, key, why]) => [JSON.parse(key), why]);
}

function start() {
  const logged: LogFields[] = [];
  const log = (level: string, event: string, fields?: LogFields): void => {
    if (event === 'vector-value-skipped') logged.push({ level, ...fields });
  };
  const rig = new ServerRig(1, { logger: { log } });
  return { rig, logged, client: new ShardClient(rig, rig.leader()) };
}

it('says why a value is unusable', () => {
  const { client } = start();
  client.ask(CREATE);
  for (const [value, why] of [
    ['{"e":[1,2,3]}', 'expected 2 numbers, got 3'],
    ['{"e":[]}', 'expected 2 numbers, got 0'],
    ['{"e":"[1,2]"}', 'expected an array of 2 numbers, got a string'],
    ['{"e":null}', 'expected an array of 2 numbers, got null'],
    ['{"e":-1}', 'expected an array of 2 numbers, got a number'],
    ['{"e":[[1,2]]}', 'the array has an element that is not a number'],
    ['{"e":[[1]]}', 'the array has an element that is not a number'],
    ['{"e":[1,"2"]}', 'the array has an element that is not a number'],
    ['{"e":[1,1e999]}', 'component 1 of the vector is Infinity: it must be a number from -1e15 to 1e15'],
    ['{"f":[1,2]}', 'the value has nothing at the path'],
    ['{"e":[1,2]', 'the value is not JSON'],
  ]) {
    client.ask(['SET', 'größe', value]);
    expect(lastSkipped(client)).toEqual([['größe', why]]);
  }
});

it('names the last keys that are still unusable, whether they came before the index or after it', () => {
  const { rig, client } = start();
  client.pipeline('SET old {"e":[1]}', CREATE);
  rig.run(100);
  client.pipeline(...['corrected', 'deleted', 'new'].map((key) => `SET ${key} {"e":"x"}`));
  client.pipeline('SET corrected {"e":[1,2]}', 'DEL deleted');
  for (let n = 0; n < 20; n++) client.ask(`SET plain${n} 1`);
  const keys = lastSkipped(client).map(([key]) => key);
  expect(keys.join(' ')).toBe('new old plain19 plain18 plain17 plain16 plain15');
  client.pipeline('VINDEX DROP i', 'FLUSHALL', CREATE);
  expect(lastSkipped(client)).toEqual([]);
});

it('logs one key a minute, with the number of keys since', () => {
  const { rig, client, logged } = start();
  client.pipeline(CREATE, 'SET plain 1', 'SET a {"e":[1]}', 'SET b {"e":[1]}');
  rig.run(60_000);
  client.pipeline('MULTI', 'SET größe {"e":[1]}', 'DBSIZE', 'EXEC');
  const narrow = { level: 'warn', index: 'i', bucket: 'default', why: 'expected 2 numbers, got 1' };
  expect(logged).toEqual([
    expect.objectContaining({ level: 'info', key: 'plain' }),
    { ...narrow, key: 'a', count: 1 },
    { ...narrow, key: 'größe', count: 2 },
  ]);
});

it('names them only to a user who may read every key', () => {
  const { client } = start();
  client.pipeline(CREATE, 'SET secret {"e":[1]}');
  for (const rights of ['~public*', '%W~*', '~* bucket:other']) {
    client.pipeline('AUTH default x', `ACL SETUSER u reset on nopass +@all ${rights}`);
    expect(client.ask('AUTH u x')).toBe('OK');
    expect(client.ask('VINDEX INFO i')).toMatch(/^-(NOPERM|ERR no such vector index)/);
  }
});

it('names the keys of all shards', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client(1);
  const keys = [0, 1].map((shard) => keyIn(shard, 2));
  client.pipeline(CREATE, ...keys.map((key) => `SET ${key} {"e":[1]}`));
  expect(
    lastSkipped(client)
      .map(([key]) => key)
      .sort(),
  ).toEqual(keys.sort());
});
