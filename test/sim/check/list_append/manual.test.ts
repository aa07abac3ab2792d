/** Runs the examples of docs/list_append.md. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type ListAppendOptions, listAppend } from '../../../../sim/check/list_append/list_append.ts';
import { SimRandom } from '../../../../sim/env/random.ts';
import type { Lab } from '../../../../sim/lab/lab.ts';
import { playLab } from '../../../../sim/lab/play_lab.ts';
import { runCheck } from '../run_check.ts';

const PAGE = readFileSync(new URL('../../../../docs/list_append.md', import.meta.url), 'utf8');
const [LAB, FAILURE, HISTORY, SESSION] = [...PAGE.matchAll(/^```\w*\n(.*?)^```$/gms)].map(
  ([, block]) => block,
);

/** The failure of the first seed that has one. */
async function firstFailure(source: string, seeds: number): Promise<string | null> {
  const body = source.replace(/^import .*/, '').replace('export default', 'return');
  const lab: Lab = new Function('listAppend', body)(listAppend);
  for (let seed = 1; seed <= seeds; seed++) {
    const { failure } = await playLab(lab, seed);
    if (failure !== null) return failure.message;
  }
  return null;
}

describe("the manual's store", () => {
  it('has write skew', async () => {
    expect(await firstFailure(LAB, 30)).toContain(FAILURE.split('\n', 2).join('\n'));
  });

  it('keeps snapshot isolation', async () => {
    expect(await firstFailure(LAB.replace("'serializable'", "'snapshot-isolation'"), 4)).toBeNull();
  });

  it('is strictly serializable once it is fixed', async () => {
    const fixed = LAB.replace(/(.*The bug.*\n)(.*\n)/, '$2$1').replace(", level: 'serializable'", '');
    expect(await firstFailure(fixed, 4)).toBeNull();
  });

  it('is told what perform must return', async () => {
    expect(await firstFailure(LAB.replace('return answers;', ''), 4)).toContain('one answer for each step');
  });
});

it('prints what the manual shows for its history', async () => {
  const [command, ...output] = SESSION.split('\n');
  expect(await runCheck(HISTORY, ...command.split(' ').slice(-2))).toEqual({
    code: 1,
    output: output.join('\n'),
  });
});

describe('listAppend', () => {
  it('draws from its arguments alone, within its options', () => {
    const { draw } = listAppend({ keys: 2, stepsMax: 3 });
    const drawAll = () => {
      const random = new SimRandom('draw');
      return Array.from({ length: 100 }, (_none, count) => draw({ random, client: 1, count }));
    };
    const drawn = drawAll();
    expect(drawAll()).toEqual(drawn);
    expect(new Set(drawn.map(({ length }) => length))).toEqual(new Set([1, 2, 3]));
    expect(new Set(drawn.flat().map(([, key]) => key))).toEqual(new Set(['k1', 'k2']));
  });

  it('passes a run that the shrinker has left without a success', () => {
    expect(listAppend().check({ calls: [] })).toBeUndefined();
  });

  it.each([
    [{ level: 'linearizable' }, 'level is "linearizable": give one of read-committed'],
    [{ keys: 0 }, 'keys is 0'],
    [{ stepsMax: 1.5 }, 'stepsMax is 1.5'],
    [{ key: 2 }, 'but no key'],
  ])('refuses %j', (options, message) => {
    expect(() => listAppend(options as ListAppendOptions)).toThrow(message);
  });
});
