/**
 * Evaluates the guards, then runs one of two lists of commands atomically at one revision. If a command fails, nothing is
 * written.
 *
 * A read that meets a defect is the exception: it only loses its answer. So the transaction writes the same on a replica, or in a
 * later release, that does not meet the defect.
 */

import { assert } from '../../base/assert.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { Drafted } from '../changes/drafted.ts';
import { recorderOf } from '../changes/recorder.ts';
import { formOf, isPointWrite, isWrite, runPoint } from '../operations/operation.ts';
import { answerBytes } from '../operations/request_batch.ts';
import { readableString } from '../records/chunked_strings.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { answerTooLong, tooManyBytesRead } from '../requests/answers.ts';
import { DEFECT, defectResult } from '../requests/defect.ts';
import {
  ANSWER_BYTES_MAX,
  type Guard,
  MET_BYTES_MAX,
  type OfKey,
  type Point,
  TRANSACTION_VALUE_BYTES_MAX,
  type Transaction,
} from '../requests/request.ts';
import { errorResult, type Result } from '../requests/result.ts';
import { isWork, recordCost, UNREPORTED_COST } from '../slices.ts';
import type { Work } from '../work.ts';

/** @throws CorruptionError, DiskError as writes do. */
export function* runTransaction(keys: LiveKeys, transaction: Transaction): Work<Result> {
  const branch = transaction.guards.length === 0 ? 'success' : yield* branchOf(keys, transaction.guards);
  if (typeof branch !== 'string') return branch;
  const drafted = new Drafted(keys, 'commands');
  const results = yield* runPoints(drafted.keys, transaction[branch]);
  // An aborted transaction still counts the bytes that it has read.
  keys.touchedBytes += drafted.keys.touchedBytes;
  const last = results.at(-1);
  if (last?.type === 'error' && last.reason === 'leaves-shard') return last;
  if (last?.type === 'error' && last !== DEFECT) return aborted(results.length - 1, last.message);
  yield* drafted.commit();
  return { type: 'transaction', branch, results };
}

/** Evaluates the guards. Returns an error if they read too much. */
export function* branchOf(keys: LiveKeys, guards: readonly Guard[]): Work<'success' | 'failure' | Result> {
  for (const guard of guards) {
    const before = keys.touchedBytes;
    const isTrue = holds(keys, guard);
    if (keys.touchedBytes > MET_BYTES_MAX) return tooManyBytesRead();
    if (!isTrue) return 'failure';
    yield recordCost(guard.key.length, keys.touchedBytes - before);
  }
  return 'success';
}

/** Returns the results up to and including the first error, other than `DEFECT`. */
export function* runPoints(keys: LiveKeys, points: readonly Point[]): Work<Result[]> {
  const results: Result[] = [];
  let bytes = 0;
  let changedBytes = 0;
  const recorder = recorderOf(keys)?.values ? recorderOf(keys) : null;
  for (const point of points) {
    const before = keys.touchedBytes;
    changedBytes += formOf(point).wholeValueBytes(keys, point);
    if (changedBytes > TRANSACTION_VALUE_BYTES_MAX) return [...results, errorResult('invalid', TOO_MUCH)];
    let result: Result;
    try {
      if (recorder !== null && isPointWrite(point)) recorder.beginCommand(keys);
      const started = runPoint(keys, point);
      result = isWork(started) ? yield* started : started;
      if (recorder !== null && isPointWrite(point)) yield* recorder.endCommand(keys, point);
    } catch (error) {
      if (isWrite(point)) throw error;
      result = defectResult(error, 'read');
    }
    bytes += answerBytes(result);
    if (bytes > ANSWER_BYTES_MAX) result = answerTooLong();
    else if (keys.touchedBytes > MET_BYTES_MAX) result = tooManyBytesRead();
    results.push(result);
    if (result.type === 'error' && result !== DEFECT) break;
    // The draft copies what is written.
    keys.unreportedCost +=
      2 * recordCost((point as Partial<OfKey>).key?.length ?? 0, keys.touchedBytes - before);
    if (keys.unreportedCost >= UNREPORTED_COST.value) yield keys.takeCost();
  }
  yield keys.takeCost();
  return results;
}

export const TOO_MUCH = `the values that are changed have more than ${TRANSACTION_VALUE_BYTES_MAX} bytes together (max transaction value bytes)`;

export function aborted(at: number, why: string): Result {
  return errorResult('aborted', failureOfCommand(at, why));
}

export function failureOfCommand(at: number, why: string): string {
  return `command ${at + 1} of the transaction failed: ${why}`;
}

/** For a transaction that was made of only some of the client's commands. @param places Where the client had each. */
export function renumbered(result: Result, places: readonly number[]): Result {
  if (result.type !== 'error' || result.code !== 'aborted') return result;
  const [, number, why] = /^command (\d+) of the transaction failed: (.*)/s.exec(result.message) ?? [];
  const at = places[Number(number) - 1];
  return at === undefined ? result : aborted(at, why);
}

function holds(keys: LiveKeys, guard: Guard): boolean {
  const found = keys.find(guard.bucket, guard.key);
  assert(guard.type !== 'missing', 'the leader has decided the guards of missing keys');
  if (guard.type === 'value') {
    const string = found && readableString(keys, found);
    const isEqual = string !== null && equalBytes(string.value, guard.value);
    return guard.is === '=' ? isEqual : !isEqual;
  }
  if (guard.type === 'timed') return found?.revision === guard.revision && keys.state.nowMs < guard.untilMs;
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
