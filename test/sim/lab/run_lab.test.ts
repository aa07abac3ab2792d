import { describe, expect, it } from 'vitest';
import { type LabOptions, runLab } from '../../../sim/index.ts';
import { runCounter } from '../examples/counter.ts';

const SEEDS = Array.from({ length: 30 }, (_none, at) => String(at + 1));

describe('runLab', () => {
  it('finds the counter service that acknowledges too early, and says what was lost', () => {
    const failures = SEEDS.map((seed) => runCounter(seed, 'when-written').failure).filter(
      (one) => one !== null,
    );
    expect(failures.length).toBeGreaterThan(0);
    expect(failures[0]).toMatch(/^\d+ additions were acknowledged, \d+ are counted$/);
  });

  it('finds nothing wrong with the service that waits for the sync', () => {
    const results = SEEDS.map((seed) => runCounter(seed, 'when-durable'));
    expect(results.filter(({ failure }) => failure !== null)).toEqual([]);
    expect(results.reduce((sum, { crashes }) => sum + crashes, 0)).toBeGreaterThan(SEEDS.length);
  });

  it('runs a seed the same way twice', () => {
    expect(runCounter('7', 'when-durable')).toEqual(runCounter('7', 'when-durable'));
    expect(runCounter('7', 'when-durable').hash).not.toBe(runCounter('8', 'when-durable').hash);
  });

  it('refuses options that would make every run pass, and names them', () => {
    const options: LabOptions = {
      seed: '1',
      machines: 1,
      clients: 0,
      startMachine: () => {},
      startClient: () => {},
      faults: {},
      stormMs: 10,
      calmMs: 10,
      check: () => null,
    };
    const refused: readonly [object, string][] = [
      [{ seed: 0.5 }, 'seed takes a text'],
      [{ machines: 0 }, 'machines takes a whole number from 1 to 1000000000, not 0'],
      [{ clients: -1 }, 'clients takes'],
      [{ stormMs: Number.NaN }, 'stormMs takes a whole number from 0 to 1000000000, not NaN'],
      [{ calmMs: undefined }, 'calmMs takes'],
      [{ faults: { crashEveryMs: -5 } }, 'faults.crashEveryMs takes'],
      [{ faults: { crashesEveryMs: 5 } }, "faults has no field 'crashesEveryMs'"],
    ];
    for (const [change, message] of refused) {
      expect(() => runLab({ ...options, ...change } as LabOptions)).toThrow(message);
    }
    expect(runLab(options).failure).toBeNull();
    const nowhere = { host: 'machine1', port: 1 };
    const startClient: LabOptions['startClient'] = ({ network }) =>
      network.connect(nowhere, { onData() {}, onClose() {} });
    expect(runLab({ ...options, clients: 1, startClient }).failure).toMatch(
      /^no client ever reached a machine/,
    );
    expect(() => runLab({ ...options, check: () => expect.fail('thrown by the check') })).toThrow(
      'thrown by the check',
    );
  });
});
