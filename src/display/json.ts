/** Reads JSON token by token, so that big numbers, escapes and repeated names stay exactly as they were written. */
import { strictUtf8 } from '../codec/bytes.ts';
import { endOfString, INVALID } from '../codec/json_tokens.ts';
import { fill } from './fill.ts';

/** Limits the nesting of pretty-printed JSON, because the total indentation grows with the square of the depth. */
const DEPTH_MAX = 64;
const BRIEF_NUMBERS_MAX = 8;

/** Yields each token and the offset after it. It stops at an invalid string, and validates nothing else. */
function* tokensOf(text: string, start: number): Generator<readonly [token: string, end: number]> {
  const next = /["{}[\],:]|[^"{}[\],:\s]+/g;
  next.lastIndex = start;
  for (let match = next.exec(text); match !== null; match = next.exec(text)) {
    if (match[0] === '"') {
      const end = endOfString(text, match.index);
      if (end === INVALID) return;
      next.lastIndex = end;
    }
    yield [text.slice(match.index, next.lastIndex), next.lastIndex];
  }
}

const opens = (token: string): boolean => token === '{' || token === '[';
const closes = (token: string): boolean => token === '}' || token === ']';

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The offset after the object or array at `start`; null if no valid one starts there. */
export function endOfJson(text: string, start: number): number | null {
  if (!opens(text[start])) return null;
  let depth = 0;
  for (const [token, end] of tokensOf(text, start)) {
    if (opens(token)) depth++;
    else if (closes(token) && --depth === 0) return isJson(text.slice(start, end)) ? end : null;
  }
  return null;
}

/** The text of an object or array; null for any other value. */
function documentIn(bytes: Uint8Array): string | null {
  const text = strictUtf8(bytes);
  return text !== null && opens(text.trimStart()[0]) && isJson(text) ? text : null;
}

/** Yields the tokens of valid JSON. An array that holds only numbers is yielded whole, as a list of them. */
function* partsOf(text: string): Generator<string | string[]> {
  /** The numbers read since the last `[`, or null once anything else has followed it. */
  let numbers: string[] | null = null;
  for (const [token] of tokensOf(text, 0)) {
    if (numbers !== null) {
      if (token === ',') continue;
      if (/^[-\d]/.test(token)) {
        numbers.push(token);
        continue;
      }
      if (token === ']') {
        yield numbers;
        numbers = null;
        continue;
      }
      yield '[';
      for (const number of numbers) yield* [number, ','];
    }
    numbers = token === '[' ? [] : null;
    if (numbers === null) yield token;
  }
}

/** Appends `[1, 2, 3]` to the last line. If the numbers do not fit there, they are wrapped onto new lines. */
export function appendNumbers(
  lines: string[],
  numbers: readonly string[],
  indent: string,
  width: number,
): void {
  const inline = `[${numbers.join(', ')}]`;
  // Leave room for a trailing comma.
  if (numbers.length < 2 || lines[lines.length - 1].length + inline.length < width) {
    lines[lines.length - 1] += inline;
    return;
  }
  lines[lines.length - 1] += '[';
  for (const row of fill(inline.slice(1, -1).split(' '), width - indent.length - 2))
    lines.push(`${indent}  ${row}`);
  lines.push(`${indent}]`);
}

/** The indented lines of an object or array, not yet escaped; null for any other value. */
export function prettyJson(bytes: Uint8Array, width = Number.POSITIVE_INFINITY): string[] | null {
  const text = documentIn(bytes);
  if (text === null) return null;
  const lines = [''];
  let depth = 0;
  let previous = '';
  for (const part of partsOf(text)) {
    const token = typeof part === 'string' ? part : 'numbers';
    if (closes(token)) depth--;
    if (previous === ',' || opens(previous) !== closes(token)) lines.push('  '.repeat(depth));
    if (typeof part === 'string') lines[lines.length - 1] += token === ':' ? ': ' : token;
    else appendNumbers(lines, part, '  '.repeat(depth), width);
    if (opens(token) && ++depth > DEPTH_MAX) return null;
    previous = token;
  }
  return lines;
}

/** An object or array on one line, not yet escaped, with only the length of each vector; null for any other value. */
export function briefJson(bytes: Uint8Array): string | null {
  const text = documentIn(bytes);
  if (text === null) return null;
  return Array.from(partsOf(text), (part) => {
    if (typeof part === 'string') return part === ':' || part === ',' ? `${part} ` : part;
    return part.length > BRIEF_NUMBERS_MAX ? `[… ${part.length} numbers]` : `[${part.join(', ')}]`;
  }).join('');
}
