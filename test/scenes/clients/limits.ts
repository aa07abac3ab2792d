/**
 * Runs three nodes with slow disks and low limits on connections, pending writes, and key, value and line length. Too many
 * clients send pipelines, some with oversized writes.
 *
 * Errors must match docs/commands.md and docs/troubleshooting.md. Acknowledged writes must exist and refused ones must not.
 * Once the load ends, nothing is refused.
 */

import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { LineClient } from '../../../sim/database/world/clients/line_client.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { clusterScene } from '../rigs/scene.ts';

const PRESSURE_MS = 600;
/** Within this time, pending writes finish and the nodes drop closed connections. */
const RELIEF_MS = 2000;
const STEP_MS = 20;
const PIPELINE_MAX = 12;
/** Peer connections count towards this limit. */
const CONNECTIONS_MAX = 6;
const CLIENTS = 18;
const LIMITS = { keyBytes: 20, valueBytes: 200, lineBytes: 300 };

interface SentWrite {
  readonly key: string;
  readonly value: string;
  readonly isTooLong: boolean;
}

export const SCENES = [
  clusterScene('too many clients and writes get the documented errors, and lose nothing', exceedLimits, {
    seeds: 2,
  }),
];

function exceedLimits(run: ClusterRun): void {
  const { random, machines } = run;
  const flow = { uncommittedBytesMax: random.pick([1, 300, 2000]) };
  run.hooks.options = () => ({ limits: LIMITS, connectionsMax: CONNECTIONS_MAX, flow });
  for (const { disk } of machines) disk.setSlowness(random.pick([1, 10, 30]));
  run.start();
  const sent = new Map<LineClient, SentWrite[]>();
  for (let id = 0; id < CLIENTS; id++) sent.set(run.connect(machines[id % machines.length]), []);
  let keys = 0;
  for (const endMs = run.nowMs + PRESSURE_MS; run.nowMs < endMs; run.advance(STEP_MS)) {
    // New clients keep arriving to replace the refused ones.
    if (random.chance(700)) sent.set(run.connect(random.pick(machines)), []);
    for (const [client, writes] of sent) {
      if (client.isClosed || client.answers.length !== writes.length) continue;
      const more = Array.from({ length: random.between(1, PIPELINE_MAX) }, () => drawWrite(random, ++keys));
      writes.push(...more);
      for (const { key, value } of more) client.send(`SET ${key} ${value}\r\n`);
    }
  }
  for (const client of sent.keys()) client.leave();
  for (const { disk } of machines) disk.setSlowness(1);
  run.advance(RELIEF_MS);

  const callers = machines.map((machine) => run.call(machine));
  for (const caller of callers) caller.expect(['SET', 'relief', 'yes'], 'OK');
  for (const [{ answers }, writes] of sent) {
    for (const [at, write] of writes.slice(0, answers.length).entries()) {
      const outcome = outcomeOf(answers[at], write.isTooLong);
      if (outcome !== 'unknown' && write.key.length <= LIMITS.keyBytes)
        random.pick(callers).expect(['GET', write.key], outcome === 'written' ? write.value : null);
    }
  }
}

/** Draws a write of a new key. It may exceed one length limit. */
function drawWrite(random: SimRandom, number: number): SentWrite {
  const key = `k${number}`;
  if (random.chance(900))
    return { key, value: key.padEnd(random.between(1, LIMITS.valueBytes), '.'), isTooLong: false };
  return random.pick([
    { key: key.padEnd(LIMITS.keyBytes + 1, '.'), value: key, isTooLong: true },
    { key, value: key.padEnd(LIMITS.valueBytes + 1, '.'), isTooLong: true },
    { key, value: key.padEnd(LIMITS.lineBytes, '.'), isTooLong: true },
  ]);
}

/** @throws Error if the reply is not a documented one. */
function outcomeOf(reply: ClientReply, isTooLong: boolean): 'written' | 'refused' | 'unknown' {
  if (reply.type === 'simple' && reply.text === 'OK' && !isTooLong) return 'written';
  const text = reply.type === 'error' ? reply.text : '';
  if (text.startsWith('ERR unknown outcome: ')) return 'unknown';
  const refusal = isTooLong
    ? /^ERR (key|value|line) is \d+ bytes, the limit is \d+ \(max \1 bytes\)$/
    : /^(OOM overloaded: |(ERR|CLUSTERDOWN) no leader$)/;
  if (refusal.test(text) || text.startsWith('ERR max number of clients reached')) return 'refused';
  throw new Error(`a write ${isTooLong ? 'that is too long ' : ''}was answered ${JSON.stringify(reply)}`);
}
