/** Makes a short scenario smaller: one that fails, or one of the corpus. */

import type { SimRandom } from '../../../env/random.ts';
import { Reducer, type ShrinkOptions, type Shrunk } from '../../world/reducer.ts';
import { plainScenarioOf } from '../checks/plain_replies.ts';
import { SETTINGS } from '../run/settings.ts';
import { playShortScenario } from '../run/short_run.ts';
import type { ShortScenario, Step } from '../short_scenario.ts';

/** More than the second to which `TTL` rounds. */
const SLOWED_MS = 1100;
const OPTIONAL = [
  'settings',
  'tiny',
  'maybes',
  'events',
  'revision',
  'spares',
  'splits',
  'lastIndex',
] as const;

export function eventCountOf({ steps }: ShortScenario): number {
  return steps.reduce(
    (sum, step) => sum + ('send' in step ? step.send.length : 'ask' in step ? step.ask.length : 1),
    0,
  );
}

export function shrinkShortScenario(
  scenario: ShortScenario,
  options: ShrinkOptions<ShortScenario>,
): Promise<Shrunk<ShortScenario> | null> {
  const reducer = new Reducer(scenario, options, {
    run: (one) => {
      const { result } = playShortScenario(one);
      return result.failure?.check === 'equivalence' && dependsOnTime(one)
        ? { ...result, failure: null }
        : result;
    },
    eventCount: eventCountOf,
    size: (one) => JSON.stringify(one).length,
  });
  const changeSetup = (fields: object): Promise<boolean> =>
    reducer.change({ setup: { ...reducer.best.setup, ...fields } });
  return reducer.run(async () => {
    await reducer.minimize(
      ({ steps }) => steps,
      (steps) => ({ steps }),
    );
    await reducer.minimize(
      ({ steps }) => steps.flatMap((step) => ('send' in step ? step.send : [])),
      (kept) => ({
        steps: reducer.best.steps.map((step) =>
          'send' in step ? { ...step, send: step.send.filter((one) => kept.includes(one)) } : step,
        ),
      }),
    );
    await reducer.minimize(
      ({ steps }) => steps.flatMap((step) => ('ask' in step ? step.ask : [])),
      (kept) => ({
        steps: reducer.best.steps.map((step) =>
          'ask' in step ? { ...step, ask: step.ask.filter((one) => kept.includes(one)) } : step,
        ),
      }),
    );
    for (const field of OPTIONAL) await changeSetup({ [field]: undefined });
    await changeSetup({ nodes: 1 });
    for (const field of ['settings', 'tiny'] as const)
      await reducer.minimize(
        ({ setup }) => setup[field] ?? [],
        (kept) => ({ setup: { ...reducer.best.setup, [field]: kept } }),
      );
  });
}

/** Without some of its commands, a scenario may differ from a plain node only because it reads a time to live. */
function dependsOnTime(scenario: ShortScenario): boolean {
  const plain = plainScenarioOf(scenario);
  const slowed = plain && { ...plain, steps: plain.steps.flatMap((step) => [{ waitMs: SLOWED_MS }, step]) };
  return slowed !== null && playShortScenario(slowed).result.failure !== null;
}

/**
 * A guess at a cheaper scenario that reaches as much. Later steps may need any earlier one, so only a run can tell.
 * @param profits For each step, the worth of the scenario's own cases that it reaches first, less its cost.
 */
export function trimmed(
  scenario: ShortScenario,
  profits: readonly number[],
  random: SimRandom,
): ShortScenario {
  const { setup, steps } = scenario;
  if (random.chance(200)) {
    // A blackout checks more than its cases show.
    const settings =
      setup.settings?.filter(
        (name) => name === 'blackout' || (!SETTINGS[name].isDear && random.chance(600)),
      ) ?? [];
    const simpler = random.pick([
      { settings },
      { nodes: setup.nodes > 3 ? 3 : 1, spares: 0 },
      { tiny: [], maybes: {} },
    ]);
    return { ...scenario, setup: { ...setup, ...simpler } };
  }
  const last = profits.findLastIndex((profit) => profit > 0);
  const lossMin = Math.min(0, ...profits) / random.pick([1, 3, 10, 1000]);
  const keepsState = random.chance(700);
  return {
    ...scenario,
    steps: steps.flatMap((step, at) => {
      if ('serve' in step) return step;
      // The step after the last useful one may be what shows a wrong effect.
      if (at > last + 1 && last >= 0) return [];
      if (profits[at] > lossMin || (keepsState && ('send' in step || 'fault' in step)) || isTiming(step))
        return step;
      return 'waitMs' in step && step.waitMs > 100 ? { waitMs: step.waitMs >> 2 } : [];
    }),
  };
}

/** Such a step reaches little itself, but decides what the next ones hit. */
function isTiming(step: Step): boolean {
  return 'mishap' in step || 'pass' in step || 'until' in step;
}
