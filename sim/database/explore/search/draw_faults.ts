/** Draws the faults and the operator's commands of a short scenario. */

import { groupOfShard } from '../../../../src/kv/shard/shard_group.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import type { SimRandom } from '../../../env/random.ts';
import { drawDiskError, drawFailedSync } from '../../../faults/nemesis.ts';
import { drawDamage, drawStrayWrite, drawTableRot, WRITTEN } from '../../world/faults/disk_nemesis.ts';
import {
  type FaultAction,
  type OperatorCommand,
  type Route,
  routesBetween,
} from '../../world/faults/faults.ts';
import type { World } from '../../world/world.ts';
import type { RunState } from '../run/state.ts';
import { MISHAPS, type Step } from '../short_scenario.ts';
import { drawSlot } from './draw_setup.ts';

type Draw = (random: SimRandom, node: number, world: World) => FaultAction | Step[];

const command = (node: number, text: OperatorCommand): FaultAction => ({ kind: 'command', node, text });
const anyNode = (random: SimRandom, { members }: World): number => random.pick(members.committed.members).id;
const victimIn = ({ atlas }: World): number => atlas.minority[0] ?? 1;
const flushed = ({ machines }: World): Step[] => [
  ...machines.map(({ id }) => ({ fault: command(id, 'FLUSH') })),
  { waitMs: 30 },
];

const FAULTS: readonly Draw[] = [
  (random, node) => ({ kind: random.pick(['crash', 'kill', 'stop', 'pause']), node }),
  (random, node) => ({ kind: random.pick(['crash', 'stop']), node }),
  (random, node) => [
    { fault: { kind: random.pick(['crash', 'kill']), node } },
    { fault: { kind: 'boot', node } },
    { waitMs: random.pick([5, 20, 600]) },
  ],
  (_random, _node, { machines }) =>
    machines.flatMap(({ id: node, process }): Step[] =>
      process.alive && !process.paused ? [] : [{ fault: { kind: process.alive ? 'resume' : 'boot', node } }],
    ),
  (random, node, { machines }) => {
    const ways = random.pick([[0, 1], [0, 1], [0], [1]]);
    const others = machines.filter(({ id }) => id !== node && random.chance(850));
    return {
      kind: 'cut',
      routes: others.flatMap(({ id }) => ways.map((way): Route => (way === 0 ? [node, id] : [id, node]))),
    };
  },
  (random, node, world) => ({ kind: 'reset', node, peer: anyNode(random, world) }),
  (random, node, { machines }) => {
    const others = machines.flatMap(({ id }) => (id === node ? [] : id));
    if (others.length === 0) return [];
    const both = routesBetween(node, [random.pick(others)]);
    const routes = random.pick([both, [random.pick(both)]]);
    return { kind: 'slow-link', routes, ms: random.pick([20, 150, 600]) };
  },
  (random, node) => ({ kind: 'crash-inside', node, operation: random.between(1, 20) }),
  (random, node) =>
    random.pick<FaultAction>([
      { kind: 'disk-hangs', node, of: random.pick(['any', 'log', 'table', 'vote']) },
      { kind: 'disk-crawls', node, of: 'any', syncMs: random.pick([30, 400, 1500]) },
      { kind: 'slow-cpu', node, taskUs: 2000 },
    ]),
  (random, node, { machines }) => {
    const leftBytes = random.pick([0, 1500, 3500, 20_000]);
    const full = machines.filter(({ id }) => id === node || random.chance(600));
    return [
      ...full.map(({ id }): Step => ({ fault: { kind: 'disk-full', node: id, leftBytes } })),
      { waitMs: random.pick([0, 300, 1200]) },
    ];
  },
  (random, node) =>
    random.pick([
      drawDiskError(node, random, WRITTEN),
      drawFailedSync(node, random, WRITTEN),
      { kind: 'disk-short', node, of: random.pick(['space-at-sync', 'descriptors']) },
    ]),
  (random, _node, world) => [...flushed(world), { fault: drawTableRot(victimIn(world), random) }],
  (random, _node, world) => random.pick([drawDamage, drawDamage, drawStrayWrite])(victimIn(world), random),
  (random, node) =>
    random.pick<FaultAction>([
      { kind: 'wall-jump', node, ms: random.pick([-5000, 2000, 10_000_000]) },
      { kind: 'slow-group', group: random.pick([FIRST_GROUP, groupOfShard(0)]), ms: random.pick([100, 800]) },
    ]),
  () => [{ heal: true }],
  (random) => [{ mishap: random.pick(MISHAPS), after: random.below(random.pick([6, 20, 60])) }],
  (random) => [{ mishap: random.pick(MISHAPS), after: random.below(12) }],
];

const COMMANDS: readonly Draw[] = [
  (_random, _node, world) => flushed(world),
  (random, node) => command(node, random.pick(['FLUSH', 'MERGE', 'MEMBER LIST'])),
  (random, node, world) =>
    command(
      node,
      `MEMBER ${random.pick(['TRANSFER', 'TRANSFER', 'PROMOTE'] as const)} ${anyNode(random, world)}`,
    ),
];

const SHARD_COMMANDS: readonly Draw[] = [
  (random, node) =>
    command(
      node,
      `SHARD SPLIT ${random.pick([`AT ${drawSlot(random)}`, `AT ${drawSlot(random)}`, 'INTO 3', '0'])}`,
    ),
  (random, node, world) => command(node, `SHARD MOVE 0 ${anyNode(random, world)} ${anyNode(random, world)}`),
  (random, node, world) =>
    command(
      node,
      random.pick<OperatorCommand>([
        'SHARD REBALANCE',
        'SHARD SET DEAD-MS 1000',
        'SHARD SET REPLICAS 3',
        `MEMBER DRAIN ${anyNode(random, world)}`,
        `MEMBER DRAIN ${node} CANCEL`,
      ]),
    ),
];

const changeMembers: Draw = (random, node, { members }) => {
  const change = members.draw(random);
  if (change === null) return [];
  const boot: Step[] = change.change === 'add' ? [{ fault: { kind: 'boot', node: change.subject } }] : [];
  return [{ fault: { kind: 'member', node, ...change } }, ...boot];
};

export function drawFault({ world }: RunState, random: SimRandom): Step[] {
  return stepsOf(random.pick(FAULTS), world, random);
}

/** Mostly, the next request of the proxy or a driver arrives, and its answer does not. Or it arrives after its retry. */
export function drawLostCall(random: SimRandom): Step {
  const mishap = random.pick(['fin', 'reset', 'reset', 'late', 'late fin', 'late fin'] as const);
  return { mishap, after: mishap === 'late fin' ? 0 : random.pick([0, 1, 1, 1, 2, 3, 5]), among: 'calls' };
}

export function drawOperation({ world, setup }: RunState, random: SimRandom): Step[] {
  const all = [
    ...COMMANDS,
    ...(setup.splits ? SHARD_COMMANDS : []),
    ...Array<Draw>(3 * (setup.spares ?? 0)).fill(changeMembers),
  ];
  return stepsOf(random.pick(all), world, random);
}

function stepsOf(draw: Draw, world: World, random: SimRandom): Step[] {
  const drawn = draw(random, (random.chance(300) && world.leader()) || anyNode(random, world), world);
  return Array.isArray(drawn) ? drawn : [{ fault: drawn }];
}
