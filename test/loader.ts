/** `node --import LOADER FILE.ts` runs a source, from any directory. */
import { createRequire } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';

export const LOADER = pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href;

/** Node's arguments for `envelopedb`. `npm test` compiles it once, which saves each of several hundred starts a second. */
export const PROGRAM: readonly string[] =
  process.env.ENVELOPEDB_BUILT === undefined
    ? ['--import', LOADER, fileURLToPath(new URL('../src/cli/main.ts', import.meta.url))]
    : [process.env.ENVELOPEDB_BUILT];

/** The same program in separate modules, as users have it. `build.ts` makes both. */
export const UNBUNDLED_PROGRAM = PROGRAM.map((word) => word.replace(/bundled\.js$/, 'main.js'));
