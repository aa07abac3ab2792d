/** What the answers show of a document's fields. Undefined stands for a field that it lacks. */
import { type Json, Real } from './json_values.ts';
import { type Document, jsonText, shownText } from './search_scan.ts';
import { type Definition, type Field, fieldNamed } from './search_schema.ts';
import { Caseless, numberIn, spelled, type Value, Whole } from './search_values.ts';

export class Columns {
  readonly #definition: Definition;
  /** From dialect 3 on, a JSONPath gives an array of all that it selects. */
  readonly #showsArrays: boolean;

  constructor(definition: Definition, dialect: number) {
    this.#definition = definition;
    this.#showsArrays = definition.on === 'JSON' && dialect >= 3;
  }

  /** Without the fields that the definition reads for itself. */
  whole({ stored }: Document): [string, string][] {
    if (stored.type !== 'hash')
      return [['$', this.#showsArrays ? `[${stored.content}]` : `${stored.content}`]];
    const { LANGUAGE_FIELD = [], SCORE_FIELD = [], PAYLOAD_FIELD = [] } = this.#definition.options;
    const hidden = [...LANGUAGE_FIELD, ...SCORE_FIELD, ...PAYLOAD_FIELD];
    return [...stored.content].filter(([name]) => !hidden.includes(name));
  }

  stored(document: Document, source: string): string | null | undefined {
    if (source === '__key') return document.stored.key;
    const found = this.#select(document, source);
    return found.length === 0 ? undefined : this.#showsArrays ? jsonText(found) : shownText(found[0]);
  }

  /** For RETURN. */
  returned(document: Document, source: string): string | null | undefined {
    const text = this.stored(document, source);
    return text && this.#field(source)?.type === 'NUMERIC' ? respelled(text) : text;
  }

  /** For SORTBY of FT.SEARCH. */
  sortKey(document: Document, source: string): Value | undefined {
    const field = this.#field(source);
    return field && hasOwnText(field) ? this.#ownText(document, field) : this.#typed(document, source);
  }

  /** For LOAD. */
  loaded(document: Document, source: string): Value | undefined {
    const field = this.#field(source);
    const isList = field !== undefined && document.fields[source].numbers.length > 1;
    const isPlain = this.#definition.on === 'HASH' || source === '__key';
    if (isPlain || (field && !this.#showsArrays && !isList)) return this.#typed(document, source);
    const found = this.#select(document, source);
    const [head] = found;
    if (head === undefined) return undefined;
    if (!this.#showsArrays)
      return isList || isNumber(head) ? new Whole(respelled(jsonText(head)), firstOf(head)) : shownText(head);
    if (field?.type !== 'NUMERIC') return new Whole(jsonText(found), firstOf(head));
    const first = this.#typed(document, source) ?? null;
    return isSingle(found) && field.options.SORTABLE ? first : new Whole(jsonText(found), first);
  }

  /** For a field that a step names without LOAD. */
  named(document: Document, source: string): Value | undefined {
    const field = this.#field(source);
    if (field === undefined || !hasOwnText(field))
      return field === undefined || this.#showsArrays
        ? this.loaded(document, source)
        : this.#typed(document, source);
    const [first, found] = [this.#ownText(document, field), this.#select(document, source)];
    const isPlain = !this.#showsArrays || first === undefined || (isSingle(found) && field.options.SORTABLE);
    return isPlain ? first : new Whole(jsonText(found), first);
  }

  #typed(document: Document, source: string): Value | undefined {
    return this.#field(source)?.type === 'NUMERIC'
      ? document.fields[source].numbers[0]
      : this.stored(document, source);
  }

  #ownText(document: Document, { name, options }: Field): Value | undefined {
    const text = document.fields[name].texts.at(0);
    const isFolded =
      options.SORTABLE && !options.UNF && !options.CASESENSITIVE && this.#definition.on === 'HASH';
    return text !== undefined && isFolded ? new Caseless(text) : text;
  }

  #select(document: Document, source: string): Json[] {
    return document.select(this.#field(source)?.path ?? source);
  }

  #field(name: string): Field | undefined {
    return fieldNamed(this.#definition, name);
  }
}

/** Whether it is sorted and grouped by its first string. */
function hasOwnText({ type, options }: Field): boolean {
  return type === 'TAG' || (type === 'TEXT' && options.SORTABLE !== undefined);
}

function isSingle(found: readonly Json[]): boolean {
  return found.length === 1 && !Array.isArray(found[0]);
}

function isNumber(json: Json | undefined): boolean {
  return typeof json === 'number' || json instanceof Real;
}

function firstOf(json: Json): Value {
  const first = Array.isArray(json) ? json.at(0) : json;
  return isNumber(first) ? Number(first) : shownText(first);
}

/** `1.50` becomes `1.5`, but a number that would lose a digit stays as it is. */
function respelled(text: string): string {
  const number = numberIn(text);
  return text.length <= 15 && numberIn(spelled(number)) === number ? spelled(number) : text;
}
