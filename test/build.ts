/**
 * Builds and packs the package, once for all tests. It is unpacked into `PACKAGE`. Most real processes run `bundled.js` there,
 * a bundle of its program that starts in half the time.
 */
import { execSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { extractSync } from 'tar';
import { releaseManifest } from '../scripts/release_manifest.mjs';
import { ROOT } from '../sim/root.ts';
import { bundle } from './bundle.ts';
import { PACKAGE, TARBALL } from './loader.ts';

const manifest = readFileSync(join(ROOT, 'package.json'), 'utf8');
const env = { ...process.env, PATH: join(ROOT, 'node_modules/.bin') + delimiter + process.env.PATH };
const staged = join(dirname(PACKAGE), 'staged');
for (const folder of [join(ROOT, 'dist'), dirname(PACKAGE)]) rmSync(folder, { recursive: true, force: true });

// The step 'types' checks the same files.
execSync(JSON.parse(manifest).scripts.build.replace('tsc ', 'tsc --noCheck --checkers 1 '), {
  cwd: ROOT,
  env,
});

// In the checkout, `npm pack` would rewrite package.json for a while.
for (const name of ['dist', 'docs', 'LICENSE', 'README.md'])
  cpSync(join(ROOT, name), join(staged, name), { recursive: true });
writeFileSync(join(staged, 'package.json'), releaseManifest(manifest));
const name = execSync('npm pack --ignore-scripts --offline --silent', { cwd: staged, encoding: 'utf8' });
cpSync(join(staged, name.trim()), TARBALL);
rmSync(staged, { recursive: true });
mkdirSync(PACKAGE);
extractSync({ file: TARBALL, cwd: PACKAGE, strip: 1 });

// With splitting, the program still sets up its signals first, and loads only the command that it runs.
await bundle({
  entryPoints: { bundled: join(PACKAGE, 'dist/src/cli/main.js') },
  outdir: join(PACKAGE, 'dist/src/cli'),
  splitting: true,
  packages: 'bundle',
  // These cannot be bundled: they load files at run time, or call `require` for Node's modules.
  external: ['commander', 'prom-client', 'tar', 'crc-32'],
  mainFields: ['module', 'main'],
});
