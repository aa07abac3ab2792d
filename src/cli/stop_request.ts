/**
 * Tracks the request to stop `node`, `server` or `cluster`. A request can arrive at any point of startup, so it is kept
 * until a stopper is set. Each startup phase may replace the stopper. This module has no imports, because it runs before the
 * rest has loaded.
 */

export interface Stopper {
  /** Called once, with the name of the signal or another cause. */
  readonly stop: (cause: string) => void;
  /** Called for each signal after the first. */
  readonly onRepeat?: () => void;
}

let cause: string | null = null;
let stopper: Stopper | null = null;
let isSignalled = false;
let isStopping = false;
let postponements = 0;

/** From now on SIGINT and SIGTERM request a stop, and do not end the process. */
export function catchStopSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (isSignalled) stopper?.onRepeat?.();
      isSignalled = true;
      requestStop(signal);
    });
  }
}

export function requestStop(why: string): void {
  cause ??= why;
  stopIfRequested();
}

/** Replaces the stopper. A pending request is executed at once. */
export function setStopper(next: Stopper): void {
  stopper = next;
  stopIfRequested();
}

/** Lets the event loop deliver signals that arrived while the process was busy. */
export async function receiveSignals(): Promise<void> {
  // Wait two event-loop turns, because the current one may already have polled for signals.
  for (let turn = 0; turn < 2; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** Delays a stop until `work` has settled and its callers have handled the result in the same turn. */
export async function postponeStop<T>(work: Promise<T>): Promise<T> {
  postponements++;
  try {
    return await work;
  } finally {
    setImmediate(() => {
      postponements--;
      stopIfRequested();
    });
  }
}

function stopIfRequested(): void {
  if (cause === null || stopper === null || isStopping || postponements > 0) return;
  isStopping = true;
  stopper.stop(cause);
}
