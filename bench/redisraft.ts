/** Three Redis servers with the module RedisRaft and its defaults: they sync each entry, and confirm reads with a quorum. */

import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { eventually } from '../test/process/cluster.ts';
import { freePorts } from '../test/process/ports.ts';
import { withConnections } from './costs/connection.ts';
import { type Server, START_MS, serverOf } from './servers.ts';

/** The first node founds the cluster, and so leads it. @param module The file `redisraft.so`. */
export async function startRedisRaft(module: string, directory: string): Promise<Server> {
  const ports = await freePorts(3);
  const addressOf = (port: number): string => `127.0.0.1:${port}`;
  const children = ports.map((port) => {
    const own = join(directory, `redisraft-${port}`);
    mkdirSync(own);
    const place = ['--bind', '127.0.0.1', '--port', `${port}`, '--dir', own];
    const raft = ['--loadmodule', resolve(module), '--raft.addr', addressOf(port)];
    return spawn('redis-server', [...place, ...raft], { stdio: 'ignore' });
  });
  const server = serverOf(ports, children);
  const awaitReply = (what: string, port: number, words: string[], pattern: RegExp) =>
    eventually(`RedisRaft ${what}`, START_MS, () =>
      withConnections(port, 1, async ([one]) => pattern.test(`${await one.send(words)}`) || null).catch(
        () => null,
      ),
    );
  try {
    const [first, ...others] = ports;
    await awaitReply('is founded', first, ['RAFT.CLUSTER', 'INIT'], /^\+OK/);
    for (const port of others)
      await awaitReply('is joined', port, ['RAFT.CLUSTER', 'JOIN', addressOf(first)], /^\+OK/);
    await awaitReply('has three voters', first, ['INFO', 'raft'], /role:leader.*num_voting_nodes:3/s);
    return server;
  } catch (error) {
    await server.stop();
    throw error;
  }
}
