/** A step of `npm run build`. */
import { fileURLToPath } from 'node:url';
import { writeSite } from './build.ts';

await writeSite(fileURLToPath(new URL('../dist', import.meta.url)));
