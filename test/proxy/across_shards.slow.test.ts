/** One node of five fails while clients of the proxy contend for keys across shards. None gets an error, or waits for long. */

import { expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { IS_LONG } from '../long.ts';
import { ProxyRig } from './rig.ts';

const ACCOUNTS = Array.from({ length: 12 }, (_none, at) => `account:${at}`);
const MOVE = "redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[3])";
/** The lowest ids coordinate, so their loss matters most. */
const FAILING_NODES = IS_LONG ? 5 : 1;
const STEP_MS = 10;
const WAIT_MS_MAX = 1500;
/** An election timeout, and the steps by which two followers keep apart. */
const ELECTED_MS = 520;

/** Each kind's commands, and the right last reply of its call number `count`. */
const KINDS = {
  multi: (a: string, b: string, count: number) => [
    ['MULTI', `DECR ${a}`, `INCR ${b}`, 'INCR multi', 'EXEC'],
    [expect.anything(), expect.anything(), count],
  ],
  script: (a: string, b: string, count: number) => [[['EVAL', MOVE, '3', a, b, 'script']], count],
  undeclared: (a: string, b: string, count: number) => [
    [['EVAL', MOVE.replaceAll('KEYS', 'ARGV'), '0', a, b, 'undeclared']],
    count,
  ],
  single: (a: string) => [[`INCRBY ${a} 0`], expect.any(Number)],
  audit: () => [
    [['MGET', ...ACCOUNTS]],
    expect.toSatisfy((all: string[]) => all.reduce((sum, one) => sum + Number(one), 0) === 0),
  ],
};

it.each(['frozen', 'killed'])('a %s node stalls nobody', (fault) => {
  const rig = new ProxyRig(1, {}, 5);
  rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 6');
  const random = new SimRandom(fault);
  const callers = Object.entries(KINDS).map(([kind, draw]) => ({
    kind,
    draw,
    client: rig.application(),
    count: 0,
    left: 0,
    right: null as unknown,
    waitedMs: 0,
  }));
  const serve = (ms: number, what: string): void => {
    for (let left = ms; left > 0; left -= STEP_MS) {
      for (const caller of callers) {
        for (let reply = caller.client.poll(); reply !== undefined; reply = caller.client.poll())
          if (--caller.left === 0) expect(reply, `${caller.kind}, ${what}`).toEqual(caller.right);
        caller.waitedMs += STEP_MS;
        expect(caller.waitedMs, `${caller.kind}, ${what}`).toBeLessThan(WAIT_MS_MAX);
        if (caller.left > 0) continue;
        const [commands, right] = caller.draw(
          random.pick(ACCOUNTS),
          random.pick(ACCOUNTS),
          ++caller.count,
        ) as [string[], unknown];
        Object.assign(caller, { left: commands.length, right, waitedMs: 0 });
        caller.client.send(...commands);
      }
      rig.run(STEP_MS);
    }
  };
  for (const { id, process } of rig.machines.slice(0, FAILING_NODES)) {
    serve(400, 'no fault');
    if (fault === 'frozen') process.pause();
    else rig.kill(id);
    serve(WAIT_MS_MAX + 500, `node ${id}`);
    if (fault === 'frozen') process.resume();
    else rig.boot(id);
    rig.run(1500);
    rig.settle();
  }
});

it('a frozen node loses its shards as fast as a killed one, and is not handed others', () => {
  const rig = new ProxyRig(1, {}, 5);
  rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 6');
  const client = rig.application();
  for (const frozen of [...rig.machines, ...rig.machines]) {
    const shards = rig.machines.flatMap((one) =>
      one === frozen ? [] : (one.node?.internals.shards.map.all ?? []),
    );
    expect(shards).toHaveLength(24);
    // Sleeping shards wake by another rule.

    client.send('FLUSHDB');
    rig.run(100);
    frozen.process.pause();
    // A shard takes no writes during a transfer, and one to a live node takes a few milliseconds.
    let transferMs = 0;
    for (let ms = 0; ms < 1500; ms += STEP_MS) {
      rig.run(STEP_MS);
      if (shards.some(({ hosted }) => hosted?.replica.raft.isTransferring)) transferMs += STEP_MS;
      if (ms === ELECTED_MS) expect(shards.filter(({ leader }) => leader === frozen.id)).toHaveLength(0);
    }
    expect(transferMs, `node ${frozen.id}`).toBeLessThan(200);
    frozen.process.resume();
    rig.run(3000);
    rig.settle();
  }
});
