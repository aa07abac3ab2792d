/** The messages between a store's thread and the thread that writes its tables. */
import { CorruptionError, DiskError, EnvelopeError } from '../base/errors.ts';
import type { Reads } from '../io/node/read_file.ts';
import type { BuildOrder } from '../lsm/run_builder.ts';

/** The writer thread's `workerData`. */
export interface WriterSettings {
  readonly reads: Reads;
}

/** Tells the thread to exit once it is idle. */
export const END = 'end';

export interface BuildMessage {
  readonly id: number;
  readonly order: BuildOrder;
  /** Shared words that both threads access atomically: the `Phase`, and the number of steps done. */
  readonly phase: Int32Array;
}

/**
 * The writer moves `Waiting` to `Begun`, unless the store first moves it to `Cancelled`. The store may move `Begun` to
 * `Stopping`. The writer moves `Begun` or `Stopping` to `Ended`, and writes files only in those two phases.
 */
export const Phase = { Waiting: 0, Begun: 1, Stopping: 2, Ended: 3, Cancelled: 4 } as const;

export const PHASE_WORDS = 2;
export const STEPS_WORD = 1;

export type BuildReply =
  | { readonly id: number; readonly type: 'built'; readonly numbers: readonly number[] }
  | { readonly id: number; readonly type: 'failed'; readonly error: SentError };

/** An error as plain data, so that its class and fields survive `postMessage`. */
export type SentError = { readonly message: string } & (
  | { readonly type: 'corruption'; readonly path: string; readonly offset: number }
  | { readonly type: 'disk'; readonly operation: string; readonly path: string; readonly errno: string }
  | { readonly type: 'other'; readonly code: string }
);

export function sentError(error: unknown): SentError {
  if (error instanceof CorruptionError) {
    const { path, offset, message } = error;
    return { type: 'corruption', path, offset, message };
  }
  if (error instanceof DiskError) {
    const { operation, path, errno, message } = error;
    return { type: 'disk', operation, path, errno, message };
  }
  const code = error instanceof EnvelopeError ? error.code : 'INTERNAL';
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { type: 'other', code, message };
}

export function receivedError(sent: SentError): EnvelopeError {
  switch (sent.type) {
    case 'corruption': {
      const { path, offset, message } = sent;
      return new CorruptionError(
        path,
        offset,
        withoutPrefix(message, `corruption in ${path} at offset ${offset}: `),
      );
    }
    case 'disk': {
      const { operation, path, errno, message } = sent;
      return new DiskError(
        operation,
        path,
        errno,
        withoutPrefix(message, `${operation} ${path}: ${errno}: `),
      );
    }
    case 'other':
      return new EnvelopeError(sent.code, sent.message);
  }
}

/** Removes the prefix that the error's constructor adds again. */
function withoutPrefix(message: string, head: string): string {
  return message.startsWith(head) ? message.slice(head.length) : message;
}
