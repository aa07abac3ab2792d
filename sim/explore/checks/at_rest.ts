/** A healed cluster whose clients have left holds nothing for them, and reports no problem. Without a fault it never warns of one. */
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
/** What clients cause by their own commands. */
const CAUSED_BY_CLIENTS = /^(access-denied|http-refused|login-|vector-value-skipped)/;

export function watchWarnings(state: RunState): void {
  const { hooks } = state.world.lifecycle;
  hooks.onWarning = ({ id }, event, fields) => {
    if (!state.isDisturbed && !CAUSED_BY_CLIENTS.test(event))
      state.world.fail(
        'warning',
        `no fault explains that node ${id} logs ${event} ${JSON.stringify(fields)}`,
      );
  };
}

export function leftoverOf({ world, hasTrueClocks, pastFaults }: RunState): Failure | null {
  // A removed node that still runs is a problem.
  const isWhole =
    !pastFaults.has('member') && world.inService().length === world.members.committed.members.length;
  for (const { id, node } of world.inService()) {
    if (node === null) continue;
    const { blocked, pubsub, monitors } = node.internals.door;
    const status = node.status();
    const wrong =
      isWhole && hasTrueClocks ? Object.keys(HEALTHY).filter((name) => status[name] !== HEALTHY[name]) : [];
    const held = {
      'blocked clients': blocked.count,
      subscribers: pubsub.subscriptions.subscribers,
      monitors: Number(monitors.isOn),
    };
    // A node cannot know that a client has left over a broken connection.
    const left = pastFaults.has(CLIENT_LINK) ? [] : Object.entries(held).filter(([, count]) => count > 0);
    const all = [
      ...wrong.map((name) => `${name} ${status[name]} ${status.problem_1 ?? ''}`),
      ...left.map(([name, count]) => `${count} ${name}`),
    ];
    if (all.length > 0) return { check: 'leftover', message: `node ${id} has ${all.join(', ')}` };
  }
  return null;
}

/** A node that counts memory for vector indexes. */
export function vectorHolderOf({ world }: RunState): number | undefined {
  return world
    .inService()
    .find(({ node }) => node !== null && node.internals.door.node.vectorMemory.bytes !== 0)?.id;
}
