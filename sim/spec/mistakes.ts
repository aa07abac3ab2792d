/**
 * Draws malformed commands: a missing or extra word, a repeated or unknown option, an invalid number. The server must refuse
 * each one, change nothing, and understand the next command.
 */
import { drawWords, VERBS } from './connection_commands.ts';
import type { Dialect, Draws } from './draws.ts';
import { isWellFormed } from './usage.ts';

/** Malformed commands that a random change to a valid command would not produce. */
const WRONG: ReadonlySet<string> = new Set([
  'GETT t',
  'E t',
  'SETS t v',
  'MEMBER',
  'MEMBER LIST 1',
  'MEMBER REMOVE',
  'MEMBER REMOVE x',
  'MEMBER REMOVE 0',
  'MEMBER PROMOTE 1.5',
  'MEMBER TRANSFER 1 2',
  'MEMBER ADD',
  'MEMBER ADD nowhere',
  'MEMBER JOIN 1',
  'MERGE all',
  'FLUSH all',
  'QUIT now',
  'SESSION',
  'SESSION BEGIN',
  'TXN',
  'TXN GET t',
  'TXN IF THEN 2 GET t',
  'TXN IF EXISTS t',
  'TXN IF EXISTS t OR EXISTS ta THEN 2 GET t',
  'TXN IF EXISTS t AND THEN 2 GET t',
  'TXN IF VALUE t < v THEN 3 SET t w',
  'TXN IF VALUE t = THEN 3 SET t w',
  'TXN IF REV t = v THEN 3 SET t w',
  'TXN IF REV t = -1 THEN 3 SET t w',
  'TXN IF REV t >= 1 THEN 3 SET t w',
  'TXN IF OLD t = 1 THEN 3 SET t w',
  'TXN THEN 0 GET t',
  'TXN THEN x GET t',
  'TXN THEN 3 GET t',
  'TXN THEN 1 GET t',
  'TXN THEN 3 SET t w 1 MULTI',
  'TXN THEN 3 SET t w 4 EXPIRE t 9 NY',
  'TXN THEN 3 SET t w ELSE 2 GET t ELSE 2 GET t',
  'TXN THEN 3 SET t w ELSE 2 GET',
  'TXN THEN 3 SET t w 2 KEYS *',
  'TXN THEN 3 SET t w 3 TXN THEN 2',
]);
const WRONG_PERMILLE = 250;

const OPTIONS = [
  ...['NX', 'XX', 'GT', 'LT', 'GET', 'REV', 'KEEPTTL', 'PERSIST', 'REVERSE', 'MORE'].map((word) => [word]),
  ...['EX', 'PX', 'EXAT', 'PXAT', 'IFREV', 'IFEQ', 'LIMIT', 'COUNT', 'MAXAGE', 'MINREV'].map((word) => [
    word,
    '9',
  ]),
];
const NO_NUMBERS = [
  'x',
  '1.5',
  '+1',
  '1e3',
  '-1',
  '0',
  '70000',
  '99999999999999999999',
  '-99999999999999999999',
];

export function drawMistake(draws: Draws): string[] {
  while (!draws.chance(WRONG_PERMILLE)) {
    const words = withRandomChange(drawWords(draws.pick(VERBS), draws), draws);
    if (isMistake(words, draws.as)) return words;
  }
  return draws.pick([...WRONG]).split(' ');
}

/** Whether the server must refuse the command for its syntax. */
export function isMistake(words: readonly string[], as: Dialect): boolean {
  return !isWellFormed(words, as) || WRONG.has(words.join(' '));
}

/** Makes one random change after the verb. */
function withRandomChange(words: readonly string[], draws: Draws): string[] {
  const at = draws.pick([...words.keys(), words.length].slice(1));
  const [before, after] = [words.slice(0, at), words.slice(at)];
  switch (draws.pick(['less', 'more', 'option', 'number', 'twice', 'cut'])) {
    case 'less':
      return [...before, ...after.slice(1)];
    case 'more':
      return [...words, draws.text()];
    case 'option':
      return [...before, ...draws.pick(OPTIONS), ...after];
    case 'number':
      return [...before, draws.pick(NO_NUMBERS), ...after.slice(1)];
    case 'twice':
      return [...before, ...after.slice(0, 2), ...after];
    default:
      return before;
  }
}
