/** The state machine answers as the reference model does, for each family of commands. `sim/database/direct` has the runs. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { drawSetup } from '../../sim/database/direct/draws.ts';
import { checkType } from '../../sim/database/direct/reply_types.ts';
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
import { drawProgram } from '../../sim/database/model/lua_programs.ts';
import { drawMistake } from '../../sim/database/model/mistakes.ts';
import type { Action } from '../../sim/database/model/request.ts';
import { FAMILIES } from '../../sim/database/model/table.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { PEER_REVISION } from '../../src/base/peer_revision.ts';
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

function stepOf(action: Action | string): Step {
  return {
    is: 'request',
    request: { database: 1, action: typeof action === 'string' ? action.split(' ') : action },
  };
}

function play(steps: readonly Step[], peerRevision = PEER_REVISION): Played {
  return playRun({ setup: { ...drawSetup(new SimRandom('given')), peerRevision, tinySizes: [] }, steps });
}

it.each<[string, number, (random: SimRandom) => Step]>([
  ['Lua programs', 200, (random) => stepOf(drawProgram(random))],
  [
    'malformed commands',
    600,
    (random) => stepOf({ inert: [drawMistake(random, random.pick(['', 'search']))], answer: null }),
  ],
  [
    'imports of odd values',
    20,
    (random) => ({ is: 'import', by: random.pick(['DUMP', 'EXPORT']), seed: random.below(1e6) }),
  ],
])('answers as the model does: %s', (name, count, draw) => {
  const random = new SimRandom(name);
  expect(play(Array.from({ length: runs(count) }, () => draw(random))).failure).toBeNull();
});

it('a search after an upgrade goes by the new rules, and a cursor gives all rows', () => {
  const rows =
    'FT.AGGREGATE hashes * GROUPBY 1 @T REDUCE COUNT 0 AS C REDUCE SUM 1 @N AS S SORTBY 2 @T ASC MAX 1000 DIALECT 2';
  const request = { database: 1, action: rows.split(' ') };
  const steps: Step[] = [
    // By the first rules, this filter also takes a hash without the number.
    stepOf('FT.CREATE hashes ON HASH FILTER @N!=2 SCHEMA m0 AS T TAG m1 AS N NUMERIC'),
    ...['a m0 red m1 1', 'b m0 blue m1 3', 'c m0 green'].map((words) => stepOf(`HSET ${words}`)),
    { is: 'upgrade' },
    { is: 'cursor', request, rows: 1, holdsRows: true },
    { is: 'cursor', request, rows: 1, holdsRows: false },
  ];
  expect(play(steps, 20)).toMatchObject({ failure: null, checked: play(steps.slice(0, -2), 20).checked + 2 });
});

it('a malformed command must not be refused only because its index is missing', () => {
  expect(play([stepOf({ inert: [['FT.INFO', 'Z']], answer: null })]).failure).toMatch(/its mistake/);
});

it.each([
  ['GET k', 2, '+', 'v'],
  ['GET k', 3, '$', null],
  ['HGETALL k', 3, '*', []],
  ['ZRANGE k 0 1 WITHSCORES', 3, '*', ['m', '1']],
] as const)('the reply to %s in RESP%i must not be this one of type %s', (command, protocol, type, reply) => {
  expect(() => checkType(command.split(' '), { reply, type, needsResp3: false }, protocol)).toThrow(/RESP/);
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
