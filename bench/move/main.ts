/** `npm run bench -- move`: moving from a real Redis to one node, with the tool as a process of its own. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { listOf, oneOf, positive } from '../options.ts';
import { isInstalled } from '../servers.ts';
import { formatTable } from '../table.ts';
import { FOLLOW_HEADER, measureFollowing } from './follow.ts';
import { measureLoading } from './load_file.ts';

export const benchMove = new Command('move')
  .description('moving from Redis: the lag, the pause, and loading an RDB file')
  .option(
    '--parts <LIST>',
    'follow: the lag of import --follow under mixed writes, and the pause that --finish needs; file: import of an RDB file against a pipelined load, and the memory of both processes; memory: like file, without the pipelined load',
    listOf(oneOf(['follow', 'file', 'memory'])),
    ['follow', 'file'],
  )
  .option(
    '--keys <N,N>',
    'follow: the keys in Redis, one run for each number',
    listOf(positive),
    [100_000, 1_000_000],
  )
  .option('--rate <N>', 'follow: writes a second', positive, 5000)
  .option('--seconds <S>', 'follow: for which the lag is measured', positive, 30)
  .option(
    '--gigabytes <N>',
    'the size of the file. It needs 1.5 times that in memory, and 4 times in TMPDIR',
    positive,
    1,
  )
  .action(async ({ parts, keys: sizes, rate, seconds, gigabytes }) => {
    if (!isInstalled('redis-server')) return;
    const directory = mkdtempSync(join(tmpdir(), 'bench-move-'));
    try {
      if (parts.includes('follow')) {
        const rows = [FOLLOW_HEADER];
        for (const keys of sizes) rows.push(await measureFollowing(directory, { keys, rate, seconds }));
        process.stdout.write(`${formatTable(rows)}\n`);
      }
      if (parts.includes('file') || parts.includes('memory')) {
        const against = parts.includes('file') ? 'pipeline' : 'nothing';
        process.stdout.write(formatTable(await measureLoading(directory, gigabytes, against)));
      }
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });
