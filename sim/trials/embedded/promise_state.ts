/** What has become of a promise by now, without waiting: trials have no turns of an event loop. */
import { inspect } from 'node:util';

/** `pending`, `fulfilled`, or what it was rejected with: an error's code, or its name when it has none. */
export function stateOf(promise: Promise<unknown>): string {
  const text = inspect(promise, { depth: 1 });
  if (text.startsWith('Promise { <pending>')) return 'pending';
  if (!/^Promise \{\s*<rejected>/.test(text)) return 'fulfilled';
  return /\bcode: '(\w+)'/.exec(text)?.[1] ?? /\b\w*Error\b/.exec(text)?.[0] ?? text;
}

/** What a call is refused with, as above, at once or by its promise; null: it is taken. */
export function refusalOf(call: () => unknown): string | null {
  // Finding out where an error comes from costs more than all the rest.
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
