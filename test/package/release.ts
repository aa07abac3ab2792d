/** Runs the release command, as `npm run release -- --untested` does. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect } from 'vitest';

interface ReleaseOptions {
  /** The checkout. */
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
}

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** Checks the checksums, and returns the other files' paths in the order of their names. */
export async function buildRelease(
  out: string,
  args: readonly string[],
  { cwd = ROOT, env = process.env }: ReleaseOptions = {},
): Promise<string[]> {
  await promisify(execFile)(
    process.execPath,
    ['scripts/release/main.mjs', '--untested', '--out', out, ...args],
    {
      cwd,
      env,
    },
  );
  const names = readdirSync(out)
    .filter((name) => name !== 'SHA256SUMS')
    .sort();
  const lines = names.map(
    (name) =>
      `${createHash('sha256')
        .update(readFileSync(join(out, name)))
        .digest('hex')}  ${name}\n`,
  );
  expect(readFileSync(join(out, 'SHA256SUMS'), 'utf8')).toBe(lines.join(''));
  return names.map((name) => join(out, name));
}
