/** Operations and messages travel as JSON. */
import { inspect } from 'node:util';

const TEXT_LENGTH_MAX = 200;

/** Like `JSON.stringify`, but refuses what that would silently change. @throws TypeError */
export function strictJson(what: string, value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key: string) {
    const part = this[key];
    if (isPlain(part) || (part === undefined && key !== '' && !Array.isArray(this))) return part;
    throw new TypeError(`${what} must be JSON, but holds ${show(part)}`);
  });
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
