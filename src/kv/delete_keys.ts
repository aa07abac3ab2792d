/** A DEL that is a log entry of its own. Damaged keys cannot be counted, but they are deleted all the same: every replica must write the same. */

import { byteTextOf } from '../codec/byte_text.ts';
import { eventRecorderOf, runWithEvents } from './changes/key_events.ts';
import { keysOf } from './operations/operation.ts';
import type { DamageGuard } from './reads/stepped_reads.ts';
import type { LiveKeys } from './records/live_keys.ts';
import type { RequestOf } from './requests/request.ts';
import { errorResult, type Result } from './requests/result.ts';
import { eachKey, type ResultOrWork } from './slices.ts';
import type { Work } from './work.ts';

/** @param guarded Null if nobody wants the count, which spares the lookups. */
export function deleteKeys(
  keys: LiveKeys,
  write: RequestOf<'delete'>,
  guarded: DamageGuard | null,
): ResultOrWork {
  const recorder = eventRecorderOf(keys);
  if (recorder === null) return deleteEach(keys, write, guarded);
  return runWithEvents(recorder, keys, write, keysOf(write), () => deleteEach(keys, write, guarded));
}

function* deleteEach(
  keys: LiveKeys,
  { bucket, keys: names }: RequestOf<'delete'>,
  guarded: DamageGuard | null,
): Work<Result> {
  let count = 0;
  let failure: Result | null = null;
  yield* eachKey(keys, names, (key) => {
    if (guarded !== null) {
      failure ??= guarded(() => {
        if (keys.find(bucket, key) !== null) count++;
        return null;
      });
    }
    keys.delete(bucket, key);
    return null;
  });
  return failure === null ? { type: 'count', count } : deletedButNotCountedError(failure);
}

/** What the DEL answers, from the state before it. @throws CorruptionError, DiskError */
export function* countDeleted(before: LiveKeys, { bucket, keys: names }: RequestOf<'delete'>): Work<Result> {
  const found = new Set<string>();
  yield* eachKey(before, names, (key) => {
    if (before.find(bucket, key) !== null) found.add(byteTextOf(key));
    return null;
  });
  return { type: 'count', count: found.size };
}

/** The message must say that the keys were deleted, because other errors mean that nothing changed. */
export function deletedButNotCountedError({
  code,
  message,
}: Pick<Result & { type: 'error' }, 'code' | 'message'>): Result {
  return errorResult(code, `deleted, but how many keys there were cannot be told: ${message}`);
}
