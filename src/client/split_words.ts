/**
 * Splits a line into words as redis-cli does (`sdssplitargs`). Double quotes know `\xHH`, `\n`, `\r`, `\t`, `\b`,
 * `\a` and a backslash before any other byte; single quotes know only `\'`. A closing quote ends its word.
 */
import type { Parsed } from '../base/address.ts';

const BLANKS = ' \t\r\n';
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

/** @param endOfLiteral Called at the start of each word. Returns the word's end if it is to be taken literally, or null. */
export function splitWords(
  line: Buffer,
  endOfLiteral?: (text: string, start: number) => number | null,
): Parsed<Buffer[]> {
  // Latin-1 gives one character per byte. The added space ends the last word.
  const text = `${line.toString('latin1')} `;
  const bytes = Buffer.allocUnsafe(text.length);
  const words: Buffer[] = [];
  let length = 0;
  let start: number | null = null;
  let quote: string | null = null;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (quote === null && BLANKS.includes(character)) {
      if (start !== null) words.push(bytes.subarray(start, length));
      start = null;
      continue;
    }
    const end = start === null ? (endOfLiteral?.(text, at) ?? null) : null;
    if (end !== null && BLANKS.includes(text[end])) {
      words.push(line.subarray(at, end));
      at = end;
      continue;
    }
    start ??= length;
    if (quote === null && (character === '"' || character === "'")) quote = character;
    else if (character === quote) {
      if (!BLANKS.includes(text[at + 1]))
        return { ok: false, why: 'a closing quote must be followed by a space' };
      quote = null;
    } else if (character !== '\\' || (quote !== '"' && text[at + 1] !== quote)) bytes[length++] = line[at];
    else if (/^x[\da-fA-F]{2}/.test(text.slice(at + 1, at + 4))) {
      bytes[length++] = Number.parseInt(text.slice(at + 2, at + 4), 16);
      at += 3;
    } else {
      at++;
      bytes[length++] = (ESCAPES[text[at]] ?? text[at]).charCodeAt(0);
    }
  }
  return quote === null ? { ok: true, value: words } : { ok: false, why: `the quote ${quote} is not closed` };
}
