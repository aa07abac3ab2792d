/** Which machines disk faults may hit, and how scenarios save those faults. */
import { describe, expect, it } from 'vitest';
import type { TimedFault } from '../../sim/database/world/faults/faults.ts';
import { runScenario } from '../../sim/database/world/run.ts';
import {
  describeScenario,
  encodeScenario,
  parseScenario,
  type Scenario,
} from '../../sim/database/world/scenario.ts';
import type { DiskFault } from '../../sim/faults/disk_fault.ts';
import { withoutFaults } from './without_faults.ts';

const STORM_MS = 3000;
const plain = withoutFaults('disks', STORM_MS);

function strokes(...actions: readonly DiskFault[]): TimedFault[] {
  return actions.map((action, at) => ({ atUs: 1_500_000 + at, ...action }));
}

function rot(node: number): DiskFault {
  return { kind: 'damage', node, how: 'rot', file: 'log', which: 0, where: 900 };
}

describe('disk faults', () => {
  it('damage durable data on a minority only', () => {
    const injuries = [1, 2, 3].map((node) => runScenario({ ...plain, strokes: strokes(rot(node)) }).injuries);
    expect(injuries.toSorted()).toEqual([0, 0, 1]);
  });

  it('damage any machine in an unrecoverable run, where the cluster may wait forever', () => {
    const lost = [1, 2].map((node): DiskFault => ({ kind: 'disk-lost', node }));
    const options = { ...plain.options, damage: 'unrecoverable' } as const;
    const result = runScenario({ ...plain, options, strokes: strokes(...lost) });
    expect(result).toMatchObject({ failure: null, machinesLost: 2, waited: 1 });
  });

  it('may hit any machine if they are transient, and put none out of service', () => {
    const errors = [1, 2, 3].map(
      (node): DiskFault => ({
        kind: 'disk-error',
        node,
        operation: 'write',
        file: 'log',
        after: 1,
        seen: 'at-once',
      }),
    );
    const result = runScenario({ ...plain, strokes: strokes(...errors) });
    expect(result).toMatchObject({ failure: null, machinesLost: 0 });
    expect(result.injuries).toBeGreaterThan(0);
  });

  it('are described in words, and survive saving and parsing', () => {
    const all = strokes(
      rot(1),
      { kind: 'disk-full', node: 2, leftBytes: 100 },
      { kind: 'disk-free', node: 2 },
      { kind: 'stray-write', node: 3, file: 'table', after: 2, goes: 'nowhere', seen: 'at-crash' },
      { kind: 'disk-lost', node: 1 },
    );
    const scenario = { ...plain, batches: [], strokes: all };
    expect(describeScenario(scenario).split('\n')).toEqual([
      "1500.000 ms  rot in a file of the kind 'log' of node 1",
      '1500.001 ms  the disk of node 2 has 100 bytes left',
      '1500.002 ms  the disk of node 2 has space again',
      "1500.003 ms  on node 3 the 2nd write to a file of the kind 'table' from now is lost",
      '1500.004 ms  node 1 loses its disk',
    ]);
    expect(parseScenario(encodeScenario(scenario)).strokes).toEqual(all);
  });

  it('are off in scenarios that do not mention them', () => {
    const { damage, powerCutPermille, maybes, ...rest } = plain.options;
    expect([damage, powerCutPermille, maybes]).toEqual(['recoverable', 0, {}]);
    const { diskErrorEveryMs, damageEveryMs, diskLostEveryMs, ...faults } = rest.faults;
    expect([diskErrorEveryMs, damageEveryMs, diskLostEveryMs]).toEqual([0, 0, 0]);
    const text = encodeScenario({ ...plain, options: { ...rest, faults } as Scenario['options'] });
    expect(parseScenario(text)).toEqual(plain);
  });
});
