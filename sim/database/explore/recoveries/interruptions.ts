/** The faults that interrupt a recovery or a request. Each hits one of its packets or syncs, or follows it. */

import { routesBetween } from '../../world/faults/faults.ts';
import type { World } from '../../world/world.ts';
import type { Mishap, Step } from '../short_scenario.ts';
import { damageDisk, fillDisk, flush, isolation, restart } from './fault_steps.ts';
import type { Traffic } from './traffic.ts';

export interface Moment {
  readonly world: World;
  readonly traffic: Traffic;
  /** The node that has got the packet or begun the sync. */
  readonly node: number;
  /** The packet's sender. For a sync, the leader or another node. */
  readonly peer: number;
}

export interface Interruption {
  readonly name: string;
  /** Hits the packet or sync itself. */
  readonly mishap?: Mishap;
  readonly steps?: (moment: Moment) => Iterable<Step>;
}

/** Enough for an election. */
const ISOLATED_MS = 900;
/** Enough for most elections. */
const ELECTED_MS = 600;
/** Enough for the other nodes to apply what is in flight. */
const COMMIT_MS = 20;
/** Longer than a stopping node waits for its requests. */
const STALL_MS = 1500;

/** For drawn runs, in which it need not be the same at each point. */
export const ANY_FAULT: Interruption = {
  name: 'any-fault',
  *steps({ traffic }) {
    yield* traffic.anyFault();
    yield* traffic.inFlight();
  },
};

export const INTERRUPTIONS: readonly Interruption[] = [
  { name: 'lost', mishap: 'silence' },
  { name: 'callers-lost', mishap: 'callers silence' },
  { name: 'late', mishap: 'late' },
  { name: 'repeated', mishap: 'overdue' },
  { name: 'all-repeated', mishap: 'all overdue' },
  { name: 'repeated-elsewhere', mishap: 'late fin' },
  { name: 'last-words', mishap: 'overdue, then silence' },
  { name: 'reset', mishap: 'reset' },
  { name: 'closed', mishap: 'fin' },
  { name: 'crash', steps: ({ node }) => [{ fault: { kind: 'crash', node } }] },
  { name: 'peer-crash', steps: ({ peer }) => [{ fault: { kind: 'crash', node: peer } }] },
  { name: 'restart', steps: ({ node }) => restart('kill', [node]) },
  { name: 'peer-restart', steps: ({ peer }) => restart('kill', [peer]) },
  { name: 'stop', mishap: 'slow', steps: ({ node }) => [{ fault: { kind: 'stop', node } }] },
  { name: 'peer-stop', mishap: 'late', steps: ({ peer }) => [{ fault: { kind: 'stop', node: peer } }] },
  {
    name: 'stop-in-stall',
    *steps({ world, node, peer }) {
      // The leader is heard, and commits nothing.
      const followers = world.inService().flatMap(({ id }) => (id === world.leader() ? [] : id));
      for (const id of followers) yield { fault: { kind: 'disk-hangs', node: id, of: 'log' } };
      yield { fault: { kind: 'stop', node: followers.includes(node) ? node : peer } };
      yield { waitMs: STALL_MS };
    },
  },
  { name: 'freeze', mishap: 'receiver pauses' },
  { name: 'peer-freeze', steps: ({ peer }) => [{ fault: { kind: 'pause', node: peer } }] },
  {
    name: 'blackout',
    steps: ({ world }) =>
      restart(
        'crash',
        world.machines.flatMap(({ id }) => (world.members.isWanted(id) ? id : [])),
      ),
  },
  {
    name: 'transfer',
    steps: ({ world, node, peer }) => [
      { fault: { kind: 'command', node, text: `MEMBER TRANSFER ${world.leader() === node ? peer : node}` } },
    ],
  },
  {
    name: 'deposed-leader',
    *steps({ world, traffic, node, peer }) {
      const { cut, join } = isolation(world, leaderAmong(world, node, peer));
      yield* cut;
      yield* traffic.inFlight();
      yield { waitMs: ISOLATED_MS };
      yield* traffic.inFlight();
      yield* join;
    },
  },
  {
    // It returns before its requests have given up, and learns what became of them. What it had sent arrives late.
    name: 'returning-leader',
    *steps({ world, node, peer }) {
      const { cut, join } = isolation(world, leaderAmong(world, node, peer));
      yield* [...cut, { waitMs: ELECTED_MS }, ...join.slice(-1)];
    },
  },
  {
    name: 'cut-link',
    steps: ({ node, peer }) => [{ fault: { kind: 'cut', routes: routesBetween(node, [peer]) } }],
  },
  { name: 'broken-connection', steps: ({ node, peer }) => [{ fault: { kind: 'reset', node, peer } }] },
  { name: 'disk-full', steps: ({ world, node }) => fillDisk(world, node) },
  { name: 'disk-damaged', steps: ({ world, node }) => damageDisk(world, node) },
  { name: 'overtaken', mishap: 'slow', steps: ({ traffic }) => traffic.inFlight() },
  {
    name: 'others-forget',
    *steps({ world, traffic, node }) {
      const others = world.inService().flatMap(({ id, process }) => (id !== node && process.alive ? id : []));
      const { cut, join } = isolation(world, node);
      // Its last requests arrive, and their answers do not.
      yield { fault: { kind: 'cut', routes: others.map((other) => [other, node]) } };
      yield* traffic.inFlight([node]);
      yield { waitMs: COMMIT_MS };
      yield* cut;
      yield* flush(others);
      yield* restart('kill', others);
      yield* join;
    },
  },
];

/** The first of the two that leads a group, or else the leader of the first group. */
function leaderAmong(world: World, node: number, peer: number): number {
  const leads = (id: number): boolean =>
    [...(world.machine(id).node?.groups.values() ?? [])].some(({ replica }) => replica.isLeader);
  return [node, peer].find(leads) ?? world.leader() ?? node;
}
