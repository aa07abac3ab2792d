/**
 * The rules for words, letter case and stems. All replicas must index a text alike, so nothing here asks Node about Unicode: case is
 * folded by a library's table. A test pins that table, the stemmers and the sounds. Other rules need a new `Definition.rules`, beside these.
 *
 * As in Redis, ASCII punctuation other than `_` ends a word, unless a backslash precedes it. Unlike there, so does a line end.
 *
 * Chinese has no spaces, and a dictionary of its words would be part of the format. So each Han character counts as a word, and a
 * query seeks a longer word as a phrase: see `match/chinese.ts`.
 */

import { doubleMetaphone } from 'double-metaphone';
import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { folded } from '../folding.ts';
import { type Language, STEMMERS } from './stemmers.ts';

export const DEFAULT_STOP_WORDS: readonly ByteText[] =
  `a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with`.split(
    ' ',
  );

/** A longer word or tag counts by its beginning, in documents and in queries. */
const WORD_BYTES_MAX = 1024;
const TAG_BYTES_MAX = 4096;
const STEMMED_BYTES_MIN = 4;
const STEMMED_BYTES_MAX = 64;
const SOUNDED_BYTES_MIN = 3;
const SOUND_LETTERS = 4;
const CACHED_STEMS_MAX = 32_768;
/** V8 stores a longer part of a text as a reference, which would keep the whole text in the cache. */
const CACHED_BYTES_MAX = 12;
/** A byte's bits: 0 if it ends a word. A word of plain bytes is normal as it is spelled. */
const [PLAIN, UNFOLDED, ESCAPE] = [1, 2, 4];
const BYTE_CLASSES = Uint8Array.from({ length: 256 }, (_none, byte) => {
  const character = String.fromCharCode(byte);
  if (byte >= 0x80 || /[A-Z]/.test(character)) return UNFOLDED;
  return character === '\\' ? ESCAPE : /\w/.test(character) ? PLAIN : 0;
});

/** In UTF-8: U+3400 to U+9FFF, U+F900 to U+FAFF, and the planes 2 and 3. */
const HAN = /(?:\xe3[\x90-\xbf]|[\xe4-\xe9].|\xef[\xa4-\xab]|\xf0[\xa0-\xbf].)./sy;
/** In UTF-8: U+2000 to U+203F, U+3000 to U+303F, and the punctuation of full width. */
const WIDE_SIGN = /[\xe2\xe3]\x80.|\xef\xbc[\x80-\x8f\x9a-\xa0\xbb-\xbf]|\xef\xbd[\x80\x9b-\xa5]/sy;

const cachedStems = new Map<Language, Map<ByteText, ByteText>>();

/** Yields the folded words of a text, one by one. */
export class WordReader {
  /** Where the last word is spelled in the text. */
  start = 0;
  end = 0;
  readonly #text: ByteText;
  readonly #isChinese: boolean;

  constructor(text: ByteText, language?: Language) {
    this.#text = text;
    this.#isChinese = language === 'chinese';
  }

  next(): ByteText | null {
    const text = this.#text;
    for (let at = this.end; at < text.length; at++) {
      const start = at;
      if (this.#isChinese && beginsAt(WIDE_SIGN, text, at)) {
        at = WIDE_SIGN.lastIndex - 1;
        continue;
      }
      if (this.#isChinese && beginsAt(HAN, text, at)) {
        [this.start, this.end] = [at, HAN.lastIndex];
        return text.slice(at, this.end);
      }
      let classes = 0;
      for (; at < text.length; at++) {
        const one = BYTE_CLASSES[text.charCodeAt(at)];
        if (!one) break;
        if (one === UNFOLDED && this.#isChinese && (beginsAt(HAN, text, at) || beginsAt(WIDE_SIGN, text, at)))
          break;
        classes |= one;
        if (one === ESCAPE) at++;
      }
      this.start = start;
      this.end = Math.min(at, text.length);
      if (at === start) continue;
      if (classes === PLAIN) return text.slice(start, Math.min(at, start + WORD_BYTES_MAX));
      const spelled = text.slice(start, Math.min(at, start + 2 * WORD_BYTES_MAX));
      const word = classes & ESCAPE ? unescaped(spelled) : spelled;
      if (word !== '') return normalWord(word);
    }
    this.end = text.length;
    return null;
  }
}

function beginsAt(pattern: RegExp, text: ByteText, at: number): boolean {
  if (text.charCodeAt(at) < 0xe2) return false;
  pattern.lastIndex = at;
  return pattern.test(text);
}

export function unescaped(text: ByteText): ByteText {
  return text.replace(/\\(.?)/gs, '$1');
}

export function normalWord(word: ByteText): ByteText {
  return folded(word.slice(0, WORD_BYTES_MAX));
}

export function normalTag(tag: ByteText, letterCase: 'kept' | 'folded'): ByteText {
  const cut = tag.slice(0, TAG_BYTES_MAX);
  return letterCase === 'kept' ? cut : folded(cut);
}

/** The word itself if it is too short or too long for a stem. */
export function stemOf(word: ByteText, language: Language): ByteText {
  if (word.length < STEMMED_BYTES_MIN) return word;
  // The English stemmer takes 80 ns, and a lookup among so many words 400.
  if (word.length > CACHED_BYTES_MAX || language === 'english') return uncachedStemOf(word, language);
  let cache = cachedStems.get(language);
  if (cache === undefined || cache.size >= CACHED_STEMS_MAX) {
    cache = new Map();
    cachedStems.set(language, cache);
  }
  let stem = cache.get(word);
  if (stem === undefined) {
    stem = uncachedStemOf(word, language);
    cache.set(word, stem);
  }
  return stem;
}

export function uncachedStemOf(word: ByteText, language: Language): ByteText {
  if (word.length > STEMMED_BYTES_MAX) return word;
  const stem = STEMMERS[language](decodedText(word));
  return (isAscii(stem) ? stem : byteTextOf(utf8(stem))) || word;
}

/** The start of the primary Double Metaphone code of a word's ASCII letters. Empty if it has none, or the word is short. */
export function soundOf(word: ByteText): ByteText {
  if (word.length < SOUNDED_BYTES_MIN) return '';
  return doubleMetaphone(word.slice(0, STEMMED_BYTES_MAX).replace(/[^a-z]/g, ''))[0].slice(0, SOUND_LETTERS);
}

export function decodedText(text: ByteText): string {
  return isAscii(text) ? text : fromUtf8(bytesOfText(text));
}

/** For a word, this takes a third of the time of a regular expression. */
function isAscii(text: string): boolean {
  let bits = 0;
  for (let at = 0; at < text.length; at++) bits |= text.charCodeAt(at);
  return bits < 0x80;
}

/** Without the ASCII white space at its ends. `trim` would also take the byte 0xa0. */
export function trimmed(text: ByteText): ByteText {
  const isSpace = (code: number): boolean => code === 0x20 || (code >= 0x09 && code <= 0x0d);
  let [start, end] = [0, text.length];
  while (start < end && isSpace(text.charCodeAt(start))) start++;
  while (end > start && isSpace(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}
