/**
 * The timers and clocks as they were when this module loaded. Applications' tests replace the globals with fakes, under
 * which a write would never sync. The exports of `node:timers` stay real even if the fakes were installed first.
 */
import * as timers from 'node:timers';

export const { setTimeout, clearTimeout, setImmediate } = timers;

export const monotonicMs: () => number = performance.now.bind(performance);

export const wallMs: () => number = Date.now;

/** Resolves after I/O and timers have had their turn. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}
