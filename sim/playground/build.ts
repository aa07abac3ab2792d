/** Builds the playground's static files. The production code is bundled unchanged, with `browser/` in place of Node. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, type Plugin, transform } from 'esbuild';
import { licencesOf } from '../licences_of.ts';
import { ROOT } from '../root.ts';

const HERE = join(ROOT, 'sim', 'playground');

const STAND_INS: readonly (readonly [imported: RegExp, file: string])[] = [
  [/^node:zlib$/, 'zlib.ts'],
  [/^node:crypto$/, 'crypto.ts'],
  [/^node:(fs|module|path)$/, 'unavailable.ts'],
  [/\/sandbox\/(machine|sandbox)\.ts$/, 'unavailable.ts'],
  [/\/driver_session\.ts$/, 'unavailable.ts'],
  [/\/profiles\/all\.ts$/, 'unavailable.ts'],
  [/\/audit\/profiles\.ts$/, 'unavailable.ts'],
  [/\/model\/request\.ts$/, 'unavailable.ts'],
];

const FOR_BROWSER: Plugin = {
  name: 'for browser',
  setup: ({ onResolve }) => {
    for (const [filter, file] of STAND_INS)
      onResolve({ filter }, () => ({ path: join(HERE, 'browser', file) }));
  },
};

/** An error takes its name from its class. Keeping the names in all files would add 60 kB, compressed. */
const ERROR_NAMES: Plugin = {
  name: 'names of errors',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const source = readFileSync(path, 'utf8');
      if (!/\bextends \w*Error\b/.test(source)) return null;
      return { contents: (await transform(source, { loader: 'ts', keepNames: true })).code };
    }),
};

/** The contents of each file, by its name. */
export async function buildPlayground(): Promise<Map<string, string>> {
  const { metafile, outputFiles } = await build({
    absWorkingDir: ROOT,
    entryPoints: [
      { in: join(HERE, 'page', 'main.ts'), out: 'playground' },
      { in: join(HERE, 'page', 'style.css'), out: 'playground' },
    ],
    outdir: HERE,
    write: false,
    metafile: true,
    bundle: true,
    minify: true,
    // Unlike a module, a plain script also loads from a file: address.
    format: 'iife',
    target: 'es2022',
    inject: [join(HERE, 'browser', 'globals.ts')],
    define: { 'import.meta.url': '""' },
    banner: { js: '"use strict";' },
    logLevel: 'silent',
    plugins: [FOR_BROWSER, ERROR_NAMES],
  });
  const licences = licencesOf(Object.keys(metafile.inputs));
  return new Map([
    ['index.html', readFileSync(join(HERE, 'page', 'index.html'), 'utf8')],
    ...outputFiles.map(
      ({ path, text }) =>
        [path.slice(HERE.length + 1), path.endsWith('.js') ? `${text}${licences}\n` : text] as const,
    ),
  ]);
}
