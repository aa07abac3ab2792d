import { expect, it } from 'vitest';
import { select } from './selection.ts';
import { SUITE_NAMES, SUITES } from './suites.ts';
import { groupOf, testFiles, tierOf } from './tiers.ts';

const FILES = testFiles('.');
const OF_CI = FILES.filter((file) => tierOf(file) === 'ci');
const SMOKE = SUITE_NAMES.flatMap((name) => SUITES[name].smoke);
const helpersOf = (file: string): string[] => (groupOf(file) === 'deploy' ? ['test/a_helper.ts'] : []);
const chosenBy = (changes: string[] | null) => select(FILES, changes, helpersOf).chosen.toSorted();

it('without a change only the smoke tests run, and the other files of CI count as left out', () => {
  const { chosen, leftOut } = select(FILES, [], helpersOf);
  expect(chosen.toSorted()).toEqual(SMOKE.toSorted());
  expect([...chosen, ...leftOut].sort()).toEqual(OF_CI);
});

it.each(['deploy/compose.yaml', 'test/deploy/compose.test.ts', 'test/a_helper.ts'])(
  'a change to %s chooses its whole suite, and no other',
  (path) => {
    expect(chosenBy([path])).toEqual(
      OF_CI.filter((file) => groupOf(file) === 'deploy' || SMOKE.includes(file)),
    );
  },
);

it.each(['kv/state_machine.ts', 'lsm/any.ts', 'kinds/geo/any.ts', 'raft/any.ts'])(
  'a change to src/%s chooses the simulated nodes, the real ones and the upgrade',
  (path) => {
    const wanted = OF_CI.filter((file) => ['slow', 'process', 'upgrade'].includes(groupOf(file)));
    expect(chosenBy([`src/${path}`])).toEqual(expect.arrayContaining(wanted));
  },
);

it('a change to the packages, or an unknown history, chooses all files of CI and none of the release run', () => {
  expect([chosenBy(['package-lock.json']), chosenBy(null)]).toEqual([OF_CI, OF_CI]);
});
