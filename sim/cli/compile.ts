/**
 * Bundles the simulator into one JavaScript file. The TypeScript loader adds a call to each function creation to preserve
 * its name, which costs a seventh of the simulator's time.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { plantIn } from '../database/model_check/planting.ts';
import { stateOf } from '../database/mutants/generated/cache.ts';
import type { Mutant } from '../database/mutants/mutant.ts';
import { ROOT } from '../root.ts';

/** Rewrites sources while they are bundled. */
export interface SourceChange {
  /** Matches the paths that may be changed. */
  readonly filter: RegExp;
  /** @param file Its path from the root of the project, with slashes. */
  readonly change: (file: string, text: string) => string;
  /** Statements that run before all others. */
  readonly before?: string;
}

/** Options for a thread that runs a bundle, and so needs no TypeScript loader. */
export const THREAD_OPTIONS = {
  execArgv: ['--enable-source-maps'],
  // Most objects of a run die with it, so a large young generation saves copying them.
  resourceLimits: { maxYoungGenerationSizeMb: 192 },
};

const NO_CHANGE: SourceChange = { filter: /^$/, change: (_file, text) => text };

/** @param file Its path from the root of the project. */
export function readSource(file: string): string {
  return readFileSync(join(ROOT, file), 'utf8');
}

/** @throws Error, from `bundle`, unless the mutant's text occurs exactly once in its file */
export function planting(mutant: Mutant, root = ROOT): SourceChange {
  const path = join(root, ...mutant.file.split('/'));
  return {
    filter: new RegExp(`^${path.replaceAll(/[^\w/]/g, '\\$&')}$`),
    change: (_file, text) => plantIn(text, mutant),
  };
}

/**
 * Bundles an entry point and its imports as one CommonJS program.
 * @param entry Its path from the root of the project.
 * @param root The checkout to compile. This checkout's compiler is used in any case.
 */
export async function bundle(
  entry: string,
  { filter, change, before = '' }: SourceChange = NO_CHANGE,
  root = ROOT,
): Promise<string> {
  // Imported late, because a cached bundle needs no compiler.
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    entryPoints: [join(root, entry)],
    outfile: join(root, 'bundle.cjs'),
    write: false,
    bundle: true,
    nodePaths: [join(ROOT, 'node_modules')],
    external: ['esbuild'],
    platform: 'node',
    format: 'cjs',
    target: 'node26',
    banner: before === '' ? {} : { js: `"use strict"; ${before}` },
    // Stack traces name the sources.
    sourcemap: 'inline',
    sourceRoot: pathToFileURL(join(root, '/')).href,
    sourcesContent: false,
    define: { 'import.meta.url': JSON.stringify(pathToFileURL(join(root, 'sim', 'root.ts')).href) },
    logLevel: 'silent',
    plugins: [
      {
        name: 'change',
        setup: ({ onLoad }) => {
          onLoad({ filter }, ({ path }) => {
            const file = relative(root, path).split(sep).join('/');
            return { contents: change(file, readFileSync(path, 'utf8')), loader: 'ts' };
          });
        },
      },
    ],
  });
  return outputFiles[0].text;
}

/** The path of the entry point's cached bundle. It is rebuilt when the sources have changed. */
export async function compiled(entry: string): Promise<string> {
  const folder = join(ROOT, 'node_modules', '.cache', 'envelopedb-sim', basename(entry, '.ts'));
  const path = join(folder, `${stateOf(['src', 'sim', 'sim/database/mutants'])}.cjs`);
  if (existsSync(path)) return path;
  mkdirSync(folder, { recursive: true });
  const earlier = readdirSync(folder);
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, await bundle(entry));
  renameSync(draft, path);
  for (const name of earlier) rmSync(join(folder, name), { force: true });
  return path;
}
