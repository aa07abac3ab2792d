/** The console's static files: the page and the manual. A build writes them beside this file, and a clone builds them on demand. */
import { readdir, readFile } from 'node:fs/promises';
import { extname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The contents of each file, by its path. */
export type SiteFiles = ReadonlyMap<string, string>;

export const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.md': 'text/plain; charset=utf-8',
};

/** Null if the package was installed without being built. */
export async function loadSite(): Promise<SiteFiles | null> {
  if (import.meta.url.endsWith('.ts')) {
    const builder = new URL('../../../../web/build.ts', import.meta.url).href;
    return await ((await import(builder)) as { buildSite(): Promise<SiteFiles> }).buildSite();
  }
  const folder = fileURLToPath(new URL('site', import.meta.url));
  const names = await readdir(folder, { recursive: true }).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (names === null) return null;
  const files = new Map<string, string>();
  for (const name of names.filter((one) => extname(one) in CONTENT_TYPES))
    files.set(name.replaceAll(sep, '/'), await readFile(join(folder, name), 'utf8'));
  return files;
}
