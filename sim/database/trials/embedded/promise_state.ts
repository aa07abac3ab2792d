/** Reads a promise's state synchronously, because a trial never yields to the real event loop. */
import { inspect } from 'node:util';

/** Returns `pending`, `fulfilled`, or the code of the rejection's error (its name if it has no code). */
export function stateOf(promise: Promise<unknown>): string {
  const text = inspect(promise, { depth: 1 });
  if (text.startsWith('Promise { <pending>')) return 'pending';
  if (!/^Promise \{\s*<rejected>/.test(text)) return 'fulfilled';
  return /\bcode: '(\w+)'/.exec(text)?.[1] ?? /\b\w*Error\b/.exec(text)?.[0] ?? text;
}

/** Returns the code or name of the error that a call throws or rejects with, or null if the call is accepted. */
export function refusalOf(call: () => unknown): string | null {
  // Capturing stack traces would take most of the time.
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 0;
  try {
    const result = call();
    if (!(result instanceof Promise)) return null;
    result.catch(() => {});
    const state = stateOf(result);
    return state === 'pending' || state === 'fulfilled' ? null : state;
  } catch (error) {
    return (error as { code?: string }).code ?? (error as Error).name;
  } finally {
    Error.stackTraceLimit = limit;
  }
}
