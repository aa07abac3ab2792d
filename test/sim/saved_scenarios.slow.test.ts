import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { playShortScenario } from '../../sim/database/explore/run/short_run.ts';
import { isShortScenario, parseShortScenario } from '../../sim/database/explore/scenario_file.ts';
import { runScenario } from '../../sim/database/world/run.ts';
import { parseScenario } from '../../sim/database/world/scenario.ts';

const SCENARIOS = fileURLToPath(new URL('scenarios', import.meta.url));

describe('scenarios that once failed', () => {
  for (const file of readdirSync(SCENARIOS).sort()) {
    it(`pass: ${file}`, () => {
      const text = readFileSync(`${SCENARIOS}/${file}`, 'utf8');
      const { failure } = isShortScenario(text)
        ? playShortScenario(parseShortScenario(text, file)).result
        : runScenario(parseScenario(text));
      expect(failure).toBeNull();
    });
  }
});
