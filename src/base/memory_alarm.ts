/**
 * Ends long requests when the process is about to die for lack of memory. The budget should rule that out, so the request that has
 * caused it has a defect. If it killed its node, it would be repeated at the next one, and kill that too.
 *
 * Memory cannot be traced to a request, so all that span the alarm fail. Each notes `memoryAlarms` when it begins, and compares
 * that between its slices. Short requests and entries that are being applied go on.
 */
import { EnvelopeError } from './errors.ts';

export let memoryAlarms = 0;

export function raiseMemoryAlarm(): void {
  memoryAlarms++;
}

export function outOfMemory(): Error {
  return new EnvelopeError('OUT_OF_MEMORY', 'the process was running out of memory while this request ran');
}
