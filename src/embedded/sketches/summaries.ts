/** Count-min sketches, top-k lists and t-digests. Each must be created before its first use, and `create` fails if the key exists. */
import type { CollectionKey, CollectionWriteOptions } from '../collection_key.ts';
import { list } from '../search_words.ts';
import {
  addIntegers,
  allTaken,
  checkWriteOptions,
  command,
  type Info,
  itemsOf,
  readInfo,
} from './typed_key.ts';

export type CountMinSketchOptions = CollectionWriteOptions &
  (
    | { readonly width: number; readonly depth: number }
    /** With that probability, a count is too high by more than that share of the sum of all counts. */
    | { readonly error: number; readonly probability: number }
  );

export interface TopKOptions extends CollectionWriteOptions {
  readonly k: number;
  readonly width?: number;
  readonly depth?: number;
  readonly decay?: number;
}

export interface TDigestOptions extends CollectionWriteOptions {
  /** Default 100. A higher one is more accurate, and larger. */
  readonly compression?: number;
}

export class CountMinSketch<K, V> {
  readonly #at: CollectionKey<K, V>;

  /** Use `Database.countMinSketch`. */
  constructor(at: CollectionKey<K, V>) {
    this.#at = at;
  }

  async create(options: CountMinSketchOptions): Promise<void> {
    const isBySize = Object.hasOwn(options ?? {}, 'width');
    checkWriteOptions('create', options, ...(isBySize ? ['width', 'depth'] : ['error', 'probability']));
    const words =
      'width' in options
        ? command(this.#at, 'CMS.INITBYDIM').integer(options.width).integer(options.depth)
        : command(this.#at, 'CMS.INITBYPROB').real(options.error).real(options.probability);
    const { durability } = options;
    await this.#at.write(words, durability === undefined ? {} : { durability });
  }

  /** Returns the item's count. */
  async increment(item: V, by = 1, options?: CollectionWriteOptions): Promise<number> {
    const answer = await this.#at.write(command(this.#at, 'CMS.INCRBY').value(item).integer(by), options);
    return Number(allTaken(answer, 'its count has reached the highest value')[0]);
  }

  /** It is never too low. */
  async count(item: V): Promise<number> {
    return Number(itemsOf(await this.#at.read(command(this.#at, 'CMS.QUERY').value(item)))[0]);
  }

  /** Replaces the counts by the sums of those of the sources, which are keys of the same bucket, and have the same size. */
  async merge(sources: readonly K[], options?: CollectionWriteOptions): Promise<void> {
    const { length } = list('sources', sources);
    await this.#at.write(command(this.#at, 'CMS.MERGE').integer(length).fields(sources), options);
  }

  info(): Promise<Info> {
    return readInfo(this.#at, 'CMS.INFO');
  }
}

export class TopK<V> {
  readonly #at: CollectionKey<unknown, V>;

  /** Use `Database.topK`. */
  constructor(at: CollectionKey<unknown, V>) {
    this.#at = at;
  }

  async create(options: TopKOptions): Promise<void> {
    checkWriteOptions('create', options, 'k', 'width', 'depth', 'decay');
    const { k, width = 8, depth = 7, decay = 0.9, ...rest } = options;
    const words = command(this.#at, 'TOPK.RESERVE').integer(k).integer(width).integer(depth).real(decay);
    await this.#at.write(words, rest);
  }

  /** Returns the item that has left the list in its favour, if any. */
  async increment(item: V, by = 1, options?: CollectionWriteOptions): Promise<V | undefined> {
    const answer = await this.#at.write(command(this.#at, 'TOPK.INCRBY').value(item).integer(by), options);
    const [expelled] = itemsOf(answer);
    return expelled === null ? undefined : this.#at.replies.value(expelled);
  }

  /** Whether the item is in the list. */
  async has(item: V): Promise<boolean> {
    return Boolean(itemsOf(await this.#at.read(command(this.#at, 'TOPK.QUERY').value(item)))[0]);
  }

  /** The most frequent item comes first. */
  async list(): Promise<{ readonly item: V; readonly count: number }[]> {
    const items = itemsOf(await this.#at.read(command(this.#at, 'TOPK.LIST').text('WITHCOUNT')));
    return Array.from({ length: items.length / 2 }, (_none, at) => ({
      item: this.#at.replies.value(items[2 * at]),
      count: Number(items[2 * at + 1]),
    }));
  }

  info(): Promise<Info> {
    return readInfo(this.#at, 'TOPK.INFO');
  }
}

/** The estimates of an empty digest are `NaN`. */
export class TDigest<K> {
  readonly #at: CollectionKey<K, unknown>;

  /** Use `Database.tDigest`. */
  constructor(at: CollectionKey<K, unknown>) {
    this.#at = at;
  }

  async create(options: TDigestOptions = {}): Promise<void> {
    checkWriteOptions('create', options, 'compression');
    const { compression, ...rest } = options;
    await this.#at.write(
      addIntegers(command(this.#at, 'TDIGEST.CREATE'), { COMPRESSION: compression }),
      rest,
    );
  }

  async add(values: readonly number[], options?: CollectionWriteOptions): Promise<void> {
    const words = command(this.#at, 'TDIGEST.ADD');
    for (const value of list('values', values)) words.real(value);
    await this.#at.write(words, options);
  }

  /** The value below which that share of the values lies. 0 gives the least, and 1 the greatest. */
  async quantile(share: number): Promise<number> {
    return Number(itemsOf(await this.#at.read(command(this.#at, 'TDIGEST.QUANTILE').real(share)))[0]);
  }

  /** The share of the values that lie below this one. */
  async cdf(value: number): Promise<number> {
    return Number(itemsOf(await this.#at.read(command(this.#at, 'TDIGEST.CDF').real(value)))[0]);
  }

  /** The mean of the values between two quantiles. */
  async trimmedMean(low: number, high: number): Promise<number> {
    return Number(await this.#at.read(command(this.#at, 'TDIGEST.TRIMMED_MEAN').real(low).real(high)));
  }

  /** Adds the values of the sources, which are keys of the same bucket. */
  async merge(sources: readonly K[], options?: CollectionWriteOptions): Promise<void> {
    const { length } = list('sources', sources);
    await this.#at.write(command(this.#at, 'TDIGEST.MERGE').integer(length).fields(sources), options);
  }

  async reset(options?: CollectionWriteOptions): Promise<void> {
    await this.#at.write(command(this.#at, 'TDIGEST.RESET'), options);
  }

  info(): Promise<Info> {
    return readInfo(this.#at, 'TDIGEST.INFO');
  }
}
