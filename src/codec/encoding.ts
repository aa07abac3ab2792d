/** Encodings, which convert a bucket's keys and values to and from bytes. */
import { checkFields, checkObject, describeValue } from '../base/arguments.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { NodeBuffer } from '../base/node_types.ts';
import { fromUtf8, strictUtf8, utf8 } from './bytes.ts';
import { copyBuffer, copyBufferRange, copyBytes, copyRange } from './copies.ts';

/** The JavaScript type of each built-in encoding. */
export interface Encoded {
  readonly utf8: string;
  /**
   * Raw bytes. Input is copied before the call returns. Output is a copy that the caller may keep and modify. Copies share
   * larger `ArrayBuffer`s, like Node's small `Buffer`s, so do not expose their `buffer`.
   */
  readonly view: Uint8Array;
  /** Like `view`, but reads return a `Buffer`. */
  readonly buffer: NodeBuffer;
  readonly json: unknown;
}

/** A custom encoding. */
export interface Encoding<T> {
  /** The store copies the returned bytes. They must not change until the store's method returns. */
  encode(value: T): Uint8Array;
  /** @param bytes A read-only view of the store's memory. The result must not refer to it. */
  decode(bytes: Uint8Array): T;
  /** Optional fast path for `decode(bytes.subarray(start, end))` that avoids creating a view per value. */
  decodeRange?(bytes: Uint8Array, start: number, end: number): T;
}

type EncodingName = keyof Encoded;
export type ValueEncoding = EncodingName | Encoding<unknown>;
/** Keys are sorted by their bytes, which for `utf8` is code point order. */
export type KeyEncoding = Exclude<EncodingName, 'json'> | Encoding<unknown>;

/** The type that encoding `E` reads and writes. If `E` is not an encoding, a hint that shows up in the compiler's error. */
export type TypeOf<E> = E extends EncodingName
  ? Encoded[E]
  : E extends Encoding<infer T>
    ? T
    : "say how these values are written: bucket<T>(name, { values: 'json' })";

export interface BucketOptions<K, V extends ValueEncoding> {
  readonly keys?: K;
  readonly values?: V;
}

/** The first type argument of `bucket`: either the key encoding or the type of JSON values. */
export type KeysOrValues = KeyEncoding | object | number | boolean | null;

/** Options of `bucket<T>(name, { values: 'json' })`; `never` if `T` is an encoding. */
export type JsonOptions<T> = [T] extends [KeyEncoding]
  ? never
  : BucketOptions<'utf8', 'json'> & { readonly values: 'json' };

const ENCODINGS: { readonly [E in EncodingName]: Encoding<Encoded[E]> } = {
  utf8: {
    encode: (value) => utf8(checkedText(value)),
    decode: fromUtf8,
  },
  view: {
    encode: checkedBytes,
    decode: copyBytes,
    decodeRange: copyRange,
  },
  buffer: {
    encode: checkedBytes,
    decode: copyBuffer,
    decodeRange: copyBufferRange,
  },
  json: {
    encode: (value) => {
      const text: string | undefined = JSON.stringify(value);
      if (text === undefined) throw new TypeError(`there is no JSON for ${typeof value}`);
      return utf8(text);
    },
    decode: parseJson,
  },
};

/** The `json` encoding, typed as `T`. The type is not checked at run time. */
export function json<T>(): Encoding<T> {
  return ENCODINGS.json as Encoding<T>;
}

/** `bytes.subarray(start, end)`, decoded. */
export function decodeRange<T>(encoding: Encoding<T>, bytes: Uint8Array, start: number, end: number): T {
  if (encoding.decodeRange !== undefined) return encoding.decodeRange(bytes, start, end);
  return encoding.decode(bytes.subarray(start, end));
}

const BUCKET_FIELDS: ReadonlySet<string> = new Set(['keys', 'values']);

/** @throws TypeError, EnvelopeError `INVALID` */
export function encodingsOf<K, V extends ValueEncoding>(
  options: BucketOptions<K, V>,
): { readonly keys: Encoding<TypeOf<K>>; readonly values: Encoding<TypeOf<V>> } {
  checkObject('options are', options);
  checkFields('a bucket', options, BUCKET_FIELDS);
  const { keys, values } = options;
  if ((keys as unknown) === 'json') {
    throw new EnvelopeError('INVALID', 'keys are utf8, view, buffer or an encoding of your own, not json');
  }
  const keyEncoding = encodingOf((keys === undefined ? 'utf8' : keys) as KeyEncoding) as Encoding<TypeOf<K>>;
  const valueEncoding = encodingOf(values === undefined ? ('utf8' as V) : values);
  return { keys: keyEncoding, values: valueEncoding };
}

/** @throws TypeError when there is no such encoding. */
export function encodingOf<E extends ValueEncoding>(choice: E): Encoding<TypeOf<E>> {
  if (typeof choice === 'string') return named(choice);
  if (isEncoding<TypeOf<E>>(choice)) return checkedEncoding(choice);
  throw new TypeError('an encoding is a name, or an object with the functions `encode` and `decode`');
}

function named<T>(name: string): Encoding<T> {
  if (Object.hasOwn(ENCODINGS, name)) return ENCODINGS[name as EncodingName] as Encoding<T>;
  throw new TypeError(`no encoding is named '${name}': there are ${Object.keys(ENCODINGS).join(', ')}`);
}

/** Wraps a custom encoding to reject results that are not byte arrays, which would be stored as garbage. */
function checkedEncoding<T>(encoding: Encoding<T>): Encoding<T> {
  const { decodeRange } = encoding;
  return {
    encode: (value) => {
      const bytes: unknown = encoding.encode(value);
      if (bytes instanceof Uint8Array) return bytes;
      throw new TypeError(`the \`encode\` of an encoding gives a Uint8Array, not ${typeof bytes}`);
    },
    decode: (bytes) => encoding.decode(bytes),
    ...(decodeRange === undefined ? {} : { decodeRange: decodeRange.bind(encoding) }),
  };
}

function isEncoding<T>(value: unknown): value is Encoding<T> {
  if (typeof value !== 'object' || value === null) return false;
  const { encode, decode } = value as Partial<Encoding<T>>;
  return typeof encode === 'function' && typeof decode === 'function';
}

/** @throws EnvelopeError `ENCODING` */
function parseJson(bytes: Uint8Array): unknown {
  const text = fromUtf8(bytes);
  try {
    return JSON.parse(text);
  } catch {
    throw new EnvelopeError(
      'ENCODING',
      `${describeValue(text)} is no JSON: read it by the encoding that has written it, which is utf8 where none was given`,
    );
  }
}

/** Adds the bucket and key to an `ENCODING` error. Returns other errors unchanged. */
export function withKeyInError(error: unknown, bucket: string, key: Uint8Array): unknown {
  if (!(error instanceof EnvelopeError) || error.code !== 'ENCODING') return error;
  const name = strictUtf8(key);
  const shown = name === null ? `0x${key.toHex()}` : `'${name}'`;
  return new EnvelopeError(error.code, `the value of ${shown} in bucket '${bucket}': ${error.message}`);
}

/** Rejects lone surrogates. UTF-8 turns them all into U+FFFD, so different keys would collide. */
function checkedText(value: unknown): string {
  if (typeof value !== 'string') throw new TypeError(`a string is wanted, not ${typeof value}`);
  if (value.isWellFormed()) return value;
  throw new TypeError('half of a surrogate pair cannot be written as UTF-8: take the encoding view, or json');
}

function checkedBytes(value: Uint8Array): Uint8Array {
  if (value instanceof Uint8Array) return value;
  throw new TypeError(`a Uint8Array is wanted, not ${typeof value}`);
}
