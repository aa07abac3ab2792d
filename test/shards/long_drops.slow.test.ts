/** FT.DROPINDEX ... DD deletes its documents in log entries of a bounded size. */
import { expect, it } from 'vitest';
import { LOT_DOCUMENTS } from '../../src/kinds/search/drop_documents.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { type ShardClient, ShardRig } from './rig.ts';

const CREATE = 'FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC';

function fill(client: ShardClient, count: number): void {
  client.ask(['EVAL', "for i = 1, ARGV[1] do redis.call('HSET', 'd:' .. i, 'n', i) end", '0', `${count}`]);
}

/** Returns a function that tells the most keys that one entry has written since. */
function watchEntries(rig: ShardRig): () => number {
  const { map, first } = rig.shardsOf(1);
  const counts = new Map<string, number>();
  for (const { group, stateMachine } of map.isSplit ? map.all.flatMap(({ hosted }) => hosted ?? []) : [first])
    stateMachine.onKeyWritten = () => {
      const entry = `${group} ${stateMachine.appliedIndex}`;
      counts.set(entry, (counts.get(entry) ?? 0) + 1);
    };
  return () => Math.max(...counts.values());
}

function rigOf(shards: number): ShardRig {
  const rig = new ShardRig(1, { store: {}, log: {} });
  if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
  return rig;
}

it.each([1, 2])(
  'with %i shards it deletes in lots, also what is not indexed yet, and keeps its place in a pipeline',
  (shards) => {
    const rig = rigOf(shards);
    const client = rig.client();
    fill(client, 2.5 * shards * LOT_DOCUMENTS);
    rig.run(100);
    const most = watchEntries(rig);
    const replies = client.pipeline(
      CREATE,
      'HSET d:0 n 0',
      'SET d:s v',
      'FT.DROPINDEX i DD',
      'HSET d:1 n 1',
      'DBSIZE',
      'FT._LIST',
    );
    expect([replies, most()]).toEqual([['OK', 1, 'OK', 'OK', 1, 2, []], LOT_DOCUMENTS]);
  },
);

it("a session's repeat of the drop spares a new index of that name", () => {
  const client = rigOf(1).client();
  const session = client.ask('SESSION OPEN');
  const drop = `SESSION DO ${session} 1 FT.DROPINDEX i DD`;
  expect(client.pipeline(CREATE, drop, CREATE)).toEqual(['OK', 'OK', 'OK']);
  fill(client, 2 * LOT_DOCUMENTS);
  expect(client.pipeline(drop, 'DBSIZE')).toEqual(['OK', 2 * LOT_DOCUMENTS]);
});

it('keeps to its index when the alias moves meanwhile', () => {
  const rig = rigOf(1);
  const [client, other] = [rig.client(), rig.client()];
  client.pipeline(CREATE, 'FT.ALIASADD a i', 'FT.CREATE spared PREFIX 1 s: SCHEMA n NUMERIC', 'HSET s:1 n 1');
  fill(client, 4 * LOT_DOCUMENTS);
  client.send('FT.DROPINDEX a DD');
  while (other.ask('EXISTS d:1') === 1) rig.run(1);
  expect([client.poll(), other.ask('FT.ALIASUPDATE a spared')]).toEqual([undefined, 'OK']);
  expect([client.next(), ...client.pipeline('FT._LIST', 'KEYS *')]).toEqual(['OK', ['spared'], ['s:1']]);
});

it('passes a hash whose expired field is not swept yet', () => {
  const { machine, requestOf } = loneMachine();
  const apply = (write: Write, timeMs = 1) =>
    machine.applyWrite(machine.appliedIndex + 1, { timeMs, write }, 'wanted');
  for (const line of [CREATE, 'HSET d:1 n 1 other 2', 'HPEXPIRE d:1 5 FIELDS 1 other'])
    apply(requestOf(line) as Write);
  const lot = apply(
    { type: 'search-delete-lot', bucket: 'b', index: 'i', from: new Uint8Array(0), once: [] },
    100,
  );
  expect(lot).toMatchObject({ items: [{ count: 0 }, { value: null }, {}] });
});
