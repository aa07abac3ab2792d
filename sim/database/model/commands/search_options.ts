/** Reads the words of an `FT.*` command in order, where a syntax cannot tell to which field or step an option belongs. */
import type { Words } from '../syntax.ts';

/** By an option's keyword, the words that follow it. */
export type Options = Readonly<Partial<Record<string, Words>>>;

const COUNTED = /^(PREFIX|STOPWORDS|RETURN|INKEYS|INFIELDS|PARAMS|FIELDS)$/;
const WITH_ONE_WORD =
  /^(ON|LANGUAGE|\w+_FIELD|SCORE|WEIGHT|PHONETIC|SEPARATOR|TYPE|DIM|DISTANCE_METRIC|M|EF_\w+|INITIAL_CAP|INDEXALL|TIMEOUT|FORMAT|SHARD_K_RATIO|YIELD_SCORE_AS|DIALECT|SCORER|\w+_FACTOR|SLOP|EXPANDER|PAYLOAD|SORTBY|FRAGS|LEN|K|RADIUS|CONSTANT|WINDOW|ALPHA|BETA)$/;
const LENGTHS: Readonly<Record<string, number>> = { LIMIT: 2, TAGS: 2, GEOFILTER: 5 };

export class Reader {
  readonly #words: string[];

  constructor(words: Words) {
    this.#words = [...words];
  }

  peek(ahead = 0): string | undefined {
    return this.#words.at(ahead);
  }

  next(): string {
    return this.#words.shift() ?? '';
  }

  take(word: string): boolean {
    return this.peek() === word && this.next() === word;
  }

  /** The word after this keyword, if that comes next. */
  after(keyword: string): string | undefined {
    return this.take(keyword) ? this.next() : undefined;
  }

  counted(): string[] {
    return this.#words.splice(0, Number(this.next()));
  }

  /** @param filterWords FILTER has one word in an index, and three in a search. */
  option(filterWords = 1): Options {
    const keyword = this.next();
    if (COUNTED.test(keyword)) return { [keyword]: this.counted() };
    const length = keyword === 'FILTER' ? filterWords : (LENGTHS[keyword] ?? +WITH_ONE_WORD.test(keyword));
    return { [keyword]: this.#words.splice(0, length) };
  }

  options(isEnd = () => false, filterWords = 1): Options {
    const options = {};
    while (this.peek() !== undefined && !isEnd()) Object.assign(options, this.option(filterWords));
    return options;
  }
}

export function numberOf(words: Words | undefined, fallback: number, at = 0): number {
  return Number(words?.[at] ?? fallback);
}
