/** Reads more of a bitmap than a value may have, for an answer in pieces (`kv/reads/long_answer.ts`). */

import { assert } from '../../base/assert.ts';
import { IN_PIECES, PIECE_BYTES } from '../../kv/reads/long_answer.ts';
import { CHUNKED_TAG, isLongString, stringLength } from '../../kv/records/chunked_strings.ts';
import { type LiveKeys, WrongType } from '../../kv/records/live_keys.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { type OfKey, VALUE_BYTES_MAX, type WriteInPieces } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { readRange } from './chunks.ts';

/** The trailing fields and the traits of a write that may answer its key's old value in pieces. */
export const WRITE_IN_PIECES = { ...IN_PIECES, oldBytesMax: field.optional(field.number) };
export const LISTS_OLD_VALUE = {
  list(keys: LiveKeys, write: OfKey): Work<Result> {
    const found = keys.find(write.bucket, write.key);
    assert(found !== null, 'the state before the write has the old value');
    return answerRange(keys, write, 0, stringLength(found));
  },
};

/** The string that such a write finds, and the result that answers it. Null if the key is missing. @throws as `findValue` */
export function findOld(
  keys: LiveKeys,
  { bucket, key, inPieces, oldBytesMax = Number.POSITIVE_INFINITY }: OfKey & WriteInPieces,
): { readonly found: StoredValue; readonly result: Result } | null {
  const stored = keys.find(bucket, key);
  if (stored === null) return null;
  if (inPieces === true && isLongString(stored) && stringLength(stored) <= oldBytesMax)
    return { found: stored, result: headOf(stringLength(stored)) };
  const found = keys.asString(stored);
  if (found === null) throw new WrongType();
  return { found, result: { type: 'value', value: found.copy() } };
}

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
  answer.add(headOf(length));
  yield* addBytes(answer, keys, key, 0, length);
}

function headOf(length: number): Result {
  return { type: 'pieces', form: 'bytes', length, sources: [], items: [] };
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
    const bytes = yield* readPinnedRange(keys, { bucket, key }, at, Math.min(to, at + PIECE_BYTES.value));
    if (onBytes !== undefined) yield* onBytes(bytes);
    answer.add(bytes);
    yield recordCost(key.length, PIECE_BYTES.value);
  }
}

/** It looks the key up each time: the value is a view of the store's memory, and does not outlast a pause. */
export function readPinnedRange(
  keys: LiveKeys,
  { bucket, key }: OfKey,
  from: number,
  to: number,
): Work<Uint8Array> {
  const found = keys.find(bucket, key);
  assert(found !== null, 'a pinned state keeps its keys');
  return readRange(keys, found, from, to);
}
