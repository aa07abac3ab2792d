/**
 * Arguments that may hold spaces in the middle of a line of text: filters and JSON. Such a phrase stands in quotes, which are
 * removed, or in brackets, which are kept: `'.a > 1'`, `(.a > 1)`, `{"a": 1}`. Anything else is a plain word.
 */
import { isWord, WORDS_MAX } from './arguments.ts';

const SPACE = 0x20;
const BACKSLASH = 0x5c;
const QUOTES = [0x22, 0x27];
const OPENING = [0x28, 0x5b, 0x7b];
const CLOSING = [0x29, 0x5d, 0x7d];
const OPTIONS_WITH_ARGUMENT = ['EX', 'PX', 'EXAT', 'PXAT', 'IFEQ', 'IFREV', 'IFNE', 'IFDEQ', 'IFDNE'];

/** Splits a line into arguments. Spaces may occur in those that `phrases` names, by position or by preceding option. */
export function cutPhrases(
  line: Uint8Array,
  start: number,
  phrases: readonly (string | number)[],
): Uint8Array[] {
  const args: Uint8Array[] = [];
  const isNext = (place: string | number): boolean =>
    typeof place === 'number'
      ? place === args.length
      : args.length > 1 && isWord(args[args.length - 1], place);
  for (let at = start; at < line.length && args.length < WORDS_MAX; at++) {
    if (line[at] === SPACE) continue;
    const isQuoted = QUOTES.includes(line[at]);
    const isPhrase = (isQuoted || OPENING.includes(line[at])) && phrases.some(isNext);
    const space = isPhrase ? spaceAfterPhrase(line, at) : line.indexOf(SPACE, at);
    const end = space < 0 ? line.length : space;
    const word = line.subarray(at, end);
    args.push(isPhrase && isQuoted && closingQuote(line, at) === end - 1 ? unquote(word) : word);
    at = end;
  }
  return args;
}

/** The first space outside quotes and brackets; -1: none. */
function spaceAfterPhrase(line: Uint8Array, start: number): number {
  for (let at = start, depth = 0; at < line.length; at++) {
    if (line[at] === SPACE && depth <= 0) return at;
    if (QUOTES.includes(line[at])) at = closingQuote(line, at);
    else if (OPENING.includes(line[at])) depth++;
    else if (CLOSING.includes(line[at])) depth--;
  }
  return -1;
}

/** Returns the offset of the closing quote, or an offset past the line if there is none. */
function closingQuote(line: Uint8Array, opening: number): number {
  let at = opening + 1;
  while (at < line.length && line[at] !== line[opening]) at += line[at] === BACKSLASH ? 2 : 1;
  return at;
}

/** A backslash escapes the quote, and in double quotes a backslash too. */
function unquote(word: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(word.length);
  let length = 0;
  for (let at = 1; at < word.length - 1; at++) {
    const isEscapable = word[at + 1] === word[0] || (word[at + 1] === BACKSLASH && word[0] === QUOTES[0]);
    if (word[at] === BACKSLASH && isEscapable && at + 2 < word.length) at++;
    bytes[length++] = word[at];
  }
  return bytes.subarray(0, length);
}

/** Whether an option before the word VALUE is followed by an argument, which may itself be the word VALUE. */
export function takesArgument(option: Uint8Array): boolean {
  return OPTIONS_WITH_ARGUMENT.some((word) => isWord(option, word));
}
