import { expect, it } from 'vitest';
import { playShortScenario } from '../../../sim/database/explore/run/short_run.ts';
import { shrinkShortScenario } from '../../../sim/database/explore/search/smaller.ts';
import { FAMILIES } from '../../../sim/database/model/table.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { IS_LONG } from '../../long.ts';
import { expectSameInVariants } from './same_in_variants.ts';
import { drawSteadyPipelines } from './steady_pipelines.ts';
import { scenarioOfVariant, VARIANTS } from './variants.ts';

const PIPELINES = 30;
const TURNS = 5;
const WITH_KEYS = FAMILIES.filter(({ type }) => type !== null);
const variantNamed = (name: string) => VARIANTS.filter((one) => one.name === name)[0];

// Each family meets a few variants, and each variant a few families. In the long run, all meet.
it.each(WITH_KEYS.map((family, at) => ({ name: family.name, family, at })))(
  'commands of the family $name get the replies of a plain node in other variants',
  ({ name, family, at }) => {
    for (let seed = 0; seed < (IS_LONG ? TURNS : 1); seed++) {
      const pipelines = drawSteadyPipelines(family, new SimRandom(`${name} ${seed}`), PIPELINES);
      const variants = VARIANTS.filter((_one, place) => (place + at + seed) % TURNS === 0);
      expectSameInVariants(pipelines, variants);
    }
  },
);

it.each([
  ['a raft snapshot', 'a snapshot is installed'],
  ['a split midway', 'a shard is forked from its parent'],
])("the variant '%s' reaches its mark", (name, mark) => {
  const pipelines = ['a', 'b', 'c', 'd'].map((key) => [['SET', key, 'v']]);
  const { result } = playShortScenario(scenarioOfVariant(variantNamed(name), pipelines));
  expect(result).toMatchObject({ failure: null, marks: expect.arrayContaining([mark]) });
});

it.each([
  ['indices near 2^32', /got 42949672\d\d\na plain node answers \d$/],
  ['a restore', /got \d+\na plain node answers \d$/],
])("a revision shows the variant '%s', and fails the comparison", (name, message) => {
  const pipelines = [[['SET', 'a', 'v']], [['SET', 'b', 'v', 'REV']]];
  const { failure } = playShortScenario(scenarioOfVariant(variantNamed(name), pipelines)).result;
  expect(failure).toEqual({ check: 'equivalence', message: expect.stringMatching(message) });
});

it('a failure does not shrink to a reply that depends on time', async () => {
  const lasting = [
    ['SET', 'k', 'v', 'PXAT', '4000000000000'],
    ['PERSIST', 'k'],
    ['PTTL', 'k'],
  ];
  const scenario = scenarioOfVariant(variantNamed('indices near 2^32'), [
    lasting,
    [['SET', 'b', 'v', 'REV']],
  ]);
  const options = {
    check: 'equivalence',
    runsMax: 100,
    noises: 1,
    isOver: () => false,
    onProgress: () => {},
  };
  const shrunk = await shrinkShortScenario(scenario, options);
  expect(shrunk?.scenario.steps).toEqual([{ client: 'a@1', ask: [['SET', 'b', 'v', 'REV']] }]);
});
