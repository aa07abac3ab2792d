/** RedisJSON keeps values and not their text, so `1e2` comes back as `100.0`. This rewrites a text as RedisJSON would print it. */

import { size } from '../../base/sizes.ts';
import { endOfString } from '../../codec/json_tokens.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import { type FloatType, printFloat, roundTo } from './floats.ts';

const MAY_CHANGE = /\\[u/]|\d[.eE]|-0|\d{19}/;
const NUMBER = /[-\d.eE+]+/y;
const ONLY_NUMBERS = /\[[-\d.eE+,]+\]/y;
const CHUNK_CHARACTERS = size('json-spelled-characters', 2048, 3);
const CHARACTERS_PER_COST = 4;

/**
 * @param text Valid and compact.
 * @param floats The option FPHA: arrays that hold only numbers are rounded to this type. @throws Refused if a number is too large.
 */
export function* respell(text: string, floats?: FloatType): Work<string> {
  if (floats === undefined && !MAY_CHANGE.test(text)) return text;
  const chunks: string[] = [];
  let floatsEnd = 0;
  for (let at = 0; at < text.length;) {
    const pieces: string[] = [];
    const start = at;
    while (at < Math.min(text.length, start + CHUNK_CHARACTERS.value)) {
      const token = tokenAt(text, at);
      if (token === '[' && floats !== undefined) floatsEnd = endOf(ONLY_NUMBERS, text, at);
      pieces.push(respellToken(token, at < floatsEnd ? floats : undefined));
      at += token.length;
    }
    chunks.push(pieces.join(''));
    yield (at - start) / CHARACTERS_PER_COST;
  }
  return chunks.join('');
}

/** A string, a number, or one other character. */
export function tokenAt(text: string, at: number): string {
  if (text[at] === '"') return text.slice(at, endOfString(text, at));
  return isNumberToken(text[at]) ? text.slice(at, endOf(NUMBER, text, at)) : text[at];
}

export function isNumberToken(token: string): boolean {
  return token[0] === '-' || (token[0] >= '0' && token[0] <= '9');
}

function respellToken(token: string, floats: FloatType | undefined): string {
  if (token[0] === '"') return /\\[u/]/.test(token) ? JSON.stringify(JSON.parse(token)) : token;
  if (!isNumberToken(token) || (floats === undefined && isInteger(token))) return token;
  const value = roundTo(floats ?? 'FP64', Number(token));
  if (Number.isFinite(value)) return printFloat(value, floats);
  throw new Refused(
    floats === undefined ? 'number out of range' : `value out of range for ${floats.replace('P', '')}`,
  );
}

/** RedisJSON's integers have 64 bits, with or without a sign. */
function isInteger(token: string): boolean {
  if (token === '-0' || !/^-?\d{1,20}$/.test(token)) return false;
  return token.length < 20 || (BigInt(token) >= -(2n ** 63n) && BigInt(token) < 2n ** 64n);
}

/** 0 if the pattern does not match there. */
function endOf(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : 0;
}
