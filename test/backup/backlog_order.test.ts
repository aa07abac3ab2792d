import { expect, it } from 'vitest';
import { Backlog } from '../../src/backup/follower/backlog.ts';
import type { Replay } from '../../src/backup/restore/replay.ts';
import { encodeWrite } from '../../src/kv/operations/write_codec.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { groupOfShard, shardOfGroup } from '../../src/kv/shard/shard_group.ts';
import { EntryKind } from '../../src/log/entry.ts';
import { type EntryRun, packEntries } from '../../src/wire/backup/history_transfer.ts';

const HOME = 0;
const LOG_OF_HOME: Write[] = [{ type: 'txn-forget', txn: 'a' }];
const LOG_OF_OTHER: Write[] = [
  { type: 'txn-inquire', txn: 'b', epoch: 0 },
  { type: 'txn-finish', txn: 'a', commits: true },
];
const logOf = (shard: number): Write[] => (shard === HOME ? LOG_OF_HOME : LOG_OF_OTHER);

/** The entries in the order of a backlog that begins after the commit. @param shards In the order of the replay's groups. */
function appliedWith(shards: readonly number[]): string[] {
  const runs = shards.toSorted().map((shard): EntryRun => {
    const entries = logOf(shard).map((write, at) => ({
      index: at + 1,
      term: 1,
      kind: EntryKind.Command,
      payload: encodeWrite(write, 0),
    }));
    return { group: groupOfShard(shard), firstIndex: 1, entries: packEntries(entries) };
  });
  const stateOf = (shard: number) => ({
    intents: new Map(shard === HOME ? [] : [['a', { home: HOME }]]),
    decisions: new Map(shard === HOME ? [['a', { others: [1, 2] }]] : []),
  });
  const applied: string[] = [];
  const replay = {
    groups: new Map(shards.map((shard) => [groupOfShard(shard), { machine: { shard: stateOf(shard) } }])),
    *apply({ group, firstIndex }: EntryRun) {
      const shard = shardOfGroup(group) as number;
      applied.push(`${logOf(shard)[firstIndex - 1].type} in ${shard}`);
      yield null;
    },
  };
  const backlog = new Backlog({
    replay: replay as unknown as Replay,
    runs: new Map(runs.map(({ group }, at) => [group, [at]])),
    read: (at) => runs[at],
    address: 'the test',
    *onWhole() {},
  });
  for (const _pause of backlog.apply());
  return applied;
}

it('a home forgets a decision only after all shards have their parts', () => {
  expect(appliedWith([0, 1, 2]).at(-1)).toBe('txn-forget in 0');
});

it('a restart, which opens the shards in another order, applies a backlog in the same order', () => {
  expect(appliedWith([0, 2, 1])).toEqual(appliedWith([0, 1, 2]));
});
