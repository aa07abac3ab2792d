/** Tells the errors that faults explain from bugs. It goes by codes, since a lab may import its own copy of the driver. */
import { show } from './json.ts';

/** Thrown by `refuse`. */
export class Refused extends Error {
  readonly code = 'LAB_REFUSED';
}

/** Thrown by `ask`, `fetch` and `giveUp`. The request may have taken effect. */
export class NoAnswer extends Error {
  readonly code = 'NO_ANSWER';
}

/** Thrown by `ask` when the machine has refused. Other requests of the same operation may have taken effect. */
export class RefusedByMachine extends Error {
  readonly code = 'REFUSED_BY_MACHINE';
}

/** Even a driver's call that had no effect leaves its operation in doubt, since earlier calls of that operation may have had one. */
const IN_DOUBT: ReadonlySet<unknown> = new Set([
  'CONNECTION',
  'LOCK_LOST',
  'NO_ANSWER',
  'NO_SESSION',
  'OVERLOADED',
  'REFUSED_BY_MACHINE',
  'TIMEOUT',
  'UNAVAILABLE',
  'UNKNOWN_OUTCOME',
]);
const CAUSES_MAX = 8;
const FRAMES_SHOWN_MAX = 6;
const OWN_FRAME =
  /\bnode:|<anonymous>\)$|[/\\]sim[/\\](lab|env|cli|faults|property)[/\\]\w+([/\\]\w+)?\.[jt]s:|[/\\]bundles[/\\]lab-[\w-]+\.js:/;

/** The outcome of an operation that threw this, or null if it is a bug. An application may wrap an error as its `cause`. */
export function outcomeOfError(thrown: unknown, depth = 0): 'fail' | 'unknown' | null {
  if (typeof thrown !== 'object' || thrown === null || depth > CAUSES_MAX) return null;
  const { code, cause } = thrown as { readonly code?: unknown; readonly cause?: unknown };
  if (code === 'LAB_REFUSED') return 'fail';
  if (IN_DOUBT.has(code)) return 'unknown';
  if (!(thrown instanceof AggregateError)) return outcomeOfError(cause, depth + 1);
  // As from `Promise.any`.
  const outcomes = thrown.errors.map((error) => outcomeOfError(error, depth + 1));
  return outcomes.length === 0 || outcomes.includes(null) ? null : 'unknown';
}

/** Whether a full or failing disk explains this error, or one that it wraps. `FAILED` is the embedded store's code after such an error. */
export function isDiskFailure(thrown: unknown, depth = 0): boolean {
  if (typeof thrown !== 'object' || thrown === null || depth > CAUSES_MAX) return false;
  const { code, errno, cause } = thrown as Record<string, unknown>;
  if (code === 'FAILED' || [code, errno].some((name) => name === 'EIO' || name === 'ENOSPC')) return true;
  return (thrown instanceof AggregateError ? thrown.errors : [cause]).some((inner) =>
    isDiskFailure(inner, depth + 1),
  );
}

/** The lines of a stack trace that lie outside Node and the lab's own machinery. */
export function placesIn(stack: string | undefined): string[] {
  return (stack ?? '')
    .split('\n')
    .filter((line) => /^\s+at /.test(line) && !OWN_FRAME.test(line))
    .slice(0, FRAMES_SHOWN_MAX);
}

export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return show(error);
  return [`${error.name}: ${error.message.trimEnd()}`, ...placesIn(error.stack)].join('\n');
}
