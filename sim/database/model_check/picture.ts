/**
 * The canonical text of an object graph. Two nodes with the same text have the same future behaviour.
 *
 * The text lists the objects field by field, with three abstractions:
 * - **Time.** A field whose name ends in `Ms` is a time on the node's clock, and is written relative to now. Times further
 *   back than `timeMemoryMs` are clamped, since the core treats them alike.
 * - **Order of maps.** Maps are sorted by key. The core never depends on their insertion order.
 * - **Constants and scratch space.** The fields in `LEFT_OUT` are omitted, as are those whose name ends in `Scratch`.
 */

/** Fields to omit: a node's constants, and the dependencies that the model injects. */
const LEFT_OUT: ReadonlySet<string> = new Set([
  'log',
  'timing',
  'flow',
  'options',
  'random',
  'voters',
  'peers',
]);

export interface Moment {
  readonly nowMs: number;
  /** Times further in the past than this are clamped. */
  readonly timeMemoryMs: number;
}

/** @throws Error if the graph holds a value that cannot be written as text, such as a function. */
export function pictureOf(root: object, moment: Moment): string {
  const seen = new Map<object, number>();
  return draw(root, moment, seen);
}

function draw(value: unknown, moment: Moment, seen: Map<object, number>): string {
  switch (typeof value) {
    case 'number':
    case 'boolean':
    case 'undefined':
      return String(value);
    case 'string':
      return JSON.stringify(value);
    case 'object':
      return value === null ? 'null' : drawObject(value, moment, seen);
    default:
      throw new Error(`the state of a node holds a ${typeof value}, which has no picture`);
  }
}

function drawObject(value: object, moment: Moment, seen: Map<object, number>): string {
  if (value instanceof Uint8Array) return `<${value.join(' ')}>`;
  const known = seen.get(value);
  if (known !== undefined) return `@${known}`;
  if (Array.isArray(value)) {
    let text = '[';
    for (const item of value) text += `${draw(item, moment, seen)},`;
    return `${text}]`;
  }
  // Plain data is often shared, like the entries of two messages. Sharing must not distinguish states.
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype) seen.set(value, seen.size);
  if (value instanceof Map) {
    const keys = [...value.keys()].sort(ascending);
    let text = '{';
    for (const key of keys) text += `${draw(key, moment, seen)}=>${draw(value.get(key), moment, seen)},`;
    return `${text}}`;
  }
  if (value instanceof Set) return `{${[...value].sort(ascending).join()}}`;
  let text = '(';
  for (const [field, content] of Object.entries(value)) {
    const name = field.startsWith('$') ? field.slice(1) : field;
    if (LEFT_OUT.has(name) || name.endsWith('Scratch') || name === 'nowMs') continue;
    text += `${name}:`;
    text +=
      isMoment(name) && typeof content === 'number'
        ? String(Math.max(content - moment.nowMs, -moment.timeMemoryMs))
        : draw(content, moment, seen);
    text += ';';
  }
  return `${text})`;
}

function ascending(a: unknown, b: unknown): number {
  return Number(a) - Number(b);
}

/** A field's name says whether it is a point in time or a duration. */
function isMoment(name: string): boolean {
  return name.endsWith('Ms') && !name.endsWith('WaitMs');
}
