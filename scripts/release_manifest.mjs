// `package.json` as it is in a release, which brings `dist`: its doors lead there, and it needs neither sources nor the
// libraries that are bundled. `npm pack` writes it before it packs, and puts the file back behind that (`restore`).
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const MANIFEST = fileURLToPath(new URL('../package.json', import.meta.url));
const KEPT = `${MANIFEST}.kept`;
const FROM_SOURCES = new Set(['entry', 'sim', 'src']);
/** The bundles have all libraries' code. The declarations import the first of these, and Lua's WebAssembly is read from the second. */
const STILL_NEEDED = ['@bufbuild/protobuf', 'wasmoon-lua5.1'];

/** @param {string} text Of the file. */
export function releaseManifest(text) {
  const manifest = JSON.parse(text);
  manifest.dependencies = Object.fromEntries(STILL_NEEDED.map((name) => [name, manifest.dependencies[name]]));
  // No script works without the sources, and npm would warn of `prepare`.
  delete manifest.scripts;
  delete manifest.devDependencies;
  manifest.files = manifest.files.filter((name) => !FROM_SOURCES.has(name));
  manifest.bin = { envelopedb: './dist/src/cli/main.js' };
  for (const [name, door] of Object.entries(manifest.exports)) {
    if (typeof door === 'object') manifest.exports[name] = { types: door.types, default: door.require };
  }
  return `${JSON.stringify(manifest, null, 2)}\n`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  // A pack that was ended has left one.
  if (existsSync(KEPT)) renameSync(KEPT, MANIFEST);
  if (process.argv[2] !== 'restore') {
    const text = readFileSync(MANIFEST, 'utf8');
    writeFileSync(KEPT, text);
    writeFileSync(MANIFEST, releaseManifest(text));
  }
}
