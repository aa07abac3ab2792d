/**
 * `npm run bench -- level`: `put` of the Level adapter against `classic-level`, both with their defaults. So both hand a write
 * to the operating system before its promise resolves. They take turns, each in a new process and directory.
 */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command } from '@commander-js/extra-typings';
import { median } from '../../sim/percentile.ts';
import { atLeast, listOf } from '../options.ts';
import { formatTable } from '../table.ts';
import type { Figures, Turn } from './child.ts';

/** A turn ends at the first of these. */
const PUTS_MAX = 150_000;
const BYTES_MAX = 120_000_000;
const CHILD = fileURLToPath(new URL('child.ts', import.meta.url));

export const benchLevel = new Command('level')
  .description("the Level adapter's put against classic-level's")
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 3)
  .option('--bytes <A,B>', 'of a value, even', listOf(atLeast(2)), [100, 4000, 100_000])
  .option('--writers <A,B>', 'each awaits one put at a time', listOf(atLeast(1)), [1, 64])
  .action(async (values) => {
    const rows = [['value bytes', 'writers', 'puts/s', 'classic-level', 'ratio', 'CPU us', 'classic-level']];
    for (const valueBytes of values.bytes) {
      for (const writers of values.writers) {
        process.stderr.write(`${valueBytes} bytes, ${writers} at a time\n`);
        const load = { valueBytes, writers, count: Math.min(PUTS_MAX, Math.ceil(BYTES_MAX / valueBytes)) };
        const pairs = Array.from({ length: values.rounds }, () => ({
          ours: runTurn({ ...load, store: 'envelopedb' }),
          theirs: runTurn({ ...load, store: 'classic-level' }),
        }));
        rows.push([
          `${valueBytes}`,
          `${writers}`,
          median(pairs.map(({ ours }) => ours.perSecond)).toFixed(0),
          median(pairs.map(({ theirs }) => theirs.perSecond)).toFixed(0),
          median(pairs.map(({ ours, theirs }) => ours.perSecond / theirs.perSecond)).toFixed(2),
          median(pairs.map(({ ours }) => ours.cpuUs)).toFixed(1),
          median(pairs.map(({ theirs }) => theirs.cpuUs)).toFixed(1),
        ]);
      }
    }
    process.stdout.write(formatTable(rows));
  });

function runTurn(turn: Omit<Turn, 'directory'>): Figures {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-'));
  try {
    const args = [...process.execArgv, CHILD, JSON.stringify({ ...turn, directory })];
    return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }));
  } finally {
    rmSync(directory, { recursive: true });
  }
}
