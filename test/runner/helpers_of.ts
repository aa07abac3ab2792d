/** Finds the files of `test` and `bench` that a test uses: what it imports or starts, and what those do in turn. */
import { readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';

/** A quoted file name, as in an import or in `new URL('hook.mjs', import.meta.url)`. */
const FILE_NAME = /(?<=')[\w./-]+\.\w+(?=')/g;
const HELPER = /^(test|bench)\//;
const SCRIPT = /\.(ts|[cm]?js)$/;

/** Returns a function that gives a test's helpers. All paths are from `root`, with slashes. */
export function helpersOf(root: string): (test: string) => string[] {
  const named = new Map<string, string[]>();
  const namedBy = (file: string): string[] =>
    (SCRIPT.test(file) ? (readFileSync(join(root, file), 'utf8').match(FILE_NAME) ?? []) : [])
      .map((name) => posix.join(file, '..', name))
      .filter((path) => HELPER.test(path) && statSync(join(root, path), { throwIfNoEntry: false })?.isFile());
  return (test) => {
    const found = new Set([test]);
    for (const file of found) {
      if (!named.has(file)) named.set(file, namedBy(file));
      for (const helper of named.get(file) ?? []) found.add(helper);
    }
    return [...found].slice(1);
  };
}
