/**
 * Drops and ticks outside an erasing entry: those of a cluster before peer revision 6, and the ticks of every earlier embedded store.
 * A drop only writes markers. A tick prunes nothing, and counts the keys that it sweeps without their bytes.
 */

import { recorderOf } from '../kv/changes/recorder.ts';
import { applyTick } from '../kv/core_operations.ts';
import { dropBucket, storedBuckets } from '../kv/expiry/sweep.ts';
import { type ApplyContext, type InAnyForm, OLD_FORM, operationOf } from '../kv/operations/operation.ts';
import { unerasing } from '../kv/operations/write_codec.ts';
import { OK } from '../kv/requests/answers.ts';
import type { Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import type { Work } from '../kv/work.ts';

unerasing.convert = (write) => {
  const inner: InAnyForm = write.type === 'session-write' ? write.write : write;
  inner[OLD_FORM] = { ...operationOf(inner), apply };
  return write;
};

function* apply(applying: ApplyContext, write: Write): Work<Result> {
  if (write.type === 'tick') {
    const { pruneFrom: _pruneFrom, ...tick } = write;
    return yield* applyTick(applying, tick, Number.POSITIVE_INFINITY);
  }
  const { store, keys } = applying;
  const buckets = write.type === 'drop-bucket' ? [write.bucket] : storedBuckets(store);
  yield* recorderOf(keys)?.noteDrop(keys, write, buckets) ?? [];
  for (const bucket of buckets) dropBucket(keys, bucket);
  return OK;
}
