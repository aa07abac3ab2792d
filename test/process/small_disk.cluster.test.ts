/**
 * Embedded stores run out of file descriptors or of real disk space. The disk is a file system of a few MiB in a separate
 * mount namespace.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { LOADER } from '../loader.ts';

const PROGRAM = fileURLToPath(new URL('./small_disk.ts', import.meta.url));
const WITHOUT_DESCRIPTORS = fileURLToPath(new URL('./no_descriptors.ts', import.meta.url));
const MOUNTED = 'mount -t tmpfs -o size=4m tmpfs "$0" && exec "$@"';

/** Runs a command with a small file system mounted on the directory. */
function runOn(directory: string, command: readonly string[]): string {
  const args = ['--mount', '--map-root-user', 'sh', '-c', MOUNTED, directory, ...command];
  return execFileSync('unshare', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}

function mayMount(): boolean {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-mount-'));
  try {
    runOn(directory, ['true']);
    return true;
  } catch {
    return false;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

const isPermitted = mayMount();
const left = isPermitted ? '' : ' (left out: this system does not let unshare(1) mount a file system)';

it.skipIf(!isPermitted)(
  `a store on a full disk delays writes until there is space${left}`,
  () => {
    const directory = mkdtempSync(join(tmpdir(), 'envelopedb-small-disk-'));
    try {
      const said = JSON.parse(runOn(directory, [process.execPath, '--import', LOADER, PROGRAM, directory]));
      expect(said).toEqual({
        during: { why: expect.stringContaining('ENOSPC'), readable: true },
        after: { outOfSpace: null, failure: null },
        kept: 20,
      });
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  },
  60_000,
);

it.skipIf(process.platform === 'win32')(
  'a store without file descriptors delays writing tables until some are free',
  () => {
    const directory = mkdtempSync(join(tmpdir(), 'envelopedb-no-descriptors-'));
    const limited = 'ulimit -n 128 && exec "$0" "$@"';
    const command = [process.execPath, '--import', LOADER, WITHOUT_DESCRIPTORS, directory];
    try {
      const text = execFileSync('sh', ['-c', limited, ...command], { encoding: 'utf8' });
      expect(JSON.parse(text)).toEqual({
        during: { why: expect.stringContaining('EMFILE'), readable: true },
        after: { outOfSpace: null, failure: null },
        kept: 200,
      });
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  },
  60_000,
);
