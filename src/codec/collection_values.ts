/**
 * Encodes the arguments and decodes the replies of the typed calls on collections, for the driver and the embedded store.
 * The calls are generated from `clients/collections/description.ts`, which names these methods.
 */
import { describeValue } from '../base/arguments.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { type Encoding, encodingOf } from './encoding.ts';

/** A `Map`, a list of pairs, or with names that are strings a plain object. */
export type Pairs<Name, Value> =
  Iterable<readonly [Name, Value]> | (Name extends string ? Readonly<Record<string, Value>> : never);

export interface Scored<V> {
  readonly member: V;
  readonly score: number;
}

export interface StreamEntry<K, V> {
  readonly id: string;
  readonly fields: Map<K, V>;
}

export interface Page<Items> {
  /** Where the next call continues. */
  readonly cursor: string;
  readonly items: Items;
}

/** A reply in the shape of RESP3. A map is a list of alternating names and values. */
export type Item = Uint8Array | string | number | bigint | boolean | null | readonly Item[];

/** Fields have the encoding of keys, and members that of values. `encode` returns bytes that nobody changes later. */
export interface Encodings<K, V> {
  readonly keys: Encoding<K>;
  readonly values: Encoding<V>;
}

const TEXT = encodingOf('utf8');
const EMPTY: Uint8Array = new Uint8Array(0);

/** Builds a command. */
export class Words<K, V> {
  readonly list: Uint8Array[] = [];
  readonly #encodings: Encodings<K, V>;
  readonly #key: Uint8Array;

  constructor(encodings: Encodings<K, V>, key: Uint8Array) {
    this.#encodings = encodings;
    this.#key = key;
  }

  key(): this {
    return this.#add(this.#key);
  }

  text(text: string): this {
    return this.#add(TEXT.encode(text));
  }

  field(field: K): this {
    return this.#add(this.#encodings.keys.encode(field));
  }

  value(value: V): this {
    return this.#add(this.#encodings.values.encode(value));
  }

  member(member: V): this {
    return this.value(member);
  }

  integer(integer: number): this {
    if (!Number.isSafeInteger(integer)) refuse('a whole number', integer);
    return this.text(String(integer));
  }

  real(real: number): this {
    if (typeof real !== 'number') refuse('a number', real);
    return this.text(String(real).replace('Infinity', 'inf'));
  }

  duration(ms: number): this {
    return this.integer(Math.ceil(ms));
  }

  fields(fields: readonly K[]): this {
    for (const field of checkedArray(fields)) this.field(field);
    return this;
  }

  values(values: readonly V[]): this {
    for (const value of checkedArray(values)) this.value(value);
    return this;
  }

  members(members: readonly V[]): this {
    return this.values(members);
  }

  texts(texts: readonly string[]): this {
    for (const text of checkedArray(texts)) this.text(text);
    return this;
  }

  pairs(pairs: Pairs<K, V>): this {
    for (const [field, value] of entriesOf<K, V>(pairs)) this.field(field).value(value);
    return this;
  }

  scores(scores: Pairs<V, number>): this {
    for (const [member, score] of entriesOf<V, number>(scores)) this.real(score).value(member);
    return this;
  }

  #add(word: Uint8Array): this {
    this.list.push(word);
    return this;
  }
}

function refuse(wanted: string, given: unknown): never {
  throw new EnvelopeError('INVALID', `expected ${wanted}, got ${describeValue(given)}`);
}

/** A string is iterable too, and would be taken as its characters. */
function checkedArray<T>(items: readonly T[]): readonly T[] {
  return Array.isArray(items) ? items : refuse('an array', items);
}

function entriesOf<Name, Value>(pairs: Pairs<Name, Value>): (readonly [Name, Value])[] {
  if (typeof pairs !== 'object' || pairs === null) refuse('an object, a Map or an array of pairs', pairs);
  const entries: unknown[] = Symbol.iterator in pairs ? [...pairs] : Object.entries(pairs);
  for (const pair of entries) if (!Array.isArray(pair) || pair.length !== 2) refuse('a pair', pair);
  return entries as [Name, Value][];
}

type Decode<T> = (item: Item) => T;

const itemsOf = (item: Item | undefined): readonly Item[] => (Array.isArray(item) ? item : []);
const bytesOf = (item: Item): Uint8Array => (item instanceof Uint8Array ? item : EMPTY);

/** Why a result cannot be returned. Its error carries the result, because a pop has already removed it. */
export interface DecodeFailure {
  readonly code: 'ENCODING' | 'INVALID';
  readonly message: string;
  readonly cause?: unknown;
  /** The result with bytes in place of a value, or a bigint in place of a number. */
  readonly undecoded: unknown;
}

export function encodingFailure(cause: unknown, undecoded: unknown): DecodeFailure {
  return { code: 'ENCODING', message: toError(cause).message, cause, undecoded };
}

function plainError({ code, message, ...details }: DecodeFailure): Error {
  return Object.assign(new EnvelopeError(code, message), details);
}

/** Null decodes as the answer for a missing key: 0, false, or nothing. */
export class Replies<K, V> {
  readonly #encodings: Encodings<K, V>;
  readonly #errorOf: (failure: DecodeFailure) => Error;

  constructor(encodings: Encodings<K, V>, errorOf = plainError) {
    this.#encodings = encodings;
    this.#errorOf = errorOf;
  }

  readonly field: Decode<K> = (item) => this.#decode(this.#encodings.keys, item);
  readonly value: Decode<V> = (item) => this.#decode(this.#encodings.values, item);
  readonly member = this.value;
  readonly text: Decode<string> = (item) => (typeof item === 'string' ? item : TEXT.decode(bytesOf(item)));
  readonly real: Decode<number> = Number;
  readonly flag: Decode<boolean> = Boolean;
  readonly nothing: Decode<void> = () => {};

  readonly integer: Decode<number> = (item) => {
    if (Number.isSafeInteger(Number(item))) return Number(item);
    const message = `the call has taken effect, but a number cannot represent its result ${item}`;
    throw this.#errorOf({ code: 'INVALID', message, undecoded: item });
  };

  readonly pairs: Decode<Map<K, V>> = (item) => {
    const items = itemsOf(item);
    const pairs = new Map<K, V>();
    for (let at = 0; at + 1 < items.length; at += 2)
      pairs.set(this.field(items[at]), this.value(items[at + 1]));
    return pairs;
  };

  /** The reply of a pop that waits begins with the key. */
  readonly scored: Decode<Scored<V>> = (item) => {
    const [member, given] = itemsOf(item).slice(-2);
    const score = Number(given);
    return { member: this.#decode(this.#encodings.values, member, score), score };
  };

  readonly entry: Decode<StreamEntry<K, V>> = (item) => {
    const [id, fields] = itemsOf(item);
    return { id: this.text(id), fields: this.pairs(fields) };
  };

  optional<T>(decode: Decode<T>): Decode<T | undefined> {
    return (item) => (item === null || (Array.isArray(item) && item.length === 0) ? undefined : decode(item));
  }

  list<T>(decode: Decode<T>): Decode<T[]> {
    return (item) => itemsOf(item).map((one) => decode(one));
  }

  second<T>(decode: Decode<T>): Decode<T> {
    return (item) => decode(itemsOf(item)[1] ?? null);
  }

  page<T>(decode: Decode<T>): Decode<Page<T>> {
    return (item) => ({ cursor: this.text(itemsOf(item)[0]), items: this.second(decode)(item) });
  }

  /** @param score That of a sorted set's member. */
  #decode<T>(encoding: Encoding<T>, item: Item, score?: number): T {
    try {
      return encoding.decode(bytesOf(item));
    } catch (cause) {
      const bytes = new Uint8Array(bytesOf(item));
      throw this.#errorOf(encodingFailure(cause, score === undefined ? bytes : { member: bytes, score }));
    }
  }
}
