/**
 * Reads a part of a JSON document by path: `name`, `items[0].price`, `[2]`, `["a.b"].c`.
 *
 * The part is located in the text and handed out as it was written, so that numbers keep digits that JavaScript would
 * lose.
 */
import { size } from '../../base/sizes.ts';
import { utf8 } from '../../codec/bytes.ts';
import { endOfString } from '../../codec/json_tokens.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { compact, type Step, scanJson } from './json_scan.ts';

/** How many components of a path are parsed before the parser yields. */
const CHUNK_STEPS = size('json-path-chunk-steps', 1024, 2);

/** The path of the whole document. To address a member named `$`, write `["$"]`. */
export const ROOT = '$';

/** Returns the part as JSON without insignificant white space, but by default a string without its quotes. */
export function* jsonGet(
  document: string,
  path: string,
  strings: 'quoted' | 'unquoted' = 'unquoted',
): Work<Result> {
  const steps = yield* parsePath(path);
  if (steps === null) return errorResult('invalid', `invalid path '${path.slice(0, 64)}'`);
  const scan = yield* scanJson(document, steps);
  if (scan === null) return errorResult('invalid', 'invalid JSON');
  if (scan.part === null) return errorResult('invalid', 'field not found');
  const text = document.slice(scan.part.start, scan.part.end);
  return {
    type: 'value',
    value: utf8(
      text[0] === '"' && strings === 'unquoted' ? (JSON.parse(text) as string) : yield* compact(text),
    ),
  };
}

/** Null when it is not a path. An index is written `[0]`; `["name"]` is a name with any characters. */
export function* parsePath(path: string): Work<Step[] | null> {
  if (path === ROOT) return [];
  const steps: Step[] = [];
  let at = 0;
  while (at < path.length) {
    if (steps.length % CHUNK_STEPS.value === CHUNK_STEPS.value - 1) yield CHUNK_STEPS.value / 8;
    if (path[at] === '[') {
      const end = path[at + 1] === '"' ? endOfString(path, at + 1) : path.indexOf(']', at);
      if (end < 0) return null;
      const inside = path.slice(at + 1, end);
      const step = inside[0] === '"' ? (JSON.parse(inside) as string) : parseIndex(inside);
      if (step === null || path[end] !== ']') return null;
      steps.push(step);
      at = end + 1;
    } else {
      if (at > 0) {
        if (path[at] !== '.') return null;
        at++;
      }
      const start = at;
      while (at < path.length && path[at] !== '.' && path[at] !== '[') at++;
      if (at === start) return null;
      steps.push(path.slice(start, at));
    }
  }
  return steps.length === 0 ? null : steps;
}

function parseIndex(text: string): number | null {
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}
