/** Reads the values that an answer needs of one document after another. It opens a document only if its row lacks a value. */

import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { type Field, has, type Path, parsePath } from '../define/schema.ts';
import { folded } from '../folding.ts';
import { type IndexView, LOOKUP_WORK } from '../match/index_view.ts';
import type { Selection } from '../parse/options.ts';
import { KEY_COLUMN } from '../parse/pipeline.ts';
import { formatNumber, ignoringCase, parseNumber, standingFor, type Value } from '../values.ts';
import { type Document, type Found, openDocument, shown } from '../write/document.ts';
import { CELL_BYTES_MAX, type Row } from '../write/row.ts';

/** In nanoseconds. */
const FIELD_WORK = 300;
/** An open JSON value is its bytes, their text, and the parts that paths lead through. */
const OPEN_JSON_GROWTH = 3;

const EXACT_DIGITS = 15;

export class Loader {
  readonly #view: IndexView;
  readonly #dialect: number;
  /** By the names that will be read. A JSON value has nothing under a name that is neither a field nor a path. */
  readonly #paths = new Map<string, Path>();
  readonly #opened: readonly Path[];
  #id = 0;
  #row: Row | null = null;
  /** Undefined until it is opened. */
  #document: Document | null | undefined;
  #documentBytes = 0;

  /** @param sources All fields and paths that will be read. @throws Refused */
  constructor(view: IndexView, dialect: number, sources: readonly string[]) {
    const { schema } = view;
    const { on } = schema.definition;
    this.#view = view;
    this.#dialect = dialect;
    for (const source of sources) {
      const path =
        schema.field(source)?.parsedPath ??
        (on === 'HASH' || source[0] === '$' ? parsePath(on, source) : null);
      if (path !== null) this.#paths.set(source, path);
    }
    this.#opened = [...this.#paths].flatMap(([source, path]) => (source === '$' ? [] : path));
  }

  /** Moves to a document, and returns its row. */
  rowOf(id: number): Row {
    if (this.#row === null || this.#id !== id) {
      [this.#id, this.#row, this.#document] = [id, this.#view.row(id), undefined];
    }
    return this.#row;
  }

  /** As it is stored. Undefined if the document lacks it. From dialect 3 on, a JSONPath gives an array of all that it selects. */
  *stored(id: number, source: string): Steps<Value | undefined> {
    const { on } = this.#view.schema.definition;
    if (source === KEY_COLUMN) return this.rowOf(id).key;
    if (source === '$' && on === 'JSON') return (yield* this.whole(id)).get('$');
    const found = yield* this.read(id, source);
    if (found.length === 0) return undefined;
    return this.#showsArrays ? utf8(`[${found.join()}]`) : shown(found[0]);
  }

  /** For RETURN. */
  *returned(id: number, source: string): Steps<Value | undefined> {
    const { schema } = this.#view;
    const value = yield* this.stored(id, source);
    return schema.field(source)?.type === 'NUMERIC' && value instanceof Uint8Array ? respelled(value) : value;
  }

  /** For LOAD. It is shown as it is stored, and counts as its first value. */
  *loaded(id: number, source: string): Steps<Value | undefined> {
    const { schema } = this.#view;
    const field = schema.field(source);
    const isPlain = schema.definition.on === 'HASH' || source === KEY_COLUMN || source === '$';
    const isList = field?.type === 'NUMERIC' && this.rowOf(id).cellsOf(field.ordinal).length > 1;
    if (isPlain || (field !== undefined && !this.#showsArrays && !isList))
      return yield* this.typed(id, source);
    const found = yield* this.read(id, source);
    if (found.length === 0) return undefined;
    const head = `${found[0]}`;
    if (!this.#showsArrays)
      return isList || /^[-\d]/.test(head)
        ? standingFor(firstOfJson(head), respelled(utf8(head)))
        : shown(head);
    const first = field?.type === 'NUMERIC' ? ((yield* this.typed(id, source)) ?? null) : firstOfJson(head);
    const isOne = found.length === 1 && head[0] !== '[';
    // Redis takes these from the index, which has a single value as it is.
    if (isOne && field?.type === 'NUMERIC' && has(field, 'SORTABLE')) return first;
    return standingFor(first, utf8(`[${found.join()}]`));
  }

  /** For a field that a stage names without LOAD. It is shown as it is stored, and counts as `compared`. */
  *named(
    id: number,
    source: string,
    { isExpanded }: Pick<Selection, 'isExpanded'>,
  ): Steps<Value | undefined> {
    const field = this.#view.schema.field(source);
    if (field === undefined || !this.#hasCell(field))
      return yield* field === undefined || this.#showsArrays
        ? this.loaded(id, source)
        : this.typed(id, source);
    const cell = yield* this.#cell(id, field);
    const first = cell instanceof Uint8Array && !this.#keepsCase(field) ? ignoringCase(cell) : cell;
    const found = this.#showsArrays && first !== undefined ? yield* this.read(id, source) : [];
    const isOne = found.length === 1 && found[0][0] !== '[';
    if (found.length === 0 || (isOne && has(field, 'SORTABLE') && !isExpanded)) return first;
    return standingFor(first ?? null, utf8(`[${found.join()}]`));
  }

  /** Like `stored`, but a numeric field is a number. */
  *typed(id: number, source: string): Steps<Value | undefined> {
    const field = this.#view.schema.field(source);
    if (field?.type !== 'NUMERIC') return yield* this.stored(id, source);
    this.#view.needs(field);
    return this.rowOf(id).cellsOf(field.ordinal).at(0);
  }

  /** As it is sorted and grouped. That is the first of several values, and in a sortable field without its letter case. */
  *compared(id: number, source: string): Steps<Value | undefined> {
    const field = this.#view.schema.field(source);
    if (field === undefined || !this.#hasCell(field)) return yield* this.typed(id, source);
    const value = yield* this.#cell(id, field);
    return this.#keepsCase(field) || !(value instanceof Uint8Array)
      ? value
      : bytesOfText(folded(byteTextOf(value)));
  }

  /** The names and values of a hash, or `$` and a JSON value, alternating. The fields that the definition reads for itself are left out. */
  *pairs(id: number): Steps<Uint8Array[]> {
    const { reading, schema } = this.#view;
    const { on, languageField, scoreField, payloadField } = schema.definition;
    const document = yield* this.#open(id);
    const pairs = document === null ? [] : yield* reading.run(document.whole());
    if (on === 'JSON' && this.#dialect >= 3 && pairs.length > 0)
      return [pairs[0], utf8(`[${fromUtf8(pairs[1])}]`)];
    const hidden = [languageField, scoreField, payloadField].filter((name) => name !== undefined);
    if (hidden.length === 0) return pairs;
    const visible: Uint8Array[] = [];
    for (let at = 0; at < pairs.length; at += 2) {
      if (!hidden.includes(fromUtf8(pairs[at]))) visible.push(pairs[at], pairs[at + 1]);
      if (reading.spend(FIELD_WORK)) yield;
    }
    return visible;
  }

  *whole(id: number): Steps<Map<string, Value>> {
    const pairs = yield* this.pairs(id);
    const named = new Map<string, Value>();
    for (let at = 0; at < pairs.length; at += 2) {
      named.set(fromUtf8(pairs[at]), pairs[at + 1]);
      if (this.#view.reading.spend(FIELD_WORK)) yield;
    }
    return named;
  }

  get #showsArrays(): boolean {
    return this.#view.schema.definition.on === 'JSON' && this.#dialect >= 3;
  }

  #hasCell(field: Field): boolean {
    return field.type === 'TAG' || (field.type === 'TEXT' && has(field, 'SORTABLE'));
  }

  #keepsCase(field: Field): boolean {
    return (
      !has(field, 'SORTABLE') ||
      has(field, 'UNF') ||
      has(field, 'CASESENSITIVE') ||
      this.#view.schema.definition.on === 'JSON'
    );
  }

  /** The first value of a field that has it in the row. */
  *#cell(id: number, field: Field): Steps<Value | undefined> {
    this.#view.needs(field);
    const cell = this.rowOf(id).cellsOf(field.ordinal).at(0);
    const isCut = cell instanceof Uint8Array && cell.length === CELL_BYTES_MAX;
    return isCut ? yield* this.#uncut(id, field.parsedPath) : cell;
  }

  /** All that a field or a path selects. */
  *read(id: number, source: string): Steps<Found[]> {
    const path = this.#paths.get(source);
    const document = path === undefined ? null : yield* this.#open(id);
    if (path === undefined || document === null) return [];
    this.#view.reading.spend(LOOKUP_WORK / 2);
    return yield* this.#view.reading.run(document.read(path));
  }

  /** The whole string of a cell that was cut: the field's first value, which may be an item of a JSON array. */
  *#uncut(id: number, path: Path): Steps<Uint8Array | undefined> {
    const document = yield* this.#open(id);
    this.#view.reading.spend(LOOKUP_WORK / 2);
    for (const found of document === null ? [] : yield* this.#view.reading.run(document.read(path))) {
      if (typeof found !== 'string') return found;
      const first = [JSON.parse(found)].flat().find((item) => item !== null);
      if (first !== undefined) return utf8(first);
    }
    return undefined;
  }

  *#open(id: number): Steps<Document | null> {
    const { key } = this.rowOf(id);
    if (this.#document !== undefined) return this.#document;
    const { reading, index, schema } = this.#view;
    const found = reading.keys.find(index.bucket, key);
    const place = { bucket: index.bucket, key };
    reading.spend(2 * LOOKUP_WORK);
    this.#document =
      found &&
      (yield* reading.run(openDocument(reading.keys, place, found, schema.definition.on, this.#opened)));
    const bytes = schema.definition.on === 'JSON' ? OPEN_JSON_GROWTH * reading.keys.touchedBytes : 0;
    reading.hold(bytes - this.#documentBytes);
    this.#documentBytes = bytes;
    return this.#document;
  }
}

/** As in Redis, `1.50` becomes `1.5`, but a number that would lose a digit stays as it is. */
function respelled(value: Uint8Array): Uint8Array {
  if (value.length > EXACT_DIGITS) return value;
  const text = formatNumber(parseNumber(value));
  return parseNumber(text) === parseNumber(value) ? utf8(text) : value;
}

/** The value itself, or the first item of an array. An array or object in that place stays JSON. */
function firstOfJson(json: string): Value {
  const first = json[0] === '[' ? json.slice(1, endOfItem(json, 1)) : json;
  if (first === '') return null;
  return /^[-\d]/.test(first) ? parseNumber(first) : shown(first);
}

/** The offset of the comma or bracket after the item that begins at `start`. */
function endOfItem(json: string, start: number): number {
  let [at, depth, isInString] = [start, 0, false];
  for (; at < json.length; at++) {
    const character = json[at];
    if (character === '"') isInString = !isInString;
    else if (isInString) at += Number(character === '\\');
    else if (depth === 0 && (character === ',' || character === ']')) break;
    else if (character === '[' || character === '{') depth++;
    else if (character === ']' || character === '}') depth--;
  }
  return at;
}
