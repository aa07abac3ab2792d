import { describe, expect, it } from 'vitest';
import type { OperatorCommand } from '../../sim/database/world/faults/faults.ts';
import type { RunResult } from '../../sim/database/world/result.ts';
import { recordSeed } from '../../sim/database/world/run.ts';
import { eventCount, type Scenario } from '../../sim/database/world/scenario.ts';
import { shrinkScenario, withoutNode } from '../../sim/database/world/shrink.ts';

const { scenario, result } = recordSeed('7', 3000);

/** A fake run that fails if the scenario contains the given cause. */
function failingWhen(isCause: (scenario: Scenario) => boolean): (tried: Scenario) => RunResult {
  return (tried) => ({ ...result, failure: isCause(tried) ? { check: 'planted', message: '' } : null });
}

async function shrink(run: (tried: Scenario) => RunResult, runsMax = 5000): Promise<Scenario | null> {
  const options = { check: 'planted', runsMax, noises: 2, isOver: () => false, onProgress: () => {} };
  return (await shrinkScenario(scenario, options, run))?.scenario ?? null;
}

describe('the shrinker', () => {
  it('keeps only the events that the failure needs', async () => {
    const fault = scenario.strokes[scenario.strokes.length >> 1];
    const request = scenario.batches[scenario.batches.length >> 1].requests[0];
    const small = await shrink(
      failingWhen(
        ({ strokes, batches }) =>
          strokes.some((one) => JSON.stringify(one) === JSON.stringify(fault)) &&
          batches.some(({ requests }) => requests.includes(request)),
      ),
    );
    expect(small === null ? 0 : eventCount(small)).toBe(2);
  });

  it('keeps the random latencies that reproduce a race', async () => {
    const small = await shrink(failingWhen(({ noise }) => noise % 2 === 1));
    expect(small?.noise ?? 0).toBe(1);
    expect(small === null ? -1 : eventCount(small)).toBe(0);
  });

  it('returns null if the scenario does not fail', async () => {
    expect(await shrink(failingWhen(() => false))).toBeNull();
  });

  it('stops after the allowed number of simulation runs', async () => {
    let runs = 0;
    const run = failingWhen(() => true);
    await shrink((tried) => {
      runs++;
      return run(tried);
    }, 10);
    expect(runs).toBeLessThanOrEqual(10);
  });
});

describe('removing a node from a scenario', () => {
  it('renumbers the targets of leadership transfers', () => {
    const command = (text: OperatorCommand) => ({ atUs: 5, kind: 'command', node: 3, text }) as const;
    const texts = ['MEMBER TRANSFER 1', 'MEMBER TRANSFER 2', 'MEMBER TRANSFER 3', 'MERGE'] as const;
    const { strokes } = withoutNode({ ...scenario, strokes: texts.map(command) }, 2);
    expect(strokes).toEqual(
      (['MEMBER TRANSFER 1', 'MEMBER TRANSFER 2', 'MERGE'] as const).map((text) => ({
        ...command(text),
        node: 2,
      })),
    );
  });
});
