/**
 * Encodes a command in one of the equivalent ways that docs/commands.md allows. The choice depends only on the command, so
 * shrinking a scenario does not change its bytes.
 */

import type { SimRandom } from '../../env/random.ts';
import type { Dialect } from '../clients/dialect.ts';
import { format } from '../clients/dialect.ts';

const PLAIN_PERMILLE = 500;
const BYTE_ORDER_MARK = '\ufeff';

export function write(words: readonly string[], as: Dialect, random: SimRandom): string {
  const draws = random.fork(words.join(' '));
  if (draws.chance(PLAIN_PERMILLE)) return format(words, as);
  const [verb, ...args] = words.map((word) => (isName(word) ? inAnyCase(word, draws) : word));
  const between = draws.pick(['', '', '', BYTE_ORDER_MARK, as === 'text' ? '\n\r\n' : '*0\r\n']);
  if (as === 'resp') return between + format([verb, ...args], as);
  // Blanks before the last word may belong to a value.
  const blanks = args.length > 1 ? draws.pick(['', ' ', '   ']) : '';
  const line = [`${draws.pick(['', '  '])}${verb}${blanks}`, ...args].join(' ');
  return `${between}${line}${draws.pick(['\n', '\r\n'])}`;
}

/** Whether the word is a verb or an option, which may be written in any letter case. */
function isName(word: string): boolean {
  return /^[A-Z]+$/.test(word);
}

function inAnyCase(name: string, draws: SimRandom): string {
  return draws.pick([name.toLowerCase(), name[0] + name.slice(1).toLowerCase(), name]);
}
