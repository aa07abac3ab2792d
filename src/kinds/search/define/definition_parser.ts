/** Parses the arguments of FT.CREATE and FT.ALTER, and turns a definition back into them. */

import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { parseExpression } from '../expressions/expression.ts';
import { parseNumber } from '../values.ts';
import { leftOut, refuse, type Words } from '../words.ts';
import {
  COORDINATE_SYSTEMS,
  type Definition,
  FIELD_TYPES,
  type FieldDefinition,
  type FieldType,
  FLAGS,
  type Flag,
  PHONETIC_MATCHERS,
  type VectorDefinition,
} from './definition.ts';
import { isLanguage, type Language } from './stemmers.ts';
import { normalWord } from './text.ts';
import { parseVector } from './vector_parser.ts';
import { graphSpecOf, vectorOfSpec } from './vectors.ts';

type Editable<T> = { -readonly [Name in keyof T]: T[Name] };

const PREFIXES_MAX = 1024;
const PREFIX_BYTES_MAX = 1024;
const FIELDS_MAX = 1024;
const WEIGHT_MAX = 1_000_000;
/** They change no record. NOFREQS changes scores, NOOFFSETS and NOHL forbid highlights, and the rest only let Redis save memory. */
const HINTS = ['MAXTEXTFIELDS', 'NOOFFSETS', 'NOHL', 'NOFIELDS', 'NOFREQS'];
/** Existing keys are always indexed in the background, and Redis has no index of scores either. */
const WITHOUT_EFFECT = ['ASYNC', 'NOSCOREIDX'];
const COMMON_FLAGS: readonly Flag[] = ['SORTABLE', 'UNF', 'NOINDEX', 'INDEXMISSING'];
const FLAGS_BY_TYPE: Readonly<Record<FieldType, readonly Flag[]>> = {
  TEXT: [...COMMON_FLAGS, 'NOSTEM', 'WITHSUFFIXTRIE', 'INDEXEMPTY'],
  TAG: [...COMMON_FLAGS, 'CASESENSITIVE', 'WITHSUFFIXTRIE', 'INDEXEMPTY'],
  NUMERIC: COMMON_FLAGS,
  GEO: COMMON_FLAGS,
  GEOSHAPE: COMMON_FLAGS,
  VECTOR: ['INDEXMISSING'],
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
  let score = '1';
  let idleSeconds: number | null = null;
  while (!words.take('SCHEMA')) {
    if (!words.hasMore) refuse('No schema found');
    const keyword = words.keyword();
    if (keyword === 'ON') made.on = words.oneOf('ON', ['HASH', 'JSON']);
    else if (keyword === 'PREFIX')
      made.prefixes = words.counted(keyword).all((each) => byteTextOf(each.bytes(keyword)));
    else if (keyword === 'FILTER') made.filter = parseFilter(words);
    else if (keyword === 'LANGUAGE') made.language = parseLanguage(words);
    else if (keyword === 'LANGUAGE_FIELD') made.languageField = words.text(keyword);
    else if (keyword === 'SCORE') score = scoreIn(words);
    else if (keyword === 'SCORE_FIELD') made.scoreField = words.text(keyword);
    else if (keyword === 'PAYLOAD_FIELD') made.payloadField = words.text(keyword);
    else if (keyword === 'STOPWORDS')
      made.stopWords = words.counted(keyword).all((each) => normalWord(byteTextOf(each.bytes(keyword))));
    else if (keyword === 'INDEXALL') {
      // Every index has a list of all its documents.
      if (!words.take('ENABLE') && !words.take('DISABLE'))
        refuse('Invalid argument for `INDEXALL`, use ENABLE/DISABLE as an argument');
    } else if (keyword === 'SKIPINITIALSCAN' || HINTS.includes(keyword)) options.push(keyword);
    else if (keyword === 'TEMPORARY') idleSeconds = words.integer(keyword, 0);
    else if (!WITHOUT_EFFECT.includes(keyword)) words.unknown();
  }
  made.score = checkedScore(parseNumber(score));
  if (idleSeconds !== null) leftOut('a TEMPORARY index');
  if (made.on === 'JSON') made.rules = 3;
  else if (made.filter !== undefined || made.languageField !== undefined) made.rules = 2;
  if (options.includes('NOFIELDS') && options.includes('MAXTEXTFIELDS'))
    refuse('MAXTEXTFIELDS cannot be used with NOFIELDS');
  if (made.prefixes.length > PREFIXES_MAX || made.prefixes.some(({ length }) => length > PREFIX_BYTES_MAX))
    refuse(`an index has at most ${PREFIXES_MAX} prefixes of ${PREFIX_BYTES_MAX} bytes`);
  return { ...made, prefixes: made.prefixes.length > 0 ? made.prefixes : [''], fields: parseFields(words) };
}

export function parseLanguage(words: Words): Language {
  const name = words.text('LANGUAGE').toLowerCase();
  return isLanguage(name) ? name : refuse('SEARCH_ADD_ARGS Invalid language');
}

/** Redis checks only the start of the word before it reads on. Our errors come in the same order, and the rest is checked last. */
function scoreIn(words: Words): string {
  const text = words.text('SCORE');
  checkedScore(Number.parseFloat(text));
  return text;
}

function checkedScore(score: number): number {
  return score >= 0 && score <= 1
    ? score
    : refuse('SEARCH_ADD_ARGS Invalid score: expected a number from 0 to 1');
}

/** A filter without its quotes is several words, and its own error says more than that of the next word. */
function parseFilter(words: Words): string {
  const text = words.text('FILTER');
  parseExpression(text, 'strict');
  return text;
}

export function parseFields(words: Words): FieldDefinition[] {
  if (!words.hasMore) refuse('Fields arguments are missing');
  const fields = words.all(parseField);
  return fields.length > FIELDS_MAX
    ? refuse(`Schema is limited to ${FIELDS_MAX} fields (max search fields)`)
    : fields;
}

/** Refuses new fields that Redis would refuse. An older index may have such fields, and an export must still parse it. */
export function checkNewFields(fields: readonly FieldDefinition[]): void {
  for (const { name, flags, vector } of fields) {
    if (flags.includes('NOINDEX') && flags.includes('INDEXMISSING'))
      refuse(`Field cannot be defined with both \`NOINDEX\` and \`INDEXMISSING\` \`${name.slice(0, 64)}\``);
    if (vector !== undefined && !hasKnownType(vector))
      refuse('Not supported data type is given. Expected: FLOAT16, FLOAT32');
  }
}

function hasKnownType({ algorithm, type }: VectorDefinition): boolean {
  return algorithm !== 'SVS-VAMANA' || type === 'FLOAT16' || type === 'FLOAT32';
}

/** The nearest field that `checkNewFields` takes. It finds all that the given one finds. */
function creatable(field: FieldDefinition): FieldDefinition {
  const { flags, vector } = field;
  const spec = vector === undefined || hasKnownType(vector) ? null : graphSpecOf(vector);
  return {
    ...field,
    flags: flags.filter((flag) => flag !== 'NOINDEX' || !flags.includes('INDEXMISSING')),
    ...(vector && spec && { vector: { ...vectorOfSpec(spec), type: vector.type } }),
  };
}

function parseField(words: Words): FieldDefinition {
  const path = words.text('SCHEMA');
  const name = words.take('AS') ? words.text('AS') : path;
  const type = words.oneOf(`the type of field \`${name.slice(0, 64)}\``, FIELD_TYPES);
  const field: Editable<FieldDefinition> = { path, name, type, flags: [] };
  const flags = new Set<string>();
  if (type === 'VECTOR') field.vector = parseVector(words);
  if (type === 'GEOSHAPE')
    field.coordinates = COORDINATE_SYSTEMS.find((one) => words.take(one)) ?? 'SPHERICAL';
  while (!beginsField(words)) {
    if (FLAGS_BY_TYPE[type].some((flag) => flag === words.peek())) flags.add(words.keyword());
    else if (type === 'TEXT' && words.take('WEIGHT')) field.weight = words.number('WEIGHT', 0, WEIGHT_MAX);
    else if (type === 'TEXT' && words.take('PHONETIC')) field.phonetic = parseMatcher(words);
    else if (type === 'TAG' && words.take('SEPARATOR')) {
      field.separator = byteTextOf(words.bytes('SEPARATOR'));
      if (field.separator.length !== 1) refuse('Tag separator must be a single character');
    } else break;
  }
  return { ...field, flags: FLAGS.filter((flag) => flags.has(flag)) };
}

function parseMatcher(words: Words): (typeof PHONETIC_MATCHERS)[number] {
  const name = words.text('PHONETIC');
  return (
    PHONETIC_MATCHERS.find((one) => one === name) ??
    refuse(`Matcher Format: expected one of ${PHONETIC_MATCHERS.join(', ')}`)
  );
}

/** With `AS`, a field may be named like an option, as in `title TEXT weight AS weight NUMERIC`. */
function beginsField(words: Words): boolean {
  return words.peek(1) === 'AS' && FIELD_TYPES.some((type) => type === words.peek(3));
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
    ...fields.map(creatable).flatMap(wordsOfField),
  ];
  return words.map((word) => (word instanceof Uint8Array ? word : utf8(`${word}`)));
}

type Word = string | number | Uint8Array;

function wordsOfField(field: FieldDefinition): Word[] {
  const { path, name, type, flags, weight, separator, phonetic, coordinates, vector } = field;
  const attributes = Object.entries({
    TYPE: vector?.type,
    DIM: vector?.dimensions,
    DISTANCE_METRIC: vector?.metric,
    ...vector?.settings,
  }).flatMap(([attribute, value]) => option(attribute, value));
  return [
    ...[path, 'AS', name, type],
    ...(vector === undefined ? [] : [vector.algorithm, attributes.length, ...attributes]),
    ...(coordinates === undefined ? [] : [coordinates]),
    ...option('WEIGHT', weight),
    ...option('PHONETIC', phonetic),
    ...option('SEPARATOR', separator && bytesOfText(separator)),
    // Redis wants these two last.
    ...flags.filter((flag) => flag !== 'SORTABLE' && flag !== 'UNF'),
    ...flags.filter((flag) => flag === 'SORTABLE' || flag === 'UNF'),
  ];
}

function option(keyword: string, value: Word | undefined): Word[] {
  return value === undefined ? [] : [keyword, value];
}
