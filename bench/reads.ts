/** `npm run bench -- reads`: GET from 50 unpipelined connections, at each read level: linearizable, lease and stale. */
import { Command } from '@commander-js/extra-typings';
import { DataSet } from './data_set.ts';
import { cellsOf, measureInTurns, measureScript, TITLES } from './rounds.ts';
import { startCluster } from './servers.ts';
import { formatTable } from './table.ts';

const ROUNDS = 5;

export const benchReads = new Command('reads')
  .description('reads by a round of messages, by lease, and stale')
  .action(async () => {
    const cluster = await startCluster();
    try {
      const data = new DataSet({ keys: 10_000, valueBytes: 100 });
      await data.fill(cluster.ports[0]);
      const rows = (['leader', 'all'] as const).flatMap((to) =>
        ['LINEARIZABLE', 'LEASE', 'STALE'].map((terms) => ({
          name: `READ ${terms}, to ${to === 'all' ? 'all nodes' : 'the leader'}`,
          run: () =>
            measureScript(cluster, data.gets(1, `READ ${terms} GET`), { connections: 50, seconds: 1, to }),
        })),
      );
      const figures = await measureInTurns(rows, ROUNDS);
      const lines = rows.map(({ name }, at) => [name, ...cellsOf(figures[at])]);
      process.stdout.write(formatTable([['50 connections, 100-byte values', ...TITLES], ...lines]));
    } finally {
      await cluster.stop();
    }
  });
