import { expect, it } from 'vitest';
import { linesOfCorpus } from '../../../sim/database/explore/corpus_file.ts';
import { playShortScenario } from '../../../sim/database/explore/run/short_run.ts';
import {
  decodeShortScenario,
  encodeShortScenario,
  parseShortScenario,
} from '../../../sim/database/explore/scenario_file.ts';
import { playMutation, playNew } from '../../../sim/database/explore/search/mutate.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { IS_LONG } from '../../long.ts';

// In CI, the corpus and the recoveries stand in for a full scenario.
it.each(IS_LONG ? (['fast', 'full'] as const) : (['fast'] as const))(
  'a %s scenario and its mutation hold, and their files replay the same runs',
  (speed) => {
    const random = new SimRandom(speed);
    const drawn = playNew(random, speed);
    for (const { scenario, result } of [drawn, playMutation(drawn.scenario, drawn.scenario, random)]) {
      const again = playShortScenario(parseShortScenario(encodeShortScenario(scenario), 'f'));
      expect(again.result).toMatchObject({ failure: null, hash: result.hash, operations: result.operations });
      expect(result.operations).toBeGreaterThan(0);
    }
  },
);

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
