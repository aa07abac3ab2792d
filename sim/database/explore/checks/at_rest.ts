/** A healed cluster whose clients have left holds nothing for them, and reports no problem. Without a fault it never warns of one. */

import { ANSWER_LAPSE_MS } from '../../../../src/replica/open_answers.ts';
import { FELL_BEHIND } from '../../../../src/server/cluster/change_follower.ts';
import { BLOCKING } from '../../../../src/server/features/blocking/index.ts';
import { MONITOR } from '../../../../src/server/features/monitor/index.ts';
import { PUBSUB } from '../../../../src/server/features/pubsub/index.ts';
import { TRACKING } from '../../../../src/server/features/tracking/index.ts';
import type { Endpoint } from '../../../env/network/endpoint.ts';
import { WORKER_FAILURE } from '../../world/audit/sim_workers.ts';
import type { Failure } from '../../world/result.ts';
import { CLIENT_LINK, type RunState } from '../run/state.ts';

const HEALTHY: Readonly<Record<string, string | number>> = {
  ready: 'yes',
  problems: 0,
  out_of_space: 'no',
  disk: 'ok',
  mending: 'idle',
  odd_one_out: 'none',
  damaged_entries: 0,
};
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

/** A node keeps a long answer until it lapses, if the message that names or closes it was lost between nodes. */
export function awaitLostAnswers(state: RunState): void {
  if ([...state.pastFaults].every((fault) => fault === CLIENT_LINK)) return;
  state.runUntil(ANSWER_LAPSE_MS, () =>
    state.world.inService().every(({ node }) => !node?.internals.pieces.answers.size),
  );
}

export function leftoverOf({ world, hasTrueClocks, pastFaults }: RunState): Failure | null {
  // A removed node that still runs is a problem.
  const isWhole =
    !pastFaults.has('member') && world.inService().length === world.members.committed.members.length;
  for (const { id, node } of world.inService()) {
    if (node === null) continue;
    const { features, pieces } = node.internals;
    const { memory, sessions: clients } = node.internals.clients;
    const { pubsub } = features.stateOf(PUBSUB);
    const groups = [...node.groups.values()];
    const status = node.status();
    const wrong =
      isWhole && hasTrueClocks ? Object.keys(HEALTHY).filter((name) => status[name] !== HEALTHY[name]) : [];
    const held = {
      'blocked clients': features.stateOf(BLOCKING).blocked.count,
      subscribers: pubsub.subscriptions.subscribers,
      monitors: Number(features.stateOf(MONITOR).monitors.isOn),
      trackers: features.stateOf(TRACKING).tracking.clients,
      channels: SCOPES.reduce((sum, scope) => sum + pubsub.subscriptions.sizeOf(scope), 0),
      'bytes of waiting messages': pubsub.delivery.waitingBytes,
      snapshots: groups.reduce((sum, { store }) => sum + store.statistics().snapshots, 0),
      'open answers': pieces.answers.size,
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
    // A node cannot know that a client has left over a broken connection.
    const mayNotKnow =
      pastFaults.has(CLIENT_LINK) &&
      [...clients.keys()].some(({ connection }) => isHalfOpen(connection as Endpoint));
    const left = mayNotKnow ? [] : Object.entries(held).filter(([, count]) => count !== 0);
    const all = [
      ...wrong.map((name) => `${name} ${status[name]} ${status.problem_1 ?? ''}`),
      ...left.map(([name, count]) => `${count} ${name}`),
    ];
    if (all.length > 0) return { check: 'leftover', message: `node ${id} has ${all.join(', ')}` };
  }
  return null;
}

function isHalfOpen({ isClosed, peer }: Endpoint): boolean {
  return !isClosed && peer?.isClosed !== false;
}

/** A node that counts memory for vector indexes. */
export function vectorHolderOf({ world }: RunState): number | undefined {
  return world.inService().find(({ node }) => node !== null && node.internals.vectorMemory.bytes !== 0)?.id;
}
