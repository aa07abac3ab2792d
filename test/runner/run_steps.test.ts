import { expect, it } from 'vitest';
import { runSteps, type Step, type StepOptions } from './run_steps.ts';

function step(name: string, program: string, passed: number): Step {
  return {
    name,
    check: async (run) => {
      await run(['-e', program]);
      return { passed, failed: 0 };
    },
  };
}

async function linesOf(
  steps: Step[],
  isTTY = false,
  options: Partial<StepOptions> = {},
): Promise<[boolean, string[]]> {
  let text = '';
  const write = (more: string) => {
    text += more;
  };
  const isPassed = await runSteps(steps, {
    directory: '.',
    out: { isTTY, write },
    progressMs: 60_000,
    ...options,
  });
  return [isPassed, text.replace(/\d+ s\b/g, 'N s').split('\n')];
}

const NOISY = step(
  'noisy',
  "for (let i = 0; i < 500; i++) console.log('never reached'); console.error('left out: Go')",
  7,
);

it('a run that passes ends with a few lines, and says what was left out', async () => {
  expect(await linesOf([NOISY])).toEqual([
    true,
    [
      'ok   [1/1] noisy: 7 passed in N s',
      '     left out: Go',
      '',
      'All steps passed in N s',
      '7 passed, 0 failed, 0 skipped',
      '',
    ],
  ]);
});

it('a run that fails shows the output of the failed step only, and names it again at the end', async () => {
  const broken = step(
    'broken',
    "console.log('failing: a test'); process.stderr.write('the cause'); process.exitCode = 1",
    2,
  );
  const [isPassed, lines] = await linesOf([broken, NOISY]);
  expect(isPassed).toBe(false);
  expect(lines.slice(0, 3)).toEqual([
    '     failing: a test',
    'the cause',
    'FAIL [1/2] broken: 2 passed, 1 failed in N s',
  ]);
  expect(lines.slice(6)).toEqual([
    "FAILED in the step 'broken'",
    'The run FAILED in N s',
    '9 passed, 1 failed, 0 skipped',
    '',
  ]);
});

const PARTIAL: Step = { name: 'partial', check: async () => ({ passed: 1, failed: 0, skipped: ['a', 'b'] }) };

it('counts the skipped tests of all steps, and the files that the selection has left out', async () => {
  const [isPassed, lines] = await linesOf([PARTIAL, PARTIAL], false, { plannedSkips: 3 });
  expect([isPassed, lines[0]]).toEqual([true, 'ok   [1/2] partial: 1 passed, 2 skipped in N s']);
  expect(lines.at(-2)).toBe('2 passed, 0 failed, 7 skipped');
});

it('a strict run fails for each skip that the selection has not planned', async () => {
  const [isPassed, lines] = await linesOf([PARTIAL, NOISY], false, { skips: 'fail', plannedSkips: 3 });
  expect(isPassed).toBe(false);
  expect(lines.slice(4)).toEqual([
    'FAILED skipped: a',
    'FAILED skipped: b',
    "FAILED in the step 'partial'",
    'FAILED left out: Go',
    "FAILED in the step 'noisy'",
    'The run FAILED in N s',
    '8 passed, 3 failed, 3 skipped',
    '',
  ]);
});

it.each([false, true])('shows progress, on one line if the output is a terminal: %s', async (isTTY) => {
  const slow: Step = {
    name: 'slow',
    check: async (run) => {
      await run(['-e', "console.log('progress: 1 of 2 files')"]);
      // The progress timer is shorter and older, so it fires first.
      await new Promise((resolve) => setTimeout(resolve, 20));
      return { passed: 1, failed: 0 };
    },
  };
  const [, lines] = await linesOf([slow], isTTY, { progressMs: 5 });
  expect(lines.join('\n')).toContain('[1/1] slow: 1 of 2 files, N s');
  expect(lines.length === 5).toBe(isTTY);
  expect(lines.join().includes('\r')).toBe(isTTY);
});

const BUILD = { ...step('build', '', 1), isPreparation: true };

it('runs the chosen steps after their preparations', async () => {
  const steps = [BUILD, step('a', '', 1), step('b', '', 1), BUILD, step('c', '', 1)];
  const [, lines] = await linesOf(steps, false, { chosen: ['b'] });
  expect(lines).toEqual([
    'ok   [1/2] build: 1 passed in N s',
    'ok   [2/2] b: 1 passed in N s',
    '',
    'The chosen steps passed in N s',
    '2 passed, 0 failed, 0 skipped',
    '',
  ]);
});

it('reports a step as passed only if it has checked something, left nothing out, and had its preparation', async () => {
  const ends: string[] = [];
  const brokenBuild = { ...step('build', 'process.exit(1)', 0), isPreparation: true };
  const steps = [
    BUILD,
    step('empty', '', 0),
    PARTIAL,
    step('whole', '', 1),
    brokenBuild,
    step('late', '', 1),
  ];
  await linesOf(steps, false, { skips: 'fail', onEnd: (name, outcome) => ends.push(`${name} ${outcome}`) });
  expect(ends).toEqual(['empty failed', 'partial failed', 'whole passed']);
});

it("names a campaign's failing seed at once, and keeps its progress out of the output", async () => {
  const program = "console.error('1/9 seeds, 0 failed\\nseed 2 FAILED: panic'); process.exitCode = 1";
  const [, lines] = await linesOf([step('seeds', program, 8)]);
  expect(lines.slice(0, 2)).toEqual(['     seed 2 FAILED: panic', 'seed 2 FAILED: panic']);
});

it('names a bug that a hunt has missed at once, and keeps its progress out of the output', async () => {
  const missed = 'second-vote  60.0 s  NOT FOUND in 9 seeds';
  const program = `console.error('1/9 bugs, 0 not found\\n${missed}'); process.exitCode = 1`;
  const [, lines] = await linesOf([step('hunt', program, 8)]);
  expect(lines.slice(0, 2)).toEqual([
    expect.stringMatching(/^ {5}second-vote .* NOT FOUND/),
    expect.stringMatching(/^second-vote/),
  ]);
});
