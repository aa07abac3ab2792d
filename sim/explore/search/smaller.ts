/** Makes a short scenario smaller: one that fails, or one of the corpus. */

import { commandsIn, type Request } from '../../model/request.ts';
import { parse } from '../../model/table.ts';
import { Reducer, type ShrinkOptions, type Shrunk } from '../../world/reducer.ts';
import { playShortScenario } from '../run/short_run.ts';
import type { ShortScenario, Step } from '../short_scenario.ts';

const OPTIONAL = ['settings', 'tiny', 'maybes', 'events', 'revision', 'spares', 'splits'] as const;

export function eventCountOf({ steps }: ShortScenario): number {
  return steps.reduce((sum, step) => sum + ('send' in step ? step.send.length : 1), 0);
}

export function shrinkShortScenario(
  scenario: ShortScenario,
  options: ShrinkOptions<ShortScenario>,
): Promise<Shrunk<ShortScenario> | null> {
  const reducer = new Reducer(scenario, options, {
    run: (one) => playShortScenario(one).result,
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
    for (const field of OPTIONAL) await changeSetup({ [field]: undefined });
    await changeSetup({ nodes: 1 });
    for (const field of ['settings', 'tiny'] as const)
      await reducer.minimize(
        ({ setup }) => setup[field] ?? [],
        (kept) => ({ setup: { ...reducer.best.setup, [field]: kept } }),
      );
  });
}

/**
 * Drops steps, and then requests, in a few tries. The longest go first, unless they are known to matter.
 * @param needed The steps in which the scenario reaches its own places.
 */
export function trim(
  scenario: ShortScenario,
  needed: ReadonlySet<number>,
  isEnough: (smaller: ShortScenario) => boolean,
): void {
  const core = scenario.steps.filter((_step, at) => needed.has(at));
  let steps = scenario.steps;
  let triesLeft = TRIM_TRIES;
  const attempt = (fewer: readonly Step[]): boolean => {
    const works =
      fewer.length < steps.length ||
      eventCountOf({ ...scenario, steps: fewer }) < eventCountOf({ ...scenario, steps })
        ? triesLeft-- > 0 && isEnough({ ...scenario, steps: fewer })
        : false;
    if (works) steps = fewer;
    return works;
  };
  const keeping = (keeps: (request: Request, step: Step) => boolean): Step[] =>
    steps.flatMap((step) => {
      if (!('send' in step)) return step;
      const send = step.send.filter((request) => keeps(request, step));
      return send.length === step.send.length ? step : send.length > 0 ? { ...step, send } : [];
    });
  const writes = ({ action }: Request): boolean =>
    commandsIn(action).some((words) => parse(words).row.access === 'write');

  attempt(steps.slice(0, Math.max(...needed) + 1));
  if (!attempt(core) && !attempt(keeping((_request, step) => core.includes(step))))
    attempt(keeping((request, step) => core.includes(step) || writes(request)));
  const requests = steps.flatMap((step) => ('send' in step ? step.send : []));
  const bytesOf = (part: readonly Request[]): number => JSON.stringify(part).length;
  for (
    const parts = [requests];
    triesLeft > 0 && parts.length > 0 && bytesOf(parts[0]) > TRIMMED_BYTES_MIN;
    parts.sort((a, b) => bytesOf(b) - bytesOf(a))
  ) {
    const part = parts.shift() ?? [];
    const isDropped = part !== requests && attempt(keeping((request) => !part.includes(request)));
    if (!isDropped && part.length > 1)
      parts.push(part.slice(0, part.length >> 1), part.slice(part.length >> 1));
  }
}

const TRIM_TRIES = 9;
const TRIMMED_BYTES_MIN = 600;
