/**
 * Compiles the sources for the tests, file by file, so that Node loads them itself. Vitest would take seconds for each test file,
 * and turn each use of an import into the call of a getter. Only the files that have changed are compiled again.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Plugin as EsbuildPlugin, version } from 'esbuild';
import type { Plugin } from 'vitest/config';
import { bundle } from './bundle.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const FOLDERS = ['src', 'sim'];
/** Vitest leaves what lies in `node_modules` to Node. */
const COMPILED = join(ROOT, 'node_modules/.cache/compiled');
const HASHES = join(COMPILED, 'hashes.json');
const RECIPES = ['test/compile.ts', 'test/bundle.ts', 'tsconfig.json'];

const SOURCES = new Set(
  FOLDERS.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts') && !name.endsWith('.d.ts'))
      .map((name) => join(ROOT, folder, name)),
  ),
);

const SEPARATE_FILES: EsbuildPlugin = {
  name: 'separate files',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\./ }, ({ path, resolveDir }) => ({
      path: path.endsWith('.ts') ? path.replace(/\.ts$/, '.mjs') : resolve(resolveDir, path),
      external: true,
    })),
};

let compiled: Promise<void> | undefined;

async function compile(): Promise<void> {
  const hashOf = (...parts: (string | Buffer)[]): string =>
    parts.reduce((hash, part) => hash.update(part), createHash('sha1')).digest('base64');
  // The output also depends on the compiler, on its options, and on the checkout's place.
  const recipe = hashOf(version, ROOT, ...RECIPES.map((file) => readFileSync(join(ROOT, file))));
  const hashes = Object.fromEntries([...SOURCES].map((path) => [path, hashOf(recipe, readFileSync(path))]));
  const before = existsSync(HASHES) ? JSON.parse(readFileSync(HASHES, 'utf8')) : {};
  const changed = [...SOURCES].filter((path) => hashes[path] !== before[path]);
  if (changed.length === 0) return;
  // A compilation that fails or is stopped leaves files of both states.
  rmSync(HASHES, { force: true });
  await bundle({
    entryPoints: changed,
    outbase: ROOT,
    outdir: COMPILED,
    outExtension: { '.js': '.mjs' },
    sourcemap: true,
    sourcesContent: false,
    plugins: [SEPARATE_FILES],
  });
  writeFileSync(HASHES, JSON.stringify(hashes));
}

/** Makes a test's imports of sources load their compiled files. Such a test cannot mock modules. */
export const COMPILED_SOURCES: Plugin = {
  name: 'compiled sources',
  enforce: 'pre',
  async resolveId(specifier, importer) {
    if (importer === undefined) return null;
    const path = resolve(importer, '..', specifier);
    if (!SOURCES.has(path)) return null;
    compiled ??= compile();
    await compiled;
    return join(COMPILED, relative(ROOT, path)).replace(/\.ts$/, '.mjs');
  },
};
