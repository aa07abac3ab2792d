/** Turns the typed arguments of a `SearchIndex` into the words of `FT.*`. It checks names and types, and the commands' parsers check the rest. */
import { checkFields, checkObject, describeValue } from '../base/arguments.ts';
import { EnvelopeError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import { RESULTS_MAX } from '../kinds/search/parse/options.ts';
import { checkOptions } from './checks.ts';
import type {
  AggregateStep,
  QueryOptions,
  SearchField,
  SearchFields,
  SearchOptions,
  SearchParameter,
  SearchSchema,
  SortKey,
} from './search_types.ts';

export type Word = string | number | Uint8Array;
export type DocumentKind = 'json' | 'hash';

const FLAGS = ['indexMissing', 'sortable', 'noIndex', 'noStem', 'caseSensitive', 'indexEmpty'] as const;
const SCALAR = ['type', 'path', 'indexMissing', 'sortable', 'noIndex'];
const VECTOR = ['dimensions', 'metric', 'algorithm', 'components', 'links', 'buildEffort', 'effort'];
const FIELD_OPTIONS = new Map<unknown, ReadonlySet<string>>([
  ['text', new Set([...SCALAR, 'weight', 'noStem', 'indexEmpty'])],
  ['tag', new Set([...SCALAR, 'separator', 'caseSensitive', 'indexEmpty'])],
  ['numeric', new Set(SCALAR)],
  ['geo', new Set(SCALAR)],
  ['vector', new Set(['type', 'path', 'indexMissing', ...VECTOR])],
]);
const VECTOR_ARRAYS = ['Float32Array', 'Float64Array', 'Int8Array', 'Uint8Array'];

export function bytesOfWords(words: readonly Word[]): Uint8Array[] {
  return words.map((word) => (word instanceof Uint8Array ? word : utf8(`${word}`)));
}

/** The options of FT.CREATE. */
export function schemaWords<K>(
  schema: SearchSchema<K>,
  on: DocumentKind,
  encode: (key: K) => Uint8Array,
): Word[] {
  checkObject('a schema is', schema);
  checkOptions('a schema', schema);
  const { prefixes = [], filter, language, stopWords } = schema;
  return [
    ...['ON', on, 'PREFIX', ...counted(list('prefixes', prefixes).map((key) => new Uint8Array(encode(key))))],
    ...option('FILTER', text, 'filter', filter),
    ...option('LANGUAGE', text, 'language', language),
    ...(stopWords === undefined ? [] : ['STOPWORDS', ...counted(texts('stopWords', stopWords))]),
  ];
}

/** The words of each field. */
export function fieldWords(fields: SearchFields, on: DocumentKind): Word[] {
  const entries = entriesOf('fields', fields);
  if (entries.length === 0) invalid('fields must have at least one field');
  return entries.flatMap(([name, given]) => {
    const field = (typeof given === 'string' ? { type: given } : given) as SearchField;
    const what = `the field ${describeValue(name)}`;
    checkObject(`${what} is a type or`, field);
    const known =
      FIELD_OPTIONS.get(field.type) ??
      invalid(`the type of ${what} must be one of ${[...FIELD_OPTIONS.keys()].join(', ')}`);
    checkFields(what, field, known);
    const { path = on === 'hash' ? name : pathOf(name) } = field;
    return [
      ...[text('path', path), 'AS', name, field.type],
      ...(field.type === 'vector' ? vectorWords(field) : []),
      ...(field.type === 'text' ? option('WEIGHT', number, 'weight', field.weight) : []),
      ...(field.type === 'tag' ? option('SEPARATOR', text, 'separator', field.separator) : []),
      ...FLAGS.filter((flag) => isSet(flag, Reflect.get(field, flag))),
    ];
  });
}

function pathOf(property: string): string {
  return /^[a-z_]\w*$/i.test(property) ? `$.${property}` : `$[${JSON.stringify(property)}]`;
}

function vectorWords(field: SearchField & { type: 'vector' }): Word[] {
  const { algorithm = 'hnsw', components = 'float32', metric = 'cosine' } = field;
  return [
    text('algorithm', algorithm),
    ...counted([
      ...['TYPE', text('components', components), 'DIM', number('dimensions', field.dimensions)],
      ...['DISTANCE_METRIC', text('metric', metric)],
      ...option('M', number, 'links', field.links),
      ...option('EF_CONSTRUCTION', number, 'buildEffort', field.buildEffort),
      ...option('EF_RUNTIME', number, 'effort', field.effort),
    ]),
  ];
}

/** Those of FT.SEARCH after the index. Fields are asked for in dialect 3, which answers JSON with its types. */
export function searchWords(
  query: string,
  options: SearchOptions & { readonly fields?: readonly string[] },
): Word[] {
  const { sort, offset = 0, limit = 10, fields } = options;
  return [
    ...queryWords(query, options, fields === undefined ? 2 : 3),
    ...['WITHSCORES', 'LIMIT', number('offset', offset), number('limit', limit)],
    ...(sort === undefined ? [] : ['SORTBY', ...sortWords(sort)]),
    ...(fields === undefined ? [] : ['RETURN', ...columnWords('fields', fields)]),
    ...markingWords(options),
  ];
}

function markingWords({ highlight, summarize }: SearchOptions): Word[] {
  const words: Word[] = [];
  const begin = (name: 'highlight' | 'summarize', own: { readonly fields?: readonly string[] }): void => {
    checkOptions(name, own);
    words.push(
      name.toUpperCase(),
      ...(own.fields === undefined ? [] : ['FIELDS', ...counted(texts('fields', own.fields))]),
    );
  };
  if (highlight !== undefined) {
    begin('highlight', highlight);
    const { open = '<b>', close = '</b>' } = highlight;
    words.push('TAGS', text('open', open), text('close', close));
  }
  if (summarize !== undefined) {
    begin('summarize', summarize);
    words.push(
      ...option('FRAGS', number, 'fragments', summarize.fragments),
      ...option('LEN', number, 'words', summarize.words),
      ...option('SEPARATOR', text, 'separator', summarize.separator),
    );
  }
  return words;
}

/** Those of FT.SYNUPDATE after the index. Without the option, a first synonym could be taken for it. */
export function synonymWords(group: string, synonyms: readonly string[]): Word[] {
  return [text('the group', group), 'SKIPINITIALSCAN', ...texts('synonyms', synonyms)];
}

/** Those of FT.AGGREGATE after the index. */
export function aggregateWords(
  query: string,
  steps: readonly AggregateStep[],
  options: QueryOptions,
): Word[] {
  const words = queryWords(query, options, 2);
  let isArranged = false;
  for (const step of list('steps', steps)) {
    const own = stepWords(step);
    // The command would merge the two into one.
    if (own[0] === 'LIMIT' && isArranged) invalid('sort, offset and limit belong in one step');
    isArranged = own[0] === 'LIMIT' || (isArranged && own[0] !== 'GROUPBY');
    for (const word of own) words.push(word);
  }
  return words;
}

function stepWords(step: AggregateStep): Word[] {
  checkObject('a step is', step);
  const has = (...names: string[]): void => checkFields('this step', step, new Set(names));
  if ('load' in step) {
    has('load');
    return ['LOAD', ...columnWords('load', step.load)];
  }
  if ('apply' in step) {
    has('apply', 'as');
    return ['APPLY', text('apply', step.apply), 'AS', text('as', step.as)];
  }
  if ('filter' in step) {
    has('filter');
    return ['FILTER', text('filter', step.filter)];
  }
  if ('groupBy' in step) {
    has('groupBy', 'reduce');
    const reducers = entriesOf('reduce', step.reduce ?? {}).flatMap(([name, reducer]) => {
      const [how, ...args] = list<string | number>('a reducer', reducer);
      const words = args.map((one, at) =>
        at === 0 ? `@${text('a field', one)}` : number('an argument', one),
      );
      return ['REDUCE', text('a reducer', how), ...counted(words), 'AS', name];
    });
    return ['GROUPBY', ...counted(texts('groupBy', step.groupBy).map((name) => `@${name}`)), ...reducers];
  }
  checkOptions('a step', step);
  const { sort = [], offset = 0, limit = RESULTS_MAX } = step;
  return [
    ...['LIMIT', number('offset', offset), number('limit', limit)],
    ...['SORTBY', ...counted(list('sort', sort).flatMap(sortWords))],
  ];
}

function queryWords(query: string, options: QueryOptions, dialect: number): Word[] {
  const params = entriesOf('params', options.params ?? {});
  return [
    ...[text('the query', query), 'DIALECT', dialect],
    ...['PARAMS', ...counted(params.flatMap(([name, value]) => [name, parameterWord(name, value)]))],
    ...(isSet('verbatim', options.verbatim) ? ['VERBATIM'] : []),
    ...option('LANGUAGE', text, 'language', options.language),
    ...option('SCORER', text, 'scorer', options.scorer),
    ...option('TIMEOUT', number, 'timeoutMs', options.timeoutMs),
  ];
}

/** Copies a vector, because the caller may reuse its array while the search runs. */
function parameterWord(name: string, value: SearchParameter): Word {
  const what = `the parameter ${describeValue(name)}`;
  if (typeof value === 'number') return value;
  if (typeof value === 'string') return text(what, value);
  const array: unknown = Array.isArray(value)
    ? Float32Array.from(value, (one) => number(`each part of ${what}`, one))
    : value;
  if (!ArrayBuffer.isView(array) || !VECTOR_ARRAYS.includes(Reflect.get(array, Symbol.toStringTag)))
    invalid(`${what} must be a string, a number, an array of numbers or one of ${VECTOR_ARRAYS.join(', ')}`);
  return new Uint8Array(array.buffer, array.byteOffset, array.byteLength).slice();
}

function sortWords(key: SortKey): Word[] {
  checkObject('a sort key is', key);
  checkOptions('a sort key', key);
  return [`@${text('by', key.by)}`, isSet('descending', key.descending) ? 'DESC' : 'ASC'];
}

/** With its `@`, a field named `as` is no keyword. */
function columnWords(what: string, names: readonly string[]): Word[] {
  return counted(texts(what, names).map((name) => `@${name}`));
}

function counted(words: readonly Word[]): Word[] {
  return [words.length, ...words];
}

function option(
  keyword: string,
  check: (what: string, value: unknown) => Word,
  what: string,
  value: unknown,
): Word[] {
  return value === undefined ? [] : [keyword, check(what, value)];
}

/** @throws EnvelopeError `INVALID` */
export function text(what: string, value: unknown): string {
  if (typeof value === 'string' && value.isWellFormed()) return value;
  return invalid(`${what} must be a well-formed string, got ${describeValue(value)}`);
}

function texts(what: string, values: readonly string[]): string[] {
  return list(what, values).map((value) => text(`each of ${what}`, value));
}

export function number(what: string, value: unknown): number {
  return typeof value === 'number' ? value : invalid(`${what} must be a number, got ${describeValue(value)}`);
}

export function isSet(what: string, value: unknown): boolean {
  if (value === undefined || typeof value === 'boolean') return value === true;
  return invalid(`${what} must be true or false, got ${describeValue(value)}`);
}

export function list<T>(what: string, value: readonly T[]): readonly T[] {
  return Array.isArray(value)
    ? Array.from(value)
    : invalid(`${what} must be an array, got ${describeValue(value)}`);
}

export function entriesOf<T>(what: string, value: Readonly<Record<string, T>>): [string, T][] {
  if (Object.prototype.toString.call(value) !== '[object Object]') invalid(`${what} must be a plain object`);
  return Object.entries(value).map(([name, one]) => [text(`a name in ${what}`, name), one]);
}

function invalid(why: string): never {
  throw new EnvelopeError('INVALID', why);
}
