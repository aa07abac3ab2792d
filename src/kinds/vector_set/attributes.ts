/** Parses the JSON that is stored with a vector, for filters and for answers. */
import { strictUtf8 } from '../../codec/bytes.ts';
import type { Work } from '../../kv/work.ts';
import { scanJson } from '../json/json_scan.ts';

/** Returns undefined if the bytes are not JSON. */
export function parseJson(bytes: Uint8Array): unknown {
  return bytes.length === 0 ? undefined : parseText(jsonTextOf(bytes));
}

/**
 * Like `parseJson`, but parses only the fields at these paths. Also returns undefined if a field is missing, is an object or
 * contains one, because no filter can match then.
 */
export function* parseFields(bytes: Uint8Array, paths: readonly (readonly string[])[]): Work<unknown> {
  const text = jsonTextOf(bytes);
  if (paths.length === 0) return (yield* scanJson(text, [])) ?? undefined;
  const root: Record<string, unknown> = Object.create(null);
  for (const path of paths) {
    const scan = yield* scanJson(text, path);
    if (scan === null || scan.part === null || scan.partObjects > 0) return undefined;
    let holder = root;
    for (const name of path.slice(0, -1)) {
      holder[name] ??= Object.create(null);
      holder = holder[name] as Record<string, unknown>;
    }
    holder[path[path.length - 1]] = JSON.parse(text.slice(scan.part.start, scan.part.end));
  }
  return root;
}

/** Empty if the bytes are not UTF-8. */
export function jsonTextOf(bytes: Uint8Array): string {
  const text = strictUtf8(bytes) ?? '';
  return text[0] === '\ufeff' ? text.slice(1) : text;
}

function parseText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
