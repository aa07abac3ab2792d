/** Reads the product's version from package.json. */
import { readFileSync } from 'node:fs';

export function version(): string {
  // The root is two levels above the sources, and three above `dist/src/cli`.
  for (const up of ['../../', '../../../']) {
    try {
      const text = readFileSync(new URL(`${up}package.json`, import.meta.url), 'utf8');
      return (JSON.parse(text) as { version: string }).version;
    } catch {
      // Try the next level.
    }
  }
  return 'unknown';
}
