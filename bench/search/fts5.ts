/** SQLite's FTS5, in a Python process. */

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

/** Resolves with the microseconds for one item: a query, a text and its row, or for `delete` only a row. */
export type Fts5 = (
  verb: 'search' | 'add' | 'replace' | 'delete',
  items: readonly unknown[],
) => Promise<number>;

export async function withFts5<T>(python: string, use: (time: Fts5) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-fts5-'));
  const script = fileURLToPath(new URL('fts5.py', import.meta.url));
  const sqlite = spawn(python, [script, join(directory, 'db')], { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: sqlite.stdout })[Symbol.asyncIterator]();
  try {
    return await use(async (verb, items) => {
      sqlite.stdin.write(`${JSON.stringify([verb, items])}\n`);
      return Number((await lines.next()).value);
    });
  } finally {
    sqlite.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}
