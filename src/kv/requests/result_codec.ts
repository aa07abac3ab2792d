/**
 * Encodes results as plain arrays for MessagePack, `[type, ...fields]`. Nodes send them to each other and store them for
 * sessions, so the format is fixed. It has no field for a failure's reason or denial: decoding recovers both from the message.
 */

import {
  bigInteger,
  bytesOrNull,
  type Codec,
  decodeList,
  double,
  flag,
  list,
  number,
  oneOf,
  optional,
  text,
  union,
} from './field_codecs.ts';
import { decodedError, type ErrorCode, type PieceSource, type Result } from './result.ts';

const CODES: Codec<ErrorCode> = oneOf(
  'invalid',
  'aborted',
  'unavailable',
  'overloaded',
  'unknown',
  'corruption',
  'internal',
);

const someResult: Codec<Result> = { encode: encodeResult, decode: decodeResult };

const source: Codec<PieceSource> = {
  encode: ({ node, id }) => [node, id],
  decode: (raw) => ({ node: number.decode(decodeList(raw)[0]), id: number.decode(decodeList(raw)[1]) }),
};

type Encoded<Each> = Each extends Result ? Omit<Each, 'reason' | 'denial'> : never;

const result = union<Encoded<Result>>(
  {
    ok: {},
    value: { value: bytesOrNull },
    count: { count: number },
    integer: { value: bigInteger },
    word: { word: text },
    names: { names: list(text) },
    list: { items: list(someResult) },
    map: { items: list(someResult) },
    double: { value: double, isSample: optional(flag) },
    flag: { value: flag },
    nothing: {},
    pieces: {
      form: oneOf('array', 'map', 'set', 'pairs', 'bytes'),
      length: number,
      sources: list(source),
      items: list(someResult),
    },
    transaction: { branch: oneOf('success', 'failure'), results: list(someResult) },
    'script-error': { message: text },
    error: { code: CODES, message: text },
  },
  'result',
);

export function encodeResult(value: Result): unknown[] {
  return value.type === 'value' ? [value.type, value.value] : result.encode(value);
}

/** @throws EnvelopeError `FORMAT` when the fields are not a result. */
export function decodeResult(fields: unknown): Result {
  // Lists hold mostly these.
  if (Array.isArray(fields) && fields[0] === 'value')
    return { type: 'value', value: bytesOrNull.decode(fields[1]) };
  const decoded = result.decode(fields);
  if (decoded.type === 'script-error') return decodeScriptError(decoded.message);
  return decoded.type === 'error' ? decodedError(decoded.code, decoded.message) : decoded;
}

/** Also decodes errors that come out of Lua, where an error is only a string that a script may catch and return. */
export function decodeScriptError(message: string): Result {
  const [, object, reason] = /^NOPERM this user .*? '(.{0,255})' (\w+)$/.exec(message.slice(0, 512)) ?? [];
  const isDenial = reason === 'command' || reason === 'key' || reason === 'bucket' || reason === 'channel';
  return { type: 'script-error', message, ...(isDenial && { denial: { reason, object } }) };
}
