/**
 * Lets V8 keep the compiled bundles in `dist/cache`, which saves a quarter of a start. Node takes an entry only for the same text,
 * release, flags and kind of processor, and otherwise adds one if it may write there. Its default place, in the temporary
 * folder, would let other users supply code. `NODE_COMPILE_CACHE` names another place.
 */
import { fileURLToPath } from 'node:url';

/** Node writes new entries at a clean exit, which a server may never have. By this time it has loaded its code. */
const WRITE_AFTER_MS = 10_000;

export function enableCodeCache(): void {
  if (import.meta.url.endsWith('.ts')) return;
  const directory = fileURLToPath(new URL('../../cache', import.meta.url));
  // With an import, an old Node would fail before `main.ts` says which release is needed.
  const { enableCompileCache, flushCompileCache } = process.getBuiltinModule('node:module');
  enableCompileCache({ directory, portable: true });
  setTimeout(flushCompileCache, WRITE_AFTER_MS).unref();
}
