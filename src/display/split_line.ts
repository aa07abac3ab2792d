/** Splits a typed line as redis-cli does, with one more rule: a valid JSON object or array is one word, exactly as typed. */
import type { Parsed } from '../base/address.ts';
import { splitWords } from '../client/split_words.ts';
import { endOfJson } from './json.ts';

export function splitLine(bytes: Uint8Array): Parsed<Uint8Array[]> {
  let isLikeJson = false;
  const words = splitWords(Buffer.from(bytes), (text, start) => {
    isLikeJson = '{['.includes(text[start]);
    return endOfJson(text, start);
  });
  if (words.ok || !isLikeJson) return words;
  return { ok: false, why: `${words.why}, and the word is not valid JSON: correct it, or put it in '...'` };
}
