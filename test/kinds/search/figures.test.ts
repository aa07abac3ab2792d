/** What FT.INFO, INFO and COMMAND tell about search. */
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { ServerRig } from '../../server/rig.ts';
import { ShardRig } from '../../shards/rig.ts';
import { objectOf, searcher } from './searcher.ts';

const { client, info } = searcher();

beforeEach(() => {
  client.pipeline('FLUSHALL', 'FT.CREATE i SCHEMA t TEXT SORTABLE n NUMERIC s GEOSHAPE FLAT');
});

it('counts each failure of indexing, and keeps the last one after its document is mended', () => {
  client.pipeline('HSET b n many', 'HSET b n more', 'HSET a n most');
  expect(info()).toMatchObject({ hash_indexing_failures: 3, skipped_documents: 2 });
  expect(objectOf(info()['Index Errors'])['last indexing error']).toMatch(/'most'/);
  client.ask('HSET a n 1');
  expect(Object.values(objectOf(info()['Index Errors'])).slice(0, 3)).toEqual([
    3,
    'field `n`: Invalid numeric value',
    'a',
  ]);
  expect(client.ask('INFO modules')).toContain('search_fields_numeric:Numeric=1,IndexErrors=3');
});

it('quotes the value of a skipped document that lies in a table, although the read pauses', () => {
  onTestFinished(() => setTinySizes([]));
  setTinySizes(['read-turn-records']);
  const { rig, client, info } = searcher();
  client.pipeline('FT.CREATE i SCHEMA n NUMERIC', 'HSET a n many');
  rig.machine(1).node?.store.flush(() => {});
  rig.run(100);
  expect(objectOf(info()['Index Errors'])['last indexing error']).toMatch(/'many'/);
});

it('estimates sizes that follow the documents', () => {
  const sizes = () => ['inverted_sz_mb', 'key_table_size_mb', 'geoshapes_sz_mb'].map((name) => +info()[name]);
  const keys = Array.from({ length: 80 }, (_none, at) => `k${at + 10}`);
  client.pipeline(...keys.map((key) => ['HSET', key, 't', 'red shoes', 's', 'POINT(1 2)']));
  const all = sizes();
  client.ask(['DEL', ...keys.slice(20)]);
  for (const [at, size] of sizes().entries()) expect(all[at] / size).toBeCloseTo(4);
});

it('counts uses, dialects and open cursors, until the index is dropped', () => {
  client.pipeline('HSET a n 1', 'HSET b n 2', 'HSET c n 3', 'FT.ALIASADD j i', 'FT.SEARCH j * DIALECT 3');
  const open = () => objectOf(info().cursor_stats).index_total;
  const [, first] = client.ask('FT.AGGREGATE i * WITHCURSOR COUNT 1') as unknown[];
  expect(info()).toMatchObject({
    number_of_uses: 3,
    dialect_stats: ['dialect_1', 1, 'dialect_2', 0, 'dialect_3', 1, 'dialect_4', 0],
  });
  const [, second] = client.ask(`FT.CURSOR READ i ${first}`) as unknown[];
  expect(open()).toBe(1);
  client.ask(`FT.CURSOR DEL i ${second}`);
  expect(open()).toBe(0);
  client.pipeline('FLUSHALL', 'FT.CREATE i SCHEMA t TEXT');
  expect(info().number_of_uses).toBe(1);
});

it('gives errors their own codes, and counts them at the node', () => {
  const rig = new ServerRig(1);
  const asker = rig.connect(rig.leader());
  expect(asker.ask('FT.SEARCH i *\r\n')).toMatch(/^-SEARCH_INDEX_NOT_FOUND /);
  asker.ask('FT.SEARCH i (\r\nGET\r\n');
  expect(asker.ask('INFO errorstats\r\n').match(/errorstat_\S+/g)).toEqual([
    'errorstat_SEARCH_INDEX_NOT_FOUND:count=1',
    'errorstat_SEARCH_SYNTAX:count=1',
    'errorstat_ERR:count=1',
  ]);
  expect(asker.ask('INFO search\r\n')).toContain('search_coord_total_query_errors_syntax:1');
});

it('COMMAND names the commands of search as Redis does', () => {
  expect(client.ask('COMMAND DOCS ft.create')).toEqual(['FT.CREATE', expect.arrayContaining(['complexity'])]);
});

it('adds up the failures of all shards at every node, and a split doubles none', () => {
  const rig = new ShardRig(2);
  rig.client().pipeline('FT.CREATE i SCHEMA n NUMERIC', 'HSET a n x', 'HSET a n y', 'HSET a n 1');
  rig.operate('SHARD SET REPLICAS 1');
  rig.operate('SHARD SPLIT INTO 2');
  rig.run(5000);
  rig.client().pipeline('HSET a n x', 'HSET b n x');
  for (const id of [1, 2]) expect(rig.client(id).ask('INFO search')).toContain('indexing_failures:4');
});
