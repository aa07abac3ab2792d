/**
 * Writes of named keys. Each decides first and writes then, so one that answers with an error has written nothing.
 * Deterministic: they see the store, the entry and its time, and nothing else.
 */

import { unreachable } from '../base/assert.ts';
import { concatBytes, equalBytes, strictUtf8, utf8 } from '../codec/bytes.ts';
import { type Edit, jsonAdd, jsonDelete, jsonSet } from '../kinds/json/json_edit.ts';
import { writeSet } from '../kinds/vector_set/set_points.ts';
import { formatDecimal, parseDecimal } from './decimal.ts';
import { INTEGER_MAX, INTEGER_MIN, parseInteger } from './integer.ts';
import { type LiveKeys, wrongTypeResult } from './live_keys.ts';
import { type Condition, type Expiry, type PointWrite, TIME_MS_MAX, VALUE_BYTES_MAX } from './request.ts';
import { errorResult, type Result } from './result.ts';
import { eachKey, type ResultOrWork } from './slices.ts';
import { NEVER, type StoredValue } from './stored_value.ts';
import type { Work } from './work.ts';

const OK: Result = { type: 'ok' };
const NO_VALUE: Result = { type: 'value', value: null };
const ZERO: Result = { type: 'count', count: 0 };
const ONE: Result = { type: 'count', count: 1 };
const EMPTY = new Uint8Array(0);

type Of<Type extends PointWrite['type']> = Extract<PointWrite, { readonly type: Type }>;

/** @throws CorruptionError, DiskError when it meets damage: a replica that cannot tell must not go on. */
export function writePoint(keys: LiveKeys, write: PointWrite): ResultOrWork {
  try {
    return carryOut(keys, write);
  } catch (error) {
    return wrongTypeResult(error);
  }
}

function carryOut(keys: LiveKeys, write: PointWrite): ResultOrWork {
  switch (write.type) {
    case 'set':
      keys.put(write.bucket, write.key, write.value, NEVER);
      return OK;
    case 'delete':
      return remove(keys, write);
    case 'set-if':
      return setIf(keys, write);
    case 'get-delete': {
      const found = keys.findValue(write.bucket, write.key);
      if (found === null) return NO_VALUE;
      const value = found.copy();
      keys.delete(write.bucket, write.key);
      return { type: 'value', value };
    }
    case 'get-expire':
      return getExpire(keys, write);
    case 'add':
      return add(keys, write);
    case 'append': {
      const found = keys.findValue(write.bucket, write.key);
      const value = concatBytes([found?.value ?? EMPTY, write.value]);
      if (value.length > VALUE_BYTES_MAX) return valueTooLong(value.length);
      keys.put(write.bucket, write.key, value, found?.expiresAtMs ?? NEVER);
      return { type: 'count', count: value.length };
    }
    case 'set-many':
      return setMany(keys, write);
    case 'expire':
      return expire(keys, write);
    case 'persist': {
      const found = keys.find(write.bucket, write.key);
      if (found === null || found.expiresAtMs === NEVER) return ZERO;
      keys.put(write.bucket, write.key, found.value, NEVER, found.vectorSet);
      return ONE;
    }
    case 'set-range':
      return setRange(keys, write);
    case 'add-decimal':
      return addDecimal(keys, write);
    case 'rename':
      return rename(keys, write);
    case 'copy': {
      const found = keys.find(write.bucket, write.key);
      if (found === null) return ZERO;
      if (found.vectorSet !== 0) return errorResult('invalid', 'a vector set cannot be copied');
      const value = found.copy();
      if (write.target === 'absent' && keys.find(write.toBucket, write.to) !== null) return ZERO;
      keys.put(write.toBucket, write.to, value, found.expiresAtMs);
      return ONE;
    }
    case 'json-set':
      return edit(keys, write, jsonSet(documentOf(keys, write), write.path, write.json), OK);
    case 'json-delete': {
      const document = documentOf(keys, write);
      if (document.type === 'absent') return ZERO;
      return edit(keys, write, jsonDelete(document, write.path), ONE);
    }
    case 'json-add': {
      const document = documentOf(keys, write);
      if (document.type === 'absent') return NO_VALUE;
      return edit(keys, write, jsonAdd(document, write.path, write.by), null);
    }
    case 'vector-add':
    case 'vector-remove':
    case 'vector-set-attributes':
      return writeSet(keys, write);
    default:
      return unreachable(write);
  }
}

/** The point in time at which the key expires from now on. */
function resolve(expiry: Expiry, nowMs: number, before: StoredValue | null): number {
  switch (expiry.type) {
    case 'never':
      return NEVER;
    case 'keep':
      return before?.expiresAtMs ?? NEVER;
    case 'after':
      return clampTime(nowMs + expiry.ms);
    case 'at':
      return clampTime(expiry.ms);
  }
}

/** A point in time as it is stored: 0 would say never. */
function clampTime(ms: number): number {
  return Math.max(1, Math.min(ms, TIME_MS_MAX));
}

export function holds(condition: Condition, found: StoredValue | null): boolean {
  switch (condition.type) {
    case 'always':
      return true;
    case 'absent':
      return found === null;
    case 'present':
      return found !== null;
    case 'value':
      return found !== null && equalBytes(found.value, condition.value);
    case 'revision':
      return (found?.revision ?? 0) === condition.revision;
  }
}

function setIf(keys: LiveKeys, write: Of<'set-if'>): Result {
  const usesValue = write.answer === 'old' || write.condition.type === 'value';
  const found = usesValue ? keys.findValue(write.bucket, write.key) : keys.find(write.bucket, write.key);
  const isMet = holds(write.condition, found);
  const old = write.answer === 'old' ? (found?.copy() ?? null) : null;
  if (isMet) {
    keys.put(write.bucket, write.key, write.value, resolve(write.expiry, keys.state.nowMs, found));
  }
  switch (write.answer) {
    case 'status':
      return isMet ? OK : NO_VALUE;
    case 'flag':
      return isMet ? ONE : ZERO;
    case 'old':
      return { type: 'value', value: old };
    case 'revision':
      return isMet ? { type: 'count', count: keys.revision } : NO_VALUE;
  }
}

/**
 * Counts what was there; a key named twice is there once. Deletes the others too: whoever does not want the count
 * (`StateMachine.apply`) must leave the same bytes.
 */
function* remove(keys: LiveKeys, write: Of<'delete'>): Work<Result> {
  let count = 0;
  yield* eachKey(keys, write.keys, (key) => {
    if (keys.find(write.bucket, key) !== null) count++;
    keys.delete(write.bucket, key);
    return null;
  });
  return { type: 'count', count };
}

function* setMany(keys: LiveKeys, { bucket, keys: names, values, condition }: Of<'set-many'>): Work<Result> {
  if (condition === 'all-absent') {
    const refusal = yield* eachKey(keys, names, (key) => (keys.find(bucket, key) === null ? null : ZERO));
    if (refusal !== null) return refusal;
  }
  yield* eachKey(keys, names, (key, at) => {
    keys.put(bucket, key, values[at], NEVER);
    return null;
  });
  return condition === 'all-absent' ? ONE : OK;
}

function getExpire(keys: LiveKeys, write: Of<'get-expire'>): Result {
  const found = keys.findValue(write.bucket, write.key);
  if (found === null) return NO_VALUE;
  const value = found.copy();
  const expiresAtMs = resolve(write.expiry, keys.state.nowMs, found);
  if (expiresAtMs !== found.expiresAtMs) keys.put(write.bucket, write.key, value, expiresAtMs);
  return { type: 'value', value };
}

function add(keys: LiveKeys, write: Of<'add'>): Result {
  const found = keys.findValue(write.bucket, write.key);
  const before = found === null ? 0n : parseInteger(found.value);
  if (before === null) return errorResult('invalid', 'value is not an integer or out of range');
  const sum = before + write.by;
  if (sum > INTEGER_MAX || sum < INTEGER_MIN) {
    return errorResult('invalid', 'increment or decrement would overflow');
  }
  keys.put(write.bucket, write.key, utf8(sum.toString()), found?.expiresAtMs ?? NEVER);
  return { type: 'integer', value: sum };
}

function addDecimal(keys: LiveKeys, { bucket, key, by }: Of<'add-decimal'>): Result {
  const found = keys.findValue(bucket, key);
  const before = found === null ? 0n : parseDecimal(found.value);
  const amount = parseDecimal(by);
  if (before === null || amount === null) return errorResult('invalid', 'value is not a valid float');
  const value = utf8(formatDecimal(before + amount));
  if (parseDecimal(value) === null) return errorResult('invalid', 'increment would produce NaN or Infinity');
  keys.put(bucket, key, value, found?.expiresAtMs ?? NEVER);
  return { type: 'value', value };
}

function setRange(keys: LiveKeys, { bucket, key, offset, value: part }: Of<'set-range'>): Result {
  const found = keys.findValue(bucket, key);
  const before = found?.value ?? EMPTY;
  if (part.length === 0) return { type: 'count', count: before.length };
  const count = Math.max(before.length, offset + part.length);
  if (count > VALUE_BYTES_MAX) return valueTooLong(count);
  const value = new Uint8Array(count);
  value.set(before);
  value.set(part, offset);
  // A short entry may make a long value.
  keys.touchedBytes += count - before.length;
  keys.put(bucket, key, value, found?.expiresAtMs ?? NEVER);
  return { type: 'count', count };
}

function rename(keys: LiveKeys, { bucket, key, to, target }: Of<'rename'>): Result {
  const found = keys.find(bucket, key);
  if (found === null) return errorResult('invalid', 'no such key');
  const value = found.copy();
  if (target === 'absent' && keys.find(bucket, to) !== null) return ZERO;
  if (!equalBytes(key, to)) {
    keys.delete(bucket, key);
    keys.put(bucket, to, value, found.expiresAtMs, found.vectorSet);
  }
  return target === 'absent' ? ONE : OK;
}

function expire(keys: LiveKeys, write: Of<'expire'>): Result {
  const found = keys.find(write.bucket, write.key);
  if (found === null) return ZERO;
  const expiresAtMs = resolve(write.expiry, keys.state.nowMs, found);
  // A key that never expires counts as one that does so at the end of time.
  const before = found.expiresAtMs === NEVER ? Number.POSITIVE_INFINITY : found.expiresAtMs;
  const mayChange =
    write.when === 'always' ||
    (write.when === 'never-expires' && found.expiresAtMs === NEVER) ||
    (write.when === 'expires' && found.expiresAtMs !== NEVER) ||
    (write.when === 'expires-and-sooner' && expiresAtMs < found.expiresAtMs) ||
    (write.when === 'later' && expiresAtMs > before) ||
    (write.when === 'sooner' && expiresAtMs < before);
  if (!mayChange) return ZERO;
  keys.put(write.bucket, write.key, found.copy(), expiresAtMs, found.vectorSet);
  return ONE;
}

function documentOf(keys: LiveKeys, write: Of<'json-set' | 'json-delete' | 'json-add'>): Edit {
  const found = keys.findValue(write.bucket, write.key);
  if (found === null) return { type: 'absent' };
  const text = strictUtf8(found.copy());
  // Malformed UTF-8 would come back changed.
  return text === null ? { type: 'error', message: 'invalid JSON: not UTF-8' } : { type: 'document', text };
}

/** @param answer Null: the value that the edit names. */
function* edit(
  keys: LiveKeys,
  write: Of<'json-set' | 'json-delete' | 'json-add'>,
  editing: Work<Edit | null>,
  answer: Result | null,
): Work<Result> {
  const done = yield* editing;
  if (done === null) return ZERO;
  if (done.type === 'error') return errorResult('invalid', done.message);
  if (done.type === 'absent') return NO_VALUE;
  const value = utf8(done.text);
  if (value.length > VALUE_BYTES_MAX) return valueTooLong(value.length);
  const found = keys.find(write.bucket, write.key);
  keys.put(write.bucket, write.key, value, found?.expiresAtMs ?? NEVER);
  return answer ?? { type: 'value', value: utf8(done.part ?? '') };
}

function valueTooLong(bytes: number): Result {
  return errorResult(
    'invalid',
    `value would be ${bytes} bytes, the limit is ${VALUE_BYTES_MAX} (max value bytes)`,
  );
}
