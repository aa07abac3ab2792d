/**
 * The expressions of Redis 8's `VSIM ... FILTER`, plus nested selectors: `.year >= 1980 and "drama" in .movie.tags`.
 * An expression is parsed once into postfix steps, which a stack machine runs for each element.
 * As in Redis, `and` and `or` do not short-circuit: an element that lacks any selected field does not match.
 */
import { FilterParser, type Step } from './filter_parser.ts';
import { isTrue, type Value } from './filter_values.ts';

/** Takes a result of `JSON.parse`, or undefined for an element without attributes, which never matches. Never throws. */
export type Filter = (attributes: unknown) => boolean;

/** @throws EnvelopeError `INVALID`, with the position and the cause of the syntax error. */
export function compileFilter(text: string): Filter {
  const steps = new FilterParser(text).parse();
  const stack: Value[] = [];
  return (attributes) => attributes !== undefined && run(steps, stack, attributes);
}

/** The distinct paths of the fields that a filter reads. Throws like `compileFilter`. */
export function selectorsOf(text: string): (readonly string[])[] {
  const paths = new FilterParser(text)
    .parse()
    .flatMap((step) => (step.type === 'selector' ? [step.path] : []));
  return [...new Map(paths.map((path) => [path.join('.'), path])).values()];
}

function run(steps: readonly Step[], stack: Value[], attributes: unknown): boolean {
  let top = -1;
  for (const step of steps) {
    switch (step.type) {
      case 'literal':
        stack[++top] = step.value;
        break;
      case 'selector': {
        const value = select(attributes, step.path);
        if (value === undefined) return false;
        stack[++top] = value;
        break;
      }
      case 'not':
        stack[top] = isTrue(stack[top]) ? 0 : 1;
        break;
      case 'binary':
        top--;
        stack[top] = step.apply(stack[top], stack[top + 1]);
        break;
    }
  }
  return isTrue(stack[0]);
}

/** Returns undefined if the field is missing, is an object, or contains one. */
function select(attributes: unknown, path: readonly string[]): Value | undefined {
  let field = attributes;
  for (const name of path) {
    if (!isObject(field) || !Object.hasOwn(field, name)) return undefined;
    field = field[name];
  }
  if (typeof field === 'number' || typeof field === 'string' || field === null) return field;
  if (typeof field === 'boolean') return Number(field);
  return Array.isArray(field) && !containsObject(field) ? field : undefined;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Iterative, because JSON may nest deeper than the call stack. */
function containsObject(outermost: readonly unknown[]): boolean {
  const arrays = [outermost];
  for (const array of arrays) {
    for (const item of array) {
      if (isObject(item)) return true;
      if (Array.isArray(item)) arrays.push(item);
    }
  }
  return false;
}
