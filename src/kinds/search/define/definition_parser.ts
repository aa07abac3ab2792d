/** Parses the arguments of FT.CREATE and FT.ALTER, and turns a definition back into them. */

import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { DIMENSIONS_MAX, EFFORT_MAX } from '../../../vector/spec.ts';
import { leftOut, refuse, type Words } from '../words.ts';
import {
  ALGORITHMS,
  COMPONENT_TYPES,
  type Definition,
  DISTANCE_METRICS,
  FIELD_TYPES,
  type FieldDefinition,
  type FieldType,
  FLAGS,
  type Flag,
  type VectorDefinition,
} from './definition.ts';
import { isLanguage, type Language } from './stemmers.ts';
import { normalWord } from './text.ts';

type Editable<T> = { -readonly [Name in keyof T]: T[Name] };

const PREFIXES_MAX = 1024;
const PREFIX_BYTES_MAX = 1024;
const WEIGHT_MAX = 1_000_000;
/** In Redis these save memory, and take away what needs it. Here they change nothing. */
const HINTS = ['MAXTEXTFIELDS', 'NOOFFSETS', 'NOHL', 'NOFIELDS', 'NOFREQS'];
const COMMON_FLAGS: readonly Flag[] = ['SORTABLE', 'UNF', 'NOINDEX', 'INDEXMISSING'];
const FLAGS_BY_TYPE: Readonly<Record<FieldType, readonly Flag[]>> = {
  TEXT: [...COMMON_FLAGS, 'NOSTEM', 'WITHSUFFIXTRIE', 'INDEXEMPTY'],
  TAG: [...COMMON_FLAGS, 'CASESENSITIVE', 'WITHSUFFIXTRIE', 'INDEXEMPTY'],
  NUMERIC: COMMON_FLAGS,
  GEO: COMMON_FLAGS,
  VECTOR: ['INDEXMISSING'],
};
const SETTINGS: Readonly<Record<VectorDefinition['algorithm'], readonly string[]>> = {
  FLAT: ['INITIAL_CAP', 'BLOCK_SIZE'],
  HNSW: ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON'],
  'SVS-VAMANA': [
    'GRAPH_MAX_DEGREE',
    'CONSTRUCTION_WINDOW_SIZE',
    'SEARCH_WINDOW_SIZE',
    'EPSILON',
    'COMPRESSION',
    'TRAINING_THRESHOLD',
    'REDUCE',
  ],
};

export function parseDefinition(words: Words): Definition {
  const options: string[] = [];
  const made: Editable<Definition> = {
    rules: 1,
    on: 'HASH',
    prefixes: [],
    language: 'english',
    score: 1,
    options,
    fields: [],
  };
  while (!words.take('SCHEMA')) {
    if (!words.hasMore) refuse('No schema found');
    const keyword = words.keyword();
    if (keyword === 'ON') made.on = words.oneOf('ON', ['HASH', 'JSON']);
    else if (keyword === 'PREFIX')
      made.prefixes = words.counted(keyword).all((each) => byteTextOf(each.bytes(keyword)));
    else if (keyword === 'FILTER') made.filter = words.text(keyword);
    else if (keyword === 'LANGUAGE') made.language = parseLanguage(words);
    else if (keyword === 'LANGUAGE_FIELD') made.languageField = words.text(keyword);
    else if (keyword === 'SCORE') made.score = words.number(keyword, 0, 1);
    else if (keyword === 'SCORE_FIELD') made.scoreField = words.text(keyword);
    else if (keyword === 'PAYLOAD_FIELD') made.payloadField = words.text(keyword);
    else if (keyword === 'STOPWORDS')
      made.stopWords = words.counted(keyword).all((each) => normalWord(byteTextOf(each.bytes(keyword))));
    else if (keyword === 'INDEXALL') words.oneOf(keyword, ['ENABLE', 'DISABLE']);
    else if (keyword === 'SKIPINITIALSCAN' || HINTS.includes(keyword)) options.push(keyword);
    else if (keyword === 'TEMPORARY') leftOut('a TEMPORARY index');
    else words.unknown();
  }
  if (made.prefixes.length > PREFIXES_MAX || made.prefixes.some(({ length }) => length > PREFIX_BYTES_MAX))
    refuse(`an index has at most ${PREFIXES_MAX} prefixes of ${PREFIX_BYTES_MAX} bytes`);
  return { ...made, prefixes: made.prefixes.length > 0 ? made.prefixes : [''], fields: parseFields(words) };
}

export function parseLanguage(words: Words): Language {
  const name = words.text('LANGUAGE').toLowerCase();
  return isLanguage(name) ? name : leftOut(`the language '${name.slice(0, 64)}'`);
}

export function parseFields(words: Words): FieldDefinition[] {
  if (!words.hasMore) refuse('Fields arguments are missing');
  return words.all(parseField);
}

function parseField(words: Words): FieldDefinition {
  const path = words.text('SCHEMA');
  const name = words.take('AS') ? words.text('AS') : path;
  if (words.peek() === 'GEOSHAPE') leftOut('GEOSHAPE');
  const type = words.oneOf(`the type of field \`${name.slice(0, 64)}\``, FIELD_TYPES);
  const field: Editable<FieldDefinition> = { path, name, type, flags: [] };
  const flags = new Set<string>();
  if (type === 'VECTOR') field.vector = parseVector(words);
  while (!beginsField(words)) {
    if (FLAGS_BY_TYPE[type].some((flag) => flag === words.peek())) flags.add(words.keyword());
    else if (type === 'TEXT' && words.take('WEIGHT')) field.weight = words.number('WEIGHT', 0, WEIGHT_MAX);
    else if (type === 'TEXT' && words.take('PHONETIC')) leftOut('PHONETIC');
    else if (type === 'TAG' && words.take('SEPARATOR')) {
      field.separator = byteTextOf(words.bytes('SEPARATOR'));
      if (field.separator.length !== 1) refuse('Tag separator must be a single character');
    } else break;
  }
  return { ...field, flags: FLAGS.filter((flag) => flags.has(flag)) };
}

/** With `AS`, a field may be named like an option, as in `title TEXT weight AS weight NUMERIC`. */
function beginsField(words: Words): boolean {
  return words.peek(1) === 'AS' && FIELD_TYPES.some((type) => type === words.peek(3));
}

function parseVector(words: Words): VectorDefinition {
  const algorithm = words.oneOf('the vector algorithm', ALGORITHMS);
  const attributes = words.counted('VECTOR');
  const settings: Record<string, string | number> = {};
  const given: Partial<Editable<VectorDefinition>> = {};
  while (attributes.hasMore) {
    const name = attributes.keyword();
    if (name === 'TYPE') given.type = attributes.oneOf(name, COMPONENT_TYPES);
    else if (name === 'DIM') given.dimensions = attributes.integer(name, 1, DIMENSIONS_MAX);
    else if (name === 'DISTANCE_METRIC') given.metric = attributes.oneOf(name, DISTANCE_METRICS);
    else if (!SETTINGS[algorithm].includes(name)) attributes.unknown();
    else if (name === 'COMPRESSION') settings[name] = attributes.text(name);
    else if (name === 'EPSILON') settings[name] = attributes.number(name, 0, Number.MAX_SAFE_INTEGER);
    else settings[name] = attributes.integer(name, 0, /^EF_|WINDOW/.test(name) ? EFFORT_MAX : undefined);
  }
  const { type, dimensions, metric } = given;
  if (type === undefined || dimensions === undefined || metric === undefined)
    refuse('Missing mandatory parameter: a vector field needs TYPE, DIM and DISTANCE_METRIC');
  return { algorithm, type, dimensions, metric, settings };
}

/** The arguments of FT.CREATE after the index's name. An export indexes all keys, so `SKIPINITIALSCAN` is left out. */
export function wordsOfDefinition(definition: Definition): Uint8Array[] {
  const { on, prefixes, language, score, stopWords, options, fields } = definition;
  const words = [
    ...['ON', on, 'PREFIX', prefixes.length, ...prefixes.map((prefix) => bytesOfText(prefix))],
    ...option('FILTER', definition.filter),
    ...['LANGUAGE', language, ...option('LANGUAGE_FIELD', definition.languageField)],
    ...['SCORE', score, ...option('SCORE_FIELD', definition.scoreField)],
    ...option('PAYLOAD_FIELD', definition.payloadField),
    ...option('STOPWORDS', stopWords?.length),
    ...(stopWords ?? []).map((word) => bytesOfText(word)),
    ...options.filter((word) => HINTS.includes(word)),
    'SCHEMA',
    ...fields.flatMap(wordsOfField),
  ];
  return words.map((word) => (word instanceof Uint8Array ? word : utf8(`${word}`)));
}

type Word = string | number | Uint8Array;

function wordsOfField({ path, name, type, flags, weight, separator, vector }: FieldDefinition): Word[] {
  const attributes = Object.entries({
    TYPE: vector?.type,
    DIM: vector?.dimensions,
    DISTANCE_METRIC: vector?.metric,
    ...vector?.settings,
  }).flatMap(([attribute, value]) => option(attribute, value));
  return [
    ...[path, 'AS', name, type],
    ...(vector === undefined ? [] : [vector.algorithm, attributes.length, ...attributes]),
    ...option('WEIGHT', weight),
    ...option('SEPARATOR', separator && bytesOfText(separator)),
    // Redis wants these two last.
    ...flags.filter((flag) => flag !== 'SORTABLE' && flag !== 'UNF'),
    ...flags.filter((flag) => flag === 'SORTABLE' || flag === 'UNF'),
  ];
}

function option(keyword: string, value: Word | undefined): Word[] {
  return value === undefined ? [] : [keyword, value];
}
