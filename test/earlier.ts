/** The earlier releases against which upgrades are tested. The first test that needs one builds it from the history. */
import { execFile, spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { extract } from 'tar';
import { canRun } from './drivers/toolchain.ts';
import { madeOnce } from './made_once.ts';

export interface Release {
  /** A built checkout. */
  readonly directory: string;
  /** Node's arguments for its `envelopedb`. */
  readonly program: readonly string[];
  /** False where git or the history is missing. */
  readonly isBuilt: boolean;
}

/** Oldest first. The first two had no version number of their own. */
const COMMITS = {
  aa4d4d2: 'aa4d4d2',
  '86155f7': '86155f7',
  '0.1.0': '1313660f',
  '1.0.0': 'fe50d9d5',
  '1.1.0': '3580d459',
  '1.2.0': '7b33cfd0',
  '2.0.0': '2105d1cc',
};
export const VERSIONS = Object.keys(COMMITS) as (keyof typeof COMMITS)[];
export const LAST_RELEASE_COMMIT = COMMITS[VERSIONS[VERSIONS.length - 1]];
const ROOT = fileURLToPath(new URL('..', import.meta.url));
const TSC = join(ROOT, 'node_modules/typescript/bin/tsc');
const run = promisify(execFile);

export async function release(version: keyof typeof COMMITS): Promise<Release> {
  const commit = COMMITS[version];
  const directory = join(ROOT, 'node_modules/.cache/releases', commit);
  const isKnown = spawnSync('git', ['cat-file', '-e', commit], { cwd: ROOT }).status === 0;
  const isBuilt = canRun(`the upgrade from ${version}`, isKnown ? null : 'git and the whole history');
  if (isBuilt) await madeOnce(directory, (draft) => build(commit, draft));
  return { directory, program: programIn(directory), isBuilt };
}

/** For tests that hold for any earlier version. `ENVELOPEDB_EARLIER` names another built checkout. */
export async function lastRelease(): Promise<Release> {
  const other = process.env.ENVELOPEDB_EARLIER;
  if (!other) return await release('2.0.0');
  return { directory: resolve(other), program: programIn(other), isBuilt: true };
}

function programIn(directory: string): string[] {
  return [resolve(directory, 'dist/src/cli/main.js')];
}

/** Each release gets its own locked packages. */
async function build(commit: string, cwd: string): Promise<void> {
  const file = join(cwd, 'sources.tar');
  await run('git', ['archive', '--output', file, commit], { cwd: ROOT });
  await extract({ file, cwd });
  rmSync(file);
  const install = ['ci', '--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
  await run('npm', install, { cwd });
  const options = ['--project', 'tsconfig.build.json', '--noCheck', '--declaration', 'false'];
  await run(process.execPath, [TSC, ...options], { cwd });
}
