/** A syntax draws its options in one order and in capitals. Clients send them in any order and letter case. */
import type { SimRandom } from '../../env/random.ts';
import type { Words } from './syntax.ts';
import { parse } from './table.ts';

/** The same command in other words. */
export function reworded(given: Words, random: SimRandom): Words {
  const { row, args } = parse(given);
  // The second word stays, since MONITOR shows a subcommand in capitals. So does a single letter, which may name an index.
  const words = args.list.map(({ slot, word }, at) =>
    at > 1 && slot === null && word.length > 1 && random.chance(300) ? word.toLowerCase() : word,
  );
  for (const spans of row.grammar.optionsIn(given)) {
    if (spans.length < 2) continue;
    const options = spans.map((span) => words.slice(...span));
    const shuffled = spans.flatMap(() => options.splice(random.below(options.length), 1)[0]);
    words.splice(spans[0][0], shuffled.length, ...shuffled);
  }
  return words;
}
