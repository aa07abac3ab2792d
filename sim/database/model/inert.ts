/** Draws commands that must change no key. The server must refuse a malformed one, and understand the next command. */
import type { SimRandom } from '../../env/random.ts';
import type { Inert } from './request.ts';
import type { Words } from './syntax.ts';
import { parse, tryToParse } from './table.ts';

const NUMBERS =
  /^(count|countOrZero|signedCount|index|seconds|ms|anyMs|anySeconds|atMs|atSeconds|timeout|database)$/;
/** These take more forms than the model knows. */
const LENIENT = /^(JSON\.|TS\.|(GEO(POS|HASH)|CF\.RESERVE|TDIGEST\.MERGE)$)/;
const NO_NUMBERS = ['x', '', '1 ', '0x1g', '1,5'];
const ANSWERS: Readonly<Record<string, string>> = {
  PING: 'PONG',
  'ECHO echo': 'echo',
  READONLY: 'OK',
  READWRITE: 'OK',
  ASKING: 'OK',
};
/** Malformed commands that no change of a valid one gives. */
const MISTAKES = [
  'MEMBER REMOVE x',
  'MEMBER ADD nowhere',
  'MERGE all',
  'QUIT now',
  'SELECT 16',
  'SESSION BEGIN',
  'SESSION DO 1 1 GET t',
  'READ STALE SET t v',
  'READ SOON GET t',
  'FEED x',
  'TXN GET t',
  'TXN IF THEN 2 GET t',
  'TXN IF EXISTS t OR EXISTS u THEN 2 GET t',
  'TXN IF VALUE t < v THEN 3 SET t w',
  'TXN IF REV t = -1 THEN 3 SET t w',
  'TXN THEN 0 GET t',
  'TXN THEN 3 GET t',
  'TXN THEN 3 SET t w 1 MULTI',
  'TXN THEN 3 SET t w ELSE 2 GET t ELSE 2 GET t',
  'TXN THEN 3 SET t w 2 KEYS *',
  'SET t v NX XX',
  'SET t v EX 9 PX 9',
  'SET t v EX 0',
  'EXPIRE t 9 NX GT',
];

/** @param command Draws a valid command that a transaction takes. */
export function drawInert(random: SimRandom, command: () => Words): Inert {
  const choice = random.below(10);
  if (choice === 0) {
    const [words, answer] = random.pick(Object.entries(ANSWERS));
    return { inert: [words.split(' ')], answer };
  }
  if (choice < 3) return { inert: [['UNWATCH']], answer: 'OK' };
  if (choice < 5) return { inert: [['MULTI'], command(), ['DISCARD']], answer: 'OK' };
  const wrong = choice === 5 ? random.pick(MISTAKES).split(' ') : spoil(command(), random);
  const isQueued = choice > 7;
  return { inert: isQueued ? [['MULTI'], command(), wrong, ['EXEC']] : [wrong], answer: null };
}

/** Leaves out or adds words, or puts a text in the place of a number. */
function spoil(words: Words, random: SimRandom): Words {
  const numbers = parse(words).args.list.flatMap(({ slot }, at) => (NUMBERS.test(slot ?? '') ? [at] : []));
  if (numbers.length > 0 && random.chance(500))
    return words.with(random.pick(numbers), random.pick(NO_NUMBERS));
  const changed = random.pick([
    words.slice(0, 1),
    words.slice(0, 2),
    [...words, 'MORE', 'WORDS', 'THAN', 'IT', 'TAKES'],
  ]);
  const isValid = tryToParse(changed) !== null || LENIENT.test(words[0]);
  return isValid ? words.with(0, `${words[0]}_`) : changed;
}
