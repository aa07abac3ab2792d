/**
 * Compiles the sources for the tests, file by file, so that Node loads them itself. Vitest would take seconds for each test file,
 * and turn each use of an import into the call of a getter.
 */
import { readdirSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Plugin as EsbuildPlugin } from 'esbuild';
import type { Plugin } from 'vitest/config';
import { bundle } from './bundle.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const FOLDERS = ['src', 'sim'];
/** Vitest leaves what lies in `node_modules` to Node. */
const COMPILED = join(ROOT, 'node_modules/.cache/compiled');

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

/** Makes a test's imports of sources load their compiled files. Such a test cannot mock modules. */
export const COMPILED_SOURCES: Plugin = {
  name: 'compiled sources',
  enforce: 'pre',
  async resolveId(specifier, importer) {
    if (importer === undefined) return null;
    const path = resolve(importer, '..', specifier);
    if (!SOURCES.has(path)) return null;
    compiled ??= bundle({
      entryPoints: [...SOURCES],
      outbase: ROOT,
      outdir: COMPILED,
      outExtension: { '.js': '.mjs' },
      sourcemap: true,
      sourcesContent: false,
      plugins: [SEPARATE_FILES],
    });
    await compiled;
    return join(COMPILED, relative(ROOT, path)).replace(/\.ts$/, '.mjs');
  },
};
