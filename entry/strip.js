/** Makes `dist` where there is no bundler: the sources lose their types, and nothing else changes. */
import { globSync, readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { DIST, ROOT, stampOfSources, writeInDist } from './dist.js';

/** A module of the package that another one names. */
const SPECIFIER = /((?:\bfrom |\bimport[ (])'\.[^']*)\.ts'/g;

process.stderr.write(`envelopedb: building ${DIST}, without a bundler\n`);
const stamp = stampOfSources();
for (const name of globSync('{src,sim}/**/*.{ts,js,html,css}', { cwd: ROOT, exclude: ['**/*.d.ts'] })) {
  const text = readFileSync(join(ROOT, name), 'utf8');
  if (!name.endsWith('.ts')) writeInDist(name, text);
  else writeInDist(name.replace(/ts$/, 'js'), stripTypeScriptTypes(text).replaceAll(SPECIFIER, "$1.js'"));
}
writeInDist('stamp', stamp);
