import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The project's directory, or the `dist` of the package. */
export const ROOT = fileURLToPath(new URL('..', import.meta.url));

/** The package has neither sources nor coverage marks, and no compiler. */
export const IS_BUILT = basename(ROOT) === 'dist';

/** How the user starts the simulator. */
export const SIM = IS_BUILT ? 'npx envelopedb sim' : 'npm run sim --';
