/** Two socket.io servers with ioredis' `Cluster`. The adapter adds up `PUBSUB NUMSUB` of all nodes to count the servers. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ProcessCluster } from '../process/cluster.ts';
import { until, urlOf } from './failover_run.ts';
import { SOCKET_IO_CASES, startServer } from './node/socket_io_cases.mjs';
import { nodeLibraries } from './node_libraries.ts';

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.startWithClusterPorts();
  await cluster.leader();
  await cluster.allConnected();
});

afterAll(async () => await cluster.stop());

it.each(Object.entries(SOCKET_IO_CASES))('%s', async (_name, check) => {
  const load = createRequire(join(await nodeLibraries(), 'any.js'));
  const start = (port: number) => startServer(load, 'createAdapter', urlOf(port), 'Cluster');
  const [here, there] = [await start(cluster.ports[0]), await start(cluster.ports[1])];
  // A `Cluster` subscribes over a connection of its own, which no reply waits for.
  await until(async () => expect(await here.io.of('/').adapter.serverCount()).toBe(2));
  await check(here, there);
});
