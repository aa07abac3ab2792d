import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { playShortScenario } from '../../../sim/explore/run/short_run.ts';
import { encodeShortScenario } from '../../../sim/explore/scenario_file.ts';
import { type Pipeline, scenarioOfVariant, VARIANTS } from '../../../sim/explore/variants/variants.ts';

/** The pipelines must get the replies of a plain node in each variant. A failing scenario is saved, to be shrunk. */
export function expectSameInVariants(pipelines: readonly Pipeline[], variants = VARIANTS): void {
  for (const variant of variants) {
    const scenario = scenarioOfVariant(variant, pipelines);
    const { failure } = playShortScenario(scenario).result;
    if (failure === null) continue;
    const file = join(mkdtempSync(join(tmpdir(), 'envelopedb-variant-')), 'scenario.json');
    writeFileSync(file, encodeShortScenario(scenario));
    expect.fail(`${variant.name}: ${failure.check}: ${failure.message}\nnpm run sim -- shrink ${file}`);
  }
}
