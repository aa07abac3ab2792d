/** A sample of what `npm run sim -- recoveries` does in full. */
import { expect, it } from 'vitest';
import { SERVED_MARK } from '../../../sim/database/explore/checks/majority.ts';
import { CONDITIONS } from '../../../sim/database/explore/recoveries/conditions.ts';
import { INTERRUPTIONS } from '../../../sim/database/explore/recoveries/interruptions.ts';
import { interruptRecovery, surveyRecovery } from '../../../sim/database/explore/recoveries/play_recovery.ts';
import { RECOVERIES } from '../../../sim/database/explore/recoveries/recoveries.ts';
import { playShortScenario } from '../../../sim/database/explore/run/short_run.ts';
import { encodeShortScenario, parseShortScenario } from '../../../sim/database/explore/scenario_file.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { runs } from '../../long.ts';

const SAMPLE = runs(2);

it.each(
  RECOVERIES.map((recovery, at) => ({ ...recovery, at })),
)('the recovery $name happens, and survives second events', (recovery) => {
  const { pointNumbers, result } = surveyRecovery({ recovery, seed: '1' });
  expect(result).toMatchObject({ failure: null, marks: expect.arrayContaining([SERVED_MARK]) });
  const random = new SimRandom(recovery.name);
  for (let count = 0; count < SAMPLE; count++) {
    const pointNumber = random.pick(pointNumbers);
    const second = INTERRUPTIONS[(recovery.at * SAMPLE + count) % INTERRUPTIONS.length];
    const { failure } = interruptRecovery({ recovery, seed: '1' }, pointNumber, second).result;
    expect(failure, `${second.name} at ${pointNumber}`).toBeNull();
  }
});

it('the file of an interrupted recovery replays the same run', () => {
  const { scenario, result } = interruptRecovery(
    { recovery: RECOVERIES[0], seed: 'file', conditions: CONDITIONS },
    30,
    INTERRUPTIONS[0],
  );
  const again = playShortScenario(parseShortScenario(encodeShortScenario(scenario), 'f'));
  expect(again.result).toMatchObject({ failure: null, hash: result.hash });
});
