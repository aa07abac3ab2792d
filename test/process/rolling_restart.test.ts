/** Each node in turn is shut down cleanly and restarted. */

import { describe, expect, it } from 'vitest';
import { type Client, ClientError } from '../../src/client/client.ts';
import { lastRelease } from '../earlier.ts';
import { IS_LONG } from '../long.ts';
import { ProcessCluster } from './cluster.ts';
import { expectRollingUpgrade } from './rolling_upgrade.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const EARLIER = await lastRelease();

describe('a rolling restart', () => {
  it('loses no write that a suspended follower had yet to forward when the leader stopped', async () => {
    const running = stoppedAfterTest(await ProcessCluster.start());
    const leader = await running.leader();
    await running.allAnswer();
    const slow = running.ports.find((port) => port !== leader) ?? 0;
    const clients = [await running.connect(slow), await running.connect(slow)];
    // Make the follower forward requests over the connection that will close when the leader stops.
    for (const client of clients) await client.command('INCR', 'n');
    running.freeze(slow);
    const answers = clients.map((client) => [1, 2, 3].map(() => client.command('INCR', 'n')));
    expect(await running.end(leader, 'SIGTERM')).toBe(0);
    running.thaw(slow);
    const counted: number[] = [];
    for (const ofClient of answers) {
      const replies = await Promise.all(ofClient);
      expect(replies.filter(({ type }) => type !== 'integer')).toEqual([]);
      const values = replies.map((reply) => (reply.type === 'integer' ? reply.value : 0));
      // Each write was applied once, in the order in which this client sent it.
      expect(values).toEqual(values.toSorted((a, b) => a - b));
      counted.push(...values);
    }
    expect(counted.sort((a, b) => a - b)).toEqual([3, 4, 5, 6, 7, 8]);
    for (const client of clients) client.close();
  });

  it('does not leave a client hanging if it connects while a node stops', async () => {
    const running = stoppedAfterTest(await ProcessCluster.start());
    await running.leader();
    await running.allAnswer();
    /** A command may cross the node's last packet, or wait in the backlog of a listener that closes. */
    const unanswered: string[] = [];
    let told = 0;
    /** Connects `comesMs` after the signal, and sends a command a moment later. */
    const ask = async (port: number, comesMs: number, asksMs: number): Promise<void> => {
      await new Promise((resolve) => setTimeout(resolve, comesMs));
      let client: Client;
      try {
        client = await running.connect(port);
      } catch {
        // The connection was refused.
        return;
      }
      await new Promise((resolve) => setTimeout(resolve, asksMs));
      const key = `${port} ${comesMs}`;
      try {
        await client.set(key, '1');
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (error.message.includes('the node is stopping')) told++;
        else unanswered.push(key);
      }
      client.close();
    };
    for (const port of running.ports) {
      const ended = running.end(port, 'SIGTERM');
      const clients = Array.from({ length: 20 }, (_none, at) => ask(port, 13 * at, 10 * (at % 4)));
      expect(await ended).toBe(0);
      await Promise.all(clients);
      running.start(port);
      await running.allAnswer();
      await running.leader();
    }
    // The nodes have answered every command that they have read.
    const client = await running.connect(running.ports[0]);
    expect(await client.command('EXISTS', 'none', ...unanswered)).toEqual({ type: 'integer', value: 0 });
    client.close();
    expect(told).toBeGreaterThan(3);
  });

  if (IS_LONG)
    it('fails no operation of a client that goes on to the next node', () =>
      expectRollingUpgrade(ProcessCluster.program));

  it.skipIf(!EARLIER.isBuilt)(
    'fails none when it brings in this version after the last release, with a password',
    () => expectRollingUpgrade(EARLIER.program, 'for-a-test'),
  );
});
