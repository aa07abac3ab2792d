/**
 * Compiles the simulator into one file of JavaScript, which runs faster than the sources under their loader: that keeps the
 * names of functions by a call for each function made, a seventh of the simulator's time.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { plantIn } from '../model_check/planting.ts';
import { stateOf } from '../mutants/generated/cache.ts';
import type { Mutant } from '../mutants/mutant.ts';
import { ROOT } from '../root.ts';

/** Changes sources on their way into the bundle. */
export interface SourceChange {
  /** Matches the paths that may be changed. */
  readonly filter: RegExp;
  /** @param file Its path from the root of the project, with slashes. */
  readonly change: (file: string, text: string) => string;
  /** Statements that run before all others. */
  readonly before?: string;
}

/** For a thread that runs a compiled program; the loader of the sources is of no use there. */
export const THREAD_OPTIONS = { execArgv: ['--enable-source-maps'] };

const NO_CHANGE: SourceChange = { filter: /^$/, change: (_file, text) => text };

/** @throws Error, from `bundle`, when the mutant's text does not stand in its file exactly once */
export function planting(mutant: Mutant, root = ROOT): SourceChange {
  const path = join(root, ...mutant.file.split('/'));
  return {
    filter: new RegExp(`^${path.replaceAll(/[^\w/]/g, '\\$&')}$`),
    change: (_file, text) => plantIn(text, mutant),
  };
}

/**
 * An entry point and all that it imports, as one CommonJS program.
 * @param entry Its path from the root of the project.
 * @param root Of the project: another checkout than this one has it compiled by the same compiler.
 */
export async function bundle(
  entry: string,
  { filter, change, before = '' }: SourceChange = NO_CHANGE,
  root = ROOT,
): Promise<string> {
  // Only here: a program that is kept needs no compiler.
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    entryPoints: [join(root, entry)],
    outfile: join(root, 'bundle.cjs'),
    write: false,
    bundle: true,
    nodePaths: [join(ROOT, 'node_modules')],
    external: ['esbuild', '@swc/wasm-typescript'],
    platform: 'node',
    format: 'cjs',
    target: 'node20',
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

/** A file with the bundle of an entry point as the sources are now: made anew only when they have changed. */
export async function compiled(entry: string): Promise<string> {
  const folder = join(ROOT, 'node_modules', '.cache', 'envelopedb-sim', basename(entry, '.ts'));
  const path = join(folder, `${stateOf(['src', 'sim', 'sim/mutants'])}.cjs`);
  if (existsSync(path)) return path;
  mkdirSync(folder, { recursive: true });
  const earlier = readdirSync(folder);
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, await bundle(entry));
  renameSync(draft, path);
  for (const name of earlier) rmSync(join(folder, name), { force: true });
  return path;
}
