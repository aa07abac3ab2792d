/**
 * Splits a line into words by the rules of redis-cli: double quotes know `\n`, `\xff` and the like, single quotes only
 * `\'`, and a closing quote ends the word. One rule is added: a valid JSON object or array is one word, exactly as typed.
 */
import type { Parsed } from '../../base/address.ts';
import { fromLatin1, toLatin1 } from '../escape.ts';
import { endOfJson } from '../json.ts';

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

export function splitLine(bytes: Uint8Array): Parsed<Uint8Array[]> {
  const line = toLatin1(bytes);
  const words: Uint8Array[] = [];
  for (let at = 0; at < line.length; at++) {
    if (isGap(line, at)) continue;
    const word = readWord(line, at);
    if (word === null || !isGap(line, word.end)) {
      const cause = word === null ? 'has no closing quote' : 'goes on after its closing quote';
      const advice = '{['.includes(line[at]) ? ", and is not valid JSON: correct it, or put it in '...'" : '';
      return { ok: false, why: `word ${words.length + 1} ${cause}${advice}` };
    }
    words.push(fromLatin1(word.text));
    at = word.end;
  }
  return { ok: true, value: words };
}

function isGap(line: string, at: number): boolean {
  return at >= line.length || ' \t\r\n'.includes(line[at]);
}

/** Returns null if a quote is left open. */
function readWord(line: string, start: number): { text: string; end: number } | null {
  const end = endOfJson(line, start);
  if (end !== null && isGap(line, end)) return { text: line.slice(start, end), end };
  let open = start;
  while (!isGap(line, open) && !`"'`.includes(line[open])) open++;
  const bare = line.slice(start, open);
  if (isGap(line, open)) return { text: bare, end: open };
  const mark = line[open];
  for (let at = open + 1; at < line.length; at++) {
    if (line[at] === mark) return { text: bare + unquote(line.slice(open + 1, at), mark), end: at + 1 };
    if (line[at] === '\\' && (mark === '"' || line[at + 1] === mark)) at++;
  }
  return null;
}

function unquote(text: string, mark: string): string {
  if (mark === "'") return text.replaceAll("\\'", "'");
  return text.replace(/\\(x[\da-fA-F]{2}|.)/gs, (_all, code: string) =>
    code.length === 1 ? (ESCAPES[code] ?? code) : String.fromCharCode(Number.parseInt(code.slice(1), 16)),
  );
}
