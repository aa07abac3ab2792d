/**
 * Replaces `src/io/node/timers.ts` in tests that use fake timers. It looks up the global functions on each call, so it sees
 * the fakes.
 */
export const setTimeout = (...args: Parameters<typeof globalThis.setTimeout>) =>
  globalThis.setTimeout(...args);
export const clearTimeout = (timer: NodeJS.Timeout) => globalThis.clearTimeout(timer);
export const setInterval = (...args: Parameters<typeof globalThis.setInterval>) =>
  globalThis.setInterval(...args);
export const clearInterval = (timer: NodeJS.Timeout) => globalThis.clearInterval(timer);
export const setImmediate = (...args: Parameters<typeof globalThis.setImmediate>) =>
  globalThis.setImmediate(...args);
export const monotonicMs = () => performance.now();
export const wallMs = () => Date.now();
export const nextTurn = () => new Promise((resolve) => setImmediate(resolve));
