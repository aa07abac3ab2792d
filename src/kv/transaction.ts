/**
 * Evaluates the guards, then runs one of two lists of commands atomically at one revision. If a command fails, nothing is
 * written.
 */

import { equalBytes } from '../codec/bytes.ts';
import { answerTooLong, tooManyBytesRead } from './answers.ts';
import { Draft } from './draft.ts';
import { LiveKeys } from './live_keys.ts';
import { operationOf, runPoint } from './operation.ts';
import {
  ANSWER_BYTES_MAX,
  type Guard,
  MET_BYTES_MAX,
  type Point,
  TRANSACTION_VALUE_BYTES_MAX,
  type Transaction,
} from './request.ts';
import { errorResult, type Result } from './result.ts';
import { answerBytes } from './run.ts';
import { isWork, recordCost } from './slices.ts';
import { PLAIN } from './stored_value.ts';
import type { Work } from './work.ts';

/** @throws CorruptionError, DiskError as writes do. */
export function* runTransaction(keys: LiveKeys, transaction: Transaction): Work<Result> {
  let branch: 'success' | 'failure' = 'success';
  for (const guard of transaction.guards) {
    const before = keys.touchedBytes;
    if (!holds(keys, guard)) branch = 'failure';
    if (keys.touchedBytes > MET_BYTES_MAX) return tooManyBytesRead();
    if (branch === 'failure') break;
    yield recordCost(guard.key.length, keys.touchedBytes - before);
  }
  const draft = new Draft(keys.cells);
  const drafted = new LiveKeys(draft, keys.state);
  drafted.revision = keys.revision;
  const outcome = yield* execute(drafted, transaction[branch]);
  // An aborted transaction still counts the bytes that it has read.
  keys.touchedBytes += drafted.touchedBytes;
  if (!Array.isArray(outcome)) return outcome;
  yield* draft.commit();
  return { type: 'transaction', branch, results: outcome };
}

/** Returns the results, or the error that aborts the transaction. */
function* execute(keys: LiveKeys, points: readonly Point[]): Work<Result[] | Result> {
  const results: Result[] = [];
  let bytes = 0;
  let changedBytes = 0;
  for (const [at, point] of points.entries()) {
    const before = keys.touchedBytes;
    changedBytes += operationOf(point).wholeValueBytes(keys, point);
    if (changedBytes > TRANSACTION_VALUE_BYTES_MAX) return aborted(at, TOO_MUCH);
    const started = runPoint(keys, point);
    let result = isWork(started) ? yield* started : started;
    bytes += answerBytes(result);
    if (bytes > ANSWER_BYTES_MAX) result = answerTooLong();
    else if (keys.touchedBytes > MET_BYTES_MAX) result = tooManyBytesRead();
    if (result.type === 'error') return aborted(at, result.message);
    results.push(result);
    // The draft copies what is written.
    yield 2 * recordCost('key' in point ? point.key.length : 0, keys.touchedBytes - before);
  }
  return results;
}

export const TOO_MUCH = `the values that are changed have more than ${TRANSACTION_VALUE_BYTES_MAX} bytes together (max transaction value bytes)`;

export function aborted(at: number, why: string): Result {
  return errorResult('aborted', `command ${at + 1} of the transaction failed: ${why}`);
}

function holds(keys: LiveKeys, guard: Guard): boolean {
  const found = keys.find(guard.bucket, guard.key);
  if (guard.type === 'value') {
    const isEqual = found?.tag === PLAIN.tag && equalBytes(found.value, guard.value);
    return guard.is === '=' ? isEqual : !isEqual;
  }
  const difference = (found?.revision ?? 0) - guard.revision;
  switch (guard.is) {
    case '=':
      return difference === 0;
    case '!=':
      return difference !== 0;
    case '<':
      return difference < 0;
    case '>':
      return difference > 0;
  }
}
