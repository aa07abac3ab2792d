/** The paths of JGET and its relatives, which name one part: `name`, `items[0].price`, `[2]`, `["a.b"].c`. */

import { size } from '../../base/sizes.ts';
import { endOfString } from '../../codec/json_tokens.ts';
import type { Work } from '../../kv/work.ts';
import type { Step } from './json_scan.ts';

/** How many components of a path are parsed before the parser yields. */
const CHUNK_STEPS = size('json-path-chunk-steps', 1024, 2);

/** The path of the whole document. To address a member named `$`, write `["$"]`. */
export const ROOT = '$';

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
