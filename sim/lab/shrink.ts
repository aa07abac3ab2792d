/** Shrinks a lab's failing scenario, by running it again and again. */
import { Reducer, type ShrinkOptions, type Shrunk } from '../database/world/reducer.ts';
import { asPlayed } from './as_played.ts';
import type { LabSource } from './lab.ts';
import { play } from './play.ts';
import { eventCount, type LabScenario } from './scenario.ts';
import { settingsOf } from './settings.ts';
import { sizeOf, smallerScenarios } from './smaller_scenarios.ts';

/** A shorter scenario needs no rough search first. */
const ROUGH_EVENTS_MIN = 20;

export async function shrinkLab(
  source: LabSource,
  scenario: LabScenario,
  options: ShrinkOptions<LabScenario>,
): Promise<Shrunk<LabScenario> | null> {
  // Runs with processes are slow, and most candidates hold. So a rough search first gives each candidate only one run.
  const isSlow = settingsOf(source).processes.size > 0 && eventCount(scenario) >= ROUGH_EVENTS_MIN;
  if (!isSlow || options.noises === 1) return search(source, scenario, options);
  const rough = await search(source, scenario, { ...options, noises: 1 });
  const runs = rough?.runs ?? 0;
  if (options.isOver() || runs >= options.runsMax) return rough;
  const fine = await search(source, rough?.scenario ?? scenario, {
    ...options,
    runsMax: options.runsMax - runs,
    onProgress: (best, more) => options.onProgress(best, runs + more),
    beforeRun: async (more) => options.beforeRun?.(runs + more),
  });
  return fine === null ? rough : { ...fine, runs: runs + fine.runs };
}

function search(
  source: LabSource,
  scenario: LabScenario,
  options: ShrinkOptions<LabScenario>,
): Promise<Shrunk<LabScenario> | null> {
  let played: Partial<LabScenario>[] = [];
  const reducer = new Reducer(scenario, options, {
    eventCount,
    size: sizeOf,
    async run(tried) {
      const { result, world } = await play(source, tried);
      if (result.failure?.check === options.check) played = asPlayed(tried, world);
      return result;
    },
  });
  return reducer.run(() =>
    reducer.follow(
      smallerScenarios(
        () => reducer.best,
        () => played,
      ),
    ),
  );
}
