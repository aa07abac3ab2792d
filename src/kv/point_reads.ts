/** Reads of named keys. Values are copied: what the store hands out is a view that ends with the turn. */

import { unreachable } from '../base/assert.ts';
import { strictUtf8, utf8 } from '../codec/bytes.ts';
import { jsonGet } from '../kinds/json/json_path.ts';
import { readSet, vectorBytes } from '../kinds/vector_set/set_points.ts';
import { parseInteger } from './integer.ts';
import { type LiveKeys, wrongTypeResult } from './live_keys.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES, MET_BYTES_MAX, type PointRead } from './request.ts';
import { errorResult, type Result } from './result.ts';
import { eachKey, type ResultOrWork } from './slices.ts';
import { NEVER } from './stored_value.ts';
import type { Work } from './work.ts';

const NO_VALUE: Result = { type: 'value', value: null };
const NOTHING: Result = { type: 'nothing' };
/** A part of it could not be told as it is. */
const NOT_UTF8: Result = errorResult('invalid', 'invalid JSON: not UTF-8');
const EMPTY = new Uint8Array(0);
/** Redis calls the encoding of a string up to this length `embstr`. */
const EMBEDDED_BYTES_MAX = 44;
const MS_PER_SECOND = 1000;

/** @throws CorruptionError, DiskError when it cannot be told. */
export function readPoint(keys: LiveKeys, read: PointRead): ResultOrWork {
  try {
    return carryOut(keys, read);
  } catch (error) {
    return wrongTypeResult(error);
  }
}

function carryOut(keys: LiveKeys, read: PointRead): ResultOrWork {
  const { bucket } = read;
  switch (read.type) {
    case 'get': {
      const found = keys.findValue(bucket, read.key);
      return found === null ? NO_VALUE : { type: 'value', value: found.copy() };
    }
    case 'json-get': {
      const found = keys.findValue(bucket, read.key);
      if (found === null) return NO_VALUE;
      const document = strictUtf8(found.copy());
      return document === null ? NOT_UTF8 : jsonGet(document, read.path);
    }
    case 'exists':
      return countExisting(keys, bucket, read.keys);
    case 'get-many':
      return getMany(keys, bucket, read.keys);
    case 'get-revision': {
      const found = keys.findValue(bucket, read.key);
      if (found === null) return NOTHING;
      return {
        type: 'list',
        items: [
          { type: 'count', count: found.revision },
          { type: 'value', value: found.copy() },
        ],
      };
    }
    case 'revisions':
      return revisionsOf(keys, bucket, read.keys);
    case 'length':
      return { type: 'count', count: keys.findValue(bucket, read.key)?.length ?? 0 };
    case 'get-range':
      return {
        type: 'value',
        value: partOf(keys.findValue(bucket, read.key)?.value ?? EMPTY, read.start, read.end),
      };
    case 'describe': {
      const found = keys.find(bucket, read.key);
      if (found === null) return NO_VALUE;
      const isSet = found.vectorSet !== 0;
      if (read.aspect === 'bytes')
        return { type: 'count', count: read.key.length + (isSet ? vectorBytes(keys, read) : found.length) };
      const text = !isSet && found.length <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
      return { type: 'value', value: utf8(parseInteger(found.value) === null ? text : 'int') };
    }
    case 'kind': {
      const found = keys.find(bucket, read.key);
      if (found === null) return { type: 'word', word: 'none' };
      return { type: 'word', word: found.vectorSet === 0 ? 'string' : 'vectorset' };
    }
    case 'expiry':
      return { type: 'count', count: expiryOf(keys, read) };
    case 'vector-set':
    case 'vector-element':
      return readSet(keys, read);
    default:
      return unreachable(read);
  }
}

function partOf(value: Uint8Array, start: number, end: number): Uint8Array {
  if (start < 0 && start > end) return EMPTY;
  const [first, last] = [start, end].map((at) => (at < 0 ? Math.max(0, value.length + at) : at));
  return new Uint8Array(value.subarray(first, last + 1));
}

function* countExisting(keys: LiveKeys, bucket: string, names: readonly Uint8Array[]): Work<Result> {
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  let count = 0;
  const refusal = yield* eachKey(keys, names, (key) => {
    if (keys.find(bucket, key) !== null) count++;
    return keys.touchedBytes > bytesMax ? tooMuchMet() : null;
  });
  return refusal ?? { type: 'count', count };
}

function* revisionsOf(keys: LiveKeys, bucket: string, names: readonly Uint8Array[]): Work<Result> {
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  const items: Result[] = [];
  const refusal = yield* eachKey(keys, names, (key) => {
    items.push({ type: 'count', count: keys.find(bucket, key)?.revision ?? 0 });
    return keys.touchedBytes > bytesMax ? tooMuchMet() : null;
  });
  return refusal ?? { type: 'list', items };
}

function* getMany(keys: LiveKeys, bucket: string, names: readonly Uint8Array[]): Work<Result> {
  const items: Result[] = [];
  let bytes = 0;
  const refusal = yield* eachKey(keys, names, (key) => {
    const found = keys.find(bucket, key);
    bytes += ITEM_BYTES + (found?.length ?? 0);
    if (bytes > ANSWER_BYTES_MAX) return answerTooLong();
    items.push(found?.vectorSet !== 0 ? NO_VALUE : { type: 'value', value: found.copy() });
    return null;
  });
  return refusal ?? { type: 'list', items };
}

export function answerTooLong(): Result {
  return errorResult('invalid', `the answer is longer than ${ANSWER_BYTES_MAX} bytes (max answer bytes)`);
}

export function tooMuchMet(): Result {
  return errorResult('invalid', `the values have more than ${MET_BYTES_MAX} bytes together (max met bytes)`);
}

function expiryOf(keys: LiveKeys, read: Extract<PointRead, { type: 'expiry' }>): number {
  const found = keys.find(read.bucket, read.key);
  if (found === null) return -2;
  if (found.expiresAtMs === NEVER) return -1;
  // What is left is counted from the leader's time, which may be ahead of the state machine's.
  const nowMs = Math.max(keys.state.nowMs, Math.floor(keys.asOfMs));
  const ms = read.from === 'epoch' ? found.expiresAtMs : Math.max(0, found.expiresAtMs - nowMs);
  // Rounded as Redis does it: a key that was just given 10 s has 10 s.
  return read.unit === 'ms' ? ms : Math.floor((ms + MS_PER_SECOND / 2) / MS_PER_SECOND);
}
