/** Finds duplicate fields in JSON. `JSON.parse` silently keeps the last one, which would hide an ambiguous line. */
import { endOfString } from '../../src/codec/json_tokens.ts';

/** An object or a list that is still open. */
interface OpenContainer {
  /** The field names seen so far in an object, or null for a list. */
  readonly names: Set<string> | null;
  /** The field or the position that is being read. */
  name: string;
  at: number;
}

/**
 * @param json Must be valid JSON.
 * @returns The path of the first duplicate field, such as `op.steps[1].key`, or null.
 */
export function duplicateField(json: string): string | null {
  const open: OpenContainer[] = [];
  let isNameNext = false;
  for (let at = 0; at < json.length; at++) {
    const top = open.at(-1);
    switch (json[at]) {
      case '{':
        open.push({ names: new Set(), name: '', at: 0 });
        isNameNext = true;
        break;
      case '[':
        open.push({ names: null, name: '', at: 0 });
        isNameNext = false;
        break;
      case '}':
      case ']':
        open.pop();
        isNameNext = false;
        break;
      case ',':
        isNameNext = top !== undefined && top.names !== null;
        if (top !== undefined) top.at++;
        break;
      case '"': {
        const end = endOfString(json, at);
        if (isNameNext && top !== undefined && top.names !== null) {
          top.name = JSON.parse(json.slice(at, end)) as string;
          if (top.names.has(top.name)) return pathOf(open);
          top.names.add(top.name);
          isNameNext = false;
        }
        at = end - 1;
      }
    }
  }
  return null;
}

function pathOf(open: readonly OpenContainer[]): string {
  const path = open.map(({ names, name, at }) => (names === null ? `[${at}]` : `.${name}`)).join('');
  return path.startsWith('.') ? path.slice(1) : path;
}
