/**
 * `npm run sim`: compiles the simulator and runs one of its commands in this process. `--mutant` plants a bug first, so that
 * its failing runs can be inspected like any other.
 */
import { readFileSync } from 'node:fs';
import Module from 'node:module';
import { join } from 'node:path';
import { Command } from 'commander';
import { bundle, compiled, planting } from './cli/compile.ts';
import { ROOT } from './root.ts';

const ENTRY = 'sim/cli/main.ts';
/** The commands that accept `--mutant`. A leading option selects the default command, `run`. */
const TAKES_MUTANT = /^(run|shrink|replay|-.*)$/;

const args = process.argv.slice(2);
const mutant = TAKES_MUTANT.test(args[0] ?? '') ? mutantIn(args) : undefined;
if (mutant === undefined) run(readFileSync(await compiled(ENTRY), 'utf8'));
else await runPlanted(mutant);

/** Bypasses the TypeScript loader, which would scan the whole bundle. */
function run(program: string): void {
  process.setSourceMapsEnabled(true);
  const file = join(ROOT, 'simulator.cjs');
  const module = new Module(file) as Module & { _compile(code: string, file: string): void };
  module.paths = [join(ROOT, 'node_modules')];
  module._compile(program, file);
}

/** Reads only `--mutant`. The command validates the other arguments. */
function mutantIn(all: string[]): string | undefined {
  const line = new Command().option('--mutant [name]');
  line.parseOptions(all);
  const { mutant } = line.opts();
  return typeof mutant === 'string' ? mutant : undefined;
}

async function runPlanted(name: string): Promise<void> {
  const { findMutant } = await import('./database/mutants/find.ts');
  try {
    run(await bundle(ENTRY, planting(findMutant(name))));
  } catch (error) {
    process.stderr.write(`sim: ${error instanceof Error ? error.message : error}\n`);
    process.exitCode = 2;
  }
}
