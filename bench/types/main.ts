/** `npm run bench -- types`: hashes, lists, sets, sorted sets and streams on three nodes, beside one Redis that syncs every write. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { atLeast, listOf, oneOf } from '../options.ts';
import { isInstalled, type Server, startCluster, startRedis } from '../servers.ts';
import { formatTable } from '../table.ts';
import { measureBullMq } from './bullmq.ts';
import { measureQueues, measureRanks, measureWakes, measureWrites, type Part } from './parts.ts';

const PARTS: Readonly<Record<string, Part>> = {
  writes: measureWrites,
  queues: measureQueues,
  ranks: measureRanks,
  wakes: measureWakes,
  bullmq: measureBullMq,
};

export const benchTypes = new Command('types')
  .description("Redis' collections, blocking and BullMQ, beside Redis")
  .option('--parts <LIST>', 'what to measure', listOf(oneOf(Object.keys(PARTS))), Object.keys(PARTS))
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 5)
  .option(
    '--pops <N>',
    'elements that a queue has given out before it is measured again',
    atLeast(1),
    5_000_000,
  )
  .action(async ({ parts: names, ...sizes }) => {
    const hasRedis = isInstalled('redis-server');
    // Each part has new servers, so that none pays for the compactions of another.
    for (const name of names) {
      const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-'));
      const servers: Server[] = [];
      try {
        servers.push(await startCluster());
        if (hasRedis) servers.push(await startRedis(directory));
        process.stdout.write(`\n${formatTable(await PARTS[name](servers, sizes))}`);
      } finally {
        for (const server of servers) await server.stop();
        rmSync(directory, { recursive: true, force: true });
      }
    }
  });
