/** Fields that expire while time passes. `test/kinds/hash/expiry_redis` has the answers of the commands. */
import { expect, it } from 'vitest';
import { problemOfRecords } from '../../../sim/database/world/audit/records.ts';
import { ProxyRig } from '../../proxy/rig.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';

const names = (count: number) => Array.from({ length: count }, (_none, at) => `f${at}`);

it('an expired field is hidden from every read, and the key goes with the last one', () => {
  const rig = new ShardRig(3);
  const client = rig.client();
  client.pipeline('HSET h a 1 b 2', 'HPEXPIRE h 1000 FIELDS 1 a', 'HPEXPIRE h 3000 FIELDS 1 b');
  rig.run(1100);
  expect(
    client.pipeline('HGETALL h', 'HLEN h', 'HGET h a', 'HRANDFIELD h -2', 'HSCAN h 0', 'HTTL h FIELDS 2 a b'),
  ).toEqual([['b', '2'], 1, null, ['b', 'b'], ['0', ['b', '2']], [-2, 2]]);
  rig.run(2000);
  expect(client.pipeline('EXISTS h', 'TYPE h', 'KEYS *', 'LPUSH h x')).toEqual([0, 'none', [], 1]);
});

it('ticks delete expired fields that nobody reads, also after a restart and a rename', () => {
  const rig = new ShardRig(1);
  const fields = names(5000);
  rig
    .client()
    .pipeline(
      ['HSETEX', 'old', 'PX', '5000', 'FIELDS', '5000', ...fields.flatMap((name) => [name, 'value'])],
      'HSET old kept 1',
      'RENAME old h',
    );
  rig.crash(1);
  rig.boot(1);
  rig.leader();
  expect(rig.client().ask('MEMORY USAGE h')).toBeGreaterThan(50_000);
  rig.run(10_000);
  const [bytes, ...rest] = rig.client().pipeline('MEMORY USAGE h', 'HGETALL h', 'OBJECT ENCODING h');
  expect([bytes < 100, ...rest]).toEqual([true, ['kept', '1'], 'listpack']);
  for (const { store } of rig.machine(1).node?.groups.values() ?? [])
    expect(problemOfRecords(store)).toBe(null);
});

it('the expiries of fields go to another shard with their key', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const [client, from, to] = [rig.client(), keyIn(0, 2), keyIn(1, 2)];
  client.pipeline(`HSET ${from} a 1 b 2`, `HEXPIRE ${from} 5 FIELDS 1 a`, `RENAME ${from} ${to}`);
  expect(client.ask(`HTTL ${to} FIELDS 2 a b`)).toEqual([5, -1]);
  rig.run(6000);
  expect(client.ask(`HGETALL ${to}`)).toEqual(['b', '2']);
});

it('a field that expires invalidates caches, and is a change for a feed', () => {
  const rig = new ShardRig(1);
  const [client, caching] = [rig.client(), rig.client()];
  client.pipeline('HSET h a 1 b 2', 'HPEXPIRE h 500 FIELDS 1 a');
  const [revision] = client.ask('FEED $');
  caching.pipeline('HELLO 3', 'CLIENT TRACKING ON', 'HGETALL h');
  rig.run(1000);
  const [through, changes] = client.ask(`FEED ${revision}`);
  expect([changes, caching.poll()]).toEqual([
    [[expect.any(Number), 'set', 'h', null]],
    ['invalidate', ['h']],
  ]);
  expect(changes[0][0]).toBeGreaterThan(revision);
  expect(client.ask(`FEED ${through}`)[1]).toEqual([]);
});

it.each(['a node', 'the proxy'])('a field that expires after WATCH aborts a transaction at %s', (way) => {
  const rig = new ProxyRig(2);
  const client = way === 'a node' ? rig.client() : rig.application();
  const [hash, other] = [keyIn(0, 2), keyIn(1, 2)];
  const execAfter = (ms: number, command: string): unknown => {
    client.ask(`WATCH ${hash}`);
    rig.run(ms);
    return client.pipeline('MULTI', command, 'EXEC')[2];
  };
  for (const command of [`HSET ${hash} c 3`, `INCR ${other}`, `EVAL return(1) 1 ${hash}`]) {
    client.pipeline(`DEL ${hash}`, `HSET ${hash} a 1 b 2 kept 3`);
    client.pipeline(`HPEXPIRE ${hash} 1000 FIELDS 1 a`, `HEXPIRE ${hash} 100 FIELDS 1 b`);
    expect([execAfter(1100, command), execAfter(1100, command)], command).toEqual([null, [1]]);
  }
});

it('a large hash with expiring fields is gone after a flush', () => {
  const client = new ShardRig(1).client();
  client.ask([
    'HSETEX',
    'h',
    'PX',
    '5000',
    'FIELDS',
    '500',
    ...names(500).flatMap((name) => [name, 'value']),
  ]);
  expect(client.pipeline('FLUSHDB', 'HSETNX h a 1', 'HGETALL h')).toEqual(['OK', 1, ['a', '1']]);
});
