/**
 * The request to stop `node`, `server` or `cluster`. It can come at any moment of a start, so it is remembered until the command
 * says what stopping means, and each phase of the start may replace that. This module imports nothing: it runs before the rest
 * of the program has loaded.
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

/** Says how to stop from now on. A request that waits is executed at once. */
export function setStopper(next: Stopper): void {
  stopper = next;
  stopIfRequested();
}

/** Signals arrive through the event loop. This lets those in that were sent while the process computed. */
export async function receiveSignals(): Promise<void> {
  // The first turn may be past its poll phase already.
  for (let turn = 0; turn < 2; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** A stop waits for `work`, and for what its callers do with the result in the same turn. */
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
