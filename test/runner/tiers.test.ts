import { readdirSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { expect, it } from 'vitest';
import { helpersOf } from './helpers_of.ts';
import { requiredSteps } from './plans.ts';
import { countTests } from './steps.ts';
import { PATHS_OF_ALL, SUITE_NAMES, SUITES } from './suites.ts';
import { groupOf, isGroup, testFiles, tierOf } from './tiers.ts';

const FILES = testFiles('.');

it.each([
  ['test/raft/flow.test.ts', 'quick', 'quick'],
  ['test/server/long.test.ts', 'quick', 'quick'],
  ['test/deploy/files.quick.test.ts', 'quick', 'quick'],
  ['test/server/bank.slow.test.ts', 'slow', 'ci'],
  ['test/process/counts.alone.test.ts', 'process', 'ci'],
  ['test/process/clients/some.test.ts', 'clients', 'ci'],
  [SUITES.exchange.release[0], 'exchange', 'release'],
  ['test/process/storm.long.alone.test.ts', 'long', 'release'],
])('%s belongs to %s and has the tier %s', (file, group, tier) => {
  expect([groupOf(file), tierOf(file)]).toEqual([group, tier]);
});

it('every tag of a file is a suite, or a last one that says how it runs', () => {
  const tagsOf = (file: string) =>
    basename(file)
      .replace(/(\.isolated|\.alone)?\.test\.ts$/, '')
      .split('.')
      .slice(1);
  expect(FILES.filter((file) => !tagsOf(file).every(isGroup))).toEqual([]);
});

it.each(SUITE_NAMES)('the suite %s has a smoke test, and lists only files of its own, each once', (name) => {
  const { smoke, release } = SUITES[name];
  const listed = [...smoke, ...release].sort();
  expect(smoke).not.toEqual([]);
  expect(listed).toEqual(FILES.filter((file) => groupOf(file) === name && listed.includes(file)));
});

it('every path that chooses a suite exists', () => {
  const paths = [...PATHS_OF_ALL, ...Object.values(SUITES).flatMap((suite) => suite.paths)];
  const exists = (path: string) => readdirSync(dirname(path)).some((name) => name.startsWith(basename(path)));
  expect(paths.filter((path) => !exists(path))).toEqual([]);
});

it("a test's helpers include those of its helpers, and the programs that they start, but no source", () => {
  const helpers = helpersOf('.')('test/process/limits.long.alone.test.ts');
  expect(helpers).toEqual(expect.arrayContaining(['test/process/ports.ts', 'test/process/long_turns.mjs']));
  expect(helpers.filter((path) => !path.startsWith('test/'))).toEqual([]);
});

it('no two steps of the release run share a name, and so a record', () => {
  const names = requiredSteps('.');
  expect(names).toEqual([...new Set(names)]);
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
