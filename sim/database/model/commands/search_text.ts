/** Words, letter case, stems and sounds. Published libraries define the last three, so the model asks them too. */
import { isUtf8 } from 'node:buffer';
import { stemmer as french } from '@orama/stemmers/french';
import { stemmer as german } from '@orama/stemmers/german';
import { doubleMetaphone } from 'double-metaphone';
import { stem as english } from 'porter2';
import { caseFold } from 'unicode-case-folding';

export interface Token {
  readonly word: string;
  readonly start: number;
  readonly end: number;
}

export const STEMMERS: Readonly<Record<string, (word: string) => string>> = {
  english,
  german,
  french,
  chinese: (word) => word,
};
/** A Chinese character in UTF-8. */
export const HAN = /[\xe4-\xe9][\x80-\xbf]{2}/g;

const WORD = /(?:[\w\x80-\xff]|\\.?)+/gs;
const WIDE_SIGN = '[\\xe2\\xe3]\\x80.';
const CHINESE_WORD = new RegExp(
  `(${WIDE_SIGN})|${HAN.source}|(?:(?!${HAN.source}|${WIDE_SIGN})[\\w\\x80-\\xff]|\\\\.?)+`,
  'gs',
);
const WORD_BYTES_MAX = 1024;
const BEYOND_ASCII = /[\x80-\uffff]/;

export function decoded(bytes: string): string {
  return BEYOND_ASCII.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes;
}

export function encoded(text: string): string {
  return BEYOND_ASCII.test(text) ? Buffer.from(text).toString('latin1') : text;
}

export function isText(bytes: string): boolean {
  return !BEYOND_ASCII.test(bytes) || isUtf8(Buffer.from(bytes, 'latin1'));
}

export function folded(bytes: string): string {
  return BEYOND_ASCII.test(bytes) && isText(bytes)
    ? encoded(caseFold(decoded(bytes)))
    : bytes.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase());
}

export function unescaped(text: string): string {
  return text.replaceAll(/\\(.?)/gs, '$1');
}

export function tokensOf(text: string, language = 'english'): Token[] {
  return [...text.matchAll(language === 'chinese' ? CHINESE_WORD : WORD)].flatMap(
    ({ 0: spelled, 1: sign, index: start }) => {
      const word = folded(unescaped(spelled).slice(0, WORD_BYTES_MAX));
      return sign || word === '' ? [] : { word, start, end: start + spelled.length };
    },
  );
}

export function stemOf(word: string, language: string): string {
  return word.length > 64 ? word : encoded(STEMMERS[language](decoded(word))) || word;
}

/**
 * The **terms** under which a word of a document is found: itself, `+` and its stem, and `<` and its sound.
 * @param language Null in a field without stems.
 */
export function termsOf(word: string, language: string | null, hasSound: boolean): string[] {
  const stem = language === null || word.length < 4 ? word : stemOf(word, language);
  const sound = hasSound ? soundOf(word) : '';
  return [`=${word}`, ...(stem === word ? [] : [`+${stem}`]), ...(sound === '' ? [] : [`<${sound}`])];
}

export function soundOf(word: string): string {
  return word.length < 3 ? '' : doubleMetaphone(word.slice(0, 64).replaceAll(/[^a-z]/g, ''))[0].slice(0, 4);
}

/** Levenshtein's distance, in characters. */
export function editsBetween(one: string, other: string): number {
  let row = Array.from({ length: one.length + 1 }, (_none, at) => at);
  for (const letter of other.split('')) {
    const next = [row[0] + 1];
    for (let at = 0; at < one.length; at++)
      next.push(Math.min(next[at] + 1, row[at + 1] + 1, row[at] + Number(one[at] !== letter)));
    row = next;
  }
  return row[one.length];
}
