// Takes the simulator's marks out of the built server code: `sometimes('...')`, `rarely('...')` and `touches(...)`
// statements go, `maybe('...')` is false. It also binds the code's constants.
// The simulator's own part of the package keeps them. An argument names another directory than `dist`.
import { readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bindConstants } from './bind_constants.mjs';

const dist = process.argv[2] ?? fileURLToPath(new URL('../dist', import.meta.url));
const built = join(dist, 'src');
let marks = 0;
for (const path of readdirSync(built, { recursive: true, encoding: 'utf8' })) {
  if (!path.endsWith('.js') || path.endsWith('rare.js')) continue;
  // The simulator's report embeds the palette's text, and knows only the exports as they were written.
  if (path.startsWith(join('display', 'page', sep))) continue;
  const file = join(built, path);
  const source = readFileSync(file, 'utf8');
  // The line stays, empty: source maps go on meaning the same.
  const stripped = source
    .replaceAll(/\b(?:sometimes|rarely)\('[^']*'\);/g, () => count(';'))
    .replaceAll(/\btouches\([^;\n]*\);/g, () => count(';'))
    .replaceAll(/\bmaybe\('[^']*'\)/g, () => count('false'))
    .replaceAll(/^import \{[^}]*\} from '[./]*base\/rare\.js';$/gm, '');
  writeFileSync(file, bindConstants(stripped));
}
if (marks === 0) throw new Error('no marks were found in dist: has the build changed?');
// Who imports the package from this folder looks whether a source is newer than the build: see `entry/built.js`.
const now = new Date();
for (const part of ['src', 'sim']) utimesSync(join(dist, part), now, now);
process.stdout.write(`${marks} marks taken out\n`);

function count(replacement) {
  marks++;
  return replacement;
}
