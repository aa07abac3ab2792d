/** `npm run bench -- move`: moving from a real Redis to one node, with the tool as a process of its own. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { isInstalled } from '../servers.ts';
import { formatTable } from '../table.ts';
import { FOLLOW_HEADER, measureFollowing } from './follow.ts';
import { measureLoading } from './load_file.ts';

const USAGE = `Usage: npm run bench -- move [--parts follow,file,memory] [--keys N,N] [--rate N] [--seconds S] [--gigabytes N]

  follow   the lag of import --follow under mixed writes, and the pause that --finish needs
    --keys N,N      the keys in Redis, one run for each number; 100000,1000000 by default
    --rate N        writes a second; 5000 by default
    --seconds S     for which the lag is measured; 30 by default
  file     import of an RDB file against a pipelined load of the same data, and the memory of both processes
    --gigabytes N   the size of the file; 1 by default. It needs 1.5 times that in memory, and 4 times in TMPDIR
  memory   like file, without the pipelined load; not run by default
`;

export async function benchMove(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      parts: { type: 'string', default: 'follow,file' },
      keys: { type: 'string', default: '100000,1000000' },
      rate: { type: 'string', default: '5000' },
      seconds: { type: 'string', default: '30' },
      gigabytes: { type: 'string', default: '1' },
      help: { type: 'boolean' },
    },
  });
  const parts = values.parts.split(',');
  const sizes = values.keys.split(',').map(Number);
  const [rate, seconds, gigabytes] = [values.rate, values.seconds, values.gigabytes].map(Number);
  const isValid =
    parts.every((part) => ['follow', 'file', 'memory'].includes(part)) &&
    [...sizes, rate, seconds, gigabytes].every((number) => number > 0);
  if (values.help === true || !isValid) {
    process.stdout.write(USAGE);
    process.exitCode = isValid ? 0 : 2;
    return;
  }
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
}
