/** Draws an explorer's next pipeline: a few commands, a login, or a transaction with its watches. */

import type { SimRandom } from '../../env/random.ts';
import { drawKeyCommand, drawWords, type ExplorerVerb, VERBS } from '../../spec/connection_commands.ts';
import { Draws } from '../../spec/draws.ts';
import { drawMistake } from '../../spec/mistakes.ts';
import type { Dialect } from '../clients/dialect.ts';
import type { Sent } from './conversation.ts';
import { drawLogin } from './login.ts';

const LOGIN_PERMILLE = 50;
const TRANSACTION_PERMILLE = 150;
const PIPELINE_MAX = 16;
/** Verbs that are drawn more often, because they create keys or have many outcomes. */
const OFTEN = [
  'SET',
  'SET',
  'SETX',
  'MSET',
  'MSET',
  'SESSION',
  'JSET',
  'JINCR',
  'JDEL',
  'SCAN',
  'EVAL',
] as const;
const OFTEN_PERMILLE = 300;
const DROP_PERMILLE = 250;
const MISTAKE_PERMILLE = 80;
/** In the text protocol, the value of these commands is the rest of the line. */
const ENDING_IN_VALUE: readonly string[] = [
  'SET',
  'SETX',
  'SETNX',
  'SETEX',
  'PSETEX',
  'GETSET',
  'APPEND',
  'JSET',
];
const AWKWARD_PERMILLE = 400;

export function drawBatch(random: SimRandom): Sent[] {
  const usual: Dialect = random.pick<Dialect>(['text', 'resp', 'resp']);
  const draw = (words: (draws: Draws) => string[]): Sent => {
    // A connection may change from one dialect to the other at any time.
    const as = random.chance(900) ? usual : random.pick<Dialect>(['text', 'resp']);
    return { as, words: words(new Draws(random, as)) };
  };
  if (random.chance(LOGIN_PERMILLE)) return drawLogin(random).map((words) => draw(() => words));
  if (random.chance(TRANSACTION_PERMILLE)) return drawTransaction(random, draw);
  const count = random.chance(300) ? 1 : random.between(2, PIPELINE_MAX);
  const verb = (): ExplorerVerb => {
    const drawn = random.pick(random.chance(OFTEN_PERMILLE) ? OFTEN : VERBS);
    const isDrop = drawn === 'FLUSHDB' || drawn === 'DROP';
    return isDrop && !random.chance(DROP_PERMILLE) ? 'MSET' : drawn;
  };
  const isWrong = (): boolean => random.chance(MISTAKE_PERMILLE);
  return Array.from({ length: count }, () =>
    draw((draws) => (isWrong() ? drawMistake(draws) : withAwkwardValue(drawWords(verb(), draws), draws))),
  );
}

function withAwkwardValue(words: string[], draws: Draws): string[] {
  const before = words.slice(0, -1);
  const value = words[before.length];
  if (draws.as === 'resp' || !ENDING_IN_VALUE.includes(words[0]) || !draws.chance(AWKWARD_PERMILLE))
    return words;
  if (words[0] === 'JSET') return [...before, '"w  x"'];
  // Leave numbers and documents intact, so that other commands can use them.
  return /^[v+]/.test(value) ? [...before, draws.odd(value)] : words;
}

function drawAny(draws: Draws): string[] {
  return drawWords(draws.pick(VERBS), draws);
}

type Draw = (words: (draws: Draws) => string[]) => Sent;

function drawTransaction(random: SimRandom, draw: Draw): Sent[] {
  const batch: Sent[] = [];
  if (random.chance(500))
    batch.push(draw((draws) => (draws.chance(100) ? ['WATCH'] : drawWords('WATCH', draws))));
  // This command may write a watched key.
  if (random.chance(300)) batch.push(draw(drawKeyCommand));
  batch.push(draw(() => ['MULTI']));
  for (let count = random.between(0, 4); count > 0; count--) {
    const words = random.chance(200) ? drawAny : random.chance(50) ? drawMistake : drawKeyCommand;
    batch.push(draw(words));
  }
  const inSession = ['SESSION', 'DO', '<session>', '<number+1>', 'EXEC'];
  batch.push(draw((draws) => (draws.chance(100) ? ['DISCARD'] : draws.chance(100) ? inSession : ['EXEC'])));
  return batch;
}
