import { expect, it } from 'vitest';
import { SHARES, SUITES_SECONDS_MAX, secondsThatFit, select } from './selection.ts';

const COMPOSE = 'test/deploy/compose.test.ts';
const SYSTEMD = 'test/deploy/systemd.test.ts';
const GO = 'test/drivers/go.test.ts';
const FILES = [COMPOSE, SYSTEMD, GO];
/** The three files fill only the first shares. */
const NOBODYS_HOUR = SHARES - 1;

function selectAfter(paths: string[] | null, hour = NOBODYS_HOUR, seconds = 1, more = {}) {
  return select(FILES, {
    changes: paths && { paths, hour },
    helpersOf: (test) => (test === SYSTEMD ? ['test/process/ports.ts'] : []),
    secondsOf: () => seconds,
    secondsMax: Number.POSITIVE_INFINITY,
    dearest: [],
    ...more,
  });
}

it('a change chooses the suites that watch its path, and the run says what it leaves out', () => {
  const { chosen, leftOut, reasons } = selectAfter(['src/raft/raft.ts', 'deploy/compose.yaml']);
  expect([chosen, leftOut]).toEqual([[COMPOSE, SYSTEMD], [GO]]);
  expect(reasons.slice(1)).toEqual([
    '  deploy: all 2 files run, because deploy/compose.yaml has changed',
    '  drivers: 1 of 1 files are left out, because its paths are unchanged',
  ]);
});

it('a test runs when it has changed, or a helper of it has', () => {
  expect(selectAfter([GO]).chosen).toEqual([GO]);
  expect(selectAfter(['test/process/ports.ts']).chosen).toEqual([SYSTEMD]);
});

it.each([[null], [['package-lock.json']], [['.ci/run']]])(
  'every suite runs after the changes %j',
  (paths) => {
    expect(selectAfter(paths)).toMatchObject({ chosen: FILES, leftOut: [] });
  },
);

it('files that do not fit into the time take turns, after those that have changed, and the run names them', () => {
  const after = (paths: string[], hour: number) =>
    selectAfter(['.ci/run', ...paths], hour, SUITES_SECONDS_MAX / 2);
  expect([0, 1, 2].map((hour) => after([], hour).leftOut)).toEqual([[GO], [COMPOSE], [SYSTEMD]]);
  const { chosen, reasons } = after([GO], 0);
  expect([chosen, reasons.at(-1)]).toEqual([[COMPOSE, GO], `    ${SYSTEMD}`]);
});

it('a slower machine, or one with less time left, takes fewer files', () => {
  expect([secondsThatFit(100, 1), secondsThatFit(100, 2), secondsThatFit(-5, 1)]).toEqual([140, 70, 0]);
  const dearest = ['test/a.slow.test.ts', 'test/b.slow.test.ts'];
  const within = (secondsMax: number) => selectAfter(null, 0, 10, { secondsMax, dearest });
  expect([within(15).chosen, within(15).leftOut]).toEqual([[dearest[0]], [dearest[1], ...FILES]]);
  expect(within(30).chosen).toEqual([...dearest, expect.any(String)]);
});

it.each([1, 24])('runs that are %i hours apart take each unchanged file once in a round', (hours) => {
  const runs = Array.from({ length: SHARES }, (_none, run) => selectAfter([], 5 + run * hours).chosen);
  expect(runs.flat().sort()).toEqual(FILES);
});
