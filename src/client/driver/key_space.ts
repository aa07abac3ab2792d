/** A bucket's name and encodings. It builds the operations and guards that buckets, batches and transactions share. */
import { describeValue } from '../../base/arguments.ts';
import { checkCondition, type If } from '../../base/condition.ts';
import {
  type BucketOptions,
  type Encoding,
  encodingOf,
  encodingsOf,
  type ValueEncoding,
  withKeyInError,
} from '../../codec/encoding.ts';
import { Comparison } from '../../wire/envelopedb_pb.ts';
import type { GuardInit, OperationInit } from './engine/requests.ts';
import { invalid, type PutOptions, ttlOf } from './options.ts';

/** Text is sent as UTF-8. */
export type Bytes = string | Uint8Array;
export type OperationKind = NonNullable<OperationInit['kind']>;
type PutCondition = NonNullable<Extract<OperationKind, { case: 'put' }>['value']['condition']>;

export const GET: OperationKind = { case: 'get', value: {} };
export const DELETE: OperationKind = { case: 'delete', value: {} };
const ALWAYS: PutCondition = { case: undefined };
const TEXT = encodingOf('utf8');
const VIEW = owning(encodingOf('view'), 'view');

export class KeySpace<K, V> {
  readonly bucket: string;
  readonly keys: Encoding<K>;
  readonly values: Encoding<V>;

  constructor(bucket: string, options: BucketOptions<unknown, ValueEncoding>) {
    const { keys, values } = encodingsOf(options);
    this.bucket = checkedBucket(bucket);
    this.keys = owning(keys as Encoding<K>, options.keys);
    this.values = owning(values as Encoding<V>, options.values);
  }

  operation(key: K, kind: OperationKind): OperationInit & { readonly key: Uint8Array } {
    return { bucket: this.bucket, key: this.keys.encode(key), kind };
  }

  put(value: V, options: PutOptions, condition?: If<V>): OperationKind {
    const put = {
      value: this.values.encode(value),
      ttlMs: ttlOf(options),
      condition: condition === undefined ? ALWAYS : this.#putCondition(condition),
    };
    return { case: 'put', value: put };
  }

  guard(key: K, condition: If<V>): GuardInit {
    checkCondition(condition);
    const place = { bucket: this.bucket, key: this.keys.encode(key) };
    if (condition.type === 'value') {
      return { ...place, operand: { case: 'value', value: this.values.encode(condition.value) } };
    }
    const revision = condition.type === 'revision' ? BigInt(condition.revision) : 0n;
    const comparison = condition.type === 'present' ? Comparison.NOT_EQUAL : Comparison.UNSPECIFIED;
    return { ...place, comparison, operand: { case: 'revision', value: revision } };
  }

  /** @throws EnvelopeError `ENCODING`, which names the key. */
  decode(key: Uint8Array, value: Uint8Array): V {
    try {
      return this.values.decode(value);
    } catch (error) {
      throw withKeyInError(error, this.bucket, key);
    }
  }

  #putCondition(condition: If<V>): PutCondition {
    if (condition.type === 'value') return { case: 'ifValue', value: this.values.encode(condition.value) };
    if (condition.type === 'revision') return { case: 'ifRevision', value: BigInt(condition.revision) };
    return { case: 'ifExists', value: condition.type === 'present' };
  }
}

/** The cluster checks the rest. It would read an empty name as `default`. */
export function checkedBucket(name: string): string {
  if (typeof name === 'string' && name !== '') return name;
  throw invalid(`a bucket's name is a string that is not empty, not ${describeValue(name)}`);
}

/** Returns bytes that the caller cannot change. */
export function bytesOf(bytes: Bytes): Uint8Array {
  return typeof bytes === 'string' ? TEXT.encode(bytes) : VIEW.encode(bytes);
}

/** Makes `encode` return a copy, unless it allocates anyway. A retry sends the bytes again, when the caller may have reused them. */
function owning<T>(encoding: Encoding<T>, choice: unknown): Encoding<T> {
  if (choice === undefined || choice === 'utf8' || choice === 'json') return encoding;
  return { encode: (value) => new Uint8Array(encoding.encode(value)), decode: encoding.decode };
}
