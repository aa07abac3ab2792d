/** Generates bugs for the sources that the simulator runs. */
import { UsageError } from '../../../cli/arguments.ts';
import { readSource } from '../../../cli/compile.ts';
import { EQUIVALENT, type Equivalent } from '../equivalent.ts';
import { cached, stateOf } from './cache.ts';
import { drawMutants } from './draw.ts';
import { fileOfName, type GeneratedMutant, generateMutants } from './generate.ts';
import { simulatorCoverage } from './reach.ts';
import { keepRealisticMutants } from './soundness.ts';

/** Files that get no bugs: the simulator does not run `io/node`, and it relies on assertions and coverage marks. */
const LEFT_OUT = /^src\/(io\/node\/|base\/(assert|rare)\.ts$)/;

export function drawFromSources(count: number, draw: string): Promise<readonly GeneratedMutant[]> {
  const generator = stateOf(['sim/database/mutants/generated']);
  return cached(`draw-${encodeURIComponent(draw)}-${count}-${generator}.json`, async () => {
    const reach = await simulatorCoverage();
    const files = Object.keys(reach).filter((file) => !LEFT_OUT.test(file));
    const mutants = files.sort().flatMap((file) => generateMutants(file, readSource(file)));
    return drawMutants(mutants, {
      count,
      draw,
      isReached: ({ file, region }) => reach[file][region] > 0,
      sound: (tried) => keepRealisticMutants(tried, readSource),
    });
  });
}

/** Returns null for a name of another form. @throws UsageError if the sources no longer yield that bug */
export function findGenerated(name: string): GeneratedMutant | null {
  const file = fileOfName(name);
  if (file === null) return null;
  let text: string;
  try {
    text = readSource(file);
  } catch {
    throw new UsageError(`no generated bug '${name}': there is no ${file}`);
  }
  const found = generateMutants(file, text).find((mutant) => mutant.name === name);
  if (found === undefined)
    throw new UsageError(`no generated bug '${name}' in ${file}: has its line changed since?`);
  return found;
}

export function isEquivalent(mutant: GeneratedMutant): boolean {
  return EQUIVALENT.some((entry) => isMutant(entry, mutant));
}

/** The bugs listed as equivalent (harmless) whose source line has changed since they were listed. */
export function outdated(entries: readonly Equivalent[]): Equivalent[] {
  return entries.filter(
    (entry) => !generateMutants(entry.file, readSource(entry.file)).some((mutant) => isMutant(entry, mutant)),
  );
}

function isMutant(entry: Equivalent, { file, before, after }: GeneratedMutant): boolean {
  return entry.file === file && entry.before === before && entry.after === after;
}
