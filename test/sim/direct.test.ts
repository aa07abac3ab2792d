/** The state machine answers as the reference model does, for each family of commands. `sim/database/direct` has the runs. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  describeFailure,
  type Played,
  playDrawn,
  playRun,
  shrink,
  simplerRuns,
} from '../../sim/database/direct/runs.ts';
import type { Step } from '../../sim/database/direct/steps.ts';
import { commandsOf, expiringKeys, type MakeWorkload } from '../../sim/database/direct/workloads.ts';
import { FAMILIES } from '../../sim/database/model/table.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { runs } from '../long.ts';

const COMMANDS = 120;

/** A run is drawn while it is played, since each request is drawn for the state before it. */
class PlayedRuns extends fc.Arbitrary<Played> {
  readonly #name: string;
  readonly #workload: MakeWorkload;

  constructor(name: string, workload: MakeWorkload) {
    super();
    this.#name = name;
    this.#workload = workload;
  }

  generate(random: fc.Random): fc.Value<Played> {
    const seed = `${this.#name} ${random.nextInt(0, 2 ** 31 - 1)}`;
    return new fc.Value(playDrawn(new SimRandom(seed), this.#workload, COMMANDS), undefined);
  }

  canShrinkWithoutContext(_value: unknown): _value is Played {
    return false;
  }

  shrink(played: Played): IteratorObject<fc.Value<Played>> {
    return Iterator.from(simplerRuns(played)).map((run) => new fc.Value(playRun(run), undefined));
  }
}

it.each([
  ...FAMILIES.flatMap(({ name, type }) => (type === null ? [] : [[name, commandsOf([name])] as const])),
  ['expiring keys', expiringKeys] as const,
])('answers as the model does: %s', async (name, workload) => {
  const holds = (played: Played): void => {
    if (played.failure !== null) throw new Error(describeFailure(played));
  };
  await fc.assert(fc.property(new PlayedRuns(name, workload), holds), { seed: 1, numRuns: runs(1) });
});

it('a drawn run is the same when its steps are played again', () => {
  const drawn = playDrawn(new SimRandom('again'), commandsOf(['hash']), COMMANDS);
  expect(playRun(JSON.parse(JSON.stringify(drawn)))).toEqual(drawn);
});

it('a failing run shrinks to the steps that it needs', () => {
  const { setup, steps } = playDrawn(new SimRandom('shrinking'), expiringKeys, 20);
  // The model takes these commands to leave all keys alone.
  const hidden: Step = {
    is: 'request',
    request: { database: 1, action: { inert: [['SET', 'x', 'y']], answer: 'OK' } },
  };
  const failed = playRun({ setup, steps: [...steps, { ...hidden, isResp3: true }, { is: 'flush' }] });
  expect(shrink(failed)).toMatchObject({ steps: [hidden], setup: { tinySizes: [] } });
  expect(describeFailure(shrink(failed))).toMatch(/was answered \["x"\].*\n1\. db1: SET x y$/s);
});
