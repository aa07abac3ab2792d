/** A healed cluster whose clients have left holds nothing for them. Without a fault it never logs a warning. */

import { FELL_BEHIND } from '../../../../src/server/cluster/change_follower.ts';
import { BLOCKING } from '../../../../src/server/features/blocking/index.ts';
import { MONITOR } from '../../../../src/server/features/monitor/index.ts';
import { PUBSUB } from '../../../../src/server/features/pubsub/index.ts';
import { TRACKING } from '../../../../src/server/features/tracking/index.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import type { Endpoint } from '../../../env/network/endpoint.ts';
import { WORKER_FAILURE } from '../../world/audit/sim_workers.ts';
import type { Machine } from '../../world/machine.ts';
import { repeat } from '../../world/profiles/profile.ts';
import type { Failure } from '../../world/result.ts';
import type { Harness } from '../run/harness.ts';
import { CLIENT_LINK, RECOVERY_MS, type RunState } from '../run/state.ts';

const LOOK_MS = 10;
/** A timer that waits longer is for upkeep, such as a disk's probe. */
const POLL_MS_MAX = 1000;
const SCOPES = ['channel', 'pattern', 'shard'] as const;
/** What clients cause by their own commands. */
const CAUSED_BY_CLIENTS = /^(access-denied|http-refused|login-|vector-value-skipped)/;

export function watchWarnings(state: RunState): void {
  const { hooks } = state.world.lifecycle;
  hooks.onWarning = ({ id }, event, fields) => {
    // A replica that has just arrived lacks the changes before its raft snapshot.
    if (state.isRearranged && event === 'subscribers-closed' && fields.why === FELL_BEHIND)
      state.onFault(CLIENT_LINK, [], 'reset');
    if (!state.isDisturbed && !CAUSED_BY_CLIENTS.test(event) && fields.why !== WORKER_FAILURE)
      state.world.fail(
        'warning',
        `no fault explains that node ${id} logs ${event} ${JSON.stringify(fields)}`,
      );
  };
}

/** Once the clients have left, the nodes and the proxy must give back all that they held for them. */
export class Leftovers {
  readonly #harness: Harness;
  /** The code of the timers that the nodes had before the clients came. */
  readonly #ownTimers = new Set<string>();

  /** @param start Starts the cluster. */
  constructor(harness: Harness, start: () => void) {
    const { world } = harness.state;
    const look = (): void => {
      for (const machine of world.machines) for (const code of pollsOf(machine)) this.#ownTimers.add(code);
    };
    const stopLooking = repeat(world, LOOK_MS, look);
    this.#harness = harness;
    start();
    stopLooking();
    look();
  }

  /** Call it while the proxy still runs, since its end would hide what it has left at the nodes. */
  awaitTables(): void {
    const { state, obstacles } = this.#harness;
    // A node keeps a long answer until it lapses, if the message that names or closes it was lost between nodes.
    // That takes minutes, which would cost more than twenty runs.
    const mayLapse = obstacles.mayHaveLostMessages || state.world.crashes > 0;
    this.#await(RECOVERY_MS, ({ node }) => countsOf(node && heldBy(node, mayLapse ? answersOf(node) : 0)));
  }

  /**
   * A table of waiters or streams has a timer that sweeps it, so a new feature joins this check by itself. It compares like with
   * like: other settings, users, members, shards or clocks need timers of their own.
   */
  awaitTimers(): void {
    const { isRearranged, isReconfigured, hasTrueClocks, pastFaults, world, setup } = this.#harness.state;
    const hasSameNodes = !pastFaults.has('member') && world.inService().length === setup.nodes;
    if (isRearranged || isReconfigured || !hasTrueClocks || !hasSameNodes) return;
    if (world.machines.some(({ node }) => answersOf(node) > 0)) return;
    this.#await(RECOVERY_MS, (machine) =>
      pollsOf(machine).flatMap((code) =>
        this.#ownTimers.has(code) ? [] : `the timer ${code.replaceAll(/\s+/g, ' ')}`,
      ),
    );
  }

  #await(limitMs: number, leftAt: (machine: Machine) => readonly string[]): void {
    const { state, proxy } = this.#harness;
    const { world } = state;
    state.settle(limitMs, () => {
      // TCP's keep-alive ends the connections whose clients have left without a word.
      for (const { process } of [...world.machines, ...(proxy ? [proxy] : [])])
        world.network.probeFrom(process);
      return world
        .inService()
        .reduce<Failure | null>(
          (found, machine) => found ?? failureOf(`node ${machine.id}`, leftAt(machine)),
          failureOf('the proxy', countsOf(proxy?.held ?? null)),
        );
    });
  }
}

function answersOf(node: Node | null): number {
  return node?.internals.pieces.answers.size ?? 0;
}

/** @param lapsing So many long answers, each with a snapshot, are left out. */
function heldBy(node: Node, lapsing: number): Record<string, number> {
  const { features } = node.internals;
  const { memory, sessions: clients } = node.internals.clients;
  const { pubsub } = features.stateOf(PUBSUB);
  const groups = [...node.groups.values()];
  return {
    'blocked clients': features.stateOf(BLOCKING).blocked.count,
    subscribers: pubsub.subscriptions.subscribers,
    monitors: Number(features.stateOf(MONITOR).monitors.isOn),
    trackers: features.stateOf(TRACKING).tracking.clients,
    channels: SCOPES.reduce((sum, scope) => sum + pubsub.subscriptions.sizeOf(scope), 0),
    'bytes of waiting messages': pubsub.delivery.waitingBytes,
    snapshots: Math.max(
      0,
      groups.reduce((sum, { store }) => sum + store.statistics().snapshots, -lapsing),
    ),
    'open answers': answersOf(node) - lapsing,
    'clients without a connection': [...clients.keys()].filter(
      ({ connection }) => (connection as Endpoint).isClosed,
    ).length,
    'bytes of no client': [...clients.values()].reduce(
      (rest, { countedBytes }) => rest - countedBytes,
      memory.bytes,
    ),
    'groups with unanswered requests': groups.filter(
      ({ replica, router }) => !replica.isIdle || !router.isIdle,
    ).length,
  };
}

function pollsOf({ process }: Machine): string[] {
  return [...process.holdings.timerTasks.values()].flatMap(({ task, delayMs }) =>
    delayMs <= POLL_MS_MAX ? String(task) : [],
  );
}

function countsOf(held: Record<string, number> | null): string[] {
  return Object.entries(held ?? {}).flatMap(([name, count]) => (count === 0 ? [] : `${count} ${name}`));
}

function failureOf(holder: string, left: readonly string[]): Failure | null {
  return left.length === 0 ? null : { check: 'leftover', message: `${holder} has ${left.join(', ')}` };
}

/** A node that counts memory for vector indexes. */
export function vectorHolderOf({ world }: RunState): number | undefined {
  return world.inService().find(({ node }) => node !== null && node.internals.vectorMemory.bytes !== 0)?.id;
}
