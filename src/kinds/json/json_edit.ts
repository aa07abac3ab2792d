/**
 * Changes a part of a JSON document by path. Only the text of that part changes: everything else keeps its bytes, so
 * numbers keep digits that JavaScript would lose. Paths are those of `json_path.ts`.
 */

import { size } from '../../base/sizes.ts';
import type { Work } from '../../kv/work.ts';
import { parsePath } from './json_path.ts';
import { compact, type Range, type Scan, type Step, scanJson } from './json_scan.ts';

export type Edit =
  | { readonly type: 'absent' }
  /** `part` is the new text of the changed part, for callers that need it. */
  | { readonly type: 'document'; readonly text: string; readonly part?: string }
  | { readonly type: 'error'; readonly message: string };

/** A fixed limit, so that validity never depends on a replica's stack size. */
export const DEPTH_MAX = 512;
const DIGITS_MAX = 400;
/** How many offsets of removed text ranges a delete processes before it yields. */
const CHUNK_CUTS = size('json-chunk-cuts', 2048, 2);

/**
 * Replaces the part at `path`, or adds a new object member or last array element. The parent must exist. `$` replaces the
 * whole document.
 */
export function* jsonSet(document: Edit, path: string, json: string): Work<Edit> {
  if (document.type === 'error') return document;
  if ((yield* scanWithDepthLimit(json, [])) === null) return failed('invalid JSON value');
  const value = yield* compact(json);
  const steps = yield* parsePath(path);
  if (steps === null) return invalidPath(path);
  const last = steps[steps.length - 1];
  if (last === undefined) return { type: 'document', text: value };
  if (document.type === 'absent')
    return failed("there is no such key: set all of it first, with the path '$'");
  const { text } = document;
  const scan = yield* scanWithDepthLimit(text, steps);
  if (scan === null) return failed('invalid JSON');
  const { part, parent } = scan;
  if (part !== null) return replaced(text, part, value);
  const isMember = typeof last === 'string';
  if (parent === null || text[parent.start] !== (isMember ? '{' : '[')) return failed('field not found');
  const { items, itemsEnd } = parent;
  if (!isMember && last > items) return failed(`index ${last} is behind the end of an array of ${items}`);
  const item = isMember ? `${JSON.stringify(last)}:${value}` : value;
  return replaced(text, { start: itemsEnd, end: itemsEnd }, items === 0 ? item : `,${item}`);
}

/** Returns null if the part is missing. Duplicate members are all deleted, or an earlier one would reappear. */
export function* jsonDelete(document: Edit, path: string): Work<Edit | null> {
  if (document.type !== 'document') return document;
  const steps = yield* parsePath(path);
  if (steps === null) return invalidPath(path);
  if (steps.length === 0) return failed('a whole value is deleted with DEL');
  const scan = yield* scanWithDepthLimit(document.text, steps);
  if (scan === null) return failed('invalid JSON');
  if (scan.part === null || scan.parent === null) return null;
  return { type: 'document', text: yield* without(document.text, scan.parent.cuts) };
}

/** Adds to a number: exactly if both are written as integers, otherwise as doubles. `part` is the sum. */
export function* jsonAdd(document: Edit, path: string, by: string): Work<Edit> {
  if (document.type !== 'document') return document;
  const steps = yield* parsePath(path);
  if (steps === null) return invalidPath(path);
  if (!isNumber(by)) return failed('increment is not a number');
  const { text } = document;
  const scan = yield* scanWithDepthLimit(text, steps);
  if (scan === null) return failed('invalid JSON');
  const { part } = scan;
  if (part === null) return failed('field not found');
  const before = text.slice(part.start, part.end);
  if (!isNumber(before)) return failed('value is not a number');
  const sum = add(before, by);
  return sum === null ? failed('increment would overflow') : { ...replaced(text, part, sum), part: sum };
}

/** Returns null if the text is not JSON, or is nested too deeply. */
function* scanWithDepthLimit(text: string, steps: readonly Step[]): Work<Scan | null> {
  const scan = yield* scanJson(text, steps);
  return scan !== null && scan.depth <= DEPTH_MAX ? scan : null;
}

function replaced(text: string, range: Range, value: string): { type: 'document'; text: string } {
  return { type: 'document', text: text.slice(0, range.start) + value + text.slice(range.end) };
}

function* without(text: string, cuts: readonly number[]): Work<string> {
  const chunks: string[] = [];
  for (let at = 0; at <= cuts.length; ) {
    const pieces: string[] = [];
    for (const until = Math.min(cuts.length + 1, at + CHUNK_CUTS.value); at < until; at += 2)
      pieces.push(text.slice(at === 0 ? 0 : cuts[at - 1], cuts[at]));
    chunks.push(pieces.join(''));
    yield pieces.length / 8;
  }
  return chunks.join('');
}

function add(a: string, b: string): string | null {
  if (/^-?\d+$/.test(a) && /^-?\d+$/.test(b)) return (BigInt(a) + BigInt(b)).toString();
  const sum = Number(a) + Number(b);
  return Number.isFinite(sum) ? String(sum) : null;
}

function isNumber(text: string): boolean {
  return text.length <= DIGITS_MAX && /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/.test(text);
}

function failed(message: string): Edit {
  return { type: 'error', message };
}

function invalidPath(path: string): Edit {
  return failed(`invalid path '${path.slice(0, 64)}'`);
}
