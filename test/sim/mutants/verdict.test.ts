import { describe, expect, it, onTestFinished } from 'vitest';
import { readSource } from '../../../sim/cli/compile.ts';
import { type GeneratedMutant, generateMutants } from '../../../sim/database/mutants/generated/generate.ts';
import { type TestReach, TestTree } from '../../../sim/database/mutants/generated/test_tree.ts';
import {
  judgeByTests,
  needsTestRun,
  type Verdict,
  verdictOf,
} from '../../../sim/database/mutants/generated/verdict.ts';
import { Hunter, type HuntLimits } from '../../../sim/database/mutants/runner.ts';
import { IS_LONG } from '../../long.ts';

function mutantOf(file: string, after: string): GeneratedMutant {
  const found = generateMutants(file, readSource(file)).find((mutant) => mutant.after === after);
  if (found === undefined) throw new Error(`no change of ${file} makes '${after}'`);
  return found;
}

async function judgeAlone(mutant: GeneratedMutant, limits: HuntLimits): Promise<Verdict> {
  const hunter = new Hunter([mutant]);
  onTestFinished(() => hunter.end());
  return verdictOf(mutant, await hunter.hunt(mutant, limits));
}

/** Only the seeds limit a hunt, so that a busy machine gives the same verdicts. */
const LIMITS = {
  seeds: 1,
  seconds: Infinity,
  stormMs: 500,
  parts: ['general'],
  shrinkSeconds: null,
} as const;

describe('a generated bug', () => {
  it('is found by the simulator', async () => {
    const mutant = mutantOf('src/raft/quorum.ts', 'return Math.floor(voters / 2) + 0;');
    const verdict = await judgeAlone(mutant, { ...LIMITS, seeds: 5, parts: ['core-trial'] });
    expect(verdict).toMatchObject({ mutant: mutant.name, killedBy: 'simulator' });
  });

  if (IS_LONG)
    it('has the same verdict among others as alone, also in a constant or beside a bug of its function', async () => {
      const quorum = 'src/raft/quorum.ts';
      const bugs = [
        mutantOf('src/base/address.ts', 'if (!(addresses.some((other) => isSameAddress(other, value)))) {'),
        { name: 'harmless', what: '', file: quorum, find: 'voters / 2', replace: 'voters * 0.5' },
        { name: 'no majority', what: '', file: quorum, find: '/ 2) + 1', replace: '/ 2) + 9' },
        mutantOf('src/codec/bytes.ts', 'const CALL_BYTES_MIN = 15;'),
      ];
      const hunter = new Hunter(bugs);
      onTestFinished(() => hunter.end());
      const ends: [string, string | null, number][] = [];
      await hunter.huntTogether(bugs, { ...LIMITS, seeds: 3, jobs: 2 }, (mutant, end) => {
        const { killedBy, seeds } = verdictOf(mutant, end);
        ends.push([mutant.name, killedBy, seeds]);
      });
      const survivors = [0, 1, 3].map((at) => [bugs[at].name, null, 3]);
      expect(ends).toEqual([['no majority', 'simulator', 1], ...survivors]);
    });

  if (IS_LONG)
    it('is found by a test that reaches it, when the simulator does not', async () => {
      const tree = new TestTree();
      onTestFinished(() => tree.remove());
      const after = 'if (!(addresses.some((other) => isSameAddress(other, value)))) {';
      const mutant = mutantOf('src/base/address.ts', after);
      const left = await judgeAlone(mutant, LIMITS);
      expect(needsTestRun(left)).toBe(true);

      const test = { test: 'test/base/address.test.ts', ms: 1000 };
      const judge = (reach: readonly TestReach[]) => judgeByTests(mutant, left, { tree, reach, seconds: 30 });
      const passing = [{ ...test, reached: {} }];
      expect(await judge(passing)).toMatchObject({ killedBy: null, tests: 0 });
      const reaching = [{ ...test, reached: { [mutant.file]: [mutant.region] } }];
      const verdict = await judge(reaching);
      expect(verdict).toMatchObject({ killedBy: 'tests', tests: 1 });
      expect(verdict.check).toMatch(/^test\/base\/address\.test\.ts: /);
    });
});
