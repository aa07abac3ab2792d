/** Keeps only realistic mutants: those that pass the type checker and change the compiled code. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { ROOT } from '../../../root.ts';
import { plantIn } from '../../model_check/planting.ts';
import type { GeneratedMutant } from './generate.ts';

/** Unused variables are allowed, since the bug's author would have removed them. */
const OPTIONS = [
  '--noUnusedLocals',
  'false',
  '--noUnusedParameters',
  'false',
  '--allowUnreachableCode',
  'true',
];
const ERROR = /^(src\/[^(]+)\(\d+,\d+\): error/gm;

/** Keeps the order of the mutants. */
export function keepRealisticMutants(
  mutants: readonly GeneratedMutant[],
  readSource: (file: string) => string,
): GeneratedMutant[] {
  const sound = new Set<GeneratedMutant>();
  const root = mkdtempSync(join(tmpdir(), 'envelopedb-types-'));
  try {
    for (const name of ['src', 'tsconfig.json', 'package.json'])
      cpSync(join(ROOT, name), join(root, name), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'), 'junction');
    let left = mutants.filter((mutant) => isChange(mutant, readSource(mutant.file)));
    while (left.length > 0) {
      // Only one mutant per file is checked at a time, so that each error has one cause.
      const tried = new Map(left.map((mutant) => [mutant.file, mutant]));
      for (const [file, mutant] of tried) writeFileSync(join(root, file), plantIn(readSource(file), mutant));
      const refused = filesWithErrors(root);
      for (const [file, mutant] of tried) {
        if (!refused.has(file)) sound.add(mutant);
        writeFileSync(join(root, file), readSource(file));
      }
      left = left.filter((mutant) => tried.get(mutant.file) !== mutant);
    }
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
  return mutants.filter((mutant) => sound.has(mutant));
}

function filesWithErrors(root: string): Set<string> {
  const compiler = join('node_modules', 'typescript', 'bin', 'tsc');
  const { stdout, status, error } = spawnSync(
    process.execPath,
    [compiler, '--noEmit', '--pretty', 'false', ...OPTIONS],
    { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 28 },
  );
  if (error !== undefined) throw error;
  const files = new Set([...stdout.matchAll(ERROR)].map(([, file]) => file));
  if (status !== 0 && files.size === 0) throw new Error(`the type checker does not run: ${stdout}`);
  return files;
}

/** A mutant that compiles to the same code is equivalent. */
function isChange(mutant: GeneratedMutant, source: string): boolean {
  const compile = (text: string): string =>
    transformSync(text, { loader: 'ts', minifySyntax: true, logLevel: 'silent' }).code;
  try {
    return compile(plantIn(source, mutant)) !== compile(source);
  } catch {
    return false;
  }
}
