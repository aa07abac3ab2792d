/** A sample of what `npm run sim -- recoveries` and `requests` do in full. */
import { expect, it } from 'vitest';
import { SERVED_MARK } from '../../../sim/database/explore/checks/majority.ts';
import { CONDITIONS } from '../../../sim/database/explore/recoveries/conditions.ts';
import { INTERRUPTIONS } from '../../../sim/database/explore/recoveries/interruptions.ts';
import { interrupt, survey } from '../../../sim/database/explore/recoveries/play_recovery.ts';
import { RECOVERIES } from '../../../sim/database/explore/recoveries/recoveries.ts';
import { REQUESTS } from '../../../sim/database/explore/requests/requests.ts';
import { playShortScenario } from '../../../sim/database/explore/run/short_run.ts';
import { encodeShortScenario, parseShortScenario } from '../../../sim/database/explore/scenario_file.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { runs } from '../../long.ts';

const SAMPLE = runs(2);

it.each([...RECOVERIES, ...REQUESTS].map((subject, at) => ({ ...subject, at })))(
  '$name happens, and survives faults',
  (subject) => {
    const { pointNumbers, result } = survey({ subject, seed: '1' });
    expect(result).toMatchObject({ failure: null, marks: expect.arrayContaining([SERVED_MARK]) });
    const random = new SimRandom(subject.name);
    for (let count = 0; count < ('request' in subject ? SAMPLE / 2 : SAMPLE); count++) {
      const pointNumber = random.pick(pointNumbers);
      const interruption = INTERRUPTIONS[(subject.at + count * RECOVERIES.length) % INTERRUPTIONS.length];
      const { failure } = interrupt({ subject, seed: '1' }, [{ pointNumber, interruption }]).result;
      expect(failure, `${interruption.name} at ${pointNumber}`).toBeNull();
    }
  },
);

it('the file of an interrupted recovery replays the same run', () => {
  const { scenario, result } = interrupt({ subject: RECOVERIES[0], seed: 'file', conditions: CONDITIONS }, [
    { pointNumber: 30, interruption: INTERRUPTIONS[0] },
  ]);
  const again = playShortScenario(parseShortScenario(encodeShortScenario(scenario), 'f'));
  expect(again.result).toMatchObject({ failure: null, hash: result.hash });
});
