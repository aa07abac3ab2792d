/** Writes the declarations that the package's entry points reach. Nobody could use the others. */
import { execFile } from 'node:child_process';
import { globSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../../sim/root.ts';

/** A relative module in an import, an export or a `declare module`. */
const SPECIFIER = /\b(?:from |import[ (]|module )['"](\.[^'"]*)\.[jt]s['"]/g;

export async function writeTypes(dist: string): Promise<void> {
  const compiler = join(ROOT, 'node_modules/typescript/bin/tsc');
  const options = ['--project', 'tsconfig.build.json', '--singleThreaded'];
  // The compiler is a Go program, which spends a fifth of its time on collections by default.
  const env = { ...process.env, GOGC: '400' };
  await promisify(execFile)(process.execPath, [compiler, ...options], { cwd: ROOT, env });
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const exported = Object.values<{ types?: string }>(manifest.exports);
  const reached = new Set(exported.flatMap(({ types }) => (types ? join(ROOT, types) : [])));
  // The loop also visits the files that it adds.
  for (const file of reached) {
    const text = readFileSync(file, 'utf8').replaceAll(/^ *\/\*\*[\s\S]*?\*\//gm, '');
    for (const [, name] of text.matchAll(SPECIFIER)) reached.add(join(dirname(file), `${name}.d.ts`));
  }
  for (const name of globSync('**/*.d.ts', { cwd: dist }))
    if (!reached.has(join(dist, name))) rmSync(join(dist, name));
}
