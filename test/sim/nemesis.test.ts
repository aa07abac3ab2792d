/** Runs each class of faults alone, and checks its actions and their rate. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { drawOptions } from '../../sim/database/world/draw_options.ts';
import type { FaultAction, TimedFault } from '../../sim/database/world/faults/faults.ts';
import {
  type FaultMix,
  NO_FAULTS,
  PLAIN_SURROUNDINGS,
  PLAIN_TUNING,
  type WorldOptions,
} from '../../sim/database/world/options.ts';
import { runWorld } from '../../sim/database/world/run.ts';
import { World } from '../../sim/database/world/world.ts';
import { SimRandom } from '../../sim/env/random.ts';

const STORM_MS = 8000;
const EVERY_MS = 200;
/** About forty faults are expected. A quarter of the drawn partitions and a third of the drawn pairs are empty. */
const ROUNDS = { min: 15, max: 60 };

/** Finds seeds with three nodes and recoverable damage, with or without spares. Few and slow clients keep the runs cheap. */
function seedsWith(hasSpares: boolean, howMany: number): readonly string[] {
  const seeds: string[] = [];
  for (let seed = 1; seeds.length < howMany; seed++) {
    const options = drawOptions(new SimRandom(`nemesis ${seed}`).fork('options'));
    const { nodes, spares, damage, clients, audit, workload } = options;
    if (clients > 2 || audit !== undefined || workload.thinkMsMax < 400) continue;
    if (nodes === 3 && spares > 0 === hasSpares && damage === 'recoverable') seeds.push(`nemesis ${seed}`);
  }
  return seeds;
}
const [SEED] = seedsWith(false, 1);
const [SEED_WITH_SPARES] = seedsWith(true, 1);

const storms = new Map<string, readonly TimedFault[]>();

/** Returns the faults of a three-node run with only this fault mix. The run must pass its checks. */
function storm(faults: Partial<FaultMix>, seed = SEED): readonly TimedFault[] {
  const key = JSON.stringify([faults, seed]);
  const strokes = storms.get(key) ?? runStorm(faults, seed);
  storms.set(key, strokes);
  return strokes;
}

function runStorm(faults: Partial<FaultMix>, seed: string): readonly TimedFault[] {
  const world = new World(seed, null, null);
  const { options } = world;
  const quiet: WorldOptions = {
    ...options,
    timing: { heartbeatMs: 50, electionTimeoutMs: 300 },
    tuning: PLAIN_TUNING,
    // The disks are made already, so the checks must still allow for their slow syncs.
    surroundings: { ...PLAIN_SURROUNDINGS, slowSyncPermille: options.surroundings.slowSyncPermille },
    powerCutPermille: 0,
    maybes: {},
    faults: { ...NO_FAULTS, ...faults },
  };
  (world as { options: WorldOptions }).options = quiet;
  expect(runWorld(world, STORM_MS).failure).toBeNull();
  return world.scenario(STORM_MS).strokes;
}

function count(strokes: readonly TimedFault[], ...kinds: readonly FaultAction['kind'][]): number {
  return strokes.filter(({ kind }) => kinds.includes(kind)).length;
}

describe('without faults', () => {
  it('the nemesis does nothing', () => {
    expect(storm({})).toEqual([]);
  });
});

describe('a class of faults', () => {
  /** For each class: the actions that start a fault, those that end it, and the number of starts per round. */
  const classes: [keyof FaultMix, FaultAction['kind'][], FaultAction['kind'][], number][] = [
    ['crashInsideEveryMs', ['crash-inside'], ['boot'], 1],
    ['pauseEveryMs', ['pause'], ['resume'], 1],
    ['slowCpuEveryMs', ['slow-cpu'], [], 2],
    ['resetEveryMs', ['reset'], [], 1],
    ['slowNetworkEveryMs', ['slow-network'], [], 2],
    ['slowDiskEveryMs', ['slow-disk'], [], 2],
    ['driftEveryMs', ['drift'], [], 1],
    ['wallJumpEveryMs', ['wall-jump'], [], 1],
    ['freezeEveryMs', ['freeze'], ['thaw'], 1],
    ['commandEveryMs', ['command'], [], 1],
    ['diskErrorEveryMs', ['disk-error'], ['boot'], 1],
    ['failedSyncEveryMs', ['disk-error'], ['boot'], 1],
    ['diskFullEveryMs', ['disk-full', 'disk-short'], ['disk-free', 'boot'], 1],
    ['partitionEveryMs', ['cut'], ['join'], 1],
    ['oneWayEveryMs', ['cut'], ['join'], 1],
    ['partialEveryMs', ['cut'], ['join'], 1],
  ];
  it.each(classes)('%s occurs at its rate, with no other fault', (name, begins, ends, each) => {
    const strokes = storm({ [name]: EVERY_MS });
    expect(strokes.filter(({ kind }) => ![...begins, ...ends].includes(kind))).toEqual([]);
    const rounds = count(strokes, ...begins) / each;
    expect(rounds).toBeGreaterThan(ROUNDS.min);
    expect(rounds).toBeLessThan(ROUNDS.max);
  });

  it('makes disks hang, slow down and recover, one or all at a time', () => {
    const strokes = storm({ sickDiskEveryMs: 500 }).filter(({ atUs }) => atUs < 1000 * STORM_MS);
    const kinds = ['disk-hangs', 'disk-crawls', 'disk-recovers'] as const;
    for (const kind of kinds) expect(count(strokes, kind)).toBeGreaterThan(0);
    expect(count(strokes, ...kinds)).toBe(strokes.length);
    expect(strokes.some(({ atUs }, at) => strokes[at + 2]?.atUs === atUs)).toBe(true);
  });

  it('occurs half as often at twice the mean interval', () => {
    const often = count(storm({ driftEveryMs: 100 }), 'drift');
    const seldom = count(storm({ driftEveryMs: 400 }), 'drift');
    expect(often / seldom).toBeGreaterThan(2.5);
    expect(often / seldom).toBeLessThan(6);
  });

  it('crashes, kills and restarts nodes', () => {
    const strokes = storm({ crashEveryMs: EVERY_MS });
    expect(count(strokes, 'crash')).toBeGreaterThan(3);
    expect(count(strokes, 'kill')).toBeGreaterThan(0);
    expect(count(strokes, 'boot')).toBeGreaterThan(3);
    expect(count(strokes, 'crash', 'kill', 'boot')).toBe(strokes.length);
  });

  it('crashes one node several times in a row in a restart storm, sometimes beside a slow leader', () => {
    const strokes = storm({ restartStormEveryMs: 2000 });
    const crashes = strokes.filter(({ kind }) => kind === 'crash' || kind === 'kill');
    const inARow = crashes.filter((fault, at) => {
      const before = crashes[at - 1];
      return (
        before !== undefined &&
        'node' in fault &&
        'node' in before &&
        fault.node === before.node &&
        fault.atUs - before.atUs <= 300_000
      );
    });
    expect(inARow.length).toBeGreaterThan(2);
    expect(count(strokes, 'slow-disk')).toBeGreaterThan(0);
  });

  it('crashes all nodes at once in a blackout', () => {
    const strokes = storm({ blackoutEveryMs: 2000 });
    const crashes = strokes.filter(({ kind }) => kind === 'crash' || kind === 'kill');
    const first = crashes.filter(({ atUs }) => atUs === crashes[0].atUs);
    expect(first.map((fault) => 'node' in fault && fault.node).slice(0, 3)).toEqual([1, 2, 3]);
  });

  it('restarts the nodes gracefully, one after another, in an upgrade', () => {
    const strokes = storm({ upgradeEveryMs: 3000 });
    const stopped = new Set(strokes.flatMap((fault) => (fault.kind === 'stop' ? [fault.node] : [])));
    expect([1, 2, 3].filter((node) => stopped.has(node))).toEqual([1, 2, 3]);
    expect(count(strokes, 'stop', 'boot')).toBe(strokes.length);
  });

  it('cuts both ways, one way, or single pairs', () => {
    const routes = (faults: Partial<FaultMix>): string[] =>
      storm(faults).flatMap((fault) =>
        fault.kind === 'cut'
          ? [
              fault.routes.every(([a, b]) => fault.routes.some(([c, d]) => a === d && b === c))
                ? 'both'
                : 'one',
            ]
          : [],
      );
    expect(new Set(routes({ partitionEveryMs: EVERY_MS }))).toEqual(new Set(['both']));
    expect(new Set(routes({ oneWayEveryMs: EVERY_MS }))).toEqual(new Set(['one']));
    expect(new Set(routes({ partialEveryMs: EVERY_MS }))).toEqual(new Set(['both']));
  });

  it('cuts and rejoins a flapping link repeatedly', () => {
    const cuts = storm({ flappingEveryMs: 1000 }).filter((fault) => fault.kind === 'cut');
    const same = cuts.filter((cut, at) => at > 0 && String(cut.routes) === String(cuts[at - 1].routes));
    expect(same.length).toBeGreaterThan(5);
    for (const { routes } of cuts) expect(routes).toHaveLength(2);
  });

  it('stops the clock of a leader that it cuts off', () => {
    const strokes = storm({ frozenLeaderEveryMs: 1500 });
    const frozen = strokes.filter((fault) => fault.kind === 'freeze');
    expect(frozen.length).toBeGreaterThan(0);
    for (const { atUs, node } of frozen) {
      const cut = strokes.find((fault) => fault.kind === 'cut' && fault.atUs === atUs);
      expect(cut?.kind === 'cut' && cut.routes.every((route) => route.includes(node))).toBe(true);
    }
  });

  it.each([
    ['crashAtElectionPermille', { crashEveryMs: 1500 }],
    ['crashNewLeaderPermille', { crashEveryMs: 1500 }],
    ['crashAtVotePermille', { crashEveryMs: 1500 }],
    ['crashAtBootPermille', { crashEveryMs: 1500 }],
    ['crashAtMarkPermille', { crashEveryMs: 1500 }],
  ] as const)(
    '%s adds crashes',
    (name, others) => {
      // Crashes also target stopped nodes, so a single storm could match by chance.
      const crashes = (faults: Partial<FaultMix>): number =>
        count(
          seedsWith(false, 2).flatMap((seed) => storm(faults, seed)),
          'crash',
          'kill',
        );
      expect(crashes({ ...others, [name]: 1000 })).toBeGreaterThan(crashes(others) + 2);
    },
    120_000,
  );

  it('isolates each new leader in turn, and reconnects it later', () => {
    const strokes = storm({ carouselPermille: 1000 });
    expect(count(strokes, 'cut')).toBeGreaterThan(2);
    expect(count(strokes, 'join')).toBeGreaterThan(1);
    expect(count(strokes, 'cut', 'join')).toBe(strokes.length);
  });

  it.each([
    ['damageEveryMs', 'damage'],
    ['tableRotEveryMs', 'damage'],
    ['strayWriteEveryMs', 'stray-write'],
    ['diskLostEveryMs', 'disk-lost'],
  ] as const)('%s harms only one of three machines', (name, kind) => {
    const harmed = storm({ [name]: EVERY_MS }).filter((fault) => fault.kind === kind);
    expect(harmed.length).toBeGreaterThan(0);
    expect(new Set(harmed.map((fault) => 'node' in fault && fault.node)).size).toBe(1);
  });

  it('damages only table files when tableRotEveryMs is set', () => {
    const struck = storm({ tableRotEveryMs: EVERY_MS }).flatMap((one) =>
      one.kind === 'damage' ? [one.file] : [],
    );
    expect(new Set(struck)).toEqual(new Set(['table']));
  });

  it('adds and starts spares, and removes members', () => {
    const strokes = storm({ memberChangeEveryMs: 1000 }, SEED_WITH_SPARES);
    expect(new Set(strokes.map(({ kind }) => kind))).toEqual(new Set(['member', 'boot', 'command']));
    const commands = strokes.flatMap((fault) => (fault.kind === 'command' ? [fault.text] : []));
    expect(new Set(commands)).toEqual(new Set(['MEMBER LIST']));
    const changes = strokes.flatMap((fault) => (fault.kind === 'member' ? [fault.change] : []));
    expect(new Set(changes)).toEqual(new Set(['add', 'remove']));
  });
});

it('every class of faults has a test here', () => {
  const text = readFileSync('test/sim/nemesis.test.ts', 'utf8');
  expect(Object.keys(NO_FAULTS).filter((name) => !text.includes(name))).toEqual([]);
});
