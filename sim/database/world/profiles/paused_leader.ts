/**
 * Pauses the leader while it holds forwarded reads and writes; one connection may break when it resumes. The other nodes
 * must reply within a few election timeouts, if only with "unknown outcome". The general world cannot check this bound,
 * because its other faults excuse delays.
 */
import { utf8 } from '../../../../src/codec/bytes.ts';
import type { Request } from '../../../../src/kv/requests/request.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import { PLAIN_TUNING } from '../options.ts';
import type { WorldState } from '../state.ts';
import { type Actor, type Profile, planFaults, quietWorld, repeat } from './profile.ts';

const TIMING = { heartbeatMs: 30, electionTimeoutMs: 150 };
const CLIENTS = 6;
const STEP_MS = 40;
/** The time for the nodes to connect and elect a leader. */
const START_MS = 1200;
/** Allows an election with a split vote or two, plus the time to notice that the old leader is gone. */
const ANSWER_MS = 6 * TIMING.electionTimeoutMs + 300;

export const PAUSED_LEADER: Profile = {
  name: 'paused-leader',
  stormMs: 5000,
  // The request timeouts in `PLAIN_TUNING` are far longer than `ANSWER_MS`, so they cannot be what ends a wait.
  options: (general, random) => ({
    ...quietWorld(general),
    nodes: random.pick([3, 3, 5]),
    timing: TIMING,
    tuning: { ...PLAIN_TUNING, segmentBytes: 1 << 14 },
    maybes: {},
    tinySizes: [],
  }),
  start(world) {
    planPause(world);
    return startClients(world);
  },
};

function planPause(world: WorldState): void {
  const random = world.random.fork('pause');
  const fromMs = START_MS + random.between(20, 500);
  const untilMs = fromMs + random.pick([random.between(100, 1000), random.between(1000, 2000)]);
  planFaults(world, fromMs, () => {
    const node = world.leader();
    if (node === null) {
      world.fail('liveness', 'there is no leader, although no fault was injected');
      return;
    }
    world.inject({ kind: 'pause', node });
    planFaults(world, untilMs, () => {
      const peer = random.pick(world.machines).id;
      if (peer !== node && random.chance(300)) world.inject({ kind: 'reset', node, peer });
      world.inject({ kind: 'resume', node });
    });
  });
}

function startClients(world: WorldState): Actor {
  /** When each client sent its pending request. */
  const sentAtMs = new Map<number, number>();
  let writes = 0;
  const step = (client: number, nowMs: number): void => {
    const { id, node, process } = world.machines[client % world.machines.length];
    const sinceMs = sentAtMs.get(client);
    if (sinceMs !== undefined) {
      // The paused node's own clients wait from the time it resumes.
      if (process.paused) sentAtMs.set(client, nowMs);
      else if (nowMs - sinceMs > ANSWER_MS)
        world.fail('reply time', `node ${id} has not replied within ${ANSWER_MS} ms`);
      return;
    }
    if (node === null || process.paused || nowMs < START_MS) return;
    const request: Request =
      client < CLIENTS / 2
        ? { type: 'append', bucket: 'paused', key: utf8(`k${client}`), value: utf8(`${++writes};`) }
        : { type: 'get', bucket: 'paused', key: utf8('k0') };
    sentAtMs.set(client, nowMs);
    process.run(() => node.groups.get(FIRST_GROUP)?.router.route([request], () => sentAtMs.delete(client)));
  };
  return {
    onCalm: repeat(world, STEP_MS, (nowMs) => {
      for (let client = 0; client < CLIENTS; client++) step(client, nowMs);
    }),
  };
}
