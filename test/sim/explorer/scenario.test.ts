import { expect, it } from 'vitest';
import {
  NO_FAULTS,
  PLAIN_SURROUNDINGS,
  PLAIN_TUNING,
  PLAIN_WORKLOAD,
  type WorldOptions,
} from '../../../sim/world/options.ts';
import {
  describeScenario,
  encodeScenario,
  parseScenario,
  type Scenario,
} from '../../../sim/world/scenario.ts';
import { runScenario } from '../../../sim/world/world.ts';

const OPTIONS: WorldOptions = {
  nodes: 1,
  spares: 0,
  clients: 1,
  watchers: 0,
  explorers: 1,
  timing: { heartbeatMs: 50, electionTimeoutMs: 300 },
  tuning: PLAIN_TUNING,
  surroundings: PLAIN_SURROUNDINGS,
  faults: NO_FAULTS,
  workload: PLAIN_WORKLOAD,
  damage: 'recoverable',
  powerCutPermille: 0,
  maybes: {},
  tinySizes: [],
};

it('a scenario replays the commands of command-fuzzing clients (explorers) like those of other clients', () => {
  const words = ['SET', 'k', 'v', 'IFREV', '<revision:k>', 'REV'];
  const scenario: Scenario = {
    format: 1,
    seed: 'words',
    noise: 0,
    options: OPTIONS,
    stormMs: 1000,
    strokes: [],
    batches: [{ atUs: 600_000, client: 2, node: 1, requests: [{ as: 'resp', words }] }],
  };
  expect(describeScenario(scenario)).toContain('client 2 asks node 1: SET k v IFREV <revision:k> REV');
  const { failure, marks } = runScenario(parseScenario(encodeScenario(scenario)));
  expect(failure).toBeNull();
  expect(marks).toContain('SET: a number');
});
