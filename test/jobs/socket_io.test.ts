/** Two socket.io servers, whose Redis adapters use different nodes. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { SHARD_COUNTS, urlOf, useCluster } from './failover_run.ts';
import { SOCKET_IO_CASES, startServer } from './node/socket_io_cases.mjs';
import { nodeLibraries } from './node_libraries.ts';

describe.each(SHARD_COUNTS)('with %i shards', (shards) => {
  const cluster = useCluster(shards);

  describe.each(['createAdapter', 'createShardedAdapter'])("socket.io's %s", (adapter) => {
    it.each(Object.entries(SOCKET_IO_CASES))('%s', async (_name, check) => {
      const load = createRequire(join(await nodeLibraries(), 'any.js'));
      const [here, there] = cluster().ports.map(urlOf);
      await check(await startServer(load, adapter, here), await startServer(load, adapter, there));
    });
  });
});
