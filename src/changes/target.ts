/** Where the events of a change stream go: a sink with promises, and the retries that those over a network share. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { EventEncoder, StreamEvent } from './stream/event.ts';
import type { MomentView } from './stream/moment_view.ts';
import type { StreamDirectory } from './stream_directory.ts';

const FIRST_PAUSE_MS = 100;
const PAUSE_MS_MAX = 5000;

export interface Target {
  /** See `Sink`. */
  readonly encoder?: EventEncoder;
  /** Takes the next events, in order. It may hold a bounded number back until `onMoment` or `confirm`. */
  write(events: readonly StreamEvent[]): Promise<void>;
  /** See `Sink`. */
  onMoment?(view: MomentView): Promise<void>;
  /** Returns once the target cannot lose the written events unnoticed. The stream's position advances after that. */
  confirm(): Promise<void>;
  /** It may interrupt one of the other calls. */
  close(): Promise<void>;
}

export interface TargetContext {
  readonly directory: StreamDirectory;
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
export async function retrying<Value>(
  { signal, onTrouble }: TargetContext,
  attempt: () => Promise<Value>,
): Promise<Value> {
  for (let failures = 0; ; failures++) {
    try {
      const value = await attempt();
      onTrouble(null);
      return value;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof Trouble)) throw error;
      onTrouble(error);
      await sleep(pauseMsAfter(failures), undefined, { signal });
    }
  }
}

export function pauseMsAfter(failures: number): number {
  return Math.min(FIRST_PAUSE_MS * 2 ** failures, PAUSE_MS_MAX);
}
