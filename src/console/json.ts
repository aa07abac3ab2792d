/** Reads JSON token by token, so that big numbers, escapes and repeated names stay exactly as they were written. */
import { strictUtf8 } from '../codec/bytes.ts';

/** Indentation grows with the square of the depth. */
const DEPTH_MAX = 64;

/** Yields each token and the offset after it. It does not validate. */
function* tokensOf(text: string, start: number): Generator<readonly [token: string, end: number]> {
  const next = /["{}[\],:]|[^"{}[\],:\s]+/g;
  next.lastIndex = start;
  for (let match = next.exec(text); match !== null; match = next.exec(text)) {
    if (match[0] === '"') {
      let at = next.lastIndex;
      while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
      next.lastIndex = at + 1;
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

/** The indented lines of an object or array, not yet escaped; null for any other value. */
export function prettyJson(bytes: Uint8Array): string[] | null {
  const text = strictUtf8(bytes);
  if (text === null || !opens(text.trimStart()[0]) || !isJson(text)) return null;
  const lines = [''];
  let depth = 0;
  let previous = '';
  for (const [token] of tokensOf(text, 0)) {
    if (closes(token)) depth--;
    if (previous === ',' || opens(previous) !== closes(token)) lines.push('  '.repeat(depth));
    lines[lines.length - 1] += token === ':' ? ': ' : token;
    if (opens(token) && ++depth > DEPTH_MAX) return null;
    previous = token;
  }
  return lines;
}
