/** What FT.CREATE and FT.ALTER define. */
import { type Options, Reader } from './search_options.ts';

export interface Field {
  readonly name: string;
  readonly path: string;
  /** Such as `TAG`. */
  readonly type: string;
  readonly options: Options;
}

export interface Definition {
  readonly on: 'HASH' | 'JSON';
  readonly prefixes: readonly string[];
  readonly stopWords: readonly string[];
  readonly options: Options;
  readonly fields: readonly Field[];
  /** Those of `fields` that FT.ALTER has added. */
  readonly added: readonly Field[];
}

/** By a group's name, its words. */
export type Synonyms = Readonly<Record<string, readonly string[]>>;

export interface SearchIndex {
  readonly database: number;
  readonly name: string;
  readonly definition: Definition;
  readonly aliases: readonly string[];
  readonly synonyms: Synonyms;
}

const STOP_WORDS =
  'a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with';

const UNSTORED = /^(ASYNC|NOSCOREIDX|INDEXALL)$/;

/** @param words Those after the index's name. */
export function definitionOf(words: readonly string[]): Definition {
  const reader = new Reader(words);
  const options = reader.options(() => reader.take('SCHEMA'));
  return {
    on: options.ON?.[0] === 'JSON' ? 'JSON' : 'HASH',
    prefixes: options.PREFIX ?? [''],
    stopWords: options.STOPWORDS ?? STOP_WORDS.split(' '),
    options,
    fields: fieldsOf(reader),
    added: [],
  };
}

/** Each field has `AS`. A vector's algorithm and its number of attributes count as options. */
export function fieldsOf(reader: Reader): Field[] {
  const fields: Field[] = [];
  while (reader.peek() !== undefined) {
    const [path, name = path, type] = [reader.next(), reader.after('AS'), reader.next()];
    fields.push({ name, path, type, options: reader.options(() => reader.peek(1) === 'AS') });
  }
  return fields;
}

/** The same text for definitions that differ only in the order of their options, and in naming their defaults. */
export function settingsOf({ options, fields }: Definition): string {
  const listed = (own: Options, defaults: Options): string[] =>
    Object.entries({ ...defaults, ...own })
      .filter(([name]) => !UNSTORED.test(name))
      .map(([name, words]) => `${name} ${words}`)
      .sort();
  return JSON.stringify([
    listed(options, { PREFIX: [''], LANGUAGE: ['english'], SCORE: ['1'] }),
    fields.map((field) => [field.path, field.name, field.type, listed(field.options, { SPHERICAL: [] })]),
  ]);
}

export function fieldNamed({ fields }: Definition, name: string): Field | undefined {
  return fields.find((field) => field.name === name);
}

/** The words of the groups that have the word. */
export function synonymsOf(synonyms: Synonyms, word: string): string[] {
  return [...new Set(Object.values(synonyms).flatMap((words) => (words.includes(word) ? words : [])))];
}
