/** A client of one cluster, as `connect` returns it. Any number of concurrent callers may share it. */
import { describeValue } from '../../base/arguments.ts';
import { encodingFailure } from '../../codec/collection_values.ts';
import {
  type BucketOptions,
  encodingOf,
  type JsonOptions,
  type KeysOrValues,
  type TypeOf,
  type ValueEncoding,
} from '../../codec/encoding.ts';
import { Batch } from './batch.ts';
import { Bucket } from './bucket.ts';
import type { Caller } from './caller.ts';
import { errorAfterWrite } from './driver_error.ts';
import { leaderOf, observe } from './election.ts';
import { type Bytes, bytesOf, checkedBucket, KeySpace } from './key_space.ts';
import { type Lock, type LockPlace, type LockRequest, lock, read, tryLock } from './lock.ts';
import {
  CALL_FIELDS,
  type CallOptions,
  checkOptions,
  fieldsOf,
  invalid,
  NO_OPTIONS,
  READ_FIELDS,
  type ReadOptions,
  wholeMs,
} from './options.ts';
import { type Reply, replyOf } from './reply.ts';
import type { Scan } from './streams.ts';
import { type Message, subscribe } from './subscription.ts';
import { runTransaction, type Transaction, type TransactionOptions } from './transaction.ts';

export interface CampaignOptions extends CallOptions {
  /** The default is the URL's bucket. */
  readonly bucket?: string | undefined;
  /** How long the lock outlives a holder that has stopped renewing it: 10 s by default. */
  readonly ttlMs?: number | undefined;
}

export interface LockOptions extends CampaignOptions {
  /** Names the holder. `leader` returns it. */
  readonly label?: Bytes | undefined;
}

export interface ReplyOptions<E extends ValueEncoding> extends ReadOptions {
  /** The default is the URL's bucket. */
  readonly bucket?: string | undefined;
  /** The encoding of stored bytes in the answer: `utf8` by default. */
  readonly values?: E;
}

const LOCK_TTL_MS = 10_000;
const CAMPAIGN_FIELDS = fieldsOf(CALL_FIELDS, 'bucket', 'ttlMs');
const LOCK_FIELDS = fieldsOf(CAMPAIGN_FIELDS, 'label');
/** The timeout applies until the subscription runs. The signal also ends it later. */
export interface SubscribeOptions<E extends ValueEncoding = 'utf8'> extends CallOptions {
  /** The channels are glob patterns. */
  readonly patterns?: boolean | undefined;
  /** The encoding of payloads. */
  readonly values?: E | undefined;
}

const SUBSCRIBE_FIELDS = fieldsOf(CALL_FIELDS, 'patterns', 'values');
const REPLY_FIELDS = fieldsOf(READ_FIELDS, 'bucket', 'values');

export class Cluster {
  readonly #caller: Caller;
  readonly #bucket: string;

  /** Use `connect`. */
  constructor(caller: Caller, bucket: string) {
    this.#caller = caller;
    this.#bucket = bucket;
  }

  /** A handle to a bucket with JSON values of type `T`. The type is not checked at run time. */
  bucket<T extends KeysOrValues = 'utf8', _V extends ValueEncoding = 'utf8'>(
    name: string,
    options: JsonOptions<T>,
  ): Bucket<string, T>;
  /** A handle to a bucket, by default the URL's. It need not exist. Keys and values are strings by default. */
  bucket<K extends KeysOrValues = 'utf8', V extends ValueEncoding = 'utf8'>(
    name?: string,
    options?: BucketOptions<K, V>,
  ): Bucket<TypeOf<K>, TypeOf<V>>;
  bucket(name: string = this.#bucket, options: BucketOptions<unknown, ValueEncoding> = {}): unknown {
    return new Bucket(this.#caller, new KeySpace(name, options));
  }

  /** Creates a batch of writes that are applied atomically. */
  batch(): Batch {
    return new Batch(this.#caller);
  }

  /**
   * Runs a serializable transaction, and returns the result of `work`. After a conflict `work` runs again, so it should have
   * no other effects. If it throws, nothing is written.
   */
  transaction<T>(
    work: (txn: Transaction) => T | Promise<T>,
    options: TransactionOptions = NO_OPTIONS,
  ): Promise<T> {
    return runTransaction(this.#caller, work, options);
  }

  /** Runs a command of docs/commands.md, such as `['APPEND', 'log', 'line']`. An error reply is thrown. */
  async command<E extends ValueEncoding = 'utf8'>(
    words: readonly (Bytes | number | bigint)[],
    options: ReplyOptions<E> = NO_OPTIONS,
  ): Promise<Reply<TypeOf<E>>> {
    checkOptions('command', options, REPLY_FIELDS);
    if (!Array.isArray(words)) throw invalid(`a command is an array of words, not ${describeValue(words)}`);
    const values = encodingOf(options.values ?? ('utf8' as E));
    const command = {
      bucket: this.#bucketOf(options),
      words: words.map((word) =>
        bytesOf(typeof word === 'number' || typeof word === 'bigint' ? String(word) : word),
      ),
    };
    const reply = await this.#caller.call({ case: 'command', value: command }, options);
    try {
      return replyOf(reply, values);
    } catch (cause) {
      throw errorAfterWrite(encodingFailure(cause, replyOf(reply, encodingOf('view'))));
    }
  }

  /** Sends a message to the channel's subscribers, and returns their number. */
  async publish(channel: Bytes, payload: Bytes, options: CallOptions = NO_OPTIONS): Promise<number> {
    checkOptions('publish', options, CALL_FIELDS);
    return Number(await this.command(['PUBLISH', channel, payload], options));
  }

  /** Resolves once the subscription runs. It goes on through failovers, until it or its client is closed. */
  async subscribe<E extends ValueEncoding = 'utf8'>(
    channels: readonly Bytes[],
    options: SubscribeOptions<E> = NO_OPTIONS,
  ): Promise<Scan<Message<TypeOf<E>>>> {
    checkOptions('subscribe', options, SUBSCRIBE_FIELDS);
    return subscribe(this.#caller, channels, encodingOf(options.values ?? ('utf8' as E)), options);
  }

  /** Waits for its turn at the lock, for at most `timeoutMs` if that is given. The lock renews itself until it is released. */
  async lock(name: Bytes, options: LockOptions = NO_OPTIONS): Promise<Lock> {
    checkOptions('lock', options, LOCK_FIELDS);
    return lock(this.#caller, this.#lockRequest(name, options), options);
  }

  /** Like `lock`, but returns undefined if another holds the lock or waits for it. */
  async tryLock(name: Bytes, options: LockOptions = NO_OPTIONS): Promise<Lock | undefined> {
    checkOptions('tryLock', options, LOCK_FIELDS);
    return tryLock(this.#caller, this.#lockRequest(name, options), options);
  }

  /** Waits until it is the leader of the election, with this value. Release the lock to resign. */
  async campaign(name: Bytes, value: Bytes, options: CampaignOptions = NO_OPTIONS): Promise<Lock> {
    checkOptions('campaign', options, CAMPAIGN_FIELDS);
    return this.lock(name, { ...options, label: value });
  }

  /** The value of the election's leader, or undefined if it has none. */
  async leader<E extends ValueEncoding = 'utf8'>(
    name: Bytes,
    options: ReplyOptions<E> = NO_OPTIONS,
  ): Promise<TypeOf<E> | undefined> {
    checkOptions('leader', options, REPLY_FIELDS);
    const values = encodingOf(options.values ?? ('utf8' as E));
    return leaderOf(await read(this.#caller, this.#placeOf(name, options), options), values);
  }

  /** Yields what `leader` returns, at once and after each change. It may skip a short-lived leader. */
  observe<E extends ValueEncoding = 'utf8'>(
    name: Bytes,
    options: ReplyOptions<E> = NO_OPTIONS,
  ): AsyncGenerator<TypeOf<E> | undefined, void> {
    checkOptions('observe', options, REPLY_FIELDS);
    return observe(
      this.#caller,
      this.#placeOf(name, options),
      encodingOf(options.values ?? ('utf8' as E)),
      options,
    );
  }

  /** Fails the running calls with `CLOSED`, and lets the process exit. Locks are not released: they expire. Idempotent. */
  close(): Promise<void> {
    return this.#caller.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #bucketOf({ bucket = this.#bucket }: CampaignOptions): string {
    return checkedBucket(bucket);
  }

  #placeOf(name: Bytes, options: CampaignOptions): LockPlace {
    return { bucket: this.#bucketOf(options), key: bytesOf(name) };
  }

  #lockRequest(name: Bytes, options: LockOptions): LockRequest {
    const { label = '', ttlMs = LOCK_TTL_MS } = options;
    return { ...this.#placeOf(name, options), label: bytesOf(label), ttlMs: wholeMs('ttlMs', ttlMs) };
  }
}
