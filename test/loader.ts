/** How tests start programs: any source, and `envelopedb`. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** `node --import LOADER FILE.ts` runs a source, from any directory. */
export const LOADER = pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href;

/** Whether this run has begun with `build.ts`, which makes the next two. `npm run unit` does not. */
export const IS_BUILT = process.env.ENVELOPEDB_BUILT === '1';
export const PACKAGE = fileURLToPath(new URL('../node_modules/.cache/built/package', import.meta.url));
export const TARBALL = `${PACKAGE}.tgz`;

/** Node's arguments for `envelopedb`. The build saves each of several hundred starts a second. */
export const PROGRAM: readonly string[] = IS_BUILT
  ? [join(PACKAGE, 'dist/src/cli/main.js')]
  : ['--import', LOADER, fileURLToPath(new URL('../src/cli/main.ts', import.meta.url))];
