import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { problemsOf } from '../../src/server/admin/console/problems.ts';
import type { NodeView, Overview } from '../../src/server/admin/console/views.ts';

const WELL = {
  ready: 'yes',
  disk: 'ok',
  disk_wait_ms: 1,
  out_of_space: 'no',
  unreachable: 'none',
  disk_free_bytes: 50,
  disk_total_bytes: 100,
};

function node(id: number, fields: NodeView['fields'] = {}, state: NodeView['state'] = 'up'): NodeView {
  return {
    id,
    address: `db${id}:9001`,
    membership: 'voter',
    state,
    version: '1.0.0',
    peerRevision: 16,
    fields: { ...WELL, ...fields },
  };
}

const CLUSTER = {
  self: 1,
  leader: 1 as number | null,
  standby: null as Overview['standby'],
  successor: null as string | null,
  upgrade: 'complete',
  nodes: [node(1), node(2)],
};
const withFirst = (fields: NodeView['fields']) => ({ nodes: [node(1, fields), node(2)] });
const ofStandby = (fields: NodeView['fields']) => ({
  leader: null,
  standby: { source: 'db9:9001', keys: null },
  nodes: [node(1), { ...node(2), fields }],
});

it('a healthy cluster has no problem', () => {
  expect(problemsOf(CLUSTER)).toEqual([]);
  expect(
    problemsOf({ ...CLUSTER, ...ofStandby({ standby_state: 'following', standby_lag_ms: 90 }) }),
  ).toEqual([]);
});

it.each<[string, Partial<typeof CLUSTER>]>([
  ['Node 1 knows no leader', { leader: null, ...withFirst({ ready: 'no leader' }) }],
  [
    'This cluster has retired in favour of db9:9001',
    { successor: 'db9:9001', ...withFirst({ ready: 'retired' }) },
  ],
  ['Node 2 at db2:9001 is 2m behind', ofStandby({ standby_state: 'following', standby_lag_ms: 120_000 })],
  ['Node 2 at db2:9001 gets nothing', ofStandby({ standby_state: 'stalled', standby_lag_ms: 20_000 })],
  ['An upgrade is not complete', { upgrade: 'incomplete' }],
  ['Node 2 at db2:9001 is unreachable', { nodes: [node(1, { unreachable: '2' }), node(2, {}, 'down')] }],
  ['Node 2 is connected but does not answer', { nodes: [node(1), node(2, {}, 'silent')] }],
  ['Node 1 cannot reach node 2', withFirst({ unreachable: '2' })],
  ['Shard 0 has no leader', withFirst({ shards_without_leader: '0' })],
  ['6 shards have too few live replicas', withFirst({ shards_degraded: '0 1 2 3 4 5' })],
  ['Node 1 has a slow disk', withFirst({ disk: 'slow', ready: 'disk slow' })],
  ['a sync takes 300ms', withFirst({ disk_wait_ms: 300 })],
  ['Node 1 has a disk that hangs', withFirst({ disk: 'hung', disk_wait_ms: 4000 })],
  ['Node 1 has a slow disk', withFirst({ disk: 'slow', disk_wait_ms: 400, ready: 'disk slow, catching up' })],
  ['Node 1 has a full disk', withFirst({ out_of_space: 'ENOSPC', disk_free_bytes: 0 })],
  ['Node 1 has only 5B of disk left', withFirst({ disk_free_bytes: 5 })],
  ['Node 1 has damaged tables', withFirst({ damaged_tables: 1 })],
  ['Node 1 has a damaged log', withFirst({ damaged_entries: 1 })],
  ['Node 1 has differed from node 2', withFirst({ diverged_index: 7, diverged_with: '2' })],
  ['Node 1 has a clock that is 20s off', withFirst({ clock_ahead_ms: -20_000 })],
  ['backup has stopped', withFirst({ backupState: 'restorable', backupAgeMs: 61_000 })],
  ['backup has no complete base', withFirst({ backupState: 'unrestorable' })],
  ['backup has not reported', withFirst({ backupState: 'unheard' })],
  [
    'run BACKUP FORGET db4:9001',
    withFirst({ follower_1: 'use=standby,name=db4:9001,silent=1,lag_ms=-1,percent=-1' }),
  ],
  [
    'stream shop is 2m behind',
    withFirst({ follower_1: 'use=changes,name=shop,silent=0,lag_ms=120000,percent=-1' }),
  ],
  [
    'It gets nothing: wrong key',
    withFirst({ standby_source: 's3://a', standby_lag_ms: -1, standby_trouble: 'wrong key' }),
  ],
  ['Node 1 is not ready: catching up', withFirst({ ready: 'catching up' })],
])('says once, with a place in the manual: %s', (sentence, change) => {
  const problems = problemsOf({ ...CLUSTER, ...change });
  expect(problems.map(({ text }) => text)).toEqual([expect.stringContaining(sentence)]);
  const [page, place] = problems[0].link.split('#');
  const text = readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8');
  expect(text.toLowerCase()).toContain(`# ${place.replaceAll('-', ' ')}\n`);
});
