/**
 * Loads the consensus core from `src/raft`, with its private fields made readable.
 *
 * The model checker must see a node's whole state to compare states. This file therefore renames each `#name` in the sources
 * and bundles them in memory. Nothing else changes, unless a mutant is planted. Fields added to the core later are seen
 * automatically.
 */
import { readFileSync } from 'node:fs';
import { relative, sep } from 'node:path';
import { EnvelopeError } from '../../../src/base/errors.ts';
import type { setRareProbe } from '../../../src/base/rare.ts';
import type { Raft } from '../../../src/raft/raft.ts';
import { ROOT } from '../../root.ts';
import type { Mutant } from '../mutants/mutant.ts';
import { plantIn } from './planting.ts';

export type RaftClass = typeof Raft;

/** The private field `#x` is called `$x` in the loaded core. */
const PRIVATE_PREFIX = '$';
const MAYBE = /\bmaybe\('([^']+)'\)/g;

/**
 * @param options.mutants Planted in this order. Each must be in a file of the core.
 * @param options.rarePaths Names for which `maybe(name)` is always true.
 * @throws Error if a mutant does not fit the sources, EnvelopeError `USAGE` for an unknown rare path.
 */
export async function loadOpenedRaft(options: {
  readonly mutants?: readonly Mutant[];
  readonly rarePaths?: readonly string[];
}): Promise<RaftClass> {
  const { mutants = [], rarePaths = [] } = options;
  // Imported late, since the rest of the simulator does not need it.
  const { build } = await import('esbuild');
  const planted = new Set<Mutant>();
  const declared = new Set<string>();
  const result = await build({
    stdin: {
      contents: `export { Raft } from './src/raft/raft.ts'; export { setRareProbe } from './src/base/rare.ts';`,
      resolveDir: ROOT,
    },
    bundle: true,
    write: false,
    format: 'esm',
    target: 'es2022',
    logLevel: 'silent',
    plugins: [
      {
        name: 'open',
        setup(setup) {
          setup.onLoad({ filter: /\.ts$/ }, ({ path }) => {
            const file = relative(ROOT, path).split(sep).join('/');
            let source = readFileSync(path, 'utf8');
            for (const mutant of mutants) {
              if (mutant.file !== file) continue;
              source = plantIn(source, mutant);
              planted.add(mutant);
            }
            for (const [, name] of source.matchAll(MAYBE)) declared.add(name);
            return { contents: openPrivateFields(source), loader: 'ts' };
          });
        },
      },
    ],
  });
  for (const mutant of mutants) {
    if (!planted.has(mutant))
      throw new Error(`the mutant ${mutant.name} is in ${mutant.file}, which the core does not use`);
  }
  for (const name of rarePaths) {
    if (!declared.has(name))
      throw new EnvelopeError(
        'USAGE',
        `the core has no rarer way '${name}'; there are ${[...declared].sort().join(', ')}`,
      );
  }
  const [output] = result.outputFiles;
  const module: unknown = await import(
    `data:text/javascript;base64,${Buffer.from(output.text).toString('base64')}`
  );
  const core = module as { readonly Raft: RaftClass; readonly setRareProbe: typeof setRareProbe };
  const rare = new Set(rarePaths);
  core.setRareProbe({ sometimes: () => {}, maybe: (name) => rare.has(name) });
  return core.Raft;
}

function openPrivateFields(source: string): string {
  return source.replace(/(?<=^|[\s.(!])#(?=[a-z])/gim, () => PRIVATE_PREFIX);
}
