/** The immediate effect of each fault on a world. */
import { describe, expect, it, vi } from 'vitest';
import type { FaultAction } from '../../sim/database/world/faults/faults.ts';
import type { Machine } from '../../sim/database/world/machine.ts';
import { PLAIN_TUNING } from '../../sim/database/world/options.ts';
import { runWorld } from '../../sim/database/world/run.ts';
import { Tellers } from '../../sim/database/world/shards/tellers.ts';
import { World } from '../../sim/database/world/world.ts';
import type { DiskFault } from '../../sim/faults/disk_fault.ts';
import { DEFAULT_FLOW } from '../../src/raft/flow.ts';
import { withoutFaults } from './without_faults.ts';

const STORM_MS = 3000;
const plain = withoutFaults('strokes', STORM_MS);

/** A storm with no other faults. The rest of the run must pass all checks. */
class Storm {
  readonly world = new World(plain.seed, plain, (line) => this.lines.push(line));
  readonly lines: string[] = [];
  /** A machine that the atlas allows to be damaged. */
  readonly machine: Machine;

  constructor() {
    const { atlas, machines } = this.world;
    const machine = machines.find(({ id }) => atlas.allows(id, 'rot'));
    if (machine === undefined) throw new Error('no machine may be harmed');
    this.machine = machine;
  }

  at(ms: number, task: (machine: Machine) => void): this {
    this.world.scheduler.at(1000 * ms, () => task(this.machine));
    return this;
  }

  inject(ms: number, fault: (node: number) => FaultAction): this {
    return this.at(ms, ({ id }) => this.world.inject(fault(id)));
  }

  run(): void {
    expect(runWorld(this.world, STORM_MS).failure).toBeNull();
  }

  notes(label: string): string[] {
    return this.lines.filter((line) => line.split(' ')[1] === label);
  }
}

describe('a process fault', () => {
  it.each(['crash', 'kill'] as const)('%s ends the process at once, and boot restarts it', (kind) => {
    const lives: (boolean | number)[] = [];
    const storm = new Storm()
      .at(1400, ({ process }) => lives.push(process.generation))
      .inject(1500, (node) => ({ kind, node }))
      .at(1501, ({ process }) => lives.push(process.alive))
      .inject(1600, (node) => ({ kind: 'boot', node }))
      .at(1601, ({ process }) => lives.push(process.alive, process.generation))
      .at(2000, ({ node }) => lives.push(node !== null));
    storm.run();
    const [before, down, up, after, isOpen] = lives;
    expect([down, up, isOpen]).toEqual([false, true, true]);
    expect(Number(after)).toBeGreaterThan(Number(before));
    // Take the first such event, because the final blackout crashes every machine.
    expect(storm.notes(kind)[0]).toBe(`1500.000 ${kind} ${storm.machine.id} 0`);
  });

  it('crash-inside ends the process during a later disk operation', () => {
    const lives: boolean[] = [];
    const storm: Storm = new Storm()
      .inject(1500, (node) => ({ kind: 'crash-inside', node, operation: 1 }))
      .inject(1501, () => ({ kind: 'command', node: storm.machine.id, text: 'FLUSH' }))
      .at(2500, ({ process }) => lives.push(process.alive));
    storm.run();
    expect(lives).toEqual([false]);
  });

  it('stop ends the process gracefully', () => {
    const lives: boolean[] = [];
    const storm = new Storm()
      .inject(1500, (node) => ({ kind: 'stop', node }))
      .at(2900, ({ process }) => lives.push(process.alive));
    storm.run();
    expect(lives).toEqual([false]);
    expect(storm.notes('exit')[0]).toMatch(new RegExp(` exit ${storm.machine.id} `));
  });

  it('pause suspends the process until resume', () => {
    const paused: boolean[] = [];
    const look = ({ process }: Machine): unknown => paused.push(process.paused);
    new Storm()
      .inject(1500, (node) => ({ kind: 'pause', node }))
      .at(1600, look)
      .inject(1700, (node) => ({ kind: 'resume', node }))
      .at(1800, look)
      .run();
    expect(paused).toEqual([true, false]);
  });

  it('slow-cpu delays callbacks until it is switched off', () => {
    const ran: number[] = [];
    const runTwo = ({ process }: Machine): void => {
      let tasks = 0;
      process.run(() => tasks++);
      process.run(() => tasks++);
      ran.push(tasks);
    };
    new Storm()
      .at(1400, runTwo)
      .inject(1500, (node) => ({ kind: 'slow-cpu', node, taskUs: 1000 }))
      .at(1501, runTwo)
      .inject(1600, (node) => ({ kind: 'slow-cpu', node, taskUs: 0 }))
      .at(2500, runTwo)
      .run();
    expect(ran[0]).toBe(2);
    expect(ran[1]).toBeLessThan(2);
    expect(ran[2]).toBe(2);
  });
});

describe('a clock fault', () => {
  /** Measures how far monotonic and wall time advance in the 100 ms after the fault. */
  function pace(fault: (node: number) => FaultAction): [number, number] {
    const shown: [number, number][] = [];
    const look = ({ clock }: Machine): unknown => shown.push([clock.monotonicMs(), clock.wallMs()]);
    new Storm().at(1500, look).inject(1500, fault).at(1600, look).run();
    const round = (at: 0 | 1): number => Math.round(shown[1][at] - shown[0][at]);
    return [round(0), round(1)];
  }

  it('makes the clock drift, jump or stop', () => {
    expect(pace((node) => ({ kind: 'drift', node, ppm: 0 }))).toEqual([100, 100]);
    expect(pace((node) => ({ kind: 'drift', node, ppm: 300_000 }))).toEqual([130, 130]);
    expect(pace((node) => ({ kind: 'wall-jump', node, ms: -5000 }))).toEqual([100, -4900]);
    expect(pace((node) => ({ kind: 'freeze', node }))).toEqual([0, 0]);
  });

  it('that stopped the clock ends with a thaw event, and the clock runs again', () => {
    const shown: number[] = [];
    const look = ({ clock }: Machine): unknown => shown.push(clock.monotonicMs());
    new Storm()
      .inject(1500, (node) => ({ kind: 'freeze', node }))
      .inject(1600, (node) => ({ kind: 'thaw', node }))
      .at(1600, look)
      .at(1700, look)
      .run();
    expect(shown[1] - shown[0]).toBeGreaterThan(60);
  });
});

describe('a network fault', () => {
  it('cuts and joins routes, each in its own direction', () => {
    const states: string[] = [];
    const storm = new Storm();
    const look = (): unknown =>
      states.push(
        storm.world.network.isBlocked('node1', 'node2'),
        storm.world.network.isBlocked('node2', 'node1'),
      );
    storm
      .inject(1500, () => ({ kind: 'cut', routes: [[1, 2]] }))
      .at(1501, look)
      .inject(1600, () => ({ kind: 'join', routes: [[1, 2]] }))
      .at(1601, look)
      .run();
    expect(states).toEqual(['blocked', 'free', 'free', 'free']);
  });

  it('resets connections and delays packets', () => {
    const storm = new Storm()
      .inject(1500, () => ({ kind: 'reset', node: 1, peer: 2 }))
      .inject(1600, () => ({ kind: 'slow-network', longTailPermille: 300 }));
    const reset = vi.spyOn(storm.world.network, 'resetConnections');
    const setFaults = vi.spyOn(storm.world.network, 'setFaults');
    storm.run();
    expect(reset.mock.calls[0]).toEqual(['node1', 'node2']);
    expect(setFaults.mock.calls[0]).toEqual([{ longTailPermille: 300 }]);
  });
});

describe('an operator action', () => {
  it('makes a node flush its memtable', () => {
    const flushed: number[] = [];
    const look = ({ node }: Machine): unknown => flushed.push(node?.store.flushedIndex ?? -1);
    new Storm()
      .at(1500, look)
      .inject(1500, (node) => ({ kind: 'command', node, text: 'FLUSH' }))
      .at(2500, look)
      .run();
    expect(flushed[1]).toBeGreaterThan(flushed[0]);
  });

  it('requests a membership change', () => {
    const storm = new Storm().inject(1500, (node) => ({
      kind: 'member',
      node,
      change: 'remove',
      subject: 3,
    }));
    const ask = vi.spyOn(storm.world.members, 'ask').mockReturnValue(undefined);
    storm.run();
    expect(ask.mock.calls).toEqual([
      [{ kind: 'member', node: storm.machine.id, change: 'remove', subject: 3 }],
    ]);
  });
});

describe('a disk fault', () => {
  const arms = { node: 0, file: 'log', after: 2, seen: 'at-once' } as const;
  const harms = { node: 0, kind: 'damage', file: 'log', which: 0, where: 500 } as const;
  const path = expect.stringMatching(/\.log$/);
  const cases: [DiskFault, keyof Machine['disk'], unknown[]][] = [
    [{ ...arms, kind: 'disk-error', operation: 'read' }, 'failRead', [{ after: 2, kind: 'log' }]],
    [{ ...arms, kind: 'disk-error', operation: 'write' }, 'failWrite', [{ after: 2, kind: 'log' }]],
    [
      { ...arms, kind: 'disk-error', operation: 'sync' },
      'failSync',
      [{ after: 2, kind: 'log', seen: 'at-once' }],
    ],
    [
      { ...arms, kind: 'stray-write', goes: 'nowhere' },
      'loseWrite',
      [{ after: 2, kind: 'log', seen: 'at-once' }],
    ],
    [
      { ...arms, kind: 'stray-write', goes: 'same-file' },
      'misdirectWrite',
      [{ after: 2, kind: 'log', onto: 'same-file' }],
    ],
    [
      { ...arms, kind: 'stray-write', goes: 'other-file' },
      'misdirectWrite',
      [{ after: 2, kind: 'log', onto: 'other-file' }],
    ],
    [{ kind: 'disk-full', node: 0, leftBytes: 100 }, 'fill', [100]],
    [{ kind: 'disk-short', node: 0, of: 'descriptors' }, 'lack', ['descriptors']],
    [{ kind: 'disk-free', node: 0 }, 'restoreSpace', []],
    [{ ...harms, how: 'rot' }, 'flipByte', [path, expect.any(Number)]],
    [{ ...harms, how: 'lost-write' }, 'loseSector', [path, expect.any(Number)]],
    [{ ...harms, how: 'bad-sector' }, 'breakSector', [path, expect.any(Number)]],
    [{ ...harms, how: 'overwritten' }, 'misdirectSector', [path, expect.any(Number), expect.any(Number)]],
    [{ ...harms, how: 'lost-name' }, 'loseName', [path]],
    [{ kind: 'disk-lost', node: 0 }, 'wipe', []],
  ];
  it.each(cases)('%j', (fault, method, args) => {
    const storm = new Storm().inject(1500, (node) => ({ ...fault, node }));
    const calls: unknown[][] = [];
    storm.at(1499, ({ disk }) => {
      const spy = vi.spyOn(disk, method as 'wipe').mockImplementation((...given: unknown[]) => {
        calls.push(given);
      });
      storm.at(1501, () => spy.mockRestore());
    });
    storm.run();
    expect(calls).toEqual([args]);
  });

  it('slows down syncs', () => {
    const storm = new Storm().inject(1500, (node) => ({ kind: 'slow-disk', node, factor: 10 }));
    const slow = vi.spyOn(storm.machine.disk, 'setSlowness');
    storm.run();
    expect(slow.mock.calls[0]).toEqual([10]);
  });
});

describe('a limit of one waiting byte', () => {
  it.each([
    ['excuses refusals to the tellers if the world has set it', 1, undefined],
    ['fails the tellers otherwise', DEFAULT_FLOW.uncommittedBytesMax, expect.stringMatching(/writes wait$/)],
  ])('%s', (_what, declaredBytes, problem) => {
    const tuning = { ...PLAIN_TUNING, flow: { ...DEFAULT_FLOW, uncommittedBytesMax: 1 } };
    const world = new World(plain.seed, { ...plain, options: { ...plain.options, tuning } }, null);
    world.enter(() => {
      for (const machine of world.machines) world.lifecycle.boot(machine);
      world.advance(2000);
      world.operate(1, 'SHARD SPLIT INTO 2');
      world.advance(3000);
      // The nodes keep the limit with which they have started.
      tuning.flow = { ...DEFAULT_FLOW, uncommittedBytesMax: declaredBytes };
      const tellers = new Tellers(world);
      expect(tellers.canRun).toBe(true);
      tellers.run();
    });
    expect(world.failure?.message).toEqual(problem);
  });
});
