import { NO_FAULTS, PLAIN_SURROUNDINGS, PLAIN_TUNING } from '../../sim/database/world/options.ts';
import { recordSeed } from '../../sim/database/world/run.ts';
import type { Scenario } from '../../sim/database/world/scenario.ts';

/** The seed's requests on three plain nodes, for tests that add their own faults. */
export function withoutFaults(seed: string, stormMs: number): Scenario {
  const { scenario } = recordSeed(seed, stormMs);
  const { options } = scenario;
  return {
    ...scenario,
    strokes: [],
    options: {
      ...options,
      nodes: 3,
      spares: 0,
      timing: { heartbeatMs: 50, electionTimeoutMs: 300 },
      tuning: PLAIN_TUNING,
      surroundings: PLAIN_SURROUNDINGS,
      faults: NO_FAULTS,
      damage: 'recoverable',
      powerCutPermille: 0,
      maybes: {},
    },
    batches: scenario.batches.map((batch) => ({ ...batch, node: 1 + (batch.node % 3) })),
  };
}
