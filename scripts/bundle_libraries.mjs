// Includes libraries in the build of the one file that imports them, with their licenses. It runs after `strip_marks.mjs`,
// which must not rewrite them.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { licencesOf } from '../sim/licences_of.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

await bundle('sim/lab/runtime/libraries', {});
// The SDK's ES modules let the bundler drop the commands that we do not use.
await bundle('src/io/node/objects/s3_library', { mainFields: ['module', 'main'], conditions: ['module'] });
await bundle('src/changes/kafka/kafka_library', {
  // This entry point has its WebAssembly inside.
  alias: { '@platformatic/wasm-utils': '@platformatic/wasm-utils/bundled' },
  // Only a schema registry needs these.
  external: ['ajv', 'ajv/*', 'ajv-draft-04', 'avsc'],
  // Its CommonJS packages load Node's modules.
  banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
  plugins: [{ name: 'plain require', setup: usePlainRequire }],
});

/** The bundler does not follow a `require` that a module has made for itself. */
function usePlainRequire({ onLoad }) {
  onLoad({ filter: /murmur2\.js$/ }, ({ path }) => ({
    contents: readFileSync(path, 'utf8').replace(/^const require = .*$/m, ''),
  }));
}

async function bundle(module, options) {
  const outfile = join(ROOT, `dist/${module}.js`);
  const { metafile, outputFiles } = await build({
    absWorkingDir: ROOT,
    entryPoints: [`${module}.ts`],
    outfile,
    bundle: true,
    minifyWhitespace: true,
    platform: 'node',
    format: 'esm',
    metafile: true,
    write: false,
    ...options,
  });
  const [{ inputs }] = Object.values(metafile.outputs);
  writeFileSync(outfile, `${licencesOf(Object.keys(inputs))}\n${outputFiles[0].text}`);
  rmSync(`${outfile}.map`, { force: true });
}
