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
  const filter = new RowFilter(text);
  const row: Value[] = [];
  return (attributes) => filter.fillRow(attributes, row, 0) && filter.matches(row, 0);
}

/** The distinct paths of the fields that a filter reads. Throws like `compileFilter`. */
export function selectorsOf(text: string): (readonly string[])[] {
  return new RowFilter(text).paths;
}

/** A filter over rows. A row holds the values of the selected fields, and serves every filter with the same `paths`. */
export class RowFilter {
  readonly paths: (readonly string[])[] = [];
  /** Nanoseconds that `matches` takes, roughly. */
  readonly work: number;
  readonly #steps: readonly Step[];
  /** For each step that is a selector, its place in a row. */
  readonly #columns: readonly number[];
  readonly #stack: Value[] = [];

  /** Throws like `compileFilter`. */
  constructor(text: string) {
    const columns = new Map<string, number>();
    this.work = 16 + text.length;
    this.#steps = new FilterParser(text).parse();
    this.#columns = this.#steps.map((step) => {
      if (step.type !== 'selector') return 0;
      const name = step.path.join('.');
      const column = columns.get(name) ?? this.paths.push(step.path) - 1;
      columns.set(name, column);
      return column;
    });
  }

  /** Writes an element's row at `start`. Returns false if it lacks a field, so that no filter on these fields matches. */
  fillRow(attributes: unknown, values: Value[], start: number): boolean {
    for (let column = 0; column < this.paths.length; column++) {
      const value = select(attributes, this.paths[column]);
      if (value === undefined) return false;
      values[start + column] = value;
    }
    return attributes !== undefined;
  }

  matches(values: readonly Value[], start: number): boolean {
    const stack = this.#stack;
    let top = -1;
    for (let at = 0; at < this.#steps.length; at++) {
      const step = this.#steps[at];
      switch (step.type) {
        case 'literal':
          stack[++top] = step.value;
          break;
        case 'selector':
          stack[++top] = values[start + this.#columns[at]];
          break;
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
