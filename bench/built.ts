/** Builds the package for the benchmarks. Unlike the sources, the build has no coverage marks for the simulator. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

export const BUILT_MAIN = fileURLToPath(new URL('../dist/src/cli/main.js', import.meta.url));
export const BUILT_INDEX = new URL('../dist/src/index.js', import.meta.url).href;

/** Builds the bundles if a source has changed. @throws Error if that fails, after printing its output. */
export function buildPackage(): void {
  execFileSync(process.execPath, ['entry/cli.js', '--version'], {
    cwd: ROOT,
    stdio: ['ignore', 'ignore', 2],
  });
}
