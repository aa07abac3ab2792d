/** Operations and messages travel as JSON. */
import { inspect } from 'node:util';

const TEXT_LENGTH_MAX = 200;
const DEPTH_OF_CIRCLE = 100;

/** Like `JSON.stringify`, but refuses what that would silently change. @throws TypeError */
export function strictJson(what: string, value: unknown): string {
  const check = (part: unknown, depth: number): void => {
    if (!isPlain(part)) throw new TypeError(`${what} must be JSON, but holds ${show(part)}`);
    // `JSON.stringify` names a circle.
    if (depth === DEPTH_OF_CIRCLE) JSON.stringify(part);
    if (Array.isArray(part)) for (const item of part) check(item, depth + 1);
    else if (typeof part === 'object' && part !== null)
      for (const member of Object.values(part)) if (member !== undefined) check(member, depth + 1);
  };
  check(value, 0);
  return JSON.stringify(value);
}

function isPlain(value: unknown): boolean {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return true;
  if (typeof value === 'number') return Number.isFinite(value);
  return (
    Array.isArray(value) ||
    (Object.prototype.toString.call(value) === '[object Object]' && !isThenable(value))
  );
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | null)?.then === 'function';
}

/** Any value, in one short line. */
export function show(value: unknown): string {
  const text = inspect(value, { breakLength: Number.POSITIVE_INFINITY, compact: true, depth: 4 });
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}...` : text;
}
