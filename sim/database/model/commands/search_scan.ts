/** Finds the documents of a search index by scanning the keys. Each follows from one record alone, so there is no upkeep to get wrong. */
import type { Stored } from '../database.ts';
import { type Json, parseJson, Real } from './json_values.ts';
import { isTrue, parseExpression } from './search_expressions.ts';
import { numberOf } from './search_options.ts';
import { type Definition, type Field, fieldNamed, type SearchIndex } from './search_schema.ts';
import { type Shape, shapeOf } from './search_shapes.ts';
import { decoded, encoded, folded, isText, STEMMERS, termsOf, tokensOf } from './search_text.ts';
import { numberIn, UNDECIDED, type Value } from './search_values.ts';
import { dimensionsOf, typeOf, vectorOf } from './search_vectors.ts';

/** What a field has indexed. A place and a vector are lists of numbers. */
export interface Indexed {
  readonly isMissing: boolean;
  readonly texts: string[];
  readonly tags: string[];
  readonly numbers: number[];
  readonly points: (readonly number[])[];
  readonly shapes: Shape[];
}

export interface Occurrence {
  readonly field: Field;
  readonly position: number;
  readonly weight: number;
}

export interface Document {
  readonly stored: Stored;
  /** What a path selects. The field of a hash is a string. */
  readonly select: (path: string) => Json[];
  readonly language: string;
  readonly score: number;
  readonly fields: Record<string, Indexed>;
  /** By the names of `termsOf`. */
  readonly terms: Map<string, Occurrence[]>;
  /** In weighted words. */
  length: number;
}

/** A key with a value that does not fit its field. */
interface Skipped {
  readonly key: string;
  readonly field: Field;
}

export interface Scan {
  readonly index: SearchIndex;
  readonly documents: readonly Document[];
  readonly skipped: readonly Skipped[];
  /** The fields of FT.ALTER for which the index may still have to read its documents. A query waits only for those that it names. */
  readonly unread: readonly Field[];
}

/** Other families write `T`, `N` and `W` too. */
export const PATHS = {
  HASH: { T: 'm0', N: 'm1', W: 'm2', V: 'vector', X: 'title', G: 'place', S: 'shape' },
  JSON: { T: '$.a', N: '$.n', W: '$.text', V: '$.V', X: '$.title', G: '$.place', S: '$.shape' },
} as const;

const TAG_BYTES_MAX = 4096;
const POSITIONS_BETWEEN_TEXTS = 99;
const known = new WeakMap<Definition, WeakMap<Stored, Document | Skipped | null>>();

export function scan(index: SearchIndex, records: readonly Stored[], unread = index.definition.added): Scan {
  const { definition } = index;
  const own = known.getOrInsertComputed(definition, () => new WeakMap());
  const [documents, skipped]: [Document[], Skipped[]] = [[], []];
  for (const stored of records) {
    const found = own.getOrInsertComputed(stored, () => documentOf(definition, stored));
    if (found === null) continue;
    if ('field' in found) skipped.push(found);
    else documents.push(found);
  }
  return { index, documents, skipped, unread };
}

/** A key stays a document until the index finds that a new field does not fit it. @throws UNDECIDED */
export function documentsOf({ documents, skipped, unread }: Scan): readonly Document[] {
  if (skipped.some(({ field }) => unread.includes(field))) throw UNDECIDED;
  return documents;
}

/** Whether an index of the last release takes it for a document, though it is none. */
export function isStringOfJson({ type, content, isDocument }: Stored): boolean {
  return type === 'string' && !isDocument && /^[[{]/.test(content);
}

/** A string without its quotes, and a boolean as a digit. */
export function shownText(found: Json | undefined): string | null {
  if (found === undefined || found === null) return null;
  return typeof found === 'string' ? found : typeof found === 'boolean' ? `${+found}` : jsonText(found);
}

export function jsonText(json: Json): string {
  if (json instanceof Real) return json.text;
  if (Array.isArray(json)) return `[${json.map(jsonText)}]`;
  if (json === null || typeof json !== 'object') return JSON.stringify(json);
  return `{${Object.entries(json).map(([name, value]) => `${JSON.stringify(name)}:${jsonText(value)}`)}}`;
}

/** Null if the index does not cover the key. */
function documentOf(definition: Definition, stored: Stored): Document | Skipped | null {
  const { on, prefixes, options, fields } = definition;
  if (!prefixes.some((prefix) => stored.key.startsWith(prefix))) return null;
  const select = on === 'HASH' ? selectorOfHash(stored) : selectorOfJson(stored);
  if (select === null) return null;
  const read = (name = ''): string | null => shownText(select(fieldNamed(definition, name)?.path ?? name)[0]);
  const column = (name: string): Value => {
    const text = name === '__key' ? stored.key : read(name);
    return text !== null && name === 'N' ? numberIn(text) : text;
  };
  if (options.FILTER && !isTrue(parseExpression(options.FILTER[0], 'index')(column))) return null;
  const language = options.LANGUAGE_FIELD && read(options.LANGUAGE_FIELD[0])?.toLowerCase();
  const score = options.SCORE_FIELD ? numberIn(read(options.SCORE_FIELD[0])) : Number.NaN;
  const document: Document = {
    stored,
    select,
    language: language && Object.hasOwn(STEMMERS, language) ? language : (options.LANGUAGE?.[0] ?? 'english'),
    score: Number.isFinite(score) ? score : numberOf(options.SCORE, 1),
    fields: {},
    terms: new Map(),
    length: 0,
  };
  for (const field of fields) {
    const indexed = indexedOf(field, select(field.path), on);
    if (indexed === null) return { key: stored.key, field };
    document.fields[field.name] = indexed;
  }
  addWords(document, definition);
  return document;
}

function selectorOfHash(stored: Stored): Document['select'] | null {
  if (stored.type !== 'hash') return null;
  return (path) => [stored.content.get(path)].filter((text) => text !== undefined);
}

/** A path is `$.name` or `$.name[*]`. */
function selectorOfJson({ type, content, isDocument }: Stored): Document['select'] | null {
  if (type !== 'string' || !isDocument || !isText(content)) return null;
  const membersOf = (json: Json | undefined): Record<string, Json> =>
    typeof json !== 'object' || json === null || json instanceof Real ? {} : (json as Record<string, Json>);
  try {
    const root = parseJson(
      content.includes('\\u') ? encoded(JSON.stringify(JSON.parse(decoded(content)))) : content,
    );
    return (path) => {
      const [, name, star] = /^\$\.(\w+)(\[\*\])?$/.exec(path) ?? [];
      const value = membersOf(root)[name];
      return star ? Object.values(membersOf(value)) : value === undefined ? [] : [value];
    };
  } catch {
    return null;
  }
}

/** Null if a value does not fit the field. */
function indexedOf(field: Field, found: readonly Json[], on: Definition['on']): Indexed | null {
  const { type, options } = field;
  const indexed: Indexed = {
    isMissing: found.length === 0,
    texts: [],
    tags: [],
    numbers: [],
    points: [],
    shapes: [],
  };
  const add = <T>(list: T[], item: T | null): boolean => item !== null && list.push(item) > 0;
  const numberFrom = (item: Json): number =>
    on === 'HASH'
      ? numberIn(`${item}`)
      : typeof item === 'number' || item instanceof Real
        ? +item
        : Number.NaN;
  const vectorFrom = (item: Json): number[] | null => {
    const vector = on === 'HASH' ? vectorOf(`${item}`, field) : [item].flat().map(numberFrom);
    const fits = (one: number): boolean =>
      Number.isFinite(Math.fround(one)) && (!typeOf(field).endsWith('INT8') || Number.isInteger(one));
    return vector?.length === dimensionsOf(field) && vector.every(fits) ? vector : null;
  };
  const take = (item: Json): boolean => {
    if (type === 'VECTOR') return add(indexed.points, vectorFrom(item));
    if (type === 'NUMERIC')
      return add(indexed.numbers, Number.isNaN(numberFrom(item)) ? null : numberFrom(item) || 0);
    if (typeof item !== 'string' && (type !== 'TAG' || typeof item !== 'boolean')) return false;
    if (type === 'GEOSHAPE') return add(indexed.shapes, shapeOf(`${item}`));
    return type === 'GEO' ? add(indexed.points, placeOf(`${item}`)) : add(indexed.texts, `${item}`);
  };
  if (type === 'TAG' && found.length > 1 && found.some(Array.isArray)) return null;
  const items = type === 'VECTOR' || type === 'GEOSHAPE' ? found : found.flat();
  if (!items.every((item) => item === null || take(item))) return null;
  const separator = options.SEPARATOR?.[0] ?? (on === 'HASH' ? ',' : null);
  for (const text of type === 'TAG' && !options.NOINDEX ? indexed.texts : [])
    for (const tag of separator === null ? [text] : text.split(separator).map(trimmed))
      if (tag !== '' || options.INDEXEMPTY) indexed.tags.push(normalTag(tag, field));
  return indexed;
}

export function normalTag(tag: string, { options }: Field): string {
  return options.CASESENSITIVE ? tag.slice(0, TAG_BYTES_MAX) : folded(tag.slice(0, TAG_BYTES_MAX));
}

function placeOf(text: string): number[] | null {
  const place = trimmed(text)
    .split(/ *, *| +/)
    .map(numberIn);
  return place.length === 2 && Math.abs(place[0]) <= 180 && Math.abs(place[1]) <= 85.05112878 ? place : null;
}

/** Positions run on through all fields, and stop words have none. A stem or a sound has a fifth of its word's weight. */
function addWords(document: Document, { fields, stopWords }: Definition): void {
  let position = 0;
  for (const field of fields.filter(({ type }) => type === 'TEXT')) {
    const weight = numberOf(field.options.WEIGHT, 1);
    const [ofWord, ofOthers] = [weight, weight / 5].map((share) => Math.max(1, Math.trunc(share)));
    for (const [at, text] of document.fields[field.name].texts.entries()) {
      if (at > 0) position += POSITIONS_BETWEEN_TEXTS;
      for (const { word } of tokensOf(text, document.language)) {
        if (stopWords.includes(word)) continue;
        position++;
        document.length += ofWord;
        for (const term of termsIn(word, field, document))
          document.terms
            .getOrInsert(term, [])
            .push({ field, position, weight: term[0] === '=' ? ofWord : ofOthers });
      }
    }
  }
}

export function termsIn(word: string, { options }: Field, { language }: Document): string[] {
  return termsOf(word, options.NOSTEM ? null : language, options.PHONETIC !== undefined);
}

function trimmed(text: string): string {
  return text.replaceAll(/^[\t-\r ]+|[\t-\r ]+$/g, '');
}
