/** Reads the arguments of an `FT.*` command from left to right. Every mistake is thrown as `Refused`. */

import { byteTextOf } from '../../codec/byte_text.ts';
import { strictUtf8 } from '../../codec/bytes.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import { printable } from '../../protocol/arguments.ts';
import { parseNumber } from './values.ts';

const KEYWORD_BYTES_MAX = 64;
const TEXT_BYTES_MAX = 64 * 1024;
const NONE_LEFT = 'Expected an argument, but none provided';

export function refuse(why: string): never {
  throw new Refused(why);
}

/** For what Redis has and we do not. */
export function leftOut(what: string): never {
  return refuse(`${what} is not supported`);
}

export function badArguments(what: string, why: string): never {
  return refuse(`SEARCH_PARSE_ARGS Bad arguments for ${what}: ${why}`);
}

export class Words {
  readonly #words: readonly Uint8Array[];
  #at = 0;

  constructor(words: readonly Uint8Array[]) {
    this.#words = words;
  }

  get hasMore(): boolean {
    return this.#at < this.#words.length;
  }

  get left(): number {
    return this.#words.length - this.#at;
  }

  /** The next word in capital letters, or the empty string. */
  peek(ahead = 0): string {
    const word = this.#words.at(this.#at + ahead);
    return word === undefined || word.length > KEYWORD_BYTES_MAX ? '' : byteTextOf(word).toUpperCase();
  }

  /** Like `peek`, and moves on. */
  keyword(): string {
    const keyword = this.peek();
    this.#at++;
    return keyword;
  }

  take(keyword: string): boolean {
    const isNext = this.peek() === keyword;
    if (isNext) this.#at++;
    return isNext;
  }

  /** Refuses the word that `keyword` has returned. */
  unknown(): never {
    return refuse(`SEARCH_ARG_UNRECOGNIZED Unknown argument \`${printable(this.#words[this.#at - 1])}\``);
  }

  /** @param what Names the word in an error. */
  bytes(what: string): Uint8Array {
    if (!this.hasMore) badArguments(what, NONE_LEFT);
    return this.#words[this.#at++];
  }

  text(what: string): string {
    const bytes = this.bytes(what);
    if (bytes.length > TEXT_BYTES_MAX) badArguments(what, `over ${TEXT_BYTES_MAX} bytes`);
    return strictUtf8(bytes) ?? badArguments(what, `'${printable(bytes)}' is not UTF-8`);
  }

  number(what: string, min: number, max: number): number {
    const bytes = this.bytes(what);
    const value = parseNumber(bytes);
    if (!(value >= min && value <= max))
      badArguments(what, `expected a number from ${min} to ${max}, got '${printable(bytes)}'`);
    return value;
  }

  integer(what: string, min: number, max = Number.MAX_SAFE_INTEGER): number {
    const value = this.number(what, min, max);
    if (!Number.isInteger(value)) badArguments(what, `expected a whole number, got ${value}`);
    return value;
  }

  oneOf<Choice extends string>(what: string, choices: readonly Choice[]): Choice {
    const word = this.peek();
    const given = printable(this.bytes(what));
    return (
      choices.find((choice) => choice === word) ??
      badArguments(what, `expected one of ${choices.join(', ')}, got '${given}'`)
    );
  }

  /** A count, and then so many words. */
  counted(what: string): Words {
    const count = this.integer(what, 0);
    if (count > this.left) badArguments(what, NONE_LEFT);
    this.#at += count;
    return new Words(this.#words.slice(this.#at - count, this.#at));
  }

  /** Calls `read` until no word is left. */
  all<T>(read: (words: Words) => T): T[] {
    const items: T[] = [];
    while (this.hasMore) items.push(read(this));
    return items;
  }
}
