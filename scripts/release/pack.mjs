// The npm package of a release. It brings `dist`, so its entry points lead there, and it needs neither sources nor scripts.
import { execSync } from 'node:child_process';
import { cpSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT, readManifest, run } from './tools.mjs';

/** What only a build needs. */
const FOR_BUILDS = /^(entry|scripts|sim|src|web|tsconfig.*)$/;

/**
 * Builds `dist` afresh and packs it.
 * @param {string} tarball The file to write.
 */
export function packRelease(tarball) {
  run(process.execPath, ['scripts/build/main.ts']);
  using staged = mkdtempDisposableSync(join(tmpdir(), 'envelopedb-pack-'));
  const manifest = releaseManifest();
  for (const name of manifest.files)
    if (!name.startsWith('!')) cpSync(join(ROOT, name), join(staged.path, name), { recursive: true });
  writeFileSync(join(staged.path, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  const name = execSync('npm pack --offline --silent', { cwd: staged.path, encoding: 'utf8' });
  cpSync(join(staged.path, name.trim()), tarball);
}

function releaseManifest() {
  const manifest = readManifest(ROOT);
  delete manifest.scripts;
  delete manifest.devDependencies;
  manifest.files = ['dist', ...manifest.files.filter((name) => !FOR_BUILDS.test(name))];
  manifest.bin = { envelopedb: './dist/src/cli/main.js' };
  for (const [name, door] of Object.entries(manifest.exports)) {
    if (typeof door === 'object') manifest.exports[name] = { types: door.types, default: door.require };
  }
  return manifest;
}
