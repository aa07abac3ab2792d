/**
 * Transactions of an embedded store. A transaction is a synchronous function that reads and writes. The engine runs it in
 * the queue of writes and logs its changes as one batch. Transactions run one at a time, so they never conflict or retry.
 *
 * The transaction buffers its own writes, and its reads check that buffer before the store. With its first call on a
 * collection it gets a draft (`transaction_draft.ts`), which takes over the buffered writes before each such call.
 */
import { describeValue } from '../base/arguments.ts';
import { assert } from '../base/assert.ts';
import { EnvelopeError } from '../base/errors.ts';
import { compareBytes } from '../codec/bytes.ts';
import { withKeyInError } from '../codec/encoding.ts';
import { isWithin, limitOf, type Range, spanOf } from '../codec/range.ts';
import { isCollectionScan, isPoint, isPointWrite, keysOf } from '../kv/operations/operation.ts';
import { nameOf } from '../kv/records/key_name.ts';
import { bytesOfFields, type Request, type Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { BatchWriter } from '../kv/requests/write_batch.ts';
import { checkBatchLimit, ttlOf } from './batch.ts';
import { Bucket, decided, type PutOptions, type WriteOptions } from './bucket.ts';
import { checkedDurability, checkOptions } from './checks.ts';
import { itemOfResult, type KeyInTransaction, requestOf } from './collection_key.ts';
import { lendBytes, returnBytes } from './edit_memory.ts';
import type { Engine } from './engine.ts';
import { TransactionDraft } from './transaction_draft.ts';
import {
  HashInTransaction,
  ListInTransaction,
  SetInTransaction,
  SortedSetInTransaction,
  StreamInTransaction,
} from './transaction_generated.ts';

/** Any type except a promise. */
export type Synchronous<T> = T extends PromiseLike<unknown> ? never : T;

/** A buffered write to one key. */
interface Change {
  readonly key: Uint8Array;
  /** Null for a deletion. After a write to a collection, only the draft knows what the key holds. */
  readonly value: Uint8Array | null | 'drafted';
}

export class Transaction {
  readonly #engine: Engine;
  readonly #writer = new BatchWriter(lendBytes);
  /** Keyed by bucket name, then by the key's bytes as a string. */
  readonly #changes = new Map<string, Map<string, Change>>();
  #draft: TransactionDraft | null = null;
  /** The bytes of the writes that the draft has. */
  #draftedBytes = 0;
  #isOver = false;

  /** Use `Database.transact`. */
  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Returns the value, or undefined if the key does not exist. */
  get<K, V>(bucket: Bucket<K, V>, key: K): V | undefined {
    const change = this.#changeOf(bucket, key);
    if (change === undefined) return bucket.get(key);
    const value = this.#valueOf(bucket.name, change);
    return value === null ? undefined : decoded(bucket, change.key, value);
  }

  has<K, V>(bucket: Bucket<K, V>, key: K): boolean {
    const change = this.#changeOf(bucket, key);
    if (change?.value !== 'drafted') return change === undefined ? bucket.has(key) : change.value !== null;
    return itemOfResult(this.#call({ type: 'exists', bucket: bucket.name, keys: [change.key] })) === 1;
  }

  /** Reads all keys and values of a range into an array, in byte order of the keys. */
  entries<K, V>(bucket: Bucket<K, V>, range: Range<K> = {}): [key: K, value: V][] {
    this.#checkUsable(bucket);
    const limit = limitOf(range);
    const direction = range.reverse === true ? -1 : 1;
    const changes = this.#changesWithin(bucket, range);
    const { keys } = Bucket.encodingsOf(bucket);
    const entries: [K, V][] = [];
    using cursor = bucket.cursor({ ...range, limit: Number.POSITIVE_INFINITY });
    let isThere = cursor.next();
    let at = 0;
    while (entries.length < limit && (isThere || at < changes.length)) {
      const change = changes.at(at);
      // Negative: the cursor's key comes first. Zero: the change overrides the cursor's key.
      const order =
        change === undefined ? -1 : isThere ? direction * compareBytes(cursor.keyView, change.key) : 1;
      if (change === undefined || order < 0) entries.push([cursor.key, cursor.value]);
      else {
        at++;
        const value = this.#valueOf(bucket.name, change);
        if (value !== null) entries.push([keys.decode(change.key), decoded(bucket, change.key, value)]);
      }
      if (order <= 0) isThere = cursor.next();
    }
    return entries;
  }

  /** @throws LimitError, EnvelopeError `INVALID`. The transaction is then unchanged. */
  put<K, V>(bucket: Bucket<K, V>, key: K, value: V, options: Pick<PutOptions, 'ttlMs'> = {}): this {
    this.#checkUsable(bucket);
    const ttlMs = ttlOf(options);
    const keyBytes = bucket.keyBytes(key);
    const valueBytes = bucket.valueBytes(value);
    checkBatchLimit(this.#writer, this.#draftedBytes + keyBytes.length + valueBytes.length);
    this.#writer.put(bucket.name, keyBytes, valueBytes, ttlMs);
    this.#note(bucket.name, keyBytes, new Uint8Array(valueBytes));
    return this;
  }

  /** @throws as `put` */
  delete<K, V>(bucket: Bucket<K, V>, key: K): this {
    this.#checkUsable(bucket);
    const keyBytes = bucket.keyBytes(key);
    checkBatchLimit(this.#writer, this.#draftedBytes + keyBytes.length);
    this.#writer.delete(bucket.name, keyBytes);
    this.#note(bucket.name, keyBytes, null);
    return this;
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

  /** Internal: ends the transaction. */
  end(): void {
    this.#isOver = true;
  }

  /** Internal: the write for the log, or null if the transaction wrote nothing. */
  takeWrite(): Write | null {
    if (this.#draft !== null) return this.#updatedDraft().toWrite();
    return this.#writer.size === 0 ? null : { type: 'batch', edits: this.#writer.take() };
  }

  #collection<K, V>(bucket: Bucket<K, V>, key: K): KeyInTransaction<K, V> {
    this.#checkUsable(bucket);
    const at = Bucket.collectionKeyOf(bucket, key);
    return {
      replies: at.replies,
      words: () => at.words(),
      call: (words) => {
        this.#checkUsable(bucket);
        return itemOfResult(this.#call(requestOf(words, bucket.name)));
      },
    };
  }

  #call(request: Request): Result {
    assert(
      isPoint(request) || (isCollectionScan(request) && 'key' in request),
      'a call on a collection names its keys',
      { type: request.type },
    );
    if (!isPointWrite(request)) return this.#updatedDraft().call(request);
    const bytes = bytesOfFields(request);
    checkBatchLimit(this.#writer, this.#draftedBytes + bytes);
    const result = this.#updatedDraft().call(request);
    if (result.type === 'error') return result;
    this.#draftedBytes += bytes;
    for (const { bucket, key } of keysOf(request)) this.#note(bucket, key, 'drafted');
    return result;
  }

  /** The draft, after it has taken over the buffered writes. */
  #updatedDraft(): TransactionDraft {
    this.#draft ??= new TransactionDraft(this.#engine);
    if (this.#writer.size === 0) return this.#draft;
    this.#draftedBytes += this.#writer.sizeBytes;
    const edits = this.#writer.take();
    this.#draft.addEdits(edits);
    returnBytes(edits);
    return this.#draft;
  }

  /** @throws EnvelopeError `REFUSED` if the key holds a collection. */
  #valueOf(bucket: string, { key, value }: Change): Uint8Array | null {
    if (value !== 'drafted') return value;
    const item = itemOfResult(this.#call({ type: 'get', bucket, key }));
    return item instanceof Uint8Array ? item : null;
  }

  /** @throws EnvelopeError `RELEASED` after the transaction has ended, `INVALID` as `Batch.put` */
  #checkUsable(bucket: unknown): void {
    if (this.#isOver) {
      throw new EnvelopeError(
        'RELEASED',
        'the transaction is over: what it hands in is used within its function alone',
      );
    }
    Bucket.checkWritable(bucket, this.#engine);
  }

  #note(bucket: string, keyBytes: Uint8Array, value: Change['value']): void {
    let changes = this.#changes.get(bucket);
    if (changes === undefined) {
      changes = new Map();
      this.#changes.set(bucket, changes);
    }
    changes.set(nameOf(keyBytes), { key: new Uint8Array(keyBytes), value });
  }

  /** The transaction's own write to the key, if any. */
  #changeOf<K, V>(bucket: Bucket<K, V>, key: K): Change | undefined {
    this.#checkUsable(bucket);
    return this.#changes.get(bucket.name)?.get(nameOf(bucket.keyBytes(key)));
  }

  #changesWithin<K, V>(bucket: Bucket<K, V>, range: Range<K>): Change[] {
    const changes = [...(this.#changes.get(bucket.name)?.values() ?? [])];
    if (changes.length === 0) return changes;
    const span = spanOf(range, Bucket.encodingsOf(bucket).keys);
    const direction = range.reverse === true ? -1 : 1;
    return changes
      .filter(({ key }) => isWithin(span, key))
      .sort((a, b) => direction * compareBytes(a.key, b.key));
  }
}

/** Decodes a buffered value, which a handle with another encoding may have written. */
function decoded<K, V>(bucket: Bucket<K, V>, key: Uint8Array, value: Uint8Array): V {
  try {
    return Bucket.encodingsOf(bucket).values.decode(value);
  } catch (error) {
    throw withKeyInError(error, bucket.name, key);
  }
}

/** See `Database.transact`. */
export async function transact<T>(
  engine: Engine,
  work: (txn: Transaction) => Synchronous<T>,
  options: WriteOptions,
): Promise<T> {
  checkOptions('transact', options);
  const durability = checkedDurability(options.durability ?? 'sync');
  if (typeof work !== 'function')
    throw new EnvelopeError('INVALID', `a transaction is a function, not ${describeValue(work)}`);
  const txn = new Transaction(engine);
  let value: T | undefined;
  let edits: Uint8Array | null = null;
  /** Holds the value that `work` threw, which may be anything, even undefined. */
  let thrown: readonly unknown[] = [];
  const decide = (): Write | null => {
    try {
      value = work(txn) as T;
      refusePromise(value);
      const write = txn.takeWrite();
      if (write?.type === 'batch') edits = write.edits;
      return write;
    } catch (reason) {
      thrown = [reason];
      return null;
    } finally {
      txn.end();
    }
  };
  try {
    await decided(engine, decide, durability);
  } finally {
    if (edits !== null) returnBytes(edits);
  }
  if (thrown.length > 0) throw thrown[0];
  return value as T;
}

/** @throws EnvelopeError `INVALID` for a promise: code after an `await` would run outside the transaction. */
function refusePromise(value: unknown): void {
  if (typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then !== 'function') return;
  // The promise will reject at its next use of the transaction. The error below already reports that.
  (value as PromiseLike<unknown>).then(undefined, () => {});
  throw new EnvelopeError(
    'INVALID',
    'the function of a transaction has returned a promise, and nothing is written: it is synchronous, so do what you have to `await` before `transact`, or write by `batch().check(...)` and `writeIf`',
  );
}
