import { expect, it } from 'vitest';
import { keyIn } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

const SHARDS = 6;

/** Each has keys of its own, in shards that come from different splits. */
function callsOf(client: number) {
  const [a, b, c] = [0, 2, 5].map((step) => keyIn((client + step) % SHARDS, SHARDS, `c${client}:`));
  return [
    [['MSET', a, '1', b, '2', c, '3']],
    [['MULTI'], ['INCR', a], ['DECR', c], ['EXEC']],
    [['EVAL', "redis.call('incr', KEYS[1]) return redis.call('decr', KEYS[2])", '2', b, c]],
    [
      ['INCR', a],
      ['MGET', a, b, c],
    ],
  ];
}

it('answers every call while slow disks split into six shards and the leader is cut off', () => {
  const rig = new ProxyRig(1, {}, 4);
  const leader = `node${rig.leader()}`;
  const clients = Array.from({ length: 8 }, (_none, at) => ({
    connection: rig.application(),
    calls: callsOf(at),
    next: at,
    unanswered: 0,
    sentAtMs: 0,
  }));
  const errors: string[] = [];
  let [nowMs, waitMsMax] = [0, 0];
  const runLoad = (ms: number) => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 10) {
      for (const client of clients) {
        const { connection, calls } = client;
        for (let reply = connection.poll(); reply !== undefined; reply = connection.poll()) {
          client.unanswered--;
          if (String(reply).startsWith('-ERR')) errors.push(reply);
        }
        if (client.unanswered > 0) waitMsMax = Math.max(waitMsMax, nowMs - client.sentAtMs);
        else {
          const commands = calls[client.next++ % calls.length];
          connection.send(...commands);
          Object.assign(client, { unanswered: commands.length, sentAtMs: nowMs });
        }
      }
      rig.run(10);
    }
  };
  for (const { disk } of rig.machines) disk.setFaults({ syncUs: { min: 50_000, max: 100_000 } });
  const operator = rig.client(3);
  expect(operator.ask(`SHARD SPLIT INTO ${SHARDS}`)).toBe('OK');
  runLoad(500);
  for (const other of ['node1', 'node2', 'node3', 'node4', 'proxy']) {
    rig.network.block(leader, other);
    rig.network.block(other, leader);
  }
  runLoad(4000);
  rig.network.healAll();
  runLoad(22_000);
  expect(errors).toEqual([]);
  // An election and one split, of about 2 s. All four in a row would take over 10 s.
  expect(waitMsMax).toBeLessThan(6000);
  expect(operator.shards()).toHaveLength(SHARDS);
  rig.expectNoFailure();
});
