/** Sends the commands of the generated collections. */
import { describeValue } from '../../base/arguments.ts';
import { type Item, Replies, Words } from '../../codec/collection_values.ts';
import type { Value } from '../../wire/envelopedb_pb.ts';
import type { Caller } from './caller.ts';
import { errorAfterWrite } from './driver_error.ts';
import type { CallTerms } from './engine/call.ts';
import type { KeySpace } from './key_space.ts';
import {
  CALL_FIELDS,
  type CallOptions,
  checkOptions,
  invalid,
  NO_OPTIONS,
  READ_FIELDS,
  type ReadOptions,
} from './options.ts';

/** A long wait is made of calls that wait this long. They keep the session open, and a repeat prolongs only one. */
const ROUND_MS = 5000;

export class CollectionKey<K, V> {
  readonly key: Uint8Array;
  readonly #caller: Caller;
  readonly #space: KeySpace<K, V>;
  #replies: Replies<K, V> | null = null;
  #writeReplies: Replies<K, V> | null = null;

  constructor(caller: Caller, space: KeySpace<K, V>, key: K) {
    this.key = space.keys.encode(key);
    this.#caller = caller;
    this.#space = space;
  }

  get replies(): Replies<K, V> {
    this.#replies ??= new Replies(this.#space);
    return this.#replies;
  }

  get writeReplies(): Replies<K, V> {
    this.#writeReplies ??= new Replies(this.#space, errorAfterWrite);
    return this.#writeReplies;
  }

  words(): Words<K, V> {
    return new Words(this.#space, this.key);
  }

  read(words: Words<K, V>, options: ReadOptions = NO_OPTIONS): Promise<Item> {
    checkOptions('a read of a collection', options, READ_FIELDS);
    return this.#send(words, 0, options, { ...this.#caller.termsOf(options), onlyReads: true });
  }

  write(words: Words<K, V>, options: CallOptions = NO_OPTIONS): Promise<Item> {
    checkOptions('a write to a collection', options, CALL_FIELDS);
    return this.#send(words, 0, options, this.#caller.termsOf(options));
  }

  /** The timeout is the time that a round may take beyond its wait. */
  async wait(words: Words<K, V>, waitMs: number, options: CallOptions = NO_OPTIONS): Promise<Item> {
    checkOptions('a wait', options, CALL_FIELDS);
    if (typeof waitMs !== 'number' || !(waitMs >= 0))
      throw invalid(`waitMs is 0 or more milliseconds, not ${describeValue(waitMs)}`);
    const caller = this.#caller;
    const { timeoutMs = caller.timeoutMs } = options;
    const endMs = caller.nowMs + waitMs;
    for (;;) {
      const roundMs = Math.max(1, Math.min(ROUND_MS, Math.ceil(endMs - caller.nowMs)));
      const item = await this.#send(words, roundMs, options, { timeoutMs: roundMs + timeoutMs });
      if (item !== null || caller.nowMs >= endMs) return item;
    }
  }

  async #send(words: Words<K, V>, waitMs: number, options: CallOptions, terms: CallTerms): Promise<Item> {
    const value = { bucket: this.#space.bucket, words: words.list, waitMs };
    return itemOf(await this.#caller.call({ case: 'command', value }, options, terms));
  }
}

/** A collection in one run of a transaction. */
export interface KeyInTransaction<K, V> extends Pick<CollectionKey<K, V>, 'replies' | 'words'> {
  read(words: Words<K, V>): Promise<Item>;
  write(words: Words<K, V>): void;
}

function itemOf({ kind }: Value): Item {
  if (kind.case === 'list' || kind.case === 'map') return kind.value.items.map(itemOf);
  return kind.case === undefined || kind.case === 'error' ? null : kind.value;
}
