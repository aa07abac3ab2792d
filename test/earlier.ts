/** The earlier releases against which upgrades are tested. `build_earlier.ts` builds them from the history. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

export interface Release {
  readonly commit: string;
  /** A built checkout. */
  readonly directory: string;
  /** Node's arguments for its `envelopedb`. */
  readonly program: readonly string[];
  readonly isBuilt: boolean;
}

const CACHE = fileURLToPath(new URL('../node_modules/.cache/releases', import.meta.url));

function release(commit: string, directory = join(CACHE, commit)): Release {
  const main = resolve(directory, 'dist/src/cli/main.js');
  return { commit, directory: resolve(directory), program: [main], isBuilt: existsSync(main) };
}

/** Version 1.0.0, of peer revision 16. */
export const LAST_RELEASE = release('fe50d9d5');
/** The last build of version 0.1.0, of peer revision 11. */
export const FIRST_RELEASE = release('1313660f');
/** For tests that hold for any earlier version. */
export const EARLIER = process.env.ENVELOPEDB_EARLIER
  ? release('', process.env.ENVELOPEDB_EARLIER)
  : LAST_RELEASE;
