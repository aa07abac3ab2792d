/** A string of up to 2^32 bits, under one key of a bucket. Unlike `Bucket.get`, these calls work at any length. */
import type { CollectionKey, CollectionWriteOptions } from '../collection_key.ts';
import { isSet, text } from '../search_words.ts';
import { command } from './typed_key.ts';

export type BitOperator = 'and' | 'or' | 'xor' | 'not' | 'diff' | 'diff1' | 'andor' | 'one';

export class Bitmap<K> {
  readonly #at: CollectionKey<K, unknown>;

  /** Use `Database.bitmap`. */
  constructor(at: CollectionKey<K, unknown>) {
    this.#at = at;
  }

  /** Returns the previous bit. */
  async set(offset: number, bit = true, options?: CollectionWriteOptions): Promise<boolean> {
    const words = command(this.#at, 'SETBIT')
      .integer(offset)
      .integer(Number(isSet('a bit', bit)));
    return Boolean(await this.#at.write(words, options));
  }

  async get(offset: number): Promise<boolean> {
    return Boolean(await this.#at.read(command(this.#at, 'GETBIT').integer(offset)));
  }

  /** The bits that are set between two offsets. Both are inclusive, and a negative one counts from the end. */
  async count(first = 0, last = -1): Promise<number> {
    return Number(
      await this.#at.read(command(this.#at, 'BITCOUNT').integer(first).integer(last).text('BIT')),
    );
  }

  /** The offset of the first bit that is set, from that offset on. */
  async next(first = 0): Promise<number | undefined> {
    const words = command(this.#at, 'BITPOS').text('1').integer(first).text('-1').text('BIT');
    const offset = Number(await this.#at.read(words));
    return offset < 0 ? undefined : offset;
  }

  /** Up to 16 MiB. The result is shorter at the end of the bitmap. Both ends are inclusive. */
  async bytes(firstByte: number, lastByte: number): Promise<Uint8Array> {
    return (await this.#at.read(
      command(this.#at, 'GETRANGE').integer(firstByte).integer(lastByte),
    )) as Uint8Array;
  }

  /** Replaces the bitmap by a combination of the sources, which are keys of the same bucket. */
  async combine(
    operator: BitOperator,
    sources: readonly K[],
    options?: CollectionWriteOptions,
  ): Promise<void> {
    const words = this.#at.words().text('BITOP').text(text('the operator', operator)).key().fields(sources);
    await this.#at.write(words, options);
  }
}
