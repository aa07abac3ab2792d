/** Results as plain arrays for MessagePack, `[type, ...fields]`: sent between nodes, and stored for sessions. */

import {
  bigInteger,
  bytesOrNull,
  type Codec,
  double,
  flag,
  list,
  number,
  oneOf,
  text,
  union,
} from './field_codecs.ts';
import type { ErrorCode, Result } from './result.ts';

const CODES: Codec<ErrorCode> = oneOf(
  'invalid',
  'aborted',
  'unavailable',
  'overloaded',
  'unknown',
  'corruption',
  'internal',
);

const someResult: Codec<Result> = {
  encode: (value) => result.encode(value),
  decode: (raw) => result.decode(raw),
};

const result = union<Result>(
  {
    ok: {},
    value: { value: bytesOrNull },
    count: { count: number },
    integer: { value: bigInteger },
    word: { word: text },
    names: { names: list(text) },
    list: { items: list(someResult) },
    map: { items: list(someResult) },
    double: { value: double },
    flag: { value: flag },
    nothing: {},
    transaction: { branch: oneOf('success', 'failure'), results: list(someResult) },
    'script-error': { message: text },
    error: { code: CODES, message: text },
  },
  'result',
);

export function encodeResult(value: Result): unknown[] {
  return result.encode(value);
}

/** @throws EnvelopeError `FORMAT` when the fields are not a result. */
export function decodeResult(fields: readonly unknown[]): Result {
  return result.decode(fields);
}
