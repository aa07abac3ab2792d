/**
 * Checks that `/readyz`, `INFO` and the metrics name each lasting fault of the world within its stated time
 * (`docs/monitoring.md`, `docs/troubleshooting.md`), and none that has healed.
 *
 * Each row reads the world's machines, network and disks, and says whether a fault is there. It may be unsure, as about a disk that is
 * only nearly full. A node may differ from a sure row for the row's time, which begins anew whenever a fault strikes or heals.
 */

import { isQuorum } from '../../../../src/raft/quorum.ts';
import { GroupTotals } from '../../../../src/server/admin/group_totals.ts';
import { consensus, health } from '../../../../src/server/admin/metrics.ts';
import { hostedGroups } from '../../../../src/server/cluster/placement/shard_status.ts';
import { Families } from '../../../../src/server/features/families.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import { GRACE_MS } from '../../../../src/server/peers/ongoing_problems.ts';
import type { Machine } from '../../world/machine.ts';
import { repeat } from '../../world/profiles/profile.ts';
import type { World } from '../../world/world.ts';
import type { Harness } from '../run/harness.ts';
import type { RunState } from '../run/state.ts';

const LOOK_MS = 500;
/** A link needs three seconds to give up a silent peer. */
const PEER_MS = 3000 + GRACE_MS;
/** A refusal counts as a problem for ten seconds. */
const PROBLEM_MS = 10_000 + PEER_MS;
/** An idle node tests its disk every two seconds, and then needs five syncs or three seconds for a verdict, which lasts three more. */
const DISK_MS = 8000;
/** Longer than a stalled fetch and its repetition. */
const REPAIR_MS = 20_000;
const LEADER_TIMEOUTS = 15;
const SLOW_SYNC_US = 200_000;
const CLOCK_OFF_MS = 10_000;
const CLOCK_MS = 8000;

/** Null: the world's state does not decide it. */
type Truth = boolean | null;

interface Row {
  readonly fault: string;
  readonly isSo: Truth;
  readonly withinMs: number;
  /** For each field, reason or metric that must name it, whether it does. */
  readonly namedBy: Readonly<Record<string, boolean>>;
}

interface Lie {
  readonly key: string;
  readonly row: Row;
  readonly message: string;
}

/** For `Harness.once`. */
export const reportsOf = ({ state }: Harness): Reports => new Reports(state);

export class Reports {
  readonly #state: RunState;
  /** The true wall time at the start of the simulation. */
  readonly #epochMs: number;
  #sinceUs = new Map<string, number>();
  #faults = 0;

  constructor(state: RunState) {
    this.#state = state;
    this.#epochMs = state.world.machine(1).clock.wallMs() - state.nowUs / 1000;
    repeat(state.world, LOOK_MS, () => this.#look());
  }

  /** A fault that a node names although it is not there, or null. */
  stale(): string | null {
    return this.#lies().find(({ row }) => !row.isSo)?.message ?? null;
  }

  #look(): void {
    const { world, nowUs } = this.#state;
    const faults = this.#state.faults + world.injected + world.crashes;
    const known = faults === this.#faults ? this.#sinceUs : null;
    [this.#faults, this.#sinceUs] = [faults, new Map()];
    if (known === null) return;
    for (const { key, row, message } of this.#lies()) {
      const sinceUs = known.get(key) ?? nowUs;
      this.#sinceUs.set(key, sinceUs);
      if (nowUs - sinceUs > 1000 * row.withinMs)
        world.fail('reports', `for ${(nowUs - sinceUs) / 1000} ms, ${message}`);
    }
  }

  #lies(): Lie[] {
    const { world, hasSteadyClocks } = this.#state;
    const members = hasSteadyClocks ? world.inService() : [];
    const isWhole = members.every(
      (one) => hasSoundDisk(world, one) && members.every((other) => isReached(world, one, other)),
    );
    return members.flatMap((machine) => {
      const { id, node, process } = machine;
      if (node?.isStopped !== false || process.paused) return [];
      const shown = shownBy(node);
      const view = { world, machine, node, isWhole, shown };
      return [...peerRows(view), ...diskRows(view), this.#clockRow(view)].flatMap((row) =>
        Object.keys(row.namedBy)
          .filter((source) => row.namedBy[source] === !row.isSo && row.isSo !== null)
          .map((source) => ({
            key: `${id} ${row.fault} ${source} ${row.isSo}`,
            row,
            message: `${source} of node ${id} ${row.isSo ? 'does not name' : 'wrongly names'} ${row.fault}; it is ready: ${shown.info.ready}; ${shown.info.problem_1 ?? 'it has no problem'}`,
          })),
      );
    });
  }

  /** The cluster's time follows a majority of the clocks. */
  #clockRow({ world, machine, isWhole, shown: { info, metric } }: View): Row {
    const offMs = ({ clock }: Machine): number =>
      Math.abs(clock.wallMs() - this.#epochMs - this.#state.nowUs / 1000);
    const isRight = (one: Machine): boolean => offMs(one) < 1;
    const isOutvoted =
      isWhole && world.members.isMajority((id) => isRunning(world.machine(id)) && isRight(world.machine(id)));
    return {
      fault: 'a wrong clock',
      isSo: isOutvoted ? truthOf(offMs(machine) > 2 * CLOCK_OFF_MS, isRight(machine)) : null,
      withinMs: CLOCK_MS,
      namedBy: {
        clock_ahead_ms: Math.abs(Number(info.clock_ahead_ms)) > CLOCK_OFF_MS,
        clock_ahead_seconds: 1000 * Math.abs(metric('clock_ahead_seconds')) > CLOCK_OFF_MS,
      },
    };
  }
}

interface View {
  readonly world: World;
  readonly machine: Machine;
  readonly node: Node;
  /** All members that will ever run do so, reach each other, and have sound disks. */
  readonly isWhole: boolean;
  readonly shown: Shown;
}

function peerRows({ world, machine, node, isWhole, shown: { info, metric, reason, text } }: View): Row[] {
  const { configuration } = node.replica.raft;
  const peers = configuration.members.flatMap(({ id }) =>
    id !== machine.id && world.members.isMember(id) ? world.machine(id) : [],
  );
  const isAway = (peer: Machine): boolean => !hears(world, machine, peer) || !hears(world, peer, machine);
  const mayLead = (one: Machine): boolean =>
    hears(world, machine, one) &&
    (!world.members.isSettled ||
      isQuorum(world.members.committed, (id) => hears(world, one, world.machine(id))));
  // A leader waits for slow disks, and a node with one keeps its leader.
  const isLeaderless = !world.machines.some((one) => mayLead(one) || one.disk.condition.sickness !== null);
  const isComplete =
    isWhole && world.machines.every(({ id, process }) => process.alive === world.members.isMember(id));
  const lacksVoter = [...node.groups.values()].some(
    (hosted) =>
      hosted.replica !== node.replica &&
      hosted.replica.isLeader &&
      peers.some(
        ({ id, process }) => !process.alive && hosted.replica.raft.configuration.voters.includes(id),
      ),
  );
  return [
    ...peers.map((peer) => ({
      fault: `node ${peer.id} as unreachable`,
      isSo: truthOf(isAway(peer), isRunning(peer)),
      withinMs: PEER_MS,
      namedBy: {
        unreachable: `${info.unreachable}`.split(' ').includes(`${peer.id}`),
        peer_up: metric('peer_up', peer.id) === 0,
      },
    })),
    {
      fault: 'a problem',
      isSo: truthOf(peers.some(isAway), isComplete),
      withinMs: isComplete ? PROBLEM_MS : PEER_MS,
      namedBy: { problems: info.problems !== 0 },
    },
    {
      fault: 'the lack of a leader',
      isSo: truthOf(isLeaderless, isWhole),
      withinMs: LEADER_TIMEOUTS * world.options.timing.electionTimeoutMs + (isLeaderless ? 0 : PEER_MS),
      namedBy: {
        ...reason('no leader'),
        leader: info.leader === 'none',
        has_leader: metric('has_leader') === 0,
      },
    },
    {
      fault: 'a shard that lacks a voter or a leader',
      isSo: truthOf(
        lacksVoter,
        isComplete && peers.length + 1 >= node.internals.shards.settings.current.replicas,
      ),
      withinMs: lacksVoter ? PEER_MS : REPAIR_MS,
      namedBy: {
        '/readyz': text.includes('shards'),
        shards_degraded: [info.shards_degraded, info.shards_without_leader].some(
          (one = 'none') => one !== 'none',
        ),
      },
    },
    {
      fault: 'a reason to send clients elsewhere',
      isSo: truthOf(false, isWhole),
      withinMs: REPAIR_MS,
      namedBy: { '/readyz': !text.startsWith('ok'), ready: info.ready !== 'yes' },
    },
  ];
}

function diskRows({ world, machine, isWhole, shown: { info, metric, reason, text } }: View): Row[] {
  const { isLimited, shortage, sickness, slowness } = machine.disk.condition;
  const hasSpace = !isLimited && shortage === null;
  // A node without space may be unable to test its disk.
  const delayUs = hasSpace && sickness?.of === 'any' ? sickness.delayUs : 0;
  const isOutrun = world.members.isMajority(
    (id) => hasSoundDisk(world, world.machine(id)) && isReached(world, machine, world.machine(id)),
  );
  const isFast = sickness === null && slowness === 1;
  const [slow, hung] = [reason('disk slow'), reason('disk hung')];
  return [
    {
      fault: 'a full disk',
      isSo: truthOf(isLimited && machine.disk.space().freeBytes < Number(info.disk_reserve_bytes), hasSpace),
      withinMs: DISK_MS,
      namedBy: {
        '/readyz': text.includes('disk full'),
        out_of_space: info.out_of_space !== 'no',
        disk_reserve_reached: metric('disk_reserve_reached') === 1,
      },
    },
    {
      fault: 'a hung disk',
      isSo: truthOf(delayUs === Number.POSITIVE_INFINITY, isFast),
      withinMs: DISK_MS,
      namedBy: { ...hung, disk: info.disk === 'hung' },
    },
    {
      fault: 'a slow disk',
      isSo: truthOf(delayUs >= SLOW_SYNC_US && Number.isFinite(delayUs) && isOutrun, isFast),
      withinMs: DISK_MS,
      namedBy: { ...slow, disk: info.disk === 'slow' },
    },
    {
      fault: 'damage that awaits its repair',
      isSo: truthOf(false, isWhole),
      withinMs: REPAIR_MS,
      namedBy: {
        damaged_tables: info.damaged_tables !== 0 || metric('damaged_tables') !== 0,
        damaged_entries: info.damaged_entries !== 0 || metric('damaged_entries') !== 0,
        mending: info.mending !== 'idle',
        odd_one_out: info.odd_one_out !== 'none',
      },
    },
  ];
}

function truthOf(isThere: boolean, isAbsent: boolean): Truth {
  return isThere || (isAbsent ? false : null);
}

function isRunning({ node, process }: Machine): boolean {
  return node?.isStopped === false && !process.paused;
}

function hears({ network }: World, one: Machine, other: Machine): boolean {
  return other.process.alive && !other.process.paused && network.isBlocked(other.host, one.host) === 'free';
}

/** Both run, and hear each other. */
export function isReached(world: World, one: Machine, other: Machine): boolean {
  return isRunning(one) && isRunning(other) && hears(world, one, other) && hears(world, other, one);
}

/** It may have damage that the others can repair. */
export function hasSoundDisk({ atlas }: World, { id, disk }: Machine): boolean {
  const { isLimited, shortage, sickness, slowness } = disk.condition;
  const isHealthy = !isLimited && shortage === null && sickness === null && slowness === 1;
  return isHealthy && (!atlas.isDamaged(id) || atlas.isRepairable(id));
}

interface Shown {
  readonly info: Readonly<Record<string, string | number | undefined>>;
  /** The answer of `/readyz`. */
  readonly text: string;
  /** @param label The value of the series' only label. */
  readonly metric: (name: string, label?: string | number) => number;
  /** Whether each place that lists the reasons of `/readyz` has this one. */
  readonly reason: (reason: string) => Row['namedBy'];
}

interface Family {
  readonly name: string;
  readonly values: readonly { readonly labels: object; readonly value: number }[];
}

function shownBy(node: Node): Shown {
  const [families, totals] = [new Families(''), new GroupTotals()];
  totals.read(hostedGroups(node.internals.shards));
  for (const add of [consensus, health])
    add(families, node, totals, { version: '', events: new Map(), pageCache: null });
  const [info, { text }] = [node.status(), node.readiness()];
  const metric: Shown['metric'] = (name, label) =>
    (families.all as Family[])
      .find((family) => family.name === name)
      ?.values.find(({ labels }) => Object.values(labels)[0] === label)?.value ?? Number.NaN;
  const reason: Shown['reason'] = (name) => ({
    '/readyz': text.split('\n').includes(name),
    ready: `${info.ready}`.includes(name),
    not_ready: metric('not_ready', name) === 1,
  });
  return { info, text, metric, reason };
}
