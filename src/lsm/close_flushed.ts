/**
 * A clean stop flushes, so that the next start, perhaps of a later version, has no log to replay. The log is durable by then, so
 * nothing depends on the flush: it is given up if it fails, finds the disk full, or takes too long.
 */

import type { Clock } from '../io/clock.ts';
import type { Store } from './store.ts';

/** With the rest of a node's shutdown, this is below the 10 s after which process managers kill it. */
export const LAST_FLUSH_MS_MAX = 5000;
const POLL_MS = 20;

/** Flushes the stores and closes them. No entry may be applied any more. */
export function closeFlushed(stores: Iterable<Store>, clock: Clock, done: () => void): void {
  const open = new Set(stores);
  const deadlineMs = clock.monotonicMs() + LAST_FLUSH_MS_MAX;
  const close = (store: Store): void => {
    if (!open.delete(store)) return;
    store.close();
    if (open.size > 0) return;
    timer.cancel();
    done();
  };
  const review = (): void => {
    timer = clock.after(POLL_MS, review);
    for (const store of open)
      if (store.outOfSpace !== null || clock.monotonicMs() >= deadlineMs) close(store);
  };
  let timer = clock.after(POLL_MS, review);
  // The store must finish its own step before it is closed.
  for (const store of open) store.flushLast(() => clock.later(() => close(store)));
}
