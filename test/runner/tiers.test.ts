import { readdirSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { expect, it } from 'vitest';
import { describeCosts } from './costs.ts';
import { helpersOf } from './helpers_of.ts';
import { countTests } from './steps.ts';
import { isTierName, PATHS_OF_ALL, TIERS, type Tier, testFiles, tierOf } from './tiers.ts';

it.each([
  ['test/raft/flow.test.ts', 'quick'],
  ['test/server/long.test.ts', 'quick'],
  ['test/server/bank.slow.test.ts', 'slow'],
  ['test/process/counts.alone.test.ts', 'process'],
  ['test/process/clients/sentinel.test.ts', 'clients'],
  ['test/process/move.exchange.test.ts', 'exchange'],
])('%s has the tier %s', (file, tier) => {
  expect(tierOf(file)).toBe(tier);
});

it('every tag of a file is a tier, or a last one that says how it runs', () => {
  const tagsOf = (file: string) =>
    basename(file)
      .replace(/(\.isolated|\.alone)?\.test\.ts$/, '')
      .split('.')
      .slice(1);
  expect(testFiles('.').filter((file) => !tagsOf(file).every(isTierName))).toEqual([]);
});

it('every tier has a file, and every path that chooses a suite exists', () => {
  expect([...new Set(testFiles('.').map(tierOf))].sort()).toEqual(Object.keys(TIERS).sort());
  const paths = [...PATHS_OF_ALL, ...Object.values<Tier>(TIERS).flatMap(({ paths = [] }) => paths)];
  const exists = (path: string) => readdirSync(dirname(path)).some((name) => name.startsWith(basename(path)));
  expect(paths.filter((path) => !exists(path))).toEqual([]);
});

it("a test's helpers include those of its helpers, and the programs that they start, but no source", () => {
  const helpers = helpersOf('.')('test/process/limits.long.alone.test.ts');
  expect(helpers).toEqual(expect.arrayContaining(['test/process/ports.ts', 'test/process/long_turns.mjs']));
  expect(helpers.filter((path) => !path.startsWith('test/'))).toEqual([]);
});

it('the costs name the dearest files first, and warn of a tier over its budget', () => {
  const over = TIERS.quick.budgetSeconds + 1;
  const costs = [
    { file: 'test/a.slow.test.ts', seconds: 2 },
    { file: 'test/b.test.ts', seconds: over },
  ];
  expect(describeCosts('normal', costs).map((line) => line.trim())).toEqual([
    'The dearest files:',
    `${over} s  test/b.test.ts`,
    '2 s  test/a.slow.test.ts',
    'The tiers:',
    `${over} s  quick, 1 file  WARNING: over its budget of ${over - 1} s`,
    '2 s  slow, 1 file',
  ]);
});

it('a file that has not ended, or whose hook has failed, counts as a failure', () => {
  const tests = (['passed', 'skipped'] as const).map((state) => ({ name: state, state, ms: 0 }));
  const reports = [
    { file: 'whole', seconds: 1, errors: [], tests },
    { file: 'hook', seconds: 1, errors: ['no leader'], tests },
  ];
  expect(countTests(['whole', 'hook', 'lost'], reports)).toEqual({
    passed: 2,
    failed: 2,
    failures: ['hook: no leader', 'lost: it did not run to its end'],
    skipped: ['whole: skipped'],
  });
});
