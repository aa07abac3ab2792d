/** Bloom and cuckoo filters. Items have the encoding of the bucket's values. */
import type { CollectionKey, CollectionWriteOptions } from '../collection_key.ts';
import { isSet } from '../search_words.ts';
import {
  addIntegers,
  allTaken,
  checkWriteOptions,
  command,
  type Info,
  itemsOf,
  readInfo,
} from './typed_key.ts';

export interface BloomFilterOptions extends CollectionWriteOptions {
  readonly capacity: number;
  /** The share of false positives, such as 0.001. */
  readonly errorRate: number;
  /** A full filter grows by this factor. Default 2. */
  readonly expansion?: number;
  /** A full filter refuses new items instead. */
  readonly nonScaling?: boolean;
}

export interface CuckooFilterOptions extends CollectionWriteOptions {
  readonly capacity: number;
  readonly bucketSize?: number;
  readonly maxIterations?: number;
  readonly expansion?: number;
}

export class BloomFilter<V> {
  readonly #at: CollectionKey<unknown, V>;

  /** Use `Database.bloomFilter`. */
  constructor(at: CollectionKey<unknown, V>) {
    this.#at = at;
  }

  /** Fails if the key exists. Without this call, the first addition makes a filter for 100 items, which grows. */
  async create(options: BloomFilterOptions): Promise<void> {
    checkWriteOptions('create', options, 'capacity', 'errorRate', 'expansion', 'nonScaling');
    const { capacity, errorRate, expansion, nonScaling, ...rest } = options;
    const words = command(this.#at, 'BF.RESERVE').real(errorRate).integer(capacity);
    if (isSet('nonScaling', nonScaling)) words.text('NONSCALING');
    await this.#at.write(addIntegers(words, { EXPANSION: expansion }), rest);
  }

  /** Returns true if the item is certainly new. */
  async add(item: V, options?: CollectionWriteOptions): Promise<boolean> {
    return Boolean(await this.#at.write(command(this.#at, 'BF.ADD').value(item), options));
  }

  async addMany(items: readonly V[], options?: CollectionWriteOptions): Promise<boolean[]> {
    const answer = await this.#at.write(command(this.#at, 'BF.MADD').values(items), options);
    return allTaken(answer, 'the filter is full').map(Boolean);
  }

  /** False is certain. */
  async has(item: V): Promise<boolean> {
    return Boolean(await this.#at.read(command(this.#at, 'BF.EXISTS').value(item)));
  }

  async hasMany(items: readonly V[]): Promise<boolean[]> {
    return itemsOf(await this.#at.read(command(this.#at, 'BF.MEXISTS').values(items))).map(Boolean);
  }

  /** The additions that returned true. */
  async size(): Promise<number> {
    return Number(await this.#at.read(command(this.#at, 'BF.CARD')));
  }

  info(): Promise<Info> {
    return readInfo(this.#at, 'BF.INFO');
  }
}

export class CuckooFilter<V> {
  readonly #at: CollectionKey<unknown, V>;

  /** Use `Database.cuckooFilter`. */
  constructor(at: CollectionKey<unknown, V>) {
    this.#at = at;
  }

  /** Fails if the key exists. Without this call, the first addition makes a small filter, which grows. */
  async create(options: CuckooFilterOptions): Promise<void> {
    checkWriteOptions('create', options, 'capacity', 'bucketSize', 'maxIterations', 'expansion');
    const { capacity, bucketSize, maxIterations, expansion, ...rest } = options;
    const words = command(this.#at, 'CF.RESERVE').integer(capacity);
    addIntegers(words, { BUCKETSIZE: bucketSize, MAXITERATIONS: maxIterations, EXPANSION: expansion });
    await this.#at.write(words, rest);
  }

  /** Adds the item even if the filter has it. */
  async add(item: V, options?: CollectionWriteOptions): Promise<void> {
    await this.#at.write(command(this.#at, 'CF.ADD').value(item), options);
  }

  /** Returns whether it has added the item. */
  async addIfAbsent(item: V, options?: CollectionWriteOptions): Promise<boolean> {
    return Boolean(await this.#at.write(command(this.#at, 'CF.ADDNX').value(item), options));
  }

  /** Takes back one addition. Deleting an item that was never added may remove another. */
  async delete(item: V, options?: CollectionWriteOptions): Promise<boolean> {
    return Boolean(await this.#at.write(command(this.#at, 'CF.DEL').value(item), options));
  }

  /** False is certain. */
  async has(item: V): Promise<boolean> {
    return Boolean(await this.#at.read(command(this.#at, 'CF.EXISTS').value(item)));
  }

  async hasMany(items: readonly V[]): Promise<boolean[]> {
    return itemsOf(await this.#at.read(command(this.#at, 'CF.MEXISTS').values(items))).map(Boolean);
  }

  /** How often the item was added, or more. */
  async count(item: V): Promise<number> {
    return Number(await this.#at.read(command(this.#at, 'CF.COUNT').value(item)));
  }

  info(): Promise<Info> {
    return readInfo(this.#at, 'CF.INFO');
  }
}
