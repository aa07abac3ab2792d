/** Results that many operations return. */

import { ANSWER_BYTES_MAX, MET_BYTES_MAX, VALUE_BYTES_MAX } from './request.ts';
import type { Result } from './result.ts';
import { errorResult, refusalResult } from './result.ts';

export const OK: Result = { type: 'ok' };
export const NO_VALUE: Result = { type: 'value', value: null };
export const ZERO: Result = { type: 'count', count: 0 };
export const ONE: Result = { type: 'count', count: 1 };

const ANSWER_TOO_LONG = `the answer is longer than ${ANSWER_BYTES_MAX} bytes (max answer bytes)`;

export function answerTooLong(): Result {
  return refusalResult('answer-too-long', ANSWER_TOO_LONG);
}

export function tooManyBytesRead(): Result {
  return errorResult('invalid', `the values have more than ${MET_BYTES_MAX} bytes together (max met bytes)`);
}

export function valueWouldBeTooLong(bytes: number): Result {
  return errorResult(
    'invalid',
    `value would be ${bytes} bytes, the limit is ${VALUE_BYTES_MAX} (max value bytes)`,
  );
}
