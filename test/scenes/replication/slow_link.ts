/**
 * Sends large values over a link so slow that each takes longer than the election and ping timeouts. They are written,
 * forwarded, read, and fetched by a lagging node from the log or a snapshot. No term or connection may be lost, and nothing
 * may take much longer than the bandwidth requires.
 */

import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Request } from '../../../src/kv/requests/request.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import type { SnapshotLimits } from '../../../src/replica/transfer/snapshots.ts';
import { FIRST_GROUP } from '../../../src/server/options/node_options.ts';
import { clusterScene, productionTimes } from '../rigs/scene.ts';

/** 5 Mbit/s. The 2 MB test value then takes as long as 40 MB would at 100 Mbit/s, but is cheaper to simulate. */
const BYTES_PER_MS = 625;
const VALUE_BYTES = 2100 * 1024;
/** The bytes that one connection may queue on the link, ahead of other connections. */
const WINDOW_BYTES = 16 * 1024;
const SLACK_MS = 2000;

export const SCENES = [
  clusterScene('large values on a slow link cost no term or connection', (run) => sendOverSlowLink(run, {}), {
    changes: productionTimes,
    marks: ['a message takes the express link'],
  }),
  clusterScene(
    'a raft snapshot on a slow link costs no term or connection',
    (run) => sendOverSlowLink(run, { logTailEntries: 0, logBytesMax: 1 }),
    { changes: productionTimes, marks: ['a follower is offered a snapshot'] },
  ),
];

function sendOverSlowLink(run: ClusterRun, snapshots: Partial<SnapshotLimits>): void {
  const { world, hooks } = run;
  world.network.setFaults({ bytesPerMs: BYTES_PER_MS, windowBytes: WINDOW_BYTES, crashResetPermille: 1000 });
  hooks.options = ({ id }) => ({ identity: id, timeouts: { noLeaderMs: 1700, answerMs: 60_000 }, snapshots });
  const leader = run.start();
  run.advance(SLACK_MS);
  const [follower, absent] = run.machines.filter((machine) => machine !== leader);
  run.crash(absent);
  const { onLog } = hooks;
  hooks.onLog = (_machine, event, fields) => {
    if (event === 'peer-link-down' && fields.peer !== absent.id)
      world.fail('slow-link', `a slow link is taken for broken: ${JSON.stringify(fields)}`);
  };
  const term = leader.node?.replica.raft.term;
  /** Waits for `isDone`, at most as long as the link needs to transfer `values` test values. */
  const expectWithin = (values: number, what: string, isDone: () => boolean): void => {
    run.waitFor(what, isDone, Math.round((values * VALUE_BYTES) / BYTES_PER_MS + SLACK_MS));
    if (run.leader?.node?.replica.raft.term !== term) throw new Error(`${what} cost the leader its term`);
  };
  const results: Result[] = [];
  const send = ({ node, process }: Machine, request: Request): void =>
    process.run(() =>
      node?.groups.get(FIRST_GROUP)?.router.route([request], ([result]) => results.push(result), 'leader'),
    );

  const value = new Uint8Array(VALUE_BYTES).fill(7);
  // The second value travels to the leader while the first is replicated from it.
  send(leader, { type: 'set', bucket: 'b', key: utf8('a'), value });
  send(follower, { type: 'set', bucket: 'b', key: utf8('b'), value });
  expectWithin(2, 'two writes', () => results.length === 2);
  send(follower, { type: 'get', bucket: 'b', key: utf8('a') });
  expectWithin(1, 'a read', () => results.length === 3);
  const wrong = results.find(({ type }) => type === 'error');
  if (wrong !== undefined) throw new Error(`a request is answered ${JSON.stringify(wrong)}`);
  run.boot(absent);
  const index = leader.node?.replica.appliedIndex ?? 0;
  // Allow four transfers: each of the two values may be sent twice, in a snapshot or from the log.
  expectWithin(4, 'catching up', () => (absent.node?.replica.appliedIndex ?? 0) >= index);
  // Stop treating closed links as failures, because the shutdown closes them.
  hooks.onLog = onLog;
}
