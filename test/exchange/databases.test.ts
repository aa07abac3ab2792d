/** The setting `databases`, wherever a client gives or gets a database's number. */
import { expect, it } from 'vitest';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { ShardRig } from '../shards/rig.ts';

it('numbers as many buckets as the setting says, and no others', () => {
  const rig = new ShardRig(1, { limits: { ...DEFAULT_LIMITS, databases: 32 } });
  const [client, subscriber, monitor] = [rig.client(), rig.client(), rig.client()];
  client.pipeline('CONFIG SET notify-keyspace-events K$', 'SELECT 20');
  subscriber.ask('PSUBSCRIBE __keyspace@*');
  monitor.ask('MONITOR');
  const script = ['EVAL', "redis.call('SELECT', 31) return redis.call('GET', 'c')", '0'];
  const replies = client.pipeline('SET k v', 'COPY k c DB 31', script, 'MOVE k 32', 'USE db2024', 'SET k v');
  expect(replies).toEqual(['OK', 1, 'v', '-ERR DB index is out of range', 'OK', 'OK']);
  expect(monitor.next()).toContain('[20 ');
  expect([subscriber.next()[2], subscriber.next()[2]]).toEqual([
    '__keyspace@20__:k',
    '__keyspace@db2024__:k',
  ]);
  client.ask('INFO keyspace');
  rig.run(1000);
  expect(client.ask('INFO keyspace').match(/^db\d+/gm)).toEqual(['db20', 'db31']);
});
