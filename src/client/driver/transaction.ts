/**
 * Optimistic transactions. The callback reads from the cluster and buffers its writes. One conditional transaction then
 * applies them if no key that it read has changed. Otherwise the callback runs again.
 */
import { equalBytes } from '../../codec/bytes.ts';
import type { Item } from '../../codec/collection_values.ts';
import type { Result } from '../../wire/envelopedb_pb.ts';
import { TTL_FIELDS, type TtlOptions } from './batch.ts';
import { Bucket } from './bucket.ts';
import type { Caller } from './caller.ts';
import { CollectionKey, type KeyInTransaction } from './collection_key.ts';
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
import {
  HashInTransaction,
  ListInTransaction,
  SetInTransaction,
  SortedSetInTransaction,
  StreamInTransaction,
} from './transaction_generated.ts';

const CONFLICT: Backoff = { firstMs: 2, lastMs: 200 };
const READ_AFTER_WRITE = 'a transaction cannot read a collection that it has written: read it first';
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
  /** A collection cannot be read after the transaction has written its key. */
  hash<K, V>(bucket: Bucket<K, V>, key: K): HashInTransaction<K, V>;
  list<K, V>(bucket: Bucket<K, V>, key: K): ListInTransaction<K, V>;
  set<K, V>(bucket: Bucket<K, V>, key: K): SetInTransaction<K, V>;
  sortedSet<K, V>(bucket: Bucket<K, V>, key: K): SortedSetInTransaction<K, V>;
  stream<K, V>(bucket: Bucket<K, V>, key: K): StreamInTransaction<K, V>;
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
  /** All by `idOf`. A key's edits follow its write. */
  readonly #reads = new Map<string, Promise<Result>>();
  readonly #writes = new Map<string, Keyed>();
  readonly #edits = new Map<string, Keyed[]>();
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

  hash<K, V>(bucket: Bucket<K, V>, key: K): HashInTransaction<K, V> {
    return new HashInTransaction(this.#collection(bucket, key));
  }

  list<K, V>(bucket: Bucket<K, V>, key: K): ListInTransaction<K, V> {
    return new ListInTransaction(this.#collection(bucket, key));
  }

  set<K, V>(bucket: Bucket<K, V>, key: K): SetInTransaction<K, V> {
    return new SetInTransaction(this.#collection(bucket, key));
  }

  sortedSet<K, V>(bucket: Bucket<K, V>, key: K): SortedSetInTransaction<K, V> {
    return new SortedSetInTransaction(this.#collection(bucket, key));
  }

  stream<K, V>(bucket: Bucket<K, V>, key: K): StreamInTransaction<K, V> {
    return new StreamInTransaction(this.#collection(bucket, key));
  }

  /** Returns false after a conflict. */
  async commit(fence: LockRecord | null): Promise<boolean> {
    this.#isOver = true;
    const success = [...this.#writes.values(), ...[...this.#edits.values()].flat()];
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
    if (this.#edits.has(id)) throw invalid(READ_AFTER_WRITE);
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
    const untilMs = result.number;
    this.#guards.push({ bucket, key, operand: { case: 'revision', value: result.revision }, untilMs });
    return result;
  }

  #write(operation: Keyed): this {
    const id = this.#idOf(operation);
    this.#writes.set(id, operation);
    this.#edits.delete(id);
    return this;
  }

  #collection<K, V>(bucket: Bucket<K, V>, key: K): KeyInTransaction<K, V> {
    const at = new CollectionKey(this.#caller, Bucket.spaceOf(bucket, this.#caller), key);
    const place = { bucket: bucket.name, key: at.key };
    return {
      replies: at.replies,
      words: () => at.words(),
      read: (words) => this.#readCollection(place, () => at.read(words, this.#remaining())),
      write: ({ list }) => {
        const id = this.#idOf(place);
        const edits = this.#edits.get(id) ?? [];
        edits.push({ ...place, kind: { case: 'edit', value: { words: list } } });
        this.#edits.set(id, edits);
      },
    };
  }

  async #readCollection({ bucket = '', key }: Keyed, read: () => Promise<Item>): Promise<Item> {
    const id = this.#idOf({ bucket, key });
    if (this.#writes.has(id) || this.#edits.has(id)) throw invalid(READ_AFTER_WRITE);
    const { ok } = await this.#fetch({ bucket, key, kind: { case: 'revision', value: {} } });
    // A missing key is not read: it could be created and deleted again, which its guard would not notice.
    return ok ? read() : null;
  }

  #idOf({ bucket, key }: Keyed): string {
    if (this.#isOver) throw invalid('the transaction is over: await its reads inside the callback');
    return `${bucket} ${Buffer.from(key).toString('latin1')}`;
  }
}
