/**
 * Drops and ticks outside an erasing entry: those of a cluster before peer revision 6, and the ticks of every earlier embedded store.
 * A drop only writes markers. A tick prunes nothing, and counts the keys that it sweeps without their bytes.
 */

import { applyTick } from '../kv/core_operations.ts';
import { dropBucket, storedBuckets } from '../kv/expiry/sweep.ts';
import { ChangeKind } from '../kv/journal.ts';
import { type ApplyContext, type InAnyForm, OLD_FORM, operationOf } from '../kv/operations/operation.ts';
import { unerasing } from '../kv/operations/write_codec.ts';
import { bucketPrefix } from '../kv/records/key_space.ts';
import { OK } from '../kv/requests/answers.ts';
import type { Write } from '../kv/requests/request.ts';
import type { ResultOrWork } from '../kv/slices.ts';

unerasing.convert = (write) => {
  const inner: InAnyForm = write.type === 'session-write' ? write.write : write;
  inner[OLD_FORM] = { ...operationOf(inner), apply };
  return write;
};

function apply(applying: ApplyContext, write: Write): ResultOrWork {
  if (write.type === 'tick') {
    const { pruneFrom: _pruneFrom, ...tick } = write;
    return applyTick(applying, tick, Number.POSITIVE_INFINITY);
  }
  const { store, keys, journal } = applying;
  for (const bucket of write.type === 'drop-bucket' ? [write.bucket] : storedBuckets(store)) {
    dropBucket(keys, bucket);
    journal.add(keys.revision, ChangeKind.Drop, bucketPrefix(bucket));
  }
  return OK;
}
