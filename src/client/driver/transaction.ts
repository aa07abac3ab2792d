/**
 * Optimistic transactions. The callback reads from the cluster and buffers its writes. One conditional transaction then
 * applies them if no key that it read has changed. Otherwise the callback runs again.
 */
import { equalBytes } from '../../codec/bytes.ts';
import type { Result } from '../../wire/envelopedb_pb.ts';
import { TTL_FIELDS, type TtlOptions } from './batch.ts';
import { Bucket } from './bucket.ts';
import type { Caller } from './caller.ts';
import { DriverError } from './driver_error.ts';
import type { GuardInit, OperationInit } from './engine/requests.ts';
import { type Backoff, pauseMsOf } from './engine/seams.ts';
import { DELETE, GET } from './key_space.ts';
import { Lock, type LockRecord, lostError } from './lock.ts';
import {
  CALL_FIELDS,
  type CallOptions,
  checkOptions,
  fieldsOf,
  invalid,
  NO_OPTIONS,
  type PutOptions,
} from './options.ts';

const CONFLICT: Backoff = { firstMs: 2, lastMs: 200 };
const FIELDS = fieldsOf(CALL_FIELDS, 'lock');

/** The timeout covers all runs of the callback. */
export interface TransactionOptions extends CallOptions {
  /** The transaction commits only while this lock is held, and otherwise fails with `LOCK_LOST`. */
  readonly lock?: Lock | undefined;
}

/** A read sees the transaction's own writes, and repeats its earlier reads. */
export interface Transaction {
  get<K, V>(bucket: Bucket<K, V>, key: K): Promise<V | undefined>;
  has<K, V>(bucket: Bucket<K, V>, key: K): Promise<boolean>;
  put<K, V>(bucket: Bucket<K, V>, key: K, value: V, options?: TtlOptions): this;
  delete<K, V>(bucket: Bucket<K, V>, key: K): this;
}

type Keyed = OperationInit & { readonly key: Uint8Array };

export async function runTransaction<T>(
  caller: Caller,
  work: (txn: Transaction) => T | Promise<T>,
  options: TransactionOptions,
): Promise<T> {
  checkOptions('transaction', options, FIELDS);
  const { lock, signal, timeoutMs = caller.timeoutMs } = options;
  const fence = lock === undefined ? null : Lock.recordOf(lock);
  const deadlineMs = caller.nowMs + timeoutMs;
  const remaining = (): CallOptions => ({ signal, timeoutMs: deadlineMs - caller.nowMs });
  for (let conflicts = 0; ; conflicts++) {
    caller.checkUsable(options);
    if (lock?.isHeld === false) throw lostError();
    const run = new Run(caller, remaining);
    try {
      const result = await work(run);
      if (await run.commit(fence)) return result;
    } catch (error) {
      // The reads are not a snapshot, so the callback may have failed on a state that never existed.
      if (await run.wereReadsConsistent()) throw error;
    }
    const pauseMs = pauseMsOf(CONFLICT, conflicts, caller.seams.random);
    if (caller.nowMs + pauseMs >= deadlineMs) {
      throw new DriverError(
        'TIMEOUT',
        `the transaction did not commit within ${timeoutMs} ms: it had ${conflicts + 1} conflicts`,
      );
    }
    await caller.pause(pauseMs, options);
  }
}

/** One run of the callback. */
class Run implements Transaction {
  readonly #caller: Caller;
  readonly #remaining: () => CallOptions;
  /** Both by `idOf`. */
  readonly #reads = new Map<string, Promise<Result>>();
  readonly #writes = new Map<string, Keyed>();
  /** One for each read that has been answered. */
  readonly #guards: GuardInit[] = [];
  #isOver = false;

  constructor(caller: Caller, remaining: () => CallOptions) {
    this.#caller = caller;
    this.#remaining = remaining;
  }

  async get<K, V>(bucket: Bucket<K, V>, key: K): Promise<V | undefined> {
    const space = Bucket.spaceOf(bucket, this.#caller);
    const operation = space.operation(key, GET);
    const value = await this.#read(operation);
    return value && space.decode(operation.key, value);
  }

  async has<K, V>(bucket: Bucket<K, V>, key: K): Promise<boolean> {
    return (await this.#read(Bucket.spaceOf(bucket, this.#caller).operation(key, GET))) !== undefined;
  }

  put<K, V>(bucket: Bucket<K, V>, key: K, value: V, options: TtlOptions = NO_OPTIONS): this {
    checkOptions('Transaction.put', options as PutOptions, TTL_FIELDS);
    const space = Bucket.spaceOf(bucket, this.#caller);
    return this.#write(space.operation(key, space.put(value, options)));
  }

  delete<K, V>(bucket: Bucket<K, V>, key: K): this {
    return this.#write(Bucket.spaceOf(bucket, this.#caller).operation(key, DELETE));
  }

  /** Returns false after a conflict. */
  async commit(fence: LockRecord | null): Promise<boolean> {
    this.#isOver = true;
    const success = [...this.#writes.values()];
    if (fence === null) return (success.length === 0 && this.#guards.length <= 1) || this.#send(success);
    const { bucket, key, value } = fence;
    const guards: GuardInit[] = [...this.#guards, { bucket, key, operand: { case: 'value', value } }];
    const transaction = { guards, success, failure: [{ bucket, key, kind: GET }] };
    const { succeeded, results } = await this.#caller.call(
      { case: 'transaction', value: transaction },
      this.#remaining(),
    );
    if (succeeded || equalBytes(results[0].value, value)) return succeeded;
    throw lostError();
  }

  /** False only if the callback has failed, and the cluster says that a key that it read has changed. */
  async wereReadsConsistent(): Promise<boolean> {
    if (this.#isOver) return true;
    this.#isOver = true;
    return this.#guards.length <= 1 || this.#send([]).catch(() => true);
  }

  async #send(success: OperationInit[]): Promise<boolean> {
    const value = { guards: [...this.#guards], success };
    return (await this.#caller.call({ case: 'transaction', value }, this.#remaining())).succeeded;
  }

  async #read(operation: Keyed): Promise<Uint8Array | undefined> {
    const id = this.#idOf(operation);
    const written = this.#writes.get(id)?.kind;
    if (written !== undefined) return written.case === 'put' ? written.value.value : undefined;
    const read = this.#reads.get(id) ?? this.#fetch(operation);
    this.#reads.set(id, read);
    const { ok, value } = await read;
    return ok ? value : undefined;
  }

  async #fetch(operation: Keyed): Promise<Result> {
    const result = await this.#caller.call({ case: 'operation', value: operation }, this.#remaining());
    const { bucket = '', key } = operation;
    this.#guards.push({ bucket, key, operand: { case: 'revision', value: result.revision } });
    return result;
  }

  #write(operation: Keyed): this {
    this.#writes.set(this.#idOf(operation), operation);
    return this;
  }

  #idOf({ bucket, key }: Keyed): string {
    if (this.#isOver) throw invalid('the transaction is over: await its reads inside the callback');
    return `${bucket} ${Buffer.from(key).toString('latin1')}`;
  }
}
