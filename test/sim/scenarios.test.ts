import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { FaultAction, TimedFault } from '../../sim/database/world/faults/faults.ts';
import { recordSeed, runScenario } from '../../sim/database/world/run.ts';
import {
  describeScenario,
  encodeScenario,
  eventCount,
  parseScenario,
} from '../../sim/database/world/scenario.ts';
import { withoutNode } from '../../sim/database/world/shrink.ts';
import { ROOT } from '../../sim/root.ts';
import { EnvelopeError } from '../../src/base/errors.ts';
import { IS_LONG, runs } from '../long.ts';
import { scratchFolder } from '../scratch_folder.ts';

/** Faults that a short storm seldom draws. */
const ALL_FAULTS: readonly TimedFault[] = (
  [
    { kind: 'slow-cpu', node: 1, taskUs: 100 },
    { kind: 'cut', routes: [[1, 2]] },
    { kind: 'reset', node: 1, peer: 2 },
    { kind: 'slow-network', longTailPermille: 100 },
    { kind: 'drift', node: 1, ppm: -300_000 },
    { kind: 'wall-jump', node: 1, ms: -5 },
    { kind: 'slow-disk', node: 1, factor: 10 },
    { kind: 'disk-hangs', node: 1, of: 'directory' },
    { kind: 'disk-crawls', node: 1, of: 'any', syncMs: 2000 },
    { kind: 'disk-recovers', node: 1 },
    { kind: 'command', node: 1, text: 'MEMBER TRANSFER 2' },
    { kind: 'member', node: 1, change: 'remove', subject: 2 },
    { kind: 'crash-inside', node: 1, operation: 3 },
    { kind: 'disk-error', node: 1, operation: 'sync', file: 'any', after: 1, seen: 'at-once' },
    { kind: 'stray-write', node: 1, file: 'log', after: 1, goes: 'nowhere', seen: 'at-crash' },
    { kind: 'disk-full', node: 1, leftBytes: 0 },
    { kind: 'damage', node: 1, how: 'rot', file: 'log', which: 5, where: 5 },
  ] as const satisfies readonly FaultAction[]
).map((action) => ({ atUs: 5, ...action }));

const SCENARIOS = fileURLToPath(new URL('scenarios', import.meta.url));

function replay(file: string, bug: string) {
  const args = ['--import', 'tsx', 'sim/main.ts', 'replay', file, '--mutant', bug];
  return spawnSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8' });
}

describe('a saved scenario fails with its planted bug', () => {
  it.each([
    ['overtaken_writes_stay_refused', 'writes-behind-a-refused-one', 'wrong answer'],
    ...(IS_LONG
      ? [
          ['reads_of_a_follower_ask_the_leader', 'reads-of-a-follower-unasked', 'linearizability'],
          ['sleeping_leader_without_a_majority_steps_down', 'sleeping-leader-never-woken', 'minority'],
          ['unknown_write_overtaken_by_its_connection', 'unknown-write-unfenced', 'wrong answer'],
        ]
      : []),
  ])('%s with %s', (file, bug, check) => {
    const { status, stdout } = replay(`${SCENARIOS}/${file}.json`, bug);
    expect(stdout).toContain(`FAILED: ${check}`);
    expect(status).toBe(1);
  });

  // A scenario does not list the calls of drivers, so they change with the code. About two seeds in three find this bug.
  if (IS_LONG)
    it('script_meets_its_repeat with round-forgets-its-lanes', () => {
      const scenario = parseScenario(readFileSync(`${SCENARIOS}/script_meets_its_repeat.json`, 'utf8'));
      const folder = scratchFolder();
      const isFound = (seed: string): boolean => {
        const file = join(folder, `${seed}.json`);
        writeFileSync(file, encodeScenario({ ...scenario, seed }));
        return replay(file, 'round-forgets-its-lanes').stdout.includes('was executed twice');
      };
      expect([...'123456789'].some(isFound)).toBe(true);
    });
});

describe('a scenario', () => {
  const { scenario, result } = recordSeed('7', 4000);

  it('is unchanged by saving and parsing, and replays the run of its seed', () => {
    const read = parseScenario(encodeScenario(scenario));
    expect(read).toEqual(scenario);
    const { events, operations, entries } = result;
    const again = runScenario(read);
    expect(again).toMatchObject({ failure: null, events, operations, entries });
    expect(again.hash).toBe(runScenario(scenario).hash);
  });

  it('is described with a line per event', () => {
    expect(describeScenario(scenario).split('\n')).toHaveLength(eventCount(scenario));
  });

  it('is refused with the name of the field that is wrong', () => {
    const text = encodeScenario(scenario);
    expect(() => parseScenario('{')).toThrow(/not a scenario/);
    expect(() => parseScenario(text.replace('"format": 1', '"format": 99'))).toThrow(/format is 99/);
    expect(() => parseScenario(text.replace('"stormMs": 4000', '"stormMs": -1'))).toThrow(/`stormMs`/);
    expect(() => parseScenario(text.replace(/"atUs":\d+/, '"atUs":"x"'))).toThrow(/strokes\[0\]\.atUs/);
  });

  it.each([
    [{ options: {} }, '`options.nodes` is not a whole number from 1 to 7'],
    [{ strokes: [{ atUs: 5, kind: 'frob', node: 1 }] }, '`strokes[0]`: kind is not one that is known'],
    [{ strokes: [{ atUs: 5, kind: 'crash', node: 9 }] }, '`strokes[0]`: node is not a node from 1 to '],
    [
      { batches: [{ atUs: 5, client: 1, node: 9, requests: [] }] },
      '`batches[0].node` is not a node from 1 to ',
    ],
    [{ batches: [{ atUs: 5, client: 0, node: 1, requests: [] }] }, '`batches[0].client` is not a number'],
    [{ batches: [{ atUs: 5, client: 1, node: 1 }] }, '`batches[0].requests` is not a list'],
    [
      { batches: [{ atUs: 5, client: 1, node: 1, requests: [{ kind: 'get' }] }] },
      '`batches[0].requests[0]` is not a request that is known',
    ],
  ])('is refused if it would break the world: %j', (change, message) => {
    expect(() => parseScenario(JSON.stringify({ ...scenario, ...change }), 'odd.json')).toThrow(
      `odd.json is not a scenario: ${message}`,
    );
  });

  it('is refused if any field is missing or has the wrong type', () => {
    const isRefused = (change: object): boolean => {
      try {
        parseScenario(JSON.stringify({ ...scenario, ...change }));
        return false;
      } catch (error) {
        return error instanceof EnvelopeError && error.code === 'FORMAT';
      }
    };
    const kinds = new Map(recordSeed('5', 4000).scenario.strokes.map((one) => [one.kind, one]));
    for (const fault of scenario.strokes) kinds.set(fault.kind, fault);
    for (const fault of ALL_FAULTS) kinds.set(fault.kind, fault);
    const { options } = scenario;
    for (const fault of kinds.values()) {
      const machines = { options: { ...options, nodes: 7, spares: 0 } };
      expect(isRefused({ ...machines, strokes: [fault] }), JSON.stringify(fault)).toBe(false);
      for (const name of Object.keys(fault)) {
        for (const junk of [undefined, null, 'x', -0.5, {}, [[0, 1]]])
          expect(isRefused({ ...machines, strokes: [{ ...fault, [name]: junk }] }), `${name} ${junk}`).toBe(
            true,
          );
      }
    }
    for (const section of ['tuning', 'surroundings', 'faults', 'workload'] as const) {
      for (const name of Object.keys(options[section])) {
        for (const junk of ['x', -1, 0.5, [], true]) {
          const odd = { ...options, [section]: { ...options[section], [name]: junk } };
          expect(isRefused({ options: odd }), `${section}.${name} ${junk}`).toBe(true);
        }
      }
    }
    expect(isRefused({ options: { ...options, maybes: { 'low-probe': 'often' } } })).toBe(true);
    expect(isRefused({ options: { ...options, damage: 'some' } })).toBe(true);
    expect(isRefused({ options: { ...options, explorers: 1 } })).toBe(true);
  });

  it('passes with any subset of its events, and in a smaller cluster', async () => {
    await fc.assert(
      fc.property(fc.iterator(fc.boolean()), (draws) => {
        const keep = (): boolean => draws.next().value === true;
        const part = {
          ...scenario,
          stormMs: 2000,
          strokes: scenario.strokes.filter(keep),
          batches: scenario.batches.filter(keep),
        };
        expect(runScenario(part).failure).toBeNull();
        if (part.options.nodes > 1) expect(runScenario(withoutNode(part, 1)).failure).toBeNull();
      }),
      { numRuns: runs(2), seed: 1 },
    );
  });
});
