/** Random lines of text, as people type commands. */
import type { SimRandom } from '../../sim/env/random.ts';

export const TWO_MEANINGS = /may be options|may or may not belong/;

export const BLANKS = [' ', ' ', ' ', ' ', ' ', ' ', ' ', ' ', ' ', '  ', '\t', ' \v', '\r'];
const VALUES = [
  'v',
  'v',
  '1',
  'a b',
  '',
  "it's",
  '"a"',
  'a\\n',
  '\\x41',
  '{"a": 1}',
  '[1, 2]',
  'NX',
  "b'",
  '"',
];
/** `_` stands for a value. */
const SHAPES = [
  ...[
    'SET k _',
    'SET k _ _',
    'SET k _ NX',
    'SET k _ XX GET',
    'SET k _ EX 500',
    'SET k _ IFEQ _',
    'SETNX n _',
  ],
  ...[
    'SETEX k 500 _',
    'APPEND k _',
    'GETSET k _',
    'SETRANGE k 1 _',
    'MSET k _ n _',
    'HSET h _ _',
    'RPUSH q _ _',
  ],
  ...['DEL k n h', 'EXISTS k _', 'GET _', 'ECHO _', 'PUBLISH c _'],
];

export function drawWords(random: SimRandom): string[] {
  const shape = random.pick(SHAPES).split(' ');
  return shape.map((word) => (word === '_' ? random.pick(VALUES) : word));
}

export function drawLine(random: SimRandom): string {
  const words = drawWords(random).map((word, at) => {
    if (!random.chance(at < 2 ? 100 : 400)) return word;
    return random.pick([
      `"${word}"`,
      `'${word}'`,
      JSON.stringify(word),
      `${word.slice(0, 1)}"${word.slice(1)}"`,
    ]);
  });
  return words.reduce((line, word) => line + random.pick(BLANKS) + word) + (random.chance(50) ? ' ' : '');
}
