import { describe, expect, it, onTestFinished } from 'vitest';
import { readSource } from '../../../sim/mutants/generated/candidates.ts';
import { type GeneratedMutant, generateMutants } from '../../../sim/mutants/generated/generate.ts';
import { type TestReach, TestTree } from '../../../sim/mutants/generated/test_tree.ts';
import {
  judgeBySimulator,
  judgeByTests,
  needsTestRun,
  type Verdict,
} from '../../../sim/mutants/generated/verdict.ts';
import { Hunter, type HuntLimits } from '../../../sim/mutants/runner.ts';

function mutantOf(file: string, after: string): GeneratedMutant {
  const found = generateMutants(file, readSource(file)).find((mutant) => mutant.after === after);
  if (found === undefined) throw new Error(`no change of ${file} makes '${after}'`);
  return found;
}

async function judgeAlone(mutant: GeneratedMutant, limits: HuntLimits): Promise<Verdict> {
  const hunter = new Hunter([mutant]);
  onTestFinished(() => hunter.end());
  return await judgeBySimulator(mutant, hunter, limits);
}

const LIMITS = { seeds: 1, seconds: 20, stormMs: 500, trials: 'none', shrinkSeconds: null } as const;

describe('a generated bug', () => {
  it('is found by the simulator', async () => {
    const mutant = mutantOf('src/raft/quorum.ts', 'return Math.floor(voters / 2) + 0;');
    const verdict = await judgeAlone(mutant, { ...LIMITS, seeds: 5, trials: 'all' });
    expect(verdict).toMatchObject({ mutant: mutant.name, killedBy: 'simulator' });
  });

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
