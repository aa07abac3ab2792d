/** Builds and packs the package, once for all tests. It is unpacked into `PACKAGE`, whose program the real processes run. */
import { execFileSync, execSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { extractSync } from 'tar';
import { releaseManifest } from '../scripts/release_manifest.mjs';
import { ROOT } from '../sim/root.ts';
import { PACKAGE, TARBALL } from './loader.ts';

const manifest = readFileSync(join(ROOT, 'package.json'), 'utf8');
const staged = join(dirname(PACKAGE), 'staged');
rmSync(dirname(PACKAGE), { recursive: true, force: true });
execFileSync(process.execPath, ['scripts/build/main.ts'], { cwd: ROOT });

// In the checkout, `npm pack` would rewrite package.json for a while.
for (const name of ['dist', 'docs', 'LICENSE', 'README.md'])
  cpSync(join(ROOT, name), join(staged, name), { recursive: true });
writeFileSync(join(staged, 'package.json'), releaseManifest(manifest));
const name = execSync('npm pack --ignore-scripts --offline --silent', { cwd: staged, encoding: 'utf8' });
cpSync(join(staged, name.trim()), TARBALL);
rmSync(staged, { recursive: true });
mkdirSync(PACKAGE);
extractSync({ file: TARBALL, cwd: PACKAGE, strip: 1 });
