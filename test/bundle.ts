/** Bundles programs for the tests, since hundreds of modules take Node half a second to load. Packages stay outside by default. */
import { readFile } from 'node:fs/promises';
import { pathToFileURL } from 'node:url';
import { type BuildOptions, build, type Plugin, transform } from 'esbuild';

/** Each module keeps its own `import.meta.url`, so that it finds the files beside it. */
const OWN_URLS: Plugin = {
  name: 'own URLs',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.(ts|m?js)$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8');
      if (!text.includes('import.meta.url')) return undefined;
      const { code } = await transform(text, {
        loader: path.endsWith('.ts') ? 'ts' : 'js',
        define: { 'import.meta.url': JSON.stringify(pathToFileURL(path)) },
        sourcefile: path,
        sourcemap: 'inline',
      });
      return { contents: code };
    }),
};

export async function bundle(options: BuildOptions): Promise<void> {
  await build({
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    ...options,
    plugins: [OWN_URLS, ...(options.plugins ?? [])],
  });
}
