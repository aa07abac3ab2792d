/** Tests what a campaign does besides running seeds. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { Campaign, type CampaignSummary } from '../../sim/cli/campaign.ts';
import { ProgressLine } from '../../sim/cli/progress_line.ts';
import { describeRun } from '../../sim/cli/run.ts';
import { formatSummary } from '../../sim/cli/summary.ts';
import type { RunResult } from '../../sim/database/world/result.ts';
import { runSeed } from '../../sim/database/world/run.ts';
import { IS_LONG } from '../long.ts';

const OPTIONS = {
  first: 1,
  seeds: 1000,
  seconds: null,
  stormMs: 200,
  worlds: ['general'],
  jobs: 1,
  untilFailure: false,
  failures: null,
  requireMarks: false,
} as const;

describe('a campaign', () => {
  const [first, second] = ['1', '2'].map((seed) => runSeed(`${seed}/general`, { stormMs: OPTIONS.stormMs }));

  it('names the seed whose thread has died', async () => {
    // An invalid number, which crashes the worker thread.
    const campaign = new Campaign({ ...OPTIONS, first: 77, stormMs: 1n as unknown as number });
    await expect(campaign.run()).rejects.toThrow(/^the thread that ran seed 77\/general has died: ./);
  });

  it('counts a history that was too hard to check as neither passed nor failed', () => {
    const figures = {
      simulatedSeconds: 1,
      events: 1,
      operations: 1,
      entries: 1,
      faults: 0,
      crashes: 0,
      elections: 1,
    };
    const result: Omit<RunResult, 'lab'> = {
      ...figures,
      seed: '1',
      failure: null,
      operationsHeldMax: 1,
      wholeChecks: 0,
      undecided: 1,
      marks: [],
      injuries: 0,
      machinesLost: 0,
      waited: 0,
      hash: '0',
    };
    expect(describeRun(result, 1, '--seed 1')).toMatch(
      /^seed 1: no check failed\n(.*\n)* {2}NOT DECIDED whether/,
    );
    const summary: CampaignSummary = {
      ...result,
      ok: true,
      seeds: 3,
      failed: [{ seed: '2', check: 'feed', message: '' }],
      seconds: 1,
      threads: 1,
      simulatedSecondsPerSecond: 1,
      eventsPerSecondPerThread: 1,
      undecidedSeeds: ['3'],
      marks: {},
      marksNeverReached: [],
      rareMarksNotReached: [],
    };
    expect(formatSummary(summary)).toMatch(
      /^3 seeds: 1 held, 1 failed\n(.*\n)* {2}1 histories NOT DECIDED, .*: those of seeds 3\n/,
    );
  });

  if (IS_LONG)
    it('lists the branches that it never ran, and the features that never met', async () => {
      const summary = await new Campaign({ ...OPTIONS, seeds: 2, coverage: true }).run();
      const source = readFileSync('src/kv/state_machine.ts', 'utf8').split('\n');
      const unreached = summary.unreachedLines?.['src/kv/state_machine.ts']
        .map((line) => source[line - 1])
        .join('\n');
      expect(unreached).toContain('inheritJournal(');
      expect(unreached).not.toContain('applyNothing(');
      expect(formatSummary(summary)).toMatch(/never run: src\/kv\/shard\/split.ts, from lines \d+/);
      const [one, other] = [first, second].map(({ features }) => features?.[0] ?? []);
      const [onlyInOne] = one.filter((feature) => !other.includes(feature));
      expect(summary.featuresNeverMet?.[onlyInOne]).toEqual(
        other.filter((feature) => !one.includes(feature)).sort(),
      );
    });

  it('reports its progress, and ends early once it has both enough seeds and the wanted marks', async () => {
    const shown: string[] = [];
    let nowMs = 0;
    const line = new ProgressLine({ isTTY: false, write: (text) => shown.push(text) }, () => {
      nowMs += 60_000;
      return nowMs;
    });
    const enough = { seeds: 1, marks: second.marks.filter((mark) => !first.marks.includes(mark)) };
    const summary = await new Campaign({ ...OPTIONS, seeds: 3, enough }, line).run();
    const marks = Object.keys(summary.marks).length;
    expect(shown).toHaveLength(2);
    expect(shown[0]).toMatch(
      /^1\/3 seeds, \d+ events, [\d.]+ s simulated \([\d.]+ s\/s\), \d+ marks, 0 failed; \d+ marks to go: /,
    );
    expect(shown[1]).toContain(`2/3 seeds, ${summary.events} events, `);
    expect(shown[1]).toContain(`, ${marks} marks, 0 failed`);
  });

  it('does not end early before it has enough seeds', async () => {
    const enough = { seeds: 2, marks: first.marks };
    expect((await new Campaign({ ...OPTIONS, seeds: 3, enough }).run()).seeds).toBe(2);
  });

  it('returns the results so far when it is stopped', async () => {
    let nowMs = 0;
    const line = new ProgressLine({ write: () => campaign.stop() }, () => {
      nowMs += 60_000;
      return nowMs;
    });
    const campaign = new Campaign({ ...OPTIONS }, line);
    const summary = await campaign.run();
    expect(summary).toMatchObject({ ok: true, seeds: 1, failed: [], events: first.events });
    expect(Object.keys(summary.marks)).toEqual(first.marks);
  });
});
