/** The folder `dist`: how a build writes it, and whether it is of today's sources. */
import { createHash, randomUUID } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('..', import.meta.url));
export const DIST = join(ROOT, 'dist');
/** npm packs no lock file, so a clone is not taken for an installed package, wherever it lies. */
export const IS_INSTALLED =
  ROOT.split(sep).includes('node_modules') && !existsSync(`${ROOT}package-lock.json`);

/** The console shows the manual. */
export const SOURCES = ['docs', 'scripts', 'sim', 'src', 'web'];

/** A build writes the file `stamp` last. What npm has installed does not change, but npm changes the files' times. */
export function isCurrent() {
  const file = join(DIST, 'stamp');
  if (!existsSync(file)) return false;
  return IS_INSTALLED || readFileSync(file, 'utf8') === stampOfSources();
}

/** Changes when a source is written, added or removed, or a library gets another version. */
export function stampOfSources() {
  const hash = createHash('sha1');
  const names = SOURCES.filter((folder) => existsSync(join(ROOT, folder))).flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map((name) => folder + sep + name),
  );
  for (const name of [...names.sort(), 'package-lock.json']) {
    const stats = statSync(ROOT + name, { throwIfNoEntry: false });
    if (stats?.isFile()) hash.update(`${name} ${stats.size} ${stats.mtimeMs}\n`);
  }
  return hash.digest('hex');
}

/**
 * Replaces a file whole, since another process may be loading it, or building too.
 * @param {string} name
 * @param {string | Buffer} text
 */
export function writeInDist(name, text) {
  const file = join(DIST, name);
  const draft = `${file}.${randomUUID()}`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(draft, text, { mode: String(text.slice(0, 2)) === '#!' ? 0o777 : 0o666 });
  renameSync(draft, file);
}
