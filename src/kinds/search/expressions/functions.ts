/** The functions of expressions. One that gets null, or a string for a number, returns null. */

import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { distanceOf } from '../../geo/geohash.ts';
import { logarithm } from '../../json/logarithm.ts';
import { power } from '../../json/power.ts';
import { bytesIn, numberIn, parseNumber, textIn, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import { type CivilTime, civilTimeOf, DAY_SECONDS, formatTime, parseTime } from './calendar.ts';

export interface Builtin {
  /** The least and the most arguments. */
  readonly args: readonly [number, number];
  readonly call: (args: readonly Value[]) => Value;
}

/** Their results may differ between versions of Node or of this program, so they may not decide what an index stores. */
export const UNPINNED = ['lower', 'upper', 'parsetime'];

const STRING_BYTES_MAX = 1024 * 1024;
const TIME_SECONDS_MAX = 1e14;

export const FUNCTIONS: Readonly<Partial<Record<string, Builtin>>> = {
  exists: { args: [1, 1], call: ([value]) => Number(value !== null) },
  to_number: ofNumber((value) => value),
  to_str: ofString(1, 1, (text) => bytesOfText(text)),
  abs: ofNumber(Math.abs),
  ceil: ofNumber(Math.ceil),
  floor: ofNumber(Math.floor),
  sqrt: ofNumber(Math.sqrt),
  log: ofNumber(logarithm),
  log2: ofNumber((value) => logarithm(value) / Math.LN2),
  exp: ofNumber((value) => power(Math.E, value)),
  lower: ofString(1, 1, (text) => utf8(textIn(bytesOfText(text)).toLowerCase())),
  upper: ofString(1, 1, (text) => utf8(textIn(bytesOfText(text)).toUpperCase())),
  strlen: ofString(1, 1, (text) => text.length),
  startswith: ofString(2, 2, (text, [start]) => Number(text.startsWith(stringIn(start)))),
  contains: ofString(2, 2, (text, [part]) => occurrencesOf(stringIn(part), text)),
  substr: ofString(3, 3, (text, [offset, count]) => {
    const start = Math.max(0, numberIn(offset) + (numberIn(offset) < 0 ? text.length : 0));
    const length = numberIn(count) < 0 ? text.length - start + numberIn(count) + 1 : numberIn(count);
    return bytesOfText(text.slice(start, start + Math.max(0, length)));
  }),
  split: ofString(1, 3, (text, [separators = utf8(','), strip = utf8(' ')]) =>
    split(text, new Set(stringIn(separators)), new Set(stringIn(strip))),
  ),
  format: ofString(1, 64, format),
  geodistance: { args: [2, 4], call: geodistance },
  timefmt: {
    args: [1, 2],
    call([time, pattern = utf8('%FT%TZ')]) {
      const seconds = numberIn(time);
      return Math.abs(seconds) < TIME_SECONDS_MAX ? utf8(formatTime(seconds, textIn(pattern))) : null;
    },
  },
  parsetime: ofString(2, 2, (text, [pattern]) => parseTime(text, stringIn(pattern))),
  minute: ofNumber((seconds) => 60 * Math.floor(seconds / 60)),
  hour: ofNumber((seconds) => 3600 * Math.floor(seconds / 3600)),
  day: ofNumber((seconds) => DAY_SECONDS * Math.floor(seconds / DAY_SECONDS)),
  month: ofNumber(
    (seconds) => DAY_SECONDS * (Math.floor(seconds / DAY_SECONDS) - civilTimeOf(seconds).day + 1),
  ),
  year: ofTime('year'),
  monthofyear: ofTime('month'),
  dayofmonth: ofTime('day'),
  dayofweek: ofTime('weekday'),
  dayofyear: ofTime('dayOfYear'),
};

function ofNumber(compute: (value: number) => number): Builtin {
  return {
    args: [1, 1],
    call: ([value]) => (Number.isNaN(numberIn(value)) ? null : compute(numberIn(value))),
  };
}

function ofTime(part: keyof CivilTime): Builtin {
  return ofNumber((seconds) => civilTimeOf(seconds)[part]);
}

function ofString(
  least: number,
  most: number,
  compute: (text: string, rest: readonly Value[]) => Value,
): Builtin {
  return {
    args: [least, most],
    call: ([first, ...rest]) => (first === null ? null : compute(stringIn(first), rest)),
  };
}

function stringIn(value: Value): string {
  return byteTextOf(bytesIn(value));
}

/** By Knuth, Morris and Pratt. With `indexOf`, two long and repetitive strings would take quadratic time. */
function occurrencesOf(part: string, text: string): number {
  if (part === '') return text.length + 1;
  // For each prefix of `part`, the length of the longest shorter prefix that it ends with.
  const borders = new Uint32Array(part.length + 1);
  const extended = (matched: number, code: number): number => {
    let length = matched;
    while (length > 0 && part.charCodeAt(length) !== code) length = borders[length];
    return length + Number(part.charCodeAt(length) === code);
  };
  for (let at = 1; at < part.length; at++) borders[at + 1] = extended(borders[at], part.charCodeAt(at));
  let count = 0;
  for (let at = 0, matched = 0; at < text.length; at++) {
    matched = extended(matched, text.charCodeAt(at));
    if (matched === part.length) count++;
  }
  return count;
}

function split(text: string, separators: ReadonlySet<string>, strip: ReadonlySet<string>): Value {
  if (text.length > STRING_BYTES_MAX) refuse(`split takes at most ${STRING_BYTES_MAX} bytes`);
  const parts: Value[] = [];
  for (let [from, at] = [0, 0]; at <= text.length; at++) {
    if (at < text.length && !separators.has(text[at])) continue;
    let end = at;
    while (from < end && strip.has(text[from])) from++;
    while (end > from && strip.has(text[end - 1])) end--;
    if (end > from) parts.push(bytesOfText(text, from, end));
    from = at + 1;
  }
  return parts;
}

function format(pattern: string, args: readonly Value[]): Value {
  let [next, bytes] = [0, 0];
  const text = pattern.replace(/%(.?)/gs, (_whole, letter) => {
    if (letter === '%') return letter;
    if (letter !== 's') refuse('format knows only %s and %%');
    if (next === args.length) refuse('Not enough arguments for format');
    const value = args[next++];
    const part = value === null ? '(null)' : stringIn(value);
    bytes += part.length;
    return bytes > STRING_BYTES_MAX ? refuse(`format makes at most ${STRING_BYTES_MAX} bytes`) : part;
  });
  return bytesOfText(text);
}

/** Each place is a string `longitude,latitude`, or two numbers. The result is in meters. */
function geodistance(args: readonly Value[]): Value {
  const numbers = args.flatMap((arg) =>
    typeof arg === 'number' ? arg : stringIn(arg).split(',', 3).map(parseNumber),
  );
  if (numbers.length !== 4 || !numbers.every((number) => Math.abs(number) <= 180)) return null;
  const [from, to] = [0, 2].map((at) => ({ longitude: numbers[at], latitude: numbers[at + 1] }));
  return Math.round(100 * distanceOf(from, to)) / 100;
}
