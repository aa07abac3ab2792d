/** What a cluster remembers for an undo, and for how long. */
import { expect, it } from 'vitest';
import { UNDO_LEASE_MS } from '../../src/kinds/keyspace/undo_commands.ts';
import { NOTES_RANGE } from '../../src/kv/records/deletion_notes.ts';
import { ShardRig } from '../shards/rig.ts';

it.each([1, 3])(
  'tells which keys were touched since an undo began, also through a split into %i',
  (shards) => {
    const rig = new ShardRig(1);
    const client = rig.client();
    client.pipeline('MSET same 1 written 1 deleted 1', 'SET expired 1 PX 100', 'DEL early', 'UNDO BEGIN run');
    client.pipeline(
      'SET written 2',
      'DEL deleted missing',
      'RPUSH popped a',
      'LPOP popped',
      'SET brief 1 PX 100',
    );
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    client.pipeline('UNDO BEGIN later', 'DROP BUCKET other');
    rig.run(2000);
    const [touched, untouched] = ['written deleted missing popped brief', 'same expired early never'];
    expect(client.ask(`UNDO TOUCHED run ${touched} ${untouched}`)).toEqual([1, 1, 1, 1, 1, 0, 0, 0, 0]);
    expect(client.ask(`UNDO TOUCHED later ${touched}`)).toEqual([0, 0, 0, 0, 0]);
    expect(client.ask('TXN THEN 5 UNDO CHECK run never popped 3 SET never 1')).toMatch(
      'has been written or deleted',
    );
    const restores = [
      'UNDO SET run written 0 deleted 0 early 0 same 0 popped 0',
      'MGET written deleted early same',
    ];
    expect(client.pipeline(...restores)).toEqual([
      [0, 0, 1, 1, 0],
      ['2', null, '0', '0'],
    ]);
    expect(client.pipeline('EXISTS never', 'USE other', 'UNDO TOUCHED run any')).toEqual([0, 'OK', [1]]);
  },
);

it('forgets the deletions when the last undo ends, or has not been heard of for long', () => {
  const rig = new ShardRig(1);
  const client = rig.client();
  const hasNotes = (): boolean => {
    using notes = rig.machine(1).node?.store.iterator(NOTES_RANGE);
    return notes?.next() === true;
  };
  client.pipeline('DEL k', 'UNDO BEGIN one', 'UNDO BEGIN two');
  expect(hasNotes()).toBe(false);
  client.pipeline('DEL k', 'UNDO END one');
  expect(hasNotes()).toBe(true);
  client.pipeline('UNDO END two');
  expect(hasNotes()).toBe(false);
  client.pipeline('UNDO BEGIN killed', 'DEL k', 'FLUSHALL');
  rig.run(UNDO_LEASE_MS + 2000);
  expect(hasNotes()).toBe(false);
  expect(client.pipeline('UNDO RENEW killed', 'UNDO TOUCHED killed k').join()).toMatch(/no undo.*no undo/);
});
