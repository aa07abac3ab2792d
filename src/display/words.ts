/** The words of a command that a person has typed. */
import { fromUtf8 } from '../codec/bytes.ts';

export type Words = readonly Uint8Array[];

const KEYWORD_BYTES_MAX = 32;

export function keywordOf(word: Uint8Array | undefined): string {
  return word === undefined ? '' : fromUtf8(word.subarray(0, KEYWORD_BYTES_MAX)).toUpperCase();
}

export function isExec(words: Words): boolean {
  return keywordOf(words[keywordOf(words[0]) === 'SESSION' ? 4 : 0]) === 'EXEC';
}
