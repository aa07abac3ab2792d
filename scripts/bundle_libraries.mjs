// Includes the libraries of `sim/lab/runtime/libraries.ts` in its build, with their licenses.
import { readFileSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

const LICENSES = ['acorn/LICENSE', 'import-meta-resolve/license'];

const pathOf = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));
const outfile = pathOf('dist/sim/lab/runtime/libraries.js');
const notices = LICENSES.map(
  (path) => `/*! ${path}\n${readFileSync(pathOf(`node_modules/${path}`), 'utf8')}*/`,
);
buildSync({
  entryPoints: [pathOf('sim/lab/runtime/libraries.ts')],
  outfile,
  bundle: true,
  minifyWhitespace: true,
  platform: 'node',
  format: 'esm',
  banner: { js: notices.join('\n') },
});
rmSync(`${outfile}.map`, { force: true });
