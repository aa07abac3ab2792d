/** Applies the edits of a batch. */

import type { LiveKeys } from './records/live_keys.ts';
import { TIME_MS_MAX } from './requests/request.ts';
import { BatchReader, EditKind } from './requests/write_batch.ts';

/** @throws EnvelopeError `FORMAT` at the first malformed edit. Call `checkEdits` first, so that nothing is half applied. */
export function applyEdits(keys: LiveKeys, edits: Uint8Array): void {
  const reader = new BatchReader(edits);
  const { nowMs } = keys.state;
  while (reader.next()) {
    switch (reader.kind) {
      case EditKind.Delete:
        keys.delete(reader.bucket, reader.key);
        break;
      case EditKind.PutForTime:
        keys.put(reader.bucket, reader.key, reader.value, Math.min(nowMs + reader.ttlMs, TIME_MS_MAX));
        break;
      default:
        reader.putInto(keys);
    }
  }
}
