import { expect, it } from 'vitest';
import { followerFields, type ShownFollower } from '../../src/base/follower_report.ts';
import { followerHealth } from '../../src/display/follower_health.ts';
import { backupLines, followerLines } from '../../src/tools/console/top/health_screen.ts';

const shown = (...agesMs: number[]): string[] =>
  backupLines(agesMs.map((ageMs) => [Number.isNaN(ageMs) ? '-' : 'restorable', ageMs])).map((line) =>
    line.map(({ text }) => text).join(''),
  );

it("shows the newest of the nodes' restorable moments, and warns if it is old", () => {
  expect(shown(Number.NaN, Number.NaN)).toEqual([]);
  expect(shown(Number.NaN, 7_200_000, 1200)).toEqual([
    'backup         1.2s  since the newest restorable moment',
  ]);
  expect(shown(7_200_000)).toEqual([
    'backup           2h  since the newest restorable moment: check the backup',
  ]);
});

it.each([
  ['unrestorable', 'no complete base'],
  ['unheard', 'has not reported'],
])('names no moment of a backup that is %s, unless another node knows a recent one', (state, text) => {
  expect(backupLines([[state, Number.NaN]])[0].at(-1)).toMatchObject({ text: expect.stringContaining(text) });
  expect(
    backupLines([
      [state, Number.NaN],
      ['restorable', 5],
    ]),
  ).toEqual(backupLines([['restorable', 5]]));
});

it("shows each follower's newest report, those with a problem first, in a few lines", () => {
  const stream: ShownFollower = { use: 'changes', name: 'shop', isSilent: false, lagMs: 300, percent: null };
  const undo: ShownFollower = { use: 'undo', name: 'a', isSilent: false, lagMs: 7_200_000, percent: 40 };
  const own = { standby_source: 's3://b/shop', standby_lag_ms: 90_000 };
  const lines = (...nodes: Record<string, unknown>[]): string[] =>
    followerLines(followerHealth(nodes.map((fields) => (name) => fields[name] ?? '-')), 100).map((line) =>
      line.map(({ text }) => text).join(''),
    );
  const unheard = { ...stream, isSilent: true, lagMs: null };
  expect(lines(followerFields([undo, stream]), followerFields([unheard]), own)).toEqual([
    'standby     This standby of s3://b/shop is 1m 30s behind. Look at its source.',
    'changes     The change stream shop is 300ms behind.',
    'undo        The undo a is 2h behind (40% done).',
  ]);
  const many = Array.from({ length: 64 }, (_none, at) => ({ ...stream, name: `s${at}` }));
  expect(lines(followerFields(many)).slice(5)).toEqual(['            INFO replication lists all 64']);
});
