/** Atomic, optionally conditional writes across buckets. */

import type { If } from '../base/condition.ts';
import { EnvelopeError, LimitError } from '../base/errors.ts';
import type { VectorWrite } from '../kinds/vector_set/requests.ts';
import {
  bytesOfFields,
  COMMAND_OVERHEAD_BYTES,
  VALUE_BYTES_MAX,
  type Write,
} from '../kv/requests/request.ts';
import { BatchWriter } from '../kv/requests/write_batch.ts';
import { Bucket, type Check, decided, type PutOptions, type WriteOptions, written } from './bucket.ts';
import { checkedDurability, checkedTtlMs, checkOptions } from './checks.ts';
import { lendBytes, returnBytes } from './edit_memory.ts';
import type { Engine } from './engine.ts';
import { type VectorItem, Vectors } from './vectors.ts';

/** Limit on keys and values, plus a few bytes of overhead per write. */
const BATCH_BYTES_MAX = VALUE_BYTES_MAX;

type BatchWrite = Extract<Write, { readonly edits: Uint8Array }>;

/** A list of writes to any buckets, applied atomically and in order. Keys and values are copied when they are added. */
export class Batch {
  readonly #engine: Engine;
  readonly #writer = new BatchWriter(lendBytes);
  #checks: Check[] = [];
  #vectors: VectorWrite[] = [];
  #vectorBytes = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  get size(): number {
    return this.#writer.size + this.#vectors.length;
  }

  /** Bytes of the keys and values so far, plus a few bytes of overhead per write. */
  get sizeBytes(): number {
    return this.#writer.sizeBytes + this.#vectorBytes;
  }

  /** @throws LimitError, EnvelopeError `INVALID`. The batch is then unchanged. */
  put<K, V>(bucket: Bucket<K, V>, key: K, value: V, options?: Pick<PutOptions, 'ttlMs'>): this {
    Bucket.checkWritable(bucket, this.#engine);
    // Skip the option check in the common case of no options.
    const ttlMs = options === undefined ? 0 : ttlOf(options);
    const keyBytes = bucket.keyBytes(key);
    const valueBytes = bucket.valueBytes(value);
    checkBatchLimit(this, keyBytes.length + valueBytes.length);
    this.#writer.put(bucket.name, keyBytes, valueBytes, ttlMs);
    return this;
  }

  delete<K, V>(bucket: Bucket<K, V>, key: K): this {
    Bucket.checkWritable(bucket, this.#engine);
    const keyBytes = bucket.keyBytes(key);
    checkBatchLimit(this, keyBytes.length);
    this.#writer.delete(bucket.name, keyBytes);
    return this;
  }

  /** Like `Vectors.add`, as part of this batch. @throws as `put` */
  addVector<A>(set: Vectors<A>, item: VectorItem<A>): this {
    return this.#addWrite(Vectors.writeOf(set, this.#engine, { item }));
  }

  deleteVector<A>(set: Vectors<A>, id: string): this {
    return this.#addWrite(Vectors.writeOf(set, this.#engine, { id }));
  }

  /**
   * Adds a condition on any key. `writeIf` evaluates all conditions before applying any write of the batch.
   * @throws LimitError, EnvelopeError `INVALID`. The batch is then unchanged.
   */
  check<K, V>(bucket: Bucket<K, V>, key: K, condition: If<V>): this {
    Bucket.checkWritable(bucket, this.#engine);
    this.#checks.push(Bucket.checkOf(bucket, key, condition));
    return this;
  }

  /** Removes all writes and conditions. */
  clear(): this {
    this.#writer.clear();
    this.#checks = [];
    this.#vectors = [];
    this.#vectorBytes = 0;
    return this;
  }

  /** Writes the batch and empties it for reuse. */
  async write(options: WriteOptions = {}): Promise<void> {
    checkOptions('write', options);
    if (this.#checks.length > 0) {
      throw new EnvelopeError(
        'INVALID',
        'a batch with checks is written by `writeIf`, which tells whether they held',
      );
    }
    const { durability = 'sync' } = options;
    checkedDurability(durability);
    const write = this.#take();
    if (write === null) return;
    try {
      await written(this.#engine, write, durability);
    } finally {
      returnBytes(write.edits);
    }
  }

  /** Like `write`, but writes only if all conditions added by `check` hold. Returns whether they did. */
  async writeIf(options: WriteOptions = {}): Promise<boolean> {
    checkOptions('writeIf', options);
    const durability = checkedDurability(options.durability ?? 'sync');
    const checks = this.#checks;
    const { sizeBytes } = this;
    const write = this.#take();
    let isMet = false;
    try {
      const decide = (): Write | null => {
        isMet = checks.every(({ key, condition }) => this.#engine.meets(key, condition));
        return isMet ? write : null;
      };
      await decided(this.#engine, decide, durability, sizeBytes);
    } finally {
      if (write !== null) returnBytes(write.edits);
    }
    return isMet;
  }

  /** Empties the batch and returns its write, or null if it had none. */
  #take(): BatchWrite | null {
    const writes = this.#vectors;
    const edits = this.size === 0 ? null : this.#writer.take();
    this.clear();
    if (edits === null) return null;
    return writes.length === 0 ? { type: 'batch', edits } : { type: 'vector-batch', writes, edits };
  }

  #addWrite(write: VectorWrite): this {
    const bytes = COMMAND_OVERHEAD_BYTES + bytesOfFields(write);
    checkBatchLimit(this, bytes);
    this.#vectorBytes += bytes;
    this.#vectors.push(write);
    return this;
  }
}

/** @throws LimitError when `bytes` more would exceed the batch limit. */
export function checkBatchLimit(writer: Pick<BatchWriter, 'sizeBytes'>, bytes: number): void {
  if (writer.sizeBytes + bytes > BATCH_BYTES_MAX) {
    throw new LimitError('batchBytes', `a batch has ${BATCH_BYTES_MAX} bytes at most`);
  }
}

/** Returns 0 for no expiry. */
export function ttlOf(options: Pick<PutOptions, 'ttlMs'>): number {
  checkOptions('Batch.put', options);
  return options.ttlMs === undefined ? 0 : checkedTtlMs(options.ttlMs);
}
