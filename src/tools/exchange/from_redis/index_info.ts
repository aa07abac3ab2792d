/**
 * Turns what Redis' FT.INFO answers in RESP2 into the arguments of FT.CREATE. The shapes are those of RediSearch 2.8 (Redis Stack 7.2)
 * to 8.8. A field is a list of names and values, with its flags at the end.
 */

import { EnvelopeError } from '../../../base/errors.ts';
import { FIELD_TYPES, FLAGS } from '../../../kinds/search/define/definition.ts';
import { itemsOf, type ReadReply, type Words } from '../../../protocol/kind_exchange.ts';
import { bulkOf } from '../record.ts';

export interface DescribedIndex {
  /** Those of FT.CREATE, after the name. */
  readonly words: Words;
  /** Each field or setting that they lack, and why. */
  readonly leftOut: readonly string[];
  /** The names of the text fields that can be searched. FT.INFO does not show which of them are `PHONETIC`. */
  readonly textFields: readonly string[];
  /** Whether a field of another type comes before one of those. */
  readonly hasMixedOrder: boolean;
}

type Named = ReadonlyMap<string, ReadReply>;

interface DescribedField {
  readonly name: string;
  readonly type: string;
  readonly field: Named;
  readonly flags: readonly string[];
}

/** The keywords of FT.CREATE, by the names that FT.INFO has for them. */
const INDEX_OPTIONS = {
  key_type: 'ON',
  filter: 'FILTER',
  default_language: 'LANGUAGE',
  language_field: 'LANGUAGE_FIELD',
  score_field: 'SCORE_FIELD',
  payload_field: 'PAYLOAD_FIELD',
};
const VECTOR_OPTIONS = {
  data_type: 'TYPE',
  dim: 'DIM',
  distance_metric: 'DISTANCE_METRIC',
  M: 'M',
  ef_construction: 'EF_CONSTRUCTION',
  ef_runtime: 'EF_RUNTIME',
  graph_max_degree: 'GRAPH_MAX_DEGREE',
  construction_window_size: 'CONSTRUCTION_WINDOW_SIZE',
  search_window_size: 'SEARCH_WINDOW_SIZE',
};
/** Redis wants these two last. */
const LAST_FLAGS = ['SORTABLE', 'UNF'];

/** By algorithm, the setting that decides how many neighbours a query misses. */
const EFFORTS: Readonly<Partial<Record<string, string>>> = {
  HNSW: 'EF_RUNTIME',
  'SVS-VAMANA': 'SEARCH_WINDOW_SIZE',
};

/** @param phonetic The names of the fields that get `PHONETIC`. @throws EnvelopeError if the reply has another shape. */
export function describedIndex(reply: ReadReply, phonetic: readonly string[] = []): DescribedIndex {
  const info = namedIn(itemsOf(reply));
  const definition = namedIn(itemsOf(required(info, 'index_definition')));
  const listed = (keyword: string, list: ReadReply | undefined): Words => {
    const items =
      list === undefined ? [] : itemsOf(list).filter((item) => item.type !== 'bulk' || item.value !== null);
    return list === undefined ? [] : [keyword, `${items.length}`, ...items.map(wordOf)];
  };
  const score = definition.get('default_score');
  const described = itemsOf(required(info, 'attributes')).map((field) => describedField(itemsOf(field)));
  const fields = described.map((field) => wordsOfField(field, phonetic));
  const texts = described.filter(({ type, flags }) => type === 'TEXT' && !flags.includes('NOINDEX'));
  return {
    words: [
      ...optionsIn(definition, INDEX_OPTIONS),
      ...listed('PREFIX', definition.get('prefixes')),
      // Redis shows no default score of 0.
      ...['SCORE', score === undefined ? '0' : wordOf(score)],
      ...listed('STOPWORDS', info.get('stopwords_list')),
      ...itemsOf(required(info, 'index_options')).map(wordOf),
      'SCHEMA',
      ...fields.filter((field) => typeof field !== 'string').flat(),
    ],
    leftOut: [...fields.filter((field) => typeof field === 'string'), ...described.flatMap(hiddenEffortOf)],
    textFields: texts.map(({ name }) => name),
    hasMixedOrder: texts.some((field, at) => field !== described[at]),
  };
}

function describedField(items: readonly ReadReply[]): DescribedField {
  const texts = items.map((item) => (item.type === 'array' ? '' : String(wordOf(item))));
  const firstFlag = texts.findIndex((text, at) => at % 2 === 0 && FLAGS.some((flag) => flag === text));
  const field = namedIn(firstFlag < 0 ? items : items.slice(0, firstFlag));
  const flags = firstFlag < 0 ? [] : texts.slice(firstFlag);
  const [name, type] = ['attribute', 'type'].map((one) => String(wordOf(required(field, one))));
  return { name, type, field, flags };
}

function hiddenEffortOf({ name, field }: DescribedField): string[] {
  const algorithm = field.get('algorithm');
  const setting = algorithm && EFFORTS[String(wordOf(algorithm))];
  return setting === undefined || field.has(setting.toLowerCase())
    ? []
    : [`the ${setting} of the field '${name}', if it has one: this Redis does not show it`];
}

/** A string says why the field cannot be defined. */
function wordsOfField(
  { name, type, field, flags }: DescribedField,
  phonetic: readonly string[],
): Words | string {
  const [path, attribute] = ['identifier', 'attribute'].map((one) => wordOf(required(field, one)));
  if (!FIELD_TYPES.some((known) => known === type)) return `the field '${name}': ${type} is not supported`;
  if (type === 'VECTOR' && !field.has('dim'))
    return `the field '${name}': this Redis does not show its settings`;
  const vector = optionsIn(field, VECTOR_OPTIONS);
  const separator = field.get('SEPARATOR');
  return [
    ...[path, 'AS', attribute, type],
    ...(vector.length === 0 ? [] : [wordOf(required(field, 'algorithm')), `${vector.length}`, ...vector]),
    ...(field.has('coord_system') ? [wordOf(required(field, 'coord_system'))] : []),
    ...optionsIn(field, { WEIGHT: 'WEIGHT' }),
    // Redis' four matchers are one algorithm.
    ...(phonetic.includes(name) ? ['PHONETIC', 'dm:en'] : []),
    // A tag of a JSON value has none by default.
    ...(separator === undefined || wordOf(separator).length === 0
      ? []
      : ['SEPARATOR', unescaped(wordOf(separator))]),
    ...flags.filter((flag) => !LAST_FLAGS.includes(flag)),
    ...flags.filter((flag) => LAST_FLAGS.includes(flag)),
  ];
}

/** Redis spells a line end out, since a simple string cannot hold one. */
function unescaped(separator: Buffer): Words[number] {
  return { '\\n': '\n', '\\r': '\r' }[String(separator)] ?? separator;
}

function optionsIn(named: Named, keywords: Readonly<Record<string, string>>): Words {
  return Object.entries(keywords).flatMap(([name, keyword]) => {
    const value = named.get(name);
    return value === undefined ? [] : [keyword, wordOf(value)];
  });
}

function namedIn(items: readonly ReadReply[]): Named {
  const named = new Map<string, ReadReply>();
  for (let at = 0; at + 1 < items.length; at += 2)
    if (items[at].type !== 'array') named.set(String(wordOf(items[at])), items[at + 1]);
  return named;
}

function required(named: Named, name: string): ReadReply {
  const value = named.get(name);
  if (value === undefined) throw new EnvelopeError('REPLY', `FT.INFO has no ${name}`);
  return value;
}

/** @throws EnvelopeError */
export function wordOf(reply: ReadReply): Buffer {
  if (reply.type === 'array') throw new EnvelopeError('REPLY', 'FT.INFO has a list in the place of a word');
  if (reply.type === 'bulk') return bulkOf(reply) ?? Buffer.alloc(0);
  if (!('text' in reply)) return Buffer.from(String(reply.value));
  // The reader has decoded a simple string, and other bytes than UTF-8 are lost.
  if (reply.text.includes('\ufffd'))
    throw new EnvelopeError('REPLY', 'it has a name or prefix that is not UTF-8');
  return Buffer.from(reply.text);
}
