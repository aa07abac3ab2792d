/** A dictionary of suggestions under one key of a bucket. Each call makes the request of its `FT.SUG*` command. */
import { checkFields, checkObject } from '../base/arguments.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import type { Item } from '../codec/collection_values.ts';
import type { CollectionKey, CollectionWriteOptions } from './collection_key.ts';
import { isSet, number, text } from './search_words.ts';

export interface Suggestion<V> {
  readonly text: string;
  readonly score: number;
  /** Undefined if it has none. */
  readonly payload: V | undefined;
}

export interface AddSuggestionOptions<V> extends CollectionWriteOptions {
  /** Adds the weight to the one that the suggestion has. */
  readonly increment?: boolean;
  /** Without one, the suggestion keeps its payload. */
  readonly payload?: V;
}

export interface CompleteOptions {
  /** The prefix may have one character too many, too few, or wrong. */
  readonly fuzzy?: boolean;
  /** Default 5. */
  readonly limit?: number;
}

const ADD_OPTIONS = new Set(['increment', 'payload', 'durability']);
const COMPLETE_OPTIONS = new Set(['fuzzy', 'limit']);

/** Payloads have the encoding of the bucket's values. */
export class Suggestions<V> {
  readonly #at: CollectionKey<unknown, V>;

  /** Use `Database.suggestions`. */
  constructor(at: CollectionKey<unknown, V>) {
    this.#at = at;
  }

  /** Returns the number of suggestions. */
  async add(suggestion: string, weight = 1, options: AddSuggestionOptions<V> = {}): Promise<number> {
    checkObject('options are', options);
    checkFields('add', options, ADD_OPTIONS);
    const { increment, payload, ...rest } = options;
    const words = this.#words('FT.SUGADD')
      .text(text('a suggestion', suggestion))
      .text(`${number('weight', weight)}`);
    if (isSet('increment', increment)) words.text('INCR');
    if (payload !== undefined) words.text('PAYLOAD').value(payload);
    return Number(await this.#at.write(words, rest));
  }

  /** Returns whether it was there. */
  async delete(suggestion: string, options?: CollectionWriteOptions): Promise<boolean> {
    return (
      Number(
        await this.#at.write(this.#words('FT.SUGDEL').text(text('a suggestion', suggestion)), options),
      ) === 1
    );
  }

  /** The suggestions that begin with the prefix in any letter case. High weights and short texts come first. */
  async complete(prefix: string, options: CompleteOptions = {}): Promise<Suggestion<V>[]> {
    checkObject('options are', options);
    checkFields('complete', options, COMPLETE_OPTIONS);
    const { fuzzy, limit = 5 } = options;
    const words = this.#words('FT.SUGGET').text(text('the prefix', prefix));
    for (const word of ['WITHSCORES', 'WITHPAYLOADS', 'MAX', `${number('limit', limit)}`]) words.text(word);
    if (isSet('fuzzy', fuzzy)) words.text('FUZZY');
    const items = (await this.#at.read(words)) as readonly Item[];
    return Array.from({ length: items.length / 3 }, (_none, at) => {
      const [found, score, payload] = items.slice(3 * at, 3 * at + 3);
      return {
        text: fromUtf8(found as Uint8Array),
        score: Number(score),
        payload: payload === null ? undefined : this.#at.replies.value(payload),
      };
    });
  }

  async size(): Promise<number> {
    return Number(await this.#at.read(this.#words('FT.SUGLEN')));
  }

  #words(verb: string) {
    return this.#at.words().text(verb).key();
  }
}
