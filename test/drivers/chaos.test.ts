/** All drivers share one sharded cluster, while its nodes are killed, paused and replaced. */

import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { Operator } from '../../bench/shards/operator.ts';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from '../process/cluster.ts';
import { freePorts } from '../process/ports.ts';
import { Agent, selectedAgents } from './support/agent.ts';
import { hostsOf } from './support/stage.ts';
import { CLIENT, Workload } from './support/workload.ts';
import type { Program } from './toolchain.ts';

const SHARDS = 4;
/** Only catches hangs, so it leaves room for a busy machine. */
const HEAL_MS = 120_000;

const programs = await selectedAgents();

describe.skipIf(programs.length === 0)('the drivers together', () => {
  let cluster: ProcessCluster;
  let operator: Operator;

  beforeAll(async () => {
    cluster = await ProcessCluster.start();
    await cluster.leader();
    operator = await Operator.of(cluster);
    await operator.operate(`SHARD SPLIT INTO ${SHARDS}`);
  });
  afterAll(() => cluster?.stop());

  async function connect([name, program]: [string, Program]): Promise<Agent> {
    const agent = new Agent(name, program);
    onTestFinished(() => agent.kill());
    await agent.call({ client: CLIENT.client, op: 'connect', url: `envelopedb://${hostsOf(cluster.ports)}` });
    return agent;
  }

  /** Waits until the node answers, and every shard has a leader and all its voters. */
  async function healed(port: number): Promise<void> {
    await eventually('a healed cluster', HEAL_MS, async () => {
      if ((await cluster.info(port)) === null) return null;
      const shards = await operator.shards().catch(() => []);
      return shards.filter(({ state }) => state === 'active' || state === 'idle').length === SHARDS || null;
    });
  }

  it('refuse the fenced write of a holder that was paused past its time to live', async () => {
    const rivals = await Promise.all(programs.map(connect));
    const holders = await Promise.all(programs.map(connect));
    await Promise.all(
      holders.map(async (holder, at) => {
        const rival = rivals[(at + 1) % rivals.length];
        const [lock, key] = [
          { ...CLIENT, lock: 'l', name: `lock of ${holder.name}` },
          `data of ${holder.name}`,
        ];
        const write = (value: string) => ({
          ...CLIENT,
          op: 'transaction',
          lock: 'l',
          steps: [{ op: 'put', key, value }],
        });

        const token = await holder.call<number>({ ...lock, op: 'lock', ttlMs: 1500 });
        await holder.freeze();
        const lateWrite = holder.send(write('late'));
        expect(await rival.call({ ...lock, op: 'lock', ttlMs: 600_000 })).toBeGreaterThan(token);
        await rival.call(write('in time'));
        holder.thaw();

        expect((await lateWrite).error, holder.name).toMatchObject({
          code: 'LOCK_LOST',
          mayHaveApplied: false,
        });
        await holder.call({ ...CLIENT, op: 'awaitLost', lock: 'l' });
        await holder.call({ ...CLIENT, op: 'unlock', lock: 'l' });
        await rival.call(write('still held'));
        expect(await holder.call({ ...CLIENT, op: 'get', key })).toBe('still held');
      }),
    );
  });

  it('count exactly, miss no change and share a lock, while nodes are killed and paused, and in the long run replaced', async () => {
    onTestFailed(() => console.error(cluster.log.replace(/^.* leader-(known|lost) .*\n/gm, '')));
    const workload = new Workload(await Promise.all(programs.map(connect)));
    await workload.start();
    await workload.progress('at the start');

    const [{ port: leading }] = await operator.shards();
    for (const port of IS_LONG ? cluster.ports : [leading]) {
      await cluster.end(port, 'SIGKILL');
      await workload.progress('without a node');
      cluster.start(port);
      await healed(port);
      await workload.progress('after a restart');
    }

    const [{ port: paused }] = await operator.shards();
    cluster.freeze(paused);
    await workload.progress('while a leader is paused');
    cluster.thaw(paused);
    await healed(paused);
    await workload.progress('after the pause');

    if (IS_LONG) {
      const [via, , old] = cluster.ports;
      const [joined] = await freePorts(1);
      cluster.join(joined, via);
      await eventually(
        'a new voter',
        HEAL_MS,
        async () => (await cluster.info(via))?.get('voters') === '1 2 3 4' || null,
      );
      expect(await cluster.member(via, 'drain', '3')).toContain('node 3 has no replicas');
      expect(await cluster.member(via, 'remove', '3')).toContain('node 3 has left the group');
      await workload.progress('while a removed node still runs');
      await cluster.end(old, 'SIGKILL');
      await workload.progress('after the replacement');
    }

    await workload.stop();
    await workload.check();
  });
});
