import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { ClientContext, Lab, LabSource } from '../../../sim/index.ts';
import { holds, type ScenarioOptions, scenarios } from '../../../sim/property/index.ts';
import { scratchFolder } from '../../scratch_folder.ts';
import { counterLab } from './counter_lab.ts';

const {
  draw: _draw,
  model: _model,
  faults: _faults,
  ...COUNTER
} = { ...counterLab('early'), stormMs: 800 } as Lab;

async function checked(
  lab: LabSource,
  options: ScenarioOptions<unknown> = {},
  more: fc.Parameters<unknown> = {},
) {
  const folder = scratchFolder();
  const property = fc.property(scenarios(lab, options), (scenario) => holds(lab, scenario, { folder }));
  const { promise, resolve } = Promise.withResolvers<fc.RunDetails<unknown>>();
  await fc
    .assert(property, { seed: 1, plugins: [() => ({ onAllRunsComplete: resolve })], ...more })
    .catch(() => {});
  const details = await promise;
  return { ...details, folder, message: (details.errorInstance as Error | null)?.message };
}

it('shrinks operations, their values and faults together, and saves what is left', async () => {
  const lab: Lab = {
    ...COUNTER,
    check({ calls }) {
      const counts = calls.flatMap(({ op, result }) =>
        result.type === 'ok' && Number(op) >= 40 ? result.value : [],
      );
      return new Set(counts).size === counts.length || 'a count came twice';
    },
  };
  const { message, folder, counterexample } = await checked(lab, { operations: fc.nat(100) });
  expect(fc.stringify(counterexample)).toMatch(/^\[scenario \d+ with 2 operations and 1 fault\]$/);
  expect(message).toMatch(
    /: 40 -> 1.*machine 1 crashes.*loses a save.*: 40 -> 1.*check fails: a count came twice/s,
  );
  const [report, scenario] = readdirSync(folder).map((name) => join(folder, name));
  expect(readFileSync(report, 'utf8')).toContain('a count came twice');
  await expect(holds(lab, scenario, { folder })).rejects.toThrow(message?.split('scenario:')[0]);
  await holds({ ...lab, startMachine: counterLab().startMachine } as Lab, scenario);
  const [drawn] = await fc.sample(scenarios(counterLab()), { numRuns: 1, seed: 1 });
  for (const name of ['check', 'always'])
    await expect(
      holds({ ...COUNTER, draw: () => 0, faults: {}, [name]: () => 'wrong' }, drawn, { folder }),
    ).rejects.toThrow(new RegExp(`${name}( fails)?: wrong`));
});

it("runs fast-check's commands, and repeats a failure from its path", async () => {
  const next = {
    check: () => true,
    async run(model: { least: number }, { ask }: ClientContext) {
      const count = await ask<number>('machine1', 'add');
      expect(count).toBeGreaterThan(model.least);
      model.least = count;
    },
    toString: () => 'next',
  };
  const lab = (): Lab => {
    const model = { least: 0 };
    return {
      ...COUNTER,
      clients: 1,
      perform: (command, real) => fc.asyncModelRun(() => ({ model, real }), [command as typeof next]),
    };
  };
  const options = { commands: fc.commands([fc.constant(next)]) };
  const { message, counterexamplePath } = await checked(lab, options);
  expect(message).toMatch(/client 1: next.*crashes.*expected 1 to be greater than 1/s);
  const again = await checked(lab, options, { path: `${counterexamplePath}`, endOnFailure: true });
  expect(again.message?.split('scenario:')[0]).toBe(message?.split('scenario:')[0]);
});

it('passes a correct lab, and names state that a lab keeps between runs', async () => {
  const correct = { ...counterLab(), stormMs: 300 } as Lab;
  expect((await checked(correct, {}, { numRuns: 5 })).failed).toBe(false);
  let runs = 0;
  const stateful = { ...correct, setup: ({ sleep }) => sleep(100 * runs++), check: () => 'wrong' } as Lab;
  expect((await checked(stateful, {}, { endOnFailure: true })).message).toContain(
    'two runs of this scenario differ',
  );
});
