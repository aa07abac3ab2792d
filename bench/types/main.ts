/** `npm run bench -- types`: hashes, lists, sets, sorted sets and streams on three nodes, beside one Redis that syncs every write. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { count } from '../../sim/cli/arguments.ts';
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
const USAGE = `Usage: npm run bench -- types [--parts ${Object.keys(PARTS).join()}] [--rounds 5] [--pops 5000000]
`;

export async function benchTypes(args: readonly string[]): Promise<void> {
  const text = { type: 'string' } as const;
  const options = { parts: text, rounds: text, pops: text, help: { type: 'boolean' } } as const;
  const { values } = parseArgs({ args: [...args], options });
  const names = values.parts?.split(',') ?? Object.keys(PARTS);
  if (values.help === true || names.some((name) => !(name in PARTS))) {
    process.stdout.write(USAGE);
    process.exitCode = values.help === true ? 0 : 2;
    return;
  }
  const sizes = {
    rounds: count(values.rounds, 'rounds', 5, 1),
    pops: count(values.pops, 'pops', 5_000_000, 1),
  };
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
}
