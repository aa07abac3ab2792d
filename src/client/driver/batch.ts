/** Atomic, optionally conditional writes across buckets. */
import type { If } from '../../base/condition.ts';
import { Bucket } from './bucket.ts';
import type { Caller } from './caller.ts';
import type { GuardInit, OperationInit } from './engine/requests.ts';
import { DELETE } from './key_space.ts';
import {
  CALL_FIELDS,
  type CallOptions,
  checkOptions,
  invalid,
  NO_OPTIONS,
  type PutOptions,
} from './options.ts';

export type TtlOptions = Pick<PutOptions, 'ttlMs'>;
export const TTL_FIELDS: ReadonlySet<string> = new Set(['ttlMs']);

/** A list of writes to any buckets, applied atomically and in order. Keys and values are copied when they are added. */
export class Batch {
  readonly #caller: Caller;
  #guards: GuardInit[] = [];
  #writes: OperationInit[] = [];

  /** Use `Cluster.batch`. */
  constructor(caller: Caller) {
    this.#caller = caller;
  }

  get size(): number {
    return this.#writes.length;
  }

  put<K, V>(bucket: Bucket<K, V>, key: K, value: V, options: TtlOptions = NO_OPTIONS): this {
    checkOptions('Batch.put', options as PutOptions, TTL_FIELDS);
    const space = Bucket.spaceOf(bucket, this.#caller);
    this.#writes.push(space.operation(key, space.put(value, options)));
    return this;
  }

  delete<K, V>(bucket: Bucket<K, V>, key: K): this {
    this.#writes.push(Bucket.spaceOf(bucket, this.#caller).operation(key, DELETE));
    return this;
  }

  /** Adds a condition on any key. `writeIf` evaluates all conditions before applying any write of the batch. */
  check<K, V>(bucket: Bucket<K, V>, key: K, condition: If<V>): this {
    this.#guards.push(Bucket.spaceOf(bucket, this.#caller).guard(key, condition));
    return this;
  }

  /** Removes all writes and conditions. */
  clear(): this {
    this.#guards = [];
    this.#writes = [];
    return this;
  }

  /** Writes the batch and empties it for reuse. */
  async write(options: CallOptions = NO_OPTIONS): Promise<void> {
    if (this.#guards.length > 0) {
      throw invalid('a batch with checks is written by `writeIf`, which tells whether they held');
    }
    await this.writeIf(options);
  }

  /** Like `write`, but writes only if all conditions added by `check` hold. Returns whether they did. */
  async writeIf(options: CallOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('a batch', options, CALL_FIELDS);
    const value = { guards: this.#guards, success: this.#writes };
    this.clear();
    if (value.guards.length + value.success.length === 0) return true;
    return (await this.#caller.call({ case: 'transaction', value }, options)).succeeded;
  }
}
