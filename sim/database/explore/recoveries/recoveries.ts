/**
 * A **recovery** is work that the cluster does by itself after a fault or an operator's command. Each row has the steps that set
 * one off. It states no expected answer: the oracle and the world's checks judge it.
 */

import { OLDEST_PEER_REVISION } from '../../../../src/base/peer_revision.ts';
import { groupOfShard } from '../../../../src/kv/shard/shard_group.ts';
import { snapshotPath } from '../../../../src/replica/transfer/snapshots.ts';
import type { SimRandom } from '../../../env/random.ts';
import { EVERY_MS as BACKUP_EVERY_MS } from '../../world/audit/backups.ts';
import type { FaultAction, OperatorCommand } from '../../world/faults/faults.ts';
import { DATA } from '../../world/lifecycle.ts';
import type { Machine } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import { SMALL_RESERVE_BYTES } from '../run/settings.ts';
import type { Setup, Step } from '../short_scenario.ts';
import { damageDisk, fillDisk, flush, isolation, restart } from './fault_steps.ts';
import type { Traffic } from './traffic.ts';

export interface Recovery {
  readonly name: string;
  /** A seed picks one. Node 1 leads at first. */
  readonly setups: readonly Setup[];
  /** The recovery begins with the last of these steps. */
  readonly cause: (traffic: Traffic, world: World, random: SimRandom) => Iterable<Step>;
  /** The coverage marks that prove that it has happened. They count from the last step of its cause on. */
  readonly marks: readonly string[];
}

/** Enough for an election. */
const ELECTION_MS = 900;
/** Longer than a node waits before it reports a peer. */
const REPORT_MS = 5500;
/** Enough for a node to tell the others about the shards that it leads. */
const PULSE_MS = 150;
/** Enough for an idle shard to fall asleep. */
const SLEEP_MS = 1000;
/** Longer than a request waits for a leader. */
const REFUSAL_MS = 1200;
const BALANCER_WAITS = 50;
const BALANCER_WAIT_MS = 200;
/** Longer than a node waits before it reports a peer that has fallen silent, or a disk. */
const LASTING_MS = 10_000;
const HOUR_MS = 3_600_000;
const SPLIT = [8000];

const fault = (action: FaultAction): Step => ({ fault: action });
const command = (node: number, text: OperatorCommand): Step => fault({ kind: 'command', node, text });

function hostsOf({ machines }: World, shard: number): Machine[] {
  return machines.filter(({ node }) => node?.internals.shards.map.all[shard].hosted);
}

/** After the split of five nodes, the balancer removes two of each shard's replicas. */
export function* awaitBalance(world: World): Iterable<Step> {
  for (
    let left = BALANCER_WAITS;
    left > 0 && [0, 1].some((shard) => hostsOf(world, shard).length > 3);
    left--
  )
    yield { waitMs: BALANCER_WAIT_MS };
  yield { serve: true };
}

/** Node 3 is down, and lacks entries that the others have dropped. */
function* fallBehind(traffic: Traffic): Iterable<Step> {
  yield fault({ kind: 'crash', node: 3 });
  yield* traffic.fill([1, 2]);
  yield* flush([1, 2]);
  // A replica compacts its log in its next turn.
  yield* traffic.answered([1]);
}

/** The steps that begin a fault which an operator must hear of, and those that end it. */
function drawLastingFault(world: World, random: SimRandom): [begin: Step[], end: Step[]] {
  const node = random.between(1, 3);
  const { cut, join } = isolation(world, node);
  const pair = (begin: FaultAction, end: FaultAction): [Step[], Step[]] => [[fault(begin)], [fault(end)]];
  const recovery = { kind: 'disk-recovers', node } as const;
  return random.pick([
    [cut, join],
    pair({ kind: 'crash', node }, { kind: 'boot', node }),
    pair({ kind: 'stop', node }, { kind: 'boot', node }),
    pair({ kind: 'pause', node }, { kind: 'resume', node }),
    [fillDisk(world, node), [fault({ kind: 'disk-free', node })]],
    pair({ kind: 'disk-hangs', node, of: 'any' }, recovery),
    pair({ kind: 'disk-crawls', node, of: 'any', syncMs: 250 }, recovery),
    pair({ kind: 'wall-jump', node, ms: HOUR_MS }, { kind: 'wall-jump', node, ms: -HOUR_MS }),
  ]);
}

export const RECOVERIES: readonly Recovery[] = [
  {
    name: 'start',
    setups: [{ nodes: 3, settings: ['small-files'] }],
    marks: [],
    *cause(traffic) {
      yield* traffic.fill();
      yield* traffic.inFlight();
      yield* restart('crash', [1, 2, 3]);
    },
  },
  {
    name: 'election',
    setups: [{ nodes: 5 }],
    marks: ['a follower loses the connection to its leader'],
    *cause(traffic) {
      yield* traffic.inFlight();
      yield fault({ kind: 'kill', node: 1 });
    },
  },
  {
    name: 'handover',
    setups: [{ nodes: 5 }],
    marks: ['a leader that stops has handed over'],
    *cause(traffic) {
      yield* traffic.inFlight();
      yield fault({ kind: 'stop', node: 1 });
    },
  },
  {
    name: 'log-tail',
    setups: [{ nodes: 3 }, { nodes: 3, settings: ['small-segments'] }],
    marks: ['a conflicting suffix is replaced'],
    *cause(traffic, world) {
      const { cut, join } = isolation(world, 1);
      yield* cut;
      yield* traffic.inFlight([1]);
      yield* traffic.inFlight([1]);
      yield { waitMs: ELECTION_MS };
      yield* traffic.answered([2]);
      yield* join;
    },
  },
  {
    name: 'snapshot',
    // The index takes one, three or five bytes.
    setups: [{}, {}, { lastIndex: 2 ** 14 }, { lastIndex: 2 ** 32 }].map((age) => ({
      nodes: 3,
      settings: ['short-log'],
      ...age,
    })),
    marks: ['a snapshot is installed'],
    *cause(traffic) {
      yield* fallBehind(traffic);
      yield fault({ kind: 'boot', node: 3 });
    },
  },
  {
    // The node keeps running, with its feeds and its journal, and one snapshot follows another.
    name: 'repeated-snapshots',
    setups: [
      { nodes: 3, settings: ['short-log', 'followers', 'power-cuts'], maybes: { 'needless-snapshot': 300 } },
    ],
    marks: ['a snapshot is installed'],
    *cause(traffic, world) {
      const { cut, join } = isolation(world, 3);
      yield* [...cut, ...traffic.fill([1, 2]), ...flush([1, 2])];
      yield* traffic.answered([1]);
      yield* join;
      yield* traffic.inFlight();
    },
  },
  {
    name: 'dropped-snapshot',
    // A restarted sender would serve the entries from a segment that is still there.
    setups: [{ nodes: 3, settings: ['short-log', 'small-files'] }],
    marks: ['a snapshot is installed'],
    *cause(traffic, world, random) {
      yield* fallBehind(traffic);
      yield fault({ kind: 'boot', node: 3 });
      const hasChunk = (): boolean => world.machine(3).disk.files().includes(snapshotPath(DATA));
      yield { until: 'a follower is offered a snapshot' };
      for (let left = 100; left > 0 && !hasChunk(); left--) yield { pass: 1 };
      // Only the same sender can lead then.
      if (random.chance(700)) yield fault({ kind: 'crash', node: 2 });
      yield* restart('kill', [1]);
    },
  },
  {
    name: 'damaged-snapshot',
    setups: [{}, { splits: SPLIT }].map((shards) => ({ nodes: 3, settings: ['short-log'], ...shards })),
    marks: ['a snapshot is installed'],
    *cause(traffic, world) {
      yield* fallBehind(traffic);
      yield fault({ kind: 'boot', node: 3 });
      yield { until: 'a follower is offered a snapshot' };
      yield damageDisk(world, 3)[0];
    },
  },
  {
    name: 'met-damage',
    setups: [{ nodes: 3, settings: ['short-log', 'no-resident-set'] }],
    marks: ['a damaged table is put aside'],
    *cause(traffic, world) {
      yield* traffic.fill();
      yield* damageDisk(world, 1);
      yield* flush([1]);
      yield* traffic.touchFilled(1);
    },
  },
  {
    name: 'divergence',
    setups: [{ nodes: 3, settings: ['short-log'] }],
    marks: [],
    *cause(traffic, _world, random) {
      yield* traffic.fill();
      const how = ['DELETION', 'LEAD'].filter(() => random.chance(500));
      yield { client: `f@${random.between(2, 3)}`, say: ['DIVERGE', ...how] };
    },
  },
  {
    name: 'full-disks',
    setups: [{ nodes: 3, settings: ['small-disk'] }],
    marks: [],
    *cause(traffic, world, random) {
      const nodes = random.pick([[random.between(1, 3)], [1, 2], [2, 3], [1, 2, 3]]);
      const isByData = random.chance(400);
      const leftBytes = (isByData ? 2.5 : 6) * SMALL_RESERVE_BYTES;
      for (const node of nodes) yield fault({ kind: 'disk-full', node, leftBytes });
      yield { client: 'f@1', say: ['FILL', '100'] };
      // Another program first reaches into the reserves, and then takes all.
      for (const node of isByData ? [] : nodes)
        yield fault({ kind: 'disk-full', node, leftBytes: SMALL_RESERVE_BYTES - 4096 });
      yield { serve: true };
      yield* nodes.flatMap((node) => fillDisk(world, node));
      yield* traffic.inFlight();
    },
  },
  {
    name: 'table-repair',
    setups: [{ nodes: 3, settings: ['short-log'] }],
    marks: ['a damaged table is repaired'],
    *cause(traffic, { atlas }) {
      const [node] = atlas.minority;
      yield* traffic.fill();
      yield* flush([node]);
      yield fault({ kind: 'damage', node, how: 'rot', file: 'table', which: 999, where: 300 });
      yield* traffic.readAll(node);
    },
  },
  {
    name: 'log-repair',
    setups: [{ nodes: 3, settings: ['small-segments'] }],
    marks: ['a damaged entry is refetched'],
    *cause(traffic, { atlas }) {
      const [node] = atlas.minority;
      yield* traffic.fill();
      yield* traffic.fill();
      yield fault({ kind: 'damage', node, how: 'rot', file: 'log', which: 0, where: 500 });
      yield* restart('crash', [node]);
    },
  },
  {
    name: 'split',
    setups: [
      { nodes: 3, splits: [] },
      { nodes: 3, splits: SPLIT },
    ],
    marks: ['a shard is forked from its parent'],
    *cause(traffic, _world, random) {
      yield* traffic.acrossShards(2);
      yield command(1, `SHARD SPLIT AT ${random.between(9000, 15_000)}`);
    },
  },
  {
    name: 'move',
    setups: [{ nodes: 5, splits: SPLIT }],
    marks: ['a node creates an empty replica of a shard', 'a node removes its replica of a shard'],
    *cause(traffic, world, random) {
      yield* awaitBalance(world);
      yield* traffic.acrossShards(2);
      const from = hostsOf(world, 0);
      const to = world.machines.filter((machine) => !from.includes(machine));
      yield command(1, `SHARD MOVE 0 ${random.pick(from).id} ${random.pick(to).id}`);
    },
  },
  {
    name: 'new-member',
    setups: [{ nodes: 3, spares: 1 }],
    marks: ['a learner has caught up and is promoted'],
    *cause(traffic) {
      yield* traffic.inFlight();
      yield fault({ kind: 'member', node: 2, change: 'add', subject: 4 });
      yield fault({ kind: 'boot', node: 4 });
    },
  },
  {
    name: 'removed-leader',
    setups: [{ nodes: 3, spares: 1 }],
    marks: ['a leader leaves its group'],
    *cause(traffic) {
      yield fault({ kind: 'member', node: 2, change: 'add', subject: 4 });
      yield fault({ kind: 'boot', node: 4 });
      yield { until: 'a learner has caught up and is promoted' };
      yield { serve: true };
      yield* traffic.inFlight();
      yield fault({ kind: 'member', node: 2, change: 'remove', subject: 1 });
    },
  },
  {
    name: 'upgrade',
    setups: [{ nodes: 3, revision: OLDEST_PEER_REVISION }],
    marks: ['a node finishes an upgrade'],
    *cause(traffic, _world, random) {
      const last = random.between(1, 3);
      for (const node of [1, 2, 3].filter((other) => other !== last)) {
        yield* restart('kill', [node]);
        yield { serve: true };
      }
      yield* traffic.inFlight();
      yield* restart('kill', [last]);
    },
  },
  {
    name: 'transaction',
    setups: [{ nodes: 3, splits: SPLIT }],
    marks: ['a shard asks about an abandoned transaction'],
    *cause(traffic, _world, random) {
      const coordinator = random.between(1, 3);
      yield* traffic.acrossShards(coordinator);
      yield { until: 'a coordinator has prepared all shards' };
      yield* restart('crash', [coordinator]);
      yield { until: 'a shard asks about an abandoned transaction' };
    },
  },
  {
    name: 'shard-election',
    setups: [{ nodes: 5, splits: SPLIT }],
    marks: [],
    *cause(traffic, world) {
      yield* awaitBalance(world);
      const hosts = hostsOf(world, 0);
      const leader =
        hosts.find(({ node }) => node?.internals.shards.map.all[0].hosted?.replica.isLeader) ?? hosts[0];
      // All nodes hear of entries that will be lost.
      yield fault({ kind: 'slow-group', group: groupOfShard(0), ms: PULSE_MS + 50 });
      for (let left = 3; left > 0; left--) yield* traffic.inFlight([leader.id, leader.id]);
      yield { waitMs: PULSE_MS };
      yield fault({ kind: 'kill', node: leader.id });
    },
  },
  {
    name: 'dead-member',
    setups: [{ nodes: 3, spares: 1 }],
    marks: ['a joint configuration is entered'],
    *cause(traffic) {
      yield fault({ kind: 'crash', node: 3 });
      yield { waitMs: REPORT_MS };
      yield* traffic.inFlight();
      yield fault({ kind: 'member', node: 2, change: 'remove', subject: 3 });
    },
  },
  {
    name: 'leader-restart',
    setups: [{ nodes: 3 }],
    marks: [],
    *cause(traffic, _world, random) {
      yield* traffic.inFlight();
      yield* restart(random.pick(['crash', 'kill']), [1]);
    },
  },
  {
    name: 'lost-majority',
    setups: [{ nodes: 3 }, { nodes: 3, splits: SPLIT }],
    marks: [],
    *cause(traffic, world, random) {
      const survivor = random.between(1, 3);
      const others = [1, 2, 3].filter((node) => node !== survivor);
      const [cut, join] = (['cut', 'join'] as const).map((way) =>
        others.flatMap((node) => isolation(world, node)[way]),
      );
      const [crash, boot] = (['crash', 'boot'] as const).map((kind) =>
        others.map((node) => fault({ kind, node })),
      );
      const [leaving, returning] = random.pick([
        [cut, join],
        [crash, boot],
      ]);
      const isIdle = world.options.audit?.isSplit && random.chance(600);
      yield* isIdle ? [{ waitMs: SLEEP_MS }] : traffic.answered(['proxy']);
      yield* leaving;
      if (!isIdle) yield* traffic.inFlight(['proxy', 'proxy', 1, 2, 3]);
      if (random.chance(300)) yield* restart('kill', [survivor]);
      yield { waitMs: REPORT_MS };
      yield* traffic.inFlight();
      yield { waitMs: REFUSAL_MS };
      yield* returning;
    },
  },
  {
    name: 'late-founder',
    setups: [
      {},
      { revision: OLDEST_PEER_REVISION },
      { revision: OLDEST_PEER_REVISION, settings: ['held'] },
    ].map(({ settings = [], ...age }) => ({
      nodes: 3,
      settings: [...settings, 'late-founder'],
      ...age,
    })),
    marks: [],
    *cause(traffic) {
      yield* traffic.inFlight();
      yield fault({ kind: 'boot', node: 3 });
    },
  },
  {
    name: 'ended-session',
    setups: [{ nodes: 3, splits: SPLIT }],
    marks: [],
    *cause(traffic) {
      yield { client: 'f@1', say: ['OUTLIVE', 'SESSION'] };
      yield* traffic.inFlight();
    },
  },
  {
    name: 'balancer',
    setups: [{ nodes: 4, splits: SPLIT }],
    marks: [],
    *cause(_traffic, world, random) {
      yield* awaitBalance(world);
      const shards = world.machine(1).node?.internals.shards.map.all ?? [];
      // Node 1 runs the balancer. It loses the answer of a shard's leader.
      const shard = Math.max(
        0,
        shards.findIndex(({ leader }) => leader !== 1),
      );
      yield command(1, `MEMBER DRAIN ${random.pick(hostsOf(world, shard)).id}`);
      yield { until: 'the balancer takes a step' };
      yield { pass: random.between(1, 6) };
      yield* restart('kill', [shards[shard].leader ?? 2]);
    },
  },
  {
    name: 'backup',
    setups: [{}, { splits: SPLIT }].map((shards) => ({ nodes: 3, settings: ['backups'], ...shards })),
    marks: ['a node holds its tables for a backup'],
    *cause(traffic, { scheduler }) {
      yield* traffic.fill();
      yield { waitMs: BACKUP_EVERY_MS - (Math.ceil(scheduler.nowUs / 1000) % BACKUP_EVERY_MS) };
      yield* traffic.acrossShards(2);
    },
  },
  {
    name: 'lasting-faults',
    setups: [{ nodes: 3 }, { nodes: 3 }, { nodes: 3, splits: SPLIT }],
    marks: [],
    *cause(traffic, world, random) {
      const [begin, end] = drawLastingFault(world, random);
      // A report must come the second time too.
      yield* [...begin, { waitMs: REPORT_MS }, ...end, { waitMs: REFUSAL_MS }];
      yield* [...begin, { waitMs: LASTING_MS }, ...end];
      yield* traffic.inFlight();
    },
  },
];
