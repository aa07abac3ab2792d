import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { playShortScenario } from '../../../sim/database/explore/run/short_run.ts';
import { encodeShortScenario } from '../../../sim/database/explore/scenario_file.ts';
import { type Pipeline, scenarioOfVariant, VARIANTS } from './variants.ts';

/** The pipelines must get the replies of a plain node in each variant. A failing scenario is saved, to be shrunk. */
export function expectSameInVariants(pipelines: readonly Pipeline[], variants = VARIANTS): void {
  expect(pipelines.length, 'some variants act between two pipelines').toBeGreaterThan(1);
  for (const variant of variants) {
    const scenario = scenarioOfVariant(variant, pipelines);
    const { result, comparedSteps } = playShortScenario(scenario);
    const asked = scenario.steps.filter((step) => 'ask' in step).length;
    if (result.failure === null && comparedSteps === asked) continue;
    const { check, message } = result.failure ?? {
      check: 'service',
      message: `ask step ${comparedSteps + 1} has failed`,
    };
    const file = join(mkdtempSync(join(tmpdir(), 'envelopedb-variant-')), 'scenario.json');
    writeFileSync(file, encodeShortScenario(scenario));
    expect.fail(`${variant.name}: ${check}: ${message}\nnpm run sim -- shrink ${file}`);
  }
}
