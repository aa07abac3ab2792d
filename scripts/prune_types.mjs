// Removes the declarations in `dist` that no entry point imports. Nobody can use them, and they would be a third of the files
// that each install unpacks.
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** A relative module in an import, an export or a `declare module`. */
const SPECIFIER = /\b(?:from |import[ (]|module )['"](\.[^'"]*)\.[jt]s['"]/g;

const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const reached = new Set(Object.values(exports).flatMap(({ types }) => (types ? join(ROOT, types) : [])));
// The loop also visits the files that it adds.
for (const file of reached) {
  const text = readFileSync(file, 'utf8').replaceAll(/^ *\/\*\*[\s\S]*?\*\//gm, '');
  for (const [, name] of text.matchAll(SPECIFIER)) reached.add(join(dirname(file), `${name}.d.ts`));
}
for (const name of readdirSync(join(ROOT, 'dist'), { recursive: true })) {
  const file = join(ROOT, 'dist', name);
  if (name.endsWith('.d.ts') && !reached.has(file)) rmSync(file);
}
