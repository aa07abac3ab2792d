/** Reads the values that an answer needs of one document after another. It opens a document only if its row lacks a value. */

import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { has, type Path, parsePath } from '../define/schema.ts';
import { folded } from '../define/text.ts';
import { type IndexView, LOOKUP_WORK } from '../match/index_view.ts';
import type { Value } from '../values.ts';
import { type Document, openDocument, shown } from '../write/document.ts';
import { CELL_BYTES_MAX, type Row } from '../write/row.ts';

export const KEY_COLUMN = '__key';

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
    const path = this.#paths.get(source);
    const document = path === undefined ? null : yield* this.#open(id);
    if (path === undefined || document === null) return undefined;
    const found = yield* this.#view.reading.run(document.read(path));
    this.#view.reading.spend(LOOKUP_WORK / 2);
    if (found.length === 0) return undefined;
    return on === 'JSON' && this.#dialect >= 3 ? utf8(`[${found.join()}]`) : shown(found[0]);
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
    const view = this.#view;
    const field = view.schema.field(source);
    if (field === undefined || !(field.type === 'TAG' || (field.type === 'TEXT' && has(field, 'SORTABLE'))))
      return yield* this.typed(id, source);
    view.needs(field);
    const cell = this.rowOf(id).cellsOf(field.ordinal).at(0);
    const value =
      cell instanceof Uint8Array && cell.length === CELL_BYTES_MAX
        ? yield* this.#uncut(id, field.parsedPath)
        : cell;
    const keepsCase =
      !has(field, 'SORTABLE') ||
      has(field, 'UNF') ||
      has(field, 'CASESENSITIVE') ||
      (field.type === 'TAG' && view.schema.definition.on === 'JSON');
    return keepsCase || !(value instanceof Uint8Array) ? value : bytesOfText(folded(byteTextOf(value)));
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
    return hidden.length === 0
      ? pairs
      : pairs.filter((_item, at) => !hidden.includes(fromUtf8(pairs[at - (at % 2)])));
  }

  *whole(id: number): Steps<Map<string, Value>> {
    const pairs = yield* this.pairs(id);
    const named = new Map<string, Value>();
    for (let at = 0; at < pairs.length; at += 2) named.set(fromUtf8(pairs[at]), pairs[at + 1]);
    return named;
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
    return this.#document;
  }
}
