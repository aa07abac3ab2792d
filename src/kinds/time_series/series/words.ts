/** The arguments of the commands on time series. As in Redis, an option is looked up by its name, and unknown words are ignored. */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { type Invalid, integerIn, invalid, isWord } from '../../../protocol/arguments.ts';
import { TIME_MAX } from './samples.ts';
import { AGGREGATORS, type Aggregator } from './summary.ts';

export type Words = readonly Uint8Array[];

const VALUE_BYTES_MAX = 1024;
/** As in JSON. */
const DECIMAL = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

export function refusal(why: string): Invalid {
  return invalid(`TSDB: ${why}`);
}

/** The position of the first such word from `from` on, or -1. */
export function indexOfWord(words: Words, name: string, from = 0): number {
  for (let at = from; at < words.length; at++) if (isWord(words[at], name)) return at;
  return -1;
}

export function parseInteger(word: Uint8Array | undefined): number | null {
  return word === undefined ? null : integerIn(word, -TIME_MAX, TIME_MAX);
}

/** Null unless the word is a whole number from 0 to `TIME_MAX`. */
export function parseTime(word: Uint8Array | undefined): number | null {
  return word === undefined ? null : integerIn(word, 0, TIME_MAX);
}

/** Like `parseTime`, for a limit. Clients write "none" as the greatest number of 64 bits. */
export function parseLimit(word: Uint8Array | undefined): number | null {
  if (word === undefined) return null;
  return parseTime(word) ?? (word.length <= 19 && /^\d+$/.test(byteTextOf(word)) ? TIME_MAX : null);
}

/** The name that the word spells, in any case. */
export function nameIn<Name extends string>(names: readonly Name[], word: Uint8Array): Name | null {
  const text = word.length <= 16 ? byteTextOf(word).toLowerCase() : '';
  return names.find((name) => name === text) ?? null;
}

export function parseAggregator(word: Uint8Array): Aggregator | null {
  return nameIn(AGGREGATORS, word);
}

/** The value of a sample. Redis takes no infinite one, though its sums can reach one, which an export must be able to restore. */
export function parseValue(word: Uint8Array): number | null {
  if (word.length > VALUE_BYTES_MAX) return null;
  const text = byteTextOf(word);
  if (DECIMAL.test(text)) return Number.isFinite(Number(text)) ? Number(text) : null;
  if (/^[+-]?nan$/i.test(text)) return Number.NaN;
  return /^-?inf(inity)?$/i.test(text) ? Number(text.replace(/inf.*/i, 'Infinity')) : null;
}
