/** The public `verifyStore`: runs `verify` on the real disk without blocking the event loop. */
import { existsSync } from 'node:fs';
import { checkDirectory, checkFields, checkObject, checkSignalAndProgress } from '../../base/arguments.ts';
import { EnvelopeError } from '../../base/errors.ts';
import type { Signal } from '../../base/node_types.ts';
import { assertComplete } from '../../directory/paths.ts';
import { nodeCompressions } from '../../io/node/compression.ts';
import { lockToRead } from '../../io/node/directory_lock.ts';
import { NodeDisk } from '../../io/node/disk.ts';
import { monotonicMs, nextTurn } from '../../io/node/timers.ts';
import { isStore, type Verification, verifyInSteps } from './verify.ts';

/** How long to check blocks before yielding to the event loop. */
const TURN_MS = 2;

export interface VerifyOptions {
  /** Aborts the verification with the signal's reason. */
  readonly signal?: Signal;
  /** Called after each table block, and after the log. */
  readonly onProgress?: (progress: { readonly bytes: number; readonly totalBytes: number }) => void;
}

const OPTIONS: ReadonlySet<string> = new Set(['signal', 'onProgress']);

/**
 * Checks every byte of a store that is not open, and returns all damage found. It changes nothing. It blocks the event loop
 * only while it reads the log.
 * @throws EnvelopeError `MISSING` if there is no store, `INCOMPLETE`, `INVALID` for a bad option, `LOCKED` if the store is
 * open, `LOG_FORMAT`; DiskError
 */
export async function verifyStore(directory: string, options: VerifyOptions = {}): Promise<Verification> {
  checkDirectory(directory);
  checkObject('options are', options);
  checkFields('verifyStore', options, OPTIONS);
  const { signal, onProgress } = options;
  checkSignalAndProgress(options);
  const disk = new NodeDisk({ reads: 'pread' });
  assertComplete(disk, directory);
  if (!existsSync(directory) || !isStore(disk, directory)) {
    throw new EnvelopeError('MISSING', `${directory} holds no store`);
  }
  signal?.throwIfAborted();
  const unlock = lockToRead(directory);
  const steps = verifyInSteps(disk, directory, {
    compressions: nodeCompressions,
    onProgress: (bytes, totalBytes) => onProgress?.({ bytes, totalBytes }),
  });
  try {
    let beganMs = monotonicMs();
    for (;;) {
      const { done, value } = steps.next();
      signal?.throwIfAborted();
      if (done === true) return value;
      if (monotonicMs() - beganMs < TURN_MS) continue;
      await nextTurn();
      beganMs = monotonicMs();
    }
  } finally {
    // Closes the open table if the verification ended early.
    steps.return(undefined as never);
    unlock();
  }
}
