/** Where the events of a change stream go, and the retries that the targets on a network share. */
import { Waits } from '../backup/waits.ts';
import { onAbort } from '../base/abort.ts';
import type { Clock } from '../io/clock.ts';
import type { Random } from '../io/random.ts';
import type { Steps } from '../io/steps.ts';
import type { Sink } from './stream/change_stream.ts';
import type { StreamDirectory } from './stream_directory.ts';

const FIRST_PAUSE_MS = 100;
const PAUSE_MS_MAX = 5000;

/** `confirm` returns once the target cannot lose the written events unnoticed. */
export interface Target extends Sink {
  /** It may interrupt one of the other calls. */
  close(): void;
}

export interface TargetContext {
  readonly directory: StreamDirectory;
  readonly clock: Clock;
  readonly random: Random;
  /** Ends all retries. */
  readonly signal: AbortSignal;
  /** Gets each failure that is retried, and null after each success. */
  readonly onTrouble: (error: Error | null) => void;
  readonly warn: (message: string) => void;
  /** Gets the number of keys that a long first step has looked at. */
  readonly onProgress: (keys: number) => void;
}

/** A failure that may pass by itself, such as a server that is down. */
export class Trouble extends Error {}

/** Repeats the attempt for as long as it throws `Trouble`. */
export function* retrying<Value>(
  { clock, signal, onTrouble }: TargetContext,
  attempt: () => Steps<Value>,
): Steps<Value> {
  for (let failures = 0; ; failures++) {
    signal.throwIfAborted();
    try {
      const value = yield* attempt();
      onTrouble(null);
      return value;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof Trouble)) throw error;
      onTrouble(error);
    }
    const waits = new Waits(clock);
    const stopListening = onAbort(signal, () => waits.wake());
    try {
      yield* waits.until(() => signal.aborted, pauseMsAfter(failures));
    } finally {
      stopListening();
    }
  }
}

export function pauseMsAfter(failures: number): number {
  return Math.min(FIRST_PAUSE_MS * 2 ** failures, PAUSE_MS_MAX);
}
