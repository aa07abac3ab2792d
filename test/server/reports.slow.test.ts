/** What Redis' libraries ask about the server is true, at a node and through the proxy. */
import { describe, expect, it } from 'vitest';
import { ProxyRig } from '../proxy/rig.ts';
import { ShardClient, ShardRig } from '../shards/rig.ts';

const databasesIn = (info: string): string[] => info.match(/^db\d+:keys=\d+,expires=\d+/gm) ?? [];
const mset = (keys: number): string[] => [
  'MSET',
  ...Array.from({ length: keys }, (_none, at) => [`k${at}`, 'v']).flat(),
];

describe.each([1, 4])('with %i shards', (shards) => {
  const rig = new ProxyRig(shards);
  const clients = [rig.client((rig.leader() % 3) + 1), rig.application()];

  it('INFO and HELLO show a standalone server with the modules of MODULE LIST', () => {
    for (const client of clients) {
      expect(client.fields('INFO')).toMatchObject({ redis_mode: 'standalone', cluster_enabled: '0' });
      expect(client.ask('HELLO').at(-1)).toEqual(client.ask('MODULE LIST'));
    }
  });

  it('a save succeeds, and ends for a client that polls', () => {
    for (const client of clients) {
      const before = client.ask('LASTSAVE');
      expect(client.pipeline('SAVE', 'BGSAVE', 'BGSAVE SCHEDULE', 'BGREWRITEAOF', 'BGSAVE NOW')).toEqual([
        'OK',
        'Background saving started',
        'Background saving started',
        'Background append only file rewriting started',
        '-ERR syntax error',
      ]);
      rig.run(1000);
      const fields = client.fields('INFO persistence');
      expect(fields).toMatchObject({ rdb_bgsave_in_progress: '0', rdb_last_bgsave_status: 'ok' });
      expect(Math.min(client.ask('LASTSAVE'), Number(fields.rdb_last_save_time))).toBeGreaterThan(before);
    }
  });

  // A plain INFO does not wait for the locks that a write to several shards still holds.
  it.each(['INFO keyspace', 'INFO all', ...(shards === 1 ? ['INFO'] : [])])(
    '%s counts the writes before it in a pipeline',
    (info) => {
      for (const client of clients) {
        const replies = client.pipeline(
          mset(50),
          'EXPIRE k1 99',
          'COPY k2 k2 DB 3',
          info,
          'FLUSHDB',
          info,
          'FLUSHALL',
          info,
        );
        expect([3, 5, 7].map((at) => databasesIn(replies[at]))).toEqual([
          ['db0:keys=50,expires=1', 'db3:keys=1,expires=0'],
          ['db3:keys=1,expires=0'],
          [],
        ]);
        expect(replies[7]).toContain('# Keyspace');
      }
    },
  );

  it('AGGREGATE COUNT adds the weights of the sets that have a member', () => {
    const [client] = clients;
    client.pipeline('ZADD a 5 x 7 y', 'ZADD b 9 x', 'SADD c x y z');
    expect(client.ask('ZUNION 3 a b c AGGREGATE COUNT WITHSCORES')).toEqual(['z', '1', 'y', '2', 'x', '3']);
    client.ask('ZINTERSTORE d 2 a c WEIGHTS 2 3 AGGREGATE COUNT');
    expect(client.ask('ZRANGE d 0 -1 WITHSCORES')).toEqual(['x', '5', 'y', '5']);
    client.ask('FLUSHALL');
  });
});

it('INFO leaves out a keyspace that it cannot count at once, unless the client has named it', () => {
  const client = new ShardRig(1).client();
  client.ask(mset(5000));
  expect(client.ask('INFO')).not.toContain('# Keyspace');
  expect(databasesIn(client.ask('INFO keyspace'))).toEqual(['db0:keys=5000,expires=0']);
  expect(databasesIn(client.pipeline('DEL k1', 'INFO')[1])).toEqual(['db0:keys=4999,expires=0']);
  expect(databasesIn(client.pipeline('MULTI', 'DEL k2', 'INFO keyspace', 'EXEC')[3][1])).toEqual([
    'db0:keys=4998,expires=0',
  ]);
  expect(client.pipeline('FLUSHALL', 'INFO keyspace')[1]).toMatch(/# Keyspace\r\n$/);
});

it('INFO keyspace counts the shards that have no replica at the node', () => {
  const rig = new ShardRig(2);
  rig.operate('SHARD SET REPLICAS 1');
  rig.operate('SHARD SPLIT INTO 2');
  rig.client().ask(mset(50));
  for (const id of [1, 2])
    expect(databasesIn(rig.client(id).ask('INFO keyspace'))).toEqual(['db0:keys=50,expires=0']);
});

it('INFO shows a cluster at the cluster port', () => {
  const client = new ShardClient(new ShardRig(1, { clusterPort: 10_000 }), 1, 10_000);
  expect(client.fields('INFO')).toMatchObject({ redis_mode: 'cluster', cluster_enabled: '1' });
});

it('an option of Redis 8 that is missing is refused by name', () => {
  expect(new ShardRig(1).client().ask('XREADGROUP GROUP g c CLAIM 5 STREAMS s >')).toMatch(
    /CLAIM.*XAUTOCLAIM/,
  );
});
