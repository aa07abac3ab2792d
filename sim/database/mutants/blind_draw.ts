/**
 * Draws the functions into which a reviewer, who has never read `sim`, writes bugs. Those measure the simulator without favouring
 * the places that it was improved for. Each line of a function that runs on the seams is equally likely, unless the function is too short
 * to hide a bug or has had one before. The bugs of earlier draws are in `blind`.
 */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { readSource } from '../../cli/compile.ts';
import { SimRandom } from '../../env/random.ts';
import { ROOT } from '../../root.ts';
import { seamSources } from '../seeds/seam_sources.ts';
import { readMutants } from './find.ts';
import { parseSource, walk } from './generated/syntax.ts';
import { MUTANTS } from './index.ts';
import type { Mutant } from './mutant.ts';

const EARLIER = join(ROOT, 'sim', 'database', 'mutants', 'blind');
/** With its first and last line. */
const LINES_MIN = 5;

/** Those of all earlier draws. */
export function blindBugs(): Mutant[] {
  const files = readdirSync(EARLIER).flatMap((name) => (name.endsWith('.json') ? join(EARLIER, name) : []));
  return readMutants(files, []);
}

/** Each as `file:first-last line`. */
export function drawFunctions(count: number, draw: string): string[] {
  const earlier = blindBugs();
  const files = [...seamSources().values()].flat();
  // A function appears once for each of its lines.
  let lines = files.flatMap((file) => functionsIn(file, [...MUTANTS, ...earlier]));
  const random = new SimRandom(draw);
  const drawn: string[] = [];
  while (drawn.length < count && lines.length > 0) {
    const place = random.pick(lines);
    drawn.push(place);
    lines = lines.filter((other) => other !== place);
  }
  return drawn.sort();
}

/** A function inside another is a part of that one. */
function functionsIn(file: string, bugs: readonly Mutant[]): string[] {
  const { text, tree } = parseSource(file, readSource(file));
  const taken = bugs.flatMap((bug) =>
    bug.file === file && text.includes(bug.find) ? [[text.indexOf(bug.find), bug.find.length]] : [],
  );
  const found: string[] = [];
  walk(tree, ({ type, start, end }) => {
    if (!type.includes('Function')) return true;
    const [first, last] = [start, end].map((offset) => text.slice(0, offset).split('\n').length);
    if (last - first + 1 >= LINES_MIN && !taken.some(([at, length]) => at < end && start < at + length))
      found.push(...Array<string>(last - first + 1).fill(`${file}:${first}-${last}`));
    return false;
  });
  return found;
}
