/**
 * Writes a value as text, so that two values are deeply equal exactly if their texts are equal. JSON values come out as JSON.
 *
 * The order within an object, a Set or a Map does not count, nor does a field that is undefined. 0 equals -0, but not 0n.
 */

const DEPTH_MAX = 500;
const CHARACTERS_SHOWN_MAX = 80;

/** @throws TypeError if the value holds something whose content is hidden, such as a function or an instance of a class. */
export function canonical(value: unknown): string {
  return write(value, 0);
}

/** A short text for a message. Takes any value. */
export function showValue(value: unknown): string {
  try {
    return cutShort(canonical(value));
  } catch {
    return kindOf(value);
  }
}

export function cutShort(text: string, charactersMax = CHARACTERS_SHOWN_MAX): string {
  return text.length > charactersMax ? `${text.slice(0, charactersMax)}...` : text;
}

function write(value: unknown, depth: number): string {
  switch (typeof value) {
    case 'string':
      return JSON.stringify(value);
    case 'bigint':
      return `${value}n`;
    case 'function':
    case 'symbol':
      throw new TypeError(`it holds ${kindOf(value)}`);
    case 'object':
      return value === null ? 'null' : writeObject(value, depth + 1);
    default:
      return String(value);
  }
}

function writeObject(value: object, depth: number): string {
  if (depth > DEPTH_MAX) throw new TypeError(`it holds itself, or is nested more than ${DEPTH_MAX} deep`);
  const inner = (one: unknown): string => write(one, depth);
  if (Array.isArray(value)) return `[${Array.from(value, inner).join(',')}]`;
  if (value instanceof Set) return `Set{${Array.from(value, inner).sort().join(',')}}`;
  if (value instanceof Map) {
    const entries = Array.from(value, ([key, one]) => `${inner(key)}:${inner(one)}`);
    return `Map{${entries.sort().join(',')}}`;
  }
  if (value instanceof Uint8Array) return `Bytes[${value.join(',')}]`;
  if (value instanceof Date) return `Date(${value.getTime()})`;
  // A plain object from another realm has another Object.prototype.
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) {
    throw new TypeError(`it holds ${kindOf(value)}`);
  }
  const fields: string[] = [];
  for (const name of Object.keys(value).sort()) {
    const one: unknown = Reflect.get(value, name);
    if (one !== undefined) fields.push(`${JSON.stringify(name)}:${inner(one)}`);
  }
  return `{${fields.join(',')}}`;
}

function kindOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return `a ${typeof value}`;
  return `an instance of ${value.constructor?.name ?? 'Object'}`;
}
