/** Draws generated bugs, equally many from each folder. Lines that the simulator reaches are more likely. */
import { SimRandom } from '../../../env/random.ts';
import type { GeneratedMutant } from './generate.ts';

/** Unreached lines are drawn too, since they are gaps in the simulator. */
const REACHED_WEIGHT = 8;
/** About half of all changes would not pass the type checker. */
const TRIED_PER_WANTED = 2;

interface Line {
  readonly mutants: readonly GeneratedMutant[];
  readonly weight: number;
}

interface Folder {
  readonly random: SimRandom;
  /** The lines that have not been drawn yet. */
  readonly lines: Line[];
  readonly drawn: GeneratedMutant[];
}

export interface DrawOptions {
  readonly count: number;
  readonly draw: string;
  readonly isReached: (mutant: GeneratedMutant) => boolean;
  /** Keeps only realistic mutants, see `soundness.ts`. */
  readonly sound: (mutants: readonly GeneratedMutant[]) => readonly GeneratedMutant[];
}

/** A draw is deterministic, and a shorter draw is a prefix of a longer one. */
export function drawMutants(
  mutants: readonly GeneratedMutant[],
  { count, draw, isReached, sound }: DrawOptions,
): GeneratedMutant[] {
  const random = new SimRandom(`generated bugs, draw ${draw}`);
  const folders: Folder[] = [];
  for (const [name, ofFolder] of groupBy(mutants, ({ file }) => file.split('/')[1])) {
    const lines = [...groupBy(ofFolder, ({ file, line }) => `${file}:${line}`).values()].map((ofLine) => ({
      mutants: ofLine,
      weight: ofLine.some(isReached) ? REACHED_WEIGHT : 1,
    }));
    folders.push({ random: random.fork(name), lines, drawn: [] });
  }
  let wanted = Math.ceil(count / folders.length);
  for (;;) {
    const tried = new Map<GeneratedMutant, Folder>();
    for (const folder of folders) {
      const missing = wanted - folder.drawn.length;
      for (let i = 0; i < missing * TRIED_PER_WANTED && folder.lines.length > 0; i++) {
        tried.set(folder.random.pick(takeLine(folder).mutants), folder);
      }
    }
    for (const mutant of sound([...tried.keys()])) tried.get(mutant)?.drawn.push(mutant);
    if (folders.some(({ lines, drawn }) => lines.length > 0 && drawn.length < wanted)) continue;
    const all = interleave(folders.map(({ drawn }) => drawn.slice(0, wanted)));
    if (all.length >= count || folders.every(({ lines }) => lines.length === 0)) return all.slice(0, count);
    // Some folder had too few bugs, so take more from each of the others.
    wanted++;
  }
}

/** The first of each list, then the second of each, and so on. */
function interleave<T>(lists: readonly (readonly T[])[]): T[] {
  const longest = Math.max(...lists.map(({ length }) => length));
  return Array.from({ length: longest }, (_none, at) =>
    lists.flatMap((list) => list.slice(at, at + 1)),
  ).flat();
}

function takeLine({ lines, random }: Folder): Line {
  const total = lines.reduce((sum, { weight }) => sum + weight, 0);
  let left = random.below(total);
  const at = lines.findIndex(({ weight }) => {
    left -= weight;
    return left < 0;
  });
  return lines.splice(at, 1)[0];
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return groups;
}
