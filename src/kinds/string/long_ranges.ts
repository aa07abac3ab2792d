/** Reads more of a bitmap than a value may have, for an answer in pieces (`kv/reads/long_answer.ts`). */

import { assert } from '../../base/assert.ts';
import { PIECE_BYTES } from '../../kv/reads/long_answer.ts';
import { CHUNKED_TAG, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import { type OfKey, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { readRange } from './chunks.ts';

export function isLongerThanAValue(found: StoredValue): boolean {
  return found.tag === CHUNKED_TAG && stringLength(found) > VALUE_BYTES_MAX;
}

/** Makes the bytes `[from, to)` the whole answer. */
export function* answerRange(keys: LiveKeys, key: OfKey, from: number, to: number): Work<Result> {
  const answer = AnswerList.whole(keys, to - from, 'bytes');
  yield* addBytes(answer, keys, key, from, to);
  return answer.result();
}

/** Adds the whole bitmap as one item of the list. */
export function* addBitmap(answer: AnswerList, keys: LiveKeys, key: OfKey, length: number): Work<void> {
  answer.add({ type: 'pieces', form: 'bytes', length, sources: [], items: [] });
  yield* addBytes(answer, keys, key, 0, length);
}

/** @param onBytes Sees each part as it is added. */
export function* addBytes(
  answer: AnswerList,
  keys: LiveKeys,
  { bucket, key }: OfKey,
  from: number,
  to: number,
  onBytes?: (bytes: Uint8Array) => Work<void>,
): Work<void> {
  for (let at = from; at < to; at += PIECE_BYTES.value) {
    // The value is a view of the store's memory, and does not outlast a pause.
    const found = keys.find(bucket, key);
    assert(found !== null, 'a pinned state keeps its keys');
    const bytes = yield* readRange(keys, found, at, Math.min(to, at + PIECE_BYTES.value));
    if (onBytes !== undefined) yield* onBytes(bytes);
    answer.add(bytes);
    yield recordCost(key.length, PIECE_BYTES.value);
  }
}
