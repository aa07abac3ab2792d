/** An index `ON JSON` finds and deletes only what TYPE calls a document. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { OLDEST_PEER_REVISION, PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { LOT_DOCUMENTS } from '../../../src/kinds/search/drop_documents.ts';
import { GroupTime } from '../../../src/replica/group_time.ts';
import { type ShardClient, ShardRig } from '../../shards/rig.ts';

const CREATE = 'FT.CREATE all ON JSON SCHEMA $.a AS a NUMERIC';
const MARK = "return redis.call('JSON.SET', KEYS[1], '$', redis.call('GET', KEYS[1]))";

function found(client: ShardClient, index = 'all'): string[] {
  return client.ask(`FT.SEARCH ${index} * NOCONTENT LIMIT 0 100`).slice(1).sort();
}

function listed(client: ShardClient, type: string): string[] {
  return client.ask(`SCAN 0 COUNT 100 TYPE ${type}`)[1].sort();
}

it.each([
  ['alone', ['FT.DROPINDEX all DD']],
  ['in a transaction', ['MULTI', 'FT.DROPINDEX all DD', 'EXEC']],
])('a string is not found, and outlasts a drop with the documents %s', (_way, drop) => {
  const rig = new ShardRig(1);
  const client = rig.client();
  client.pipeline('SET earlier {"a":1}', 'JSON.SET doc $ {"a":1}', 'JSON.SET replaced $ {"a":1}', CREATE);
  client.pipeline('SET later {"a":1}', 'SET replaced {"a":1}', 'SET unfit {"a":"x"}');
  expect([found(client), listed(client, 'ReJSON-RL')]).toEqual([['doc'], ['doc']]);
  client.pipeline(...drop);
  expect(client.ask('KEYS *').sort()).toEqual(['earlier', 'later', 'replaced', 'unfit']);
});

it('the indexes of the last release lose their strings in all shards once it is upgraded, and keep all else', () => {
  setTinySizes(['search-stale-batch-keys']);
  onTestFinished(() => setTinySizes([]));
  const rig = new ShardRig(3, { peerRevision: OLDEST_PEER_REVISION });
  rig.operate('SHARD SPLIT INTO 2');
  const [strings, documents] = ['s', 'd'].map((letter) =>
    Array.from({ length: 9 }, (_none, at) => `${at}${letter}`),
  );
  rig
    .client()
    .pipeline(
      ...documents.map((key) => `JSON.SET ${key} $ {"a":1}`),
      CREATE,
      'FT.CREATE later ON JSON SKIPINITIALSCAN SCHEMA $.a AS a NUMERIC',
      'VINDEX CREATE near PATH v DIM 1',
      ...strings.map((key) => `SET ${key} {"a":1,"v":[1]}`),
    );
  for (const { id } of rig.machines) {
    expect(found(rig.client())).toHaveLength(18);
    rig.crash(id);
    rig.bootWith(id, { peerRevision: PEER_REVISION });
    rig.run(3000);
  }
  const client = rig.client();
  expect([found(client), listed(client, 'ReJSON-RL'), found(client, 'later')]).toEqual([
    documents,
    documents,
    [],
  ]);
  expect(client.ask('VSEARCH near K 20 VECTOR 1 NOCONTENT')).toHaveLength(9);
  client.ask(['EVAL', MARK, '1', strings[0]]);
  expect(found(client, 'later')).toEqual([strings[0]]);
  client.ask('FT.DROPINDEX all DD');
  expect(listed(client, 'string')).toEqual(strings.slice(1));
});

it.each([
  ['alone', ['FT.DROPINDEX all DD']],
  ['in a transaction', ['MULTI', 'FT.DROPINDEX all DD', 'EXEC']],
])('a drop %s spares the strings that the ticks have not come to', (_way, drop) => {
  setTinySizes(['search-stale-batch-keys']);
  onTestFinished(() => setTinySizes([]));
  const rig = new ShardRig(1, { holdRevision: OLDEST_PEER_REVISION });
  const client = rig.client();
  client.pipeline(
    CREATE,
    'JSON.SET doc $ {"a":1}',
    ...Array.from({ length: 90 }, (_none, at) => `SET ${at} {"a":1}`),
  );
  client.pipeline('MEMBER FINISHUPGRADE', ...drop);
  expect(client.pipeline('FT._LIST', 'DBSIZE')).toEqual([[], 90]);
});

/** A node whose upgrade is held, with one document and so many strings in the index `all`. */
function heldWith(strings: number, shards = 1): ShardClient {
  const rig = new ShardRig(1, { holdRevision: OLDEST_PEER_REVISION, store: {}, log: {} });
  if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
  const client = rig.client();
  const sets = Array.from({ length: strings }, (_none, at) => `SET ${at} {"a":1}`);
  client.pipeline(CREATE, 'JSON.SET doc $ {"a":1}', ...sets);
  return client;
}

it('the lots of a drop spare the strings before the first tick of the finished upgrade', () => {
  const client = heldWith(LOT_DOCUMENTS + 1);
  const ticks = vi.spyOn(GroupTime.prototype, 'review').mockReturnValue();
  onTestFinished(() => ticks.mockRestore());
  client.ask('MEMBER FINISHUPGRADE');
  expect(client.pipeline('FT.DROPINDEX all DD', 'DBSIZE')).toEqual(['OK', LOT_DOCUMENTS + 1]);
});

describe.each([1, 2])('while an upgrade of %i shards is held', (shards) => {
  it('a drop of JSON documents is refused, unless a transaction deletes them by name', () => {
    const client = heldWith(9, shards);
    expect(client.pipeline('FT.DROPINDEX all DD', 'DBSIZE')).toEqual([
      expect.stringMatching(/might delete strings.*finish the upgrade first/),
      10,
    ]);
    client.pipeline('MULTI', 'SET new {"a":1}', 'FT.DROPINDEX all DD', 'EXEC');
    expect(client.pipeline('FT._LIST', 'EXISTS doc', 'DBSIZE')).toEqual([[], 0, 10]);
  });

  it('a drop of hashes works, and its repeat is not refused for a new index of that name', () => {
    const client = heldWith(0, shards);
    const drop = `SESSION DO ${client.ask('SESSION OPEN')} 1 FT.DROPINDEX i DD`;
    client.pipeline('FT.CREATE i SCHEMA a NUMERIC', 'HSET h a 1');
    expect(client.pipeline(drop, CREATE.replace('all', 'i'), drop, 'KEYS *', 'FT.DROPINDEX no DD')).toEqual([
      'OK',
      'OK',
      'OK',
      ['doc'],
      expect.stringMatching(/Unknown index name/i),
    ]);
  });
});
