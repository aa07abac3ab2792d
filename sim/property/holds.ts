/** Runs one scenario of a lab as the predicate of a property. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from '../lab/command.ts';
import { expectFields, LabError } from '../lab/expect.ts';
import type { LabSource } from '../lab/lab.ts';
import { play } from '../lab/play.ts';
import { recordLab, tellFailure } from '../lab/record_lab.ts';
import type { LabScenario } from '../lab/scenario.ts';
import { encodeScenario, parseScenario } from '../lab/scenario_file.ts';
import { settingsOf } from '../lab/settings.ts';
import { renderReport } from '../report/render.ts';
import { DrawnScenario } from './drawn_scenario.ts';
import type { Scenario } from './scenario.ts';

export interface HoldsOptions {
  /** Where a failure's scenario and report are written. Default: the working directory. */
  readonly folder?: string;
}

const RUNS_DIFFER =
  'two runs of this scenario differ. Does the lab keep state between runs? Then make it a function that returns the lab, and keep the state inside it.';

/**
 * Resolves if all checks hold. Otherwise it saves the scenario, draws its report, and rejects with its story. Each smaller scenario
 * that fails replaces those files.
 * @param scenario One from `scenarios`, or the file of a saved one.
 */
export async function holds<Op>(
  source: LabSource<Op>,
  scenario: Scenario | string | URL,
  options: HoldsOptions = {},
): Promise<void> {
  expectFields('the options of holds', options, ['folder']);
  const lab = source as LabSource;
  const isSaved = typeof scenario === 'string' || scenario instanceof URL;
  const drawn = isSaved
    ? new DrawnScenario(parseScenario(readFileSync(scenario, 'utf8'), `${scenario}`, settingsOf(lab)))
    : scenario;
  if (!(drawn instanceof DrawnScenario))
    throw new LabError('holds takes a scenario from `scenarios`, or the file of a saved one');
  const { data, origin } = drawn;
  const { result } = await play(lab, data);
  if (result.failure === null) return;
  // Shrinking must not drift to another failure, such as that of a run without operations.
  if (result.failure.check !== (origin?.failedCheck ?? result.failure.check)) return;
  drawn.failedCheck = result.failure.check;

  const { folder = '.' } = options;
  const name = join(folder, `failure-${data.seed.replaceAll(/[^\w.-]/g, '_')}`);
  const file = isSaved ? `${scenario}` : `${name}.json`;
  const replay = hasCommands(data)
    ? "fast-check's seed and path"
    : `await holds(lab, ${JSON.stringify(file)})`;
  const recorded = await recordLab(lab, data, { stormMs: data.stormMs, replay, commit: null });
  if (recorded.result.hash !== result.hash)
    throw new Error(`${result.failure.check}: ${result.failure.message}\n\n${RUNS_DIFFER}`);
  mkdirSync(folder, { recursive: true });
  if (!isSaved) writeFileSync(file, encodeScenario(data, null));
  writeFileSync(`${name}.html`, renderReport(recorded.record));
  throw new Error(
    `the lab fails:\n\n${tellFailure(recorded)}\n\nscenario: ${file}\nreport: ${name}.html\nreplay: ${replay}`,
  );
}

function hasCommands({ operations }: LabScenario): boolean {
  return operations.some(({ op }) => op instanceof Command);
}
