/** Caches expensive results under `node_modules`, keyed by a hash of the project's files. */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ROOT } from '../../../root.ts';

const CACHE = join(ROOT, 'node_modules', '.cache', 'envelopedb-mutants');
/** The lists of planted and equivalent bugs do not affect cached results. */
const PASSED_OVER = /(^|[/\\])mutants[/\\]/;

/** A cache file that is specific to the current sources, simulator and tests. */
export function cachePath(name: string): string {
  return join(CACHE, stateOf(['src', 'sim', 'test']), name);
}

/** @param name The name of the JSON file. */
export async function cached<T>(name: string, make: () => Promise<T>): Promise<T> {
  const path = cachePath(name);
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as T;
  } catch {
    const made = await make();
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(`${path}.new`, JSON.stringify(made));
    renameSync(`${path}.new`, path);
    return made;
  }
}

/** A hash of the files in these folders, and of the checkout's place, which a bundle has built in. */
export function stateOf(folders: readonly string[]): string {
  const hash = createHash('sha256').update(ROOT);
  for (const folder of folders) {
    const paths = readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).sort();
    for (const path of paths.filter((each) => /\.(ts|mjs|json)$/.test(each) && !PASSED_OVER.test(each))) {
      hash.update(`${folder}/${path}\n`).update(readFileSync(join(ROOT, folder, path)));
    }
  }
  return hash.digest('hex').slice(0, 12);
}
