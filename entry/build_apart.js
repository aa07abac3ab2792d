/**
 * Makes `dist` where the build's tools are not installed, as in a package from a git URL. The tools and libraries take several
 * times the package's space, so npm installs them into a temporary folder, and the build runs there on a copy of the sources.
 */
import { execFileSync, execSync } from 'node:child_process';
import { cpSync, mkdtempDisposableSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { DIST, IS_INSTALLED, isCurrent, ROOT, SOURCES, stampOfSources, writeInDist } from './dist.js';

/** The options override what the user's settings, or those of a calling npm, would leave out. */
const INSTALL =
  'npm ci --ignore-scripts --include=dev --include=optional --no-global --prefer-offline --no-audit --no-fund --loglevel=error';

function buildIn(folder) {
  const stamp = stampOfSources();
  for (const name of [...SOURCES, 'entry', 'tsconfig.json', 'tsconfig.build.json'])
    cpSync(join(ROOT, name), join(folder, name), { recursive: true });
  // Another process may have finished, and removed sources from under this copy.
  if (isCurrent()) return;

  const lock = readFileSync(join(ROOT, 'scripts/build/tools/package-lock.json'), 'utf8');
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  manifest.devDependencies = JSON.parse(lock).packages[''].devDependencies;
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  writeFileSync(join(folder, 'package-lock.json'), lock);
  execSync(INSTALL, { cwd: folder, stdio: ['ignore', 'ignore', 2] });
  execFileSync(process.execPath, ['scripts/build/main.ts', '--quiet'], { cwd: folder, stdio: 'inherit' });

  const built = join(folder, 'dist');
  for (const file of readdirSync(built, { recursive: true, withFileTypes: true })) {
    const path = join(file.parentPath, file.name);
    if (file.isFile() && file.name !== 'stamp') writeInDist(relative(built, path), readFileSync(path));
  }
  writeInDist('stamp', stamp);
  // An installed package never builds again, and is now what a release is.
  if (IS_INSTALLED)
    for (const name of SOURCES) if (name !== 'docs') rmSync(ROOT + name, { recursive: true, force: true });
}

// Ctrl-C also reaches the running step, which then fails. This process stays to remove the folder.
process.on('SIGINT', () => {});
process.stderr.write(`envelopedb: building ${DIST}, with tools that npm fetches into a temporary folder\n`);
try {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'envelopedb-build-'));
  buildIn(folder.path);
} catch (error) {
  if (!isCurrent()) {
    process.stderr.write(`envelopedb: ${error.message}\n`);
    process.exitCode = 1;
  }
}
