/** A definition, checked and prepared for use. */

import { assert } from '../../../base/assert.ts';
import type { ByteText } from '../../../codec/byte_text.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { parseQuery, type Query } from '../../json/query_parser.ts';
import { type Expression, parseExpression } from '../expressions/expression.ts';
import { fieldText, Part, type Records } from '../records.ts';
import { refuse } from '../words.ts';
import {
  DEFINITION_BYTES_MAX,
  type Definition,
  type FieldDefinition,
  type Flag,
  type SearchIndex,
} from './definition.ts';
import { isLanguage, LATER_LANGUAGES, type Language } from './stemmers.ts';
import { DEFAULT_STOP_WORDS } from './text.ts';

const FIELDS_MAX = 1024;

/** The name of a hash's field, or a JSONPath. */
export type Path = Uint8Array | Query;

export interface Field extends FieldDefinition {
  readonly ordinal: number;
  /** The ordinal, as the names of records have it. */
  readonly text: ByteText;
  readonly parsedPath: Path;
}

export function has({ flags }: FieldDefinition, flag: Flag): boolean {
  return flags.includes(flag);
}

/** @throws Refused */
export function parsePath(on: Definition['on'], text: string): Path {
  return on === 'HASH' ? utf8(text) : parseQuery(text);
}

/** As in Redis, a schema may leave out the dot after `$`. To the `JSON.*` commands, `$name` is a member of that name. */
function pathIn({ on, rules }: Definition, text: string): Path {
  return parsePath(on, on === 'JSON' && rules > 1 ? text.replace(/^\$(?=\w)/, '$$.') : text);
}

function hasOrder(path: Path): boolean {
  return (
    path instanceof Uint8Array ||
    path.segments.every(({ isDeep, selectors }) => !isDeep && selectors.every(({ is }) => is !== 'all'))
  );
}

/** @param named The value of the document's language field. */
export function languageOf({ language, rules }: Definition, named: string): Language {
  const own = named.toLowerCase();
  return isLanguage(own) && (rules > 1 || !LATER_LANGUAGES.includes(own)) ? own : language;
}

export class Schema {
  readonly definition: Definition;
  readonly fields: readonly Field[];
  readonly stopWords: ReadonlySet<ByteText>;
  readonly filter: Expression | null;
  /** By the names that the filter and the definition's `*_FIELD`s use. */
  readonly otherPaths = new Map<string, Path>();
  /** All that indexing reads of a document. */
  readonly paths: readonly Path[];
  /** The text fields whose JSONPath has a wildcard or a descent. JSON gives their values no order, so words have no distance. */
  readonly unorderedFields: ReadonlySet<string>;
  readonly #byName = new Map<string, Field>();

  /** @throws Refused */
  constructor(definition: Definition) {
    const { fields, filter, stopWords = DEFAULT_STOP_WORDS } = definition;
    if (fields.length > FIELDS_MAX) refuse(`an index has at most ${FIELDS_MAX} fields (max search fields)`);
    if (JSON.stringify(definition).length > DEFINITION_BYTES_MAX)
      refuse(`a definition has at most ${DEFINITION_BYTES_MAX} bytes`);
    this.definition = definition;
    this.fields = fields.map((field, ordinal) => ({
      ...field,
      ordinal,
      text: fieldText(ordinal),
      parsedPath: pathIn(definition, field.path),
    }));
    for (const field of this.fields) {
      if (this.#byName.has(field.name)) refuse(`Duplicate field in schema - ${field.name.slice(0, 64)}`);
      this.#byName.set(field.name, field);
    }
    const texts = this.fields.filter(({ type }) => type === 'TEXT');
    const namesOf = (some: readonly Field[]) => new Set(some.map(({ name }) => name));
    const checksOrder = definition.rules >= 3 && !definition.options.includes('NOOFFSETS');
    this.unorderedFields = namesOf(texts.filter(({ parsedPath }) => checksOrder && !hasOrder(parsedPath)));
    this.stopWords = new Set(stopWords);
    this.filter =
      filter === undefined ? null : parseExpression(filter, definition.rules === 1 ? 'stored' : 'strict');
    const { languageField, scoreField, payloadField } = definition;
    for (const name of [languageField, scoreField, payloadField, ...(this.filter?.names ?? [])])
      if (name !== undefined)
        this.otherPaths.set(name, this.field(name)?.parsedPath ?? pathIn(definition, name));
    this.paths = [...this.fields.map(({ parsedPath }) => parsedPath), ...this.otherPaths.values()];
  }

  field(name: string): Field | undefined {
    return this.#byName.get(name);
  }
}

/** FT.ALTER makes a new `SearchIndex`, so one never changes its schema. */
const schemas = new WeakMap<SearchIndex, Schema>();

export function schemaOf(index: SearchIndex, records: Records): Schema {
  let schema = schemas.get(index);
  if (schema === undefined) {
    const definition = loadDefinition(records);
    assert(definition !== null, 'a search index has a definition', { id: index.id });
    schema = new Schema(definition);
    schemas.set(index, schema);
  }
  return schema;
}

export function loadDefinition(records: Records): Definition | null {
  const bytes = records.get(Part.Definition);
  return bytes && JSON.parse(fromUtf8(bytes));
}

export function saveDefinition(records: Records, definition: Definition): void {
  records.put(Part.Definition, utf8(JSON.stringify(definition)));
}
