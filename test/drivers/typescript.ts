/** Builds the TypeScript driver's agent and load. Each is bundled into one file, which starts faster than a loader. */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { cacheOf, type Program, type Toolchain } from './toolchain.ts';

async function bundle(name: string): Promise<Program> {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL(`../../clients/typescript/${name}.ts`, import.meta.url))],
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    write: false,
  });
  const directory = cacheOf('typescript');
  mkdirSync(directory, { recursive: true });
  // Another process may be building or starting the same file.
  const path = join(directory, `${name}.mjs`);
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, outputFiles[0].contents);
  renameSync(draft, path);
  return { command: process.execPath, args: [path] };
}

export const toolchain: Toolchain = {
  name: 'typescript',
  missing: () => null,
  agents: async () => ({ typescript: await bundle('agent') }),
  load: () => bundle('load'),
};
