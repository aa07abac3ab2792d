import { expect, it } from 'vitest';
import { linesOfCorpus } from '../../../sim/database/explore/corpus_file.ts';
import { playShortScenario } from '../../../sim/database/explore/run/short_run.ts';
import {
  decodeShortScenario,
  encodeShortScenario,
  parseShortScenario,
} from '../../../sim/database/explore/scenario_file.ts';
import { everyMishap, playMutation, playNew } from '../../../sim/database/explore/search/mutate.ts';
import { MISHAPS } from '../../../sim/database/explore/short_scenario.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { IS_LONG } from '../../long.ts';
import { scenarioOf, send } from './steps.ts';

// In CI, the corpus and the recoveries stand in for a full scenario.
it.each(
  IS_LONG ? (['fast', 'full'] as const) : (['fast'] as const),
)('a %s scenario and its mutation hold, and their files replay the same runs', (speed) => {
  const random = new SimRandom(speed);
  const drawn = playNew(random, speed);
  for (const { scenario, result } of [drawn, playMutation(drawn.scenario, drawn.scenario, random)]) {
    const again = playShortScenario(parseShortScenario(encodeShortScenario(scenario), 'f'));
    expect(again.result).toMatchObject({ failure: null, hash: result.hash, operations: result.operations });
    expect(result.operations).toBeGreaterThan(0);
  }
});

// CI has a sample of the interrupted recoveries instead.
if (IS_LONG)
  it('a write through a follower survives each mishap at each of its packets and syncs', () => {
    const played = playShortScenario(scenarioOf({ nodes: 3 }, send('a@2', 'INCR n'), send('a@2', 'INCR n')));
    const results = Array.from(everyMishap(played, 1), (one) => playShortScenario(one).result);
    // Client to follower to leader to a majority, two syncs, and back.
    expect(played.points[1]).toBeGreaterThanOrEqual(8);
    expect(results.map(({ failure }) => failure)).toEqual(
      Array(played.points[1] * MISHAPS.length).fill(null),
    );
    expect(new Set(results.map(({ hash }) => hash)).size).toBeGreaterThan(results.length / 2);
  });

// The corpus is ranked by new branches for their time. The long run replays all of it while it counts them.
if (!IS_LONG)
  it('the best hundred of the corpus hold', () => {
    const failures = linesOfCorpus()
      .slice(0, 100)
      .flatMap((line, at) => {
        const { failure } = playShortScenario(decodeShortScenario(line)).result;
        return failure === null ? [] : { line: at + 1, ...failure };
      });
    expect(failures, '`npm run sim -- explore --minutes 0` saves these scenarios').toEqual([]);
  });
