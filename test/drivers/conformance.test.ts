/** Plays the cases of `clients/conformance` through the agent of every driver, against real clusters. */
import { afterAll, beforeAll, describe, it, vi } from 'vitest';
import { Agent, selectedAgents } from './support/agent.ts';
import { readCases } from './support/cases.ts';
import { Stage } from './support/stage.ts';

// Many cases mostly wait, for an expiry or a silent connection.
vi.setConfig({ maxConcurrency: 16 });

const agents = await selectedAgents();
const runs = readCases().flatMap((one) => one.on.map((target) => ({ one, target })));
const stage = new Stage();

describe.skipIf(agents.length === 0)('the agent', () => {
  beforeAll(() => stage.start());
  afterAll(() => stage.stop());

  for (const [name, program] of agents) {
    describe(name, () => {
      let agent: Agent;
      beforeAll(() => {
        agent = new Agent(name, program);
      });
      afterAll(() => agent.stop());

      for (const { one, target } of runs.filter(({ one }) => one.alone !== true))
        it.concurrent(`${one.name} (${target})`, () => stage.play(one, target, agent));
      for (const { one, target } of runs.filter(({ one }) => one.alone === true))
        it(`${one.name} (${target})`, () => stage.play(one, target, agent));
    });
  }
});
