/**
 * The punctuation, white space and strings of JSON (RFC 8259), for code that walks a JSON text by offsets. Such code avoids
 * `JSON.parse`, which cannot pause, rounds big numbers and drops repeated names.
 */

export const LF = 0x0a;
export const SPACE = 0x20;
export const QUOTE = 0x22;
export const COMMA = 0x2c;
export const COLON = 0x3a;
export const OPEN_ARRAY = 0x5b;
export const BACKSLASH = 0x5c;
export const CLOSE_ARRAY = 0x5d;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;
/** Stands for the end offset of a token that is not valid. */
export const INVALID = -1;

const TAB = 0x09;
const CR = 0x0d;
const LETTER_U = 0x75;
const ESCAPED = tableOf('"\\/bfnrt');
const HEX_DIGITS = tableOf('0123456789abcdefABCDEF');

/** The offset after the closing quote of the string at `start`, or `INVALID`. */
export function endOfString(text: string, start: number): number {
  for (let at = start + 1; at < text.length;) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) return at + 1;
    if (code < SPACE) break;
    at = code === BACKSLASH ? endOfEscape(text, at) : at + 1;
    if (at === INVALID) break;
  }
  return INVALID;
}

/** A string is scanned without a pause, and may consist of millions of escapes. A regular expression takes ten times as long. */
function endOfEscape(text: string, start: number): number {
  const code = text.charCodeAt(start + 1);
  if (code !== LETTER_U) return ESCAPED[code] === 1 ? start + 2 : INVALID;
  for (let at = start + 2; at < start + 6; at++) if (HEX_DIGITS[text.charCodeAt(at)] !== 1) return INVALID;
  return start + 6;
}

/** The value of a valid string, given with its quotes. */
export function decodeString(text: string): string {
  return text.includes('\\') ? (JSON.parse(text) as string) : text.slice(1, -1);
}

/** Like `decodeString` for the string at `[start, end)`, and saves a slice. */
export function stringAt(text: string, start: number, end: number): string {
  const raw = text.slice(start + 1, end - 1);
  return raw.includes('\\') ? (JSON.parse(text.slice(start, end)) as string) : raw;
}

export function skipSpace(text: string, from: number): number {
  let at = from;
  while (at < text.length && isSpace(text.charCodeAt(at))) at++;
  return at;
}

export function isSpace(code: number): boolean {
  return code === SPACE || code === LF || code === CR || code === TAB;
}

/** Has a 1 at the code of each of these ASCII characters. */
function tableOf(characters: string): Uint8Array {
  const table = new Uint8Array(128);
  for (const character of characters) table[character.charCodeAt(0)] = 1;
  return table;
}
