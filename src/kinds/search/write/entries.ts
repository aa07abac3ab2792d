/**
 * Turns a document into its **entries**: the posting lists that it belongs to, its numbers, its row and its vectors. A value that does
 * not fit its field is thrown as `Refused`, and the whole document is then skipped, as in Redis.
 *
 * The payload of a word's posting is varints: the document's length, the word's frequency, and for each occurrence its field and the gap
 * to the position before. Positions run on through all fields, and stop words have none. A word that differs from its stem also
 * counts as an occurrence of the stem, in a list of its own. With PHONETIC, a word's sound has such a list too.
 */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { varintSize } from '../../../codec/varint.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Work } from '../../../kv/work.ts';
import { LATITUDE_MAX, LONGITUDE_MAX, scoreOf } from '../../geo/geohash.ts';
import { openJson, StepCounter } from '../../json/json_tree.ts';
import type { CoordinateSystem, VectorDefinition } from '../define/definition.ts';
import { type Field, has, languageOf, type Schema } from '../define/schema.ts';
import { encodeShape, parseShape, SHAPE_BYTES_MAX } from '../define/shape.ts';
import type { Language } from '../define/stemmers.ts';
import { normalTag, soundOf, stemOf, trimmed, WordReader } from '../define/text.ts';
import { vectorOfBlob, vectorOfNumbers } from '../define/vectors.ts';
import { isTrue } from '../expressions/expression.ts';
import { List, numberText, Part, varintText } from '../records.ts';
import { numberIn, parseNumber, textIn, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import { type Document, type Found, shown } from './document.ts';
import { encodeRow, numberCell, stringCell } from './row.ts';

export interface Entries {
  /** In weighted words. */
  readonly length: number;
  /**
   * Names and values, each after its length. A list's head has the posting's payload. Any other name is the beginning of a record's,
   * which ends with the id.
   */
  readonly named: ByteWriter;
  /** By field. Several vectors of one field follow each other. */
  readonly vectors: ReadonlyMap<number, Float32Array>;
}

/** These decide what an entry writes, so they must never change. */
const ENTRIES_MAX = 262_144;
const ITEMS_MAX = 1024 * 1024;
const READ_BYTES_MAX = 32 * 1024 * 1024;
const COMPONENTS_MAX = 262_144;
const STEM_WEIGHT = 0.2;
/** By `Definition.rules`: the unused positions between the texts of a JSON array, so that no phrase spans two. */
const POSITIONS_BETWEEN_VALUES = { 1: 100, 2: 100, 3: 99 };
const ITEMS_PER_PAUSE = 256;
/** `JSON.parse` cannot pause, and may take sixty times the memory of its text. */
const PARSED_CHARACTERS_MAX = 256 * 1024;
const [OF_WORD, OF_STEM, OF_SOUND] = [List.Word, List.Stem, List.Sound].map((list) => Part.Head + list);

interface Occurrences {
  /** The name of its list's head is these two together. */
  readonly kind: ByteText;
  readonly term: ByteText;
  frequency: number;
  lastPosition: number;
  text: ByteText;
}

/** Null if the index's filter leaves the document out. @throws Refused */
export function* entriesOf(schema: Schema, key: Uint8Array, document: Document): Work<Entries | null> {
  const { definition, filter } = schema;
  const others = new Map<string | undefined, Value>();
  let bytes = 0;
  // A hash has no limit of its own, and many fields may name one value.
  const counted = (found: Found[]): Found[] => {
    for (const { length } of found) bytes += length;
    if (bytes > READ_BYTES_MAX) refuse(`the document has more than ${READ_BYTES_MAX} bytes to index`);
    return found;
  };
  for (const [name, path] of schema.otherPaths) {
    const value = name === '__key' ? key : shown(counted(yield* document.read(path))[0]);
    others.set(name, value !== null && schema.field(name)?.type === 'NUMERIC' ? numberIn(value) : value);
  }
  if (filter !== null && !isTrue(filter.evaluate(others))) return null;
  const builder = new EntryBuilder(
    schema,
    languageOf(definition, textIn(others.get(definition.languageField))),
  );
  for (const field of schema.fields) {
    try {
      yield* builder.add(field, counted(yield* document.read(field.parsedPath)));
    } catch (error) {
      if (error instanceof Refused && error.result.type === 'error')
        refuse(`field \`${field.name.slice(0, 64)}\`: ${error.result.message}`);
      throw error;
    }
  }
  const score = numberIn(others.get(definition.scoreField));
  return yield* builder.finish(byteTextOf(key), Number.isFinite(score) ? score : definition.score);
}

class EntryBuilder {
  readonly #schema: Schema;
  readonly #language: Language;
  readonly #named = new Map<ByteText, ByteText>([[Part.Head + List.All, '']]);
  readonly #vectors = new Map<number, Float32Array>();
  /** In the order in which they first occur. */
  readonly #terms: Occurrences[] = [];
  readonly #words = new Map<ByteText, Occurrences>();
  readonly #stems = new Map<ByteText, Occurrences>();
  #sounds: Map<ByteText, Occurrences> | null = null;
  #cells = '';
  #length = 0;
  #position = 0;
  #items = 0;
  #shapeBytes = 0;

  constructor(schema: Schema, language: Language) {
    this.#schema = schema;
    this.#language = language;
  }

  *add(field: Field, found: readonly Found[]): Work<void> {
    const isStrict = this.#schema.definition.rules >= 3;
    if (found.length === 0 && has(field, 'INDEXMISSING')) this.#set(Part.Head + List.Missing + field.text);
    if (field.vector !== undefined) return yield* this.#addVectors(field.ordinal, field.vector, found);
    if (field.coordinates !== undefined) return yield* this.#addShape(field, field.coordinates, found);
    let isFirst = true;
    for (const one of found) {
      const isArray = typeof one === 'string' && one[0] === '[';
      if (isStrict && isArray && found.length > 1 && field.type !== 'NUMERIC' && field.type !== 'GEO')
        refuse('expected a string, got an array');
      const items: unknown[] = typeof one === 'string' ? yield* itemsIn(one) : [one];
      for (const item of items) {
        if (this.#isPauseDue()) yield ITEMS_PER_PAUSE;
        if (item === null) continue;
        if (field.type === 'NUMERIC') this.#addNumber(field, numberOf(item));
        else if (field.type === 'GEO') this.#addNumber(field, placeOf(stringOf(field, item)));
        else yield* this.#addString(field, stringOf(field, item), isFirst ? 'first' : 'further');
        isFirst = false;
      }
    }
  }

  *finish(key: ByteText, score: number): Work<Entries> {
    const length = this.#length;
    // The row is an entry too.
    checkCount(this.#named.size + this.#terms.length + 1);
    const named = new ByteWriter(64 + key.length + 16 * (this.#named.size + this.#terms.length));
    let [frequencyMax, count] = [0, 0];
    for (const [name, value] of this.#named) {
      named.sizedText(name);
      named.sizedText(value);
      if (++count % ITEMS_PER_PAUSE === 0) yield ITEMS_PER_PAUSE;
    }
    for (const { kind, term, frequency, text } of this.#terms) {
      frequencyMax = Math.max(frequencyMax, frequency);
      named.varint(kind.length + term.length);
      named.text(kind);
      named.text(term);
      named.varint(varintSize(length) + varintSize(frequency) + text.length);
      named.varint(length);
      named.varint(frequency);
      named.text(text);
      if (++count % ITEMS_PER_PAUSE === 0) yield ITEMS_PER_PAUSE;
    }
    named.sizedText(Part.Row);
    named.sizedText(encodeRow(key, { length, frequencyMax, score }, this.#cells));
    return { length, named, vectors: this.#vectors };
  }

  *#addVectors(ordinal: number, definition: VectorDefinition, found: readonly Found[]): Work<void> {
    const { type, dimensions } = definition;
    const isStrict = this.#schema.definition.rules >= 3;
    const given = found.filter((one) => one !== 'null');
    if (given.length > 1 && !isStrict) refuse('several vectors in one field are not supported');
    if (given.length * dimensions > COMPONENTS_MAX)
      refuse(`the vectors of one field have more than ${COMPONENTS_MAX} components`);
    const joined = given.length > 1 ? new Float32Array(given.length * dimensions) : null;
    for (const [at, one] of given.entries()) {
      const numbers = typeof one === 'string' ? yield* itemsIn(one) : [];
      const vector =
        typeof one === 'string' ? vectorOfNumbers(numbers, definition) : vectorOfBlob(one, definition);
      if (isStrict && type.endsWith('INT8') && !numbers.every(Number.isInteger))
        refuse(`expected whole numbers for ${type}`);
      this.#vectors.set(ordinal, joined ?? vector);
      if (joined === null) continue;
      joined.set(vector, at * dimensions);
      yield 1 + dimensions / 8;
    }
  }

  *#addShape(field: Field, system: CoordinateSystem, found: readonly Found[]): Work<void> {
    const [one, other] = found.filter((each) => each !== 'null');
    if (other !== undefined || (typeof one === 'string' && one[0] !== '"')) refuse('expected one string');
    if (one === undefined || has(field, 'NOINDEX')) return;
    this.#shapeBytes += one.length;
    if (this.#shapeBytes > SHAPE_BYTES_MAX)
      refuse(`the document has more than ${SHAPE_BYTES_MAX} bytes of shapes`);
    const shape = yield* parseShape(stringOf(field, shown(one)), system);
    this.#set(Part.Shape + field.text, encodeShape(shape));
  }

  #addNumber(field: Field, value: number): void {
    this.#cells += numberCell(field.ordinal, value);
    if (!has(field, 'NOINDEX')) this.#set(Part.Number + field.text + numberText(value));
  }

  *#addString(field: Field, text: ByteText, place: 'first' | 'further'): Work<void> {
    if (place === 'first' && (field.type === 'TAG' || has(field, 'SORTABLE')))
      this.#cells += stringCell(field.ordinal, text);
    if (has(field, 'NOINDEX')) return;
    if (field.type === 'TAG') return yield* this.#addTags(field, text);
    if (place === 'further') this.#position += POSITIONS_BETWEEN_VALUES[this.#schema.definition.rules];
    if (text === '' && has(field, 'INDEXEMPTY')) this.#set(Part.Head + List.Empty + field.text);
    const { weight = 1, ordinal } = field;
    const [ofWord, ofStem] = [Math.max(1, Math.trunc(weight)), Math.max(1, Math.trunc(STEM_WEIGHT * weight))];
    const isStemmed = !has(field, 'NOSTEM');
    const reader = new WordReader(text, this.#language);
    for (let word = reader.next(); word !== null; word = reader.next()) {
      if (this.#isPauseDue()) yield 2 * ITEMS_PER_PAUSE;
      if (this.#schema.stopWords.has(word)) continue;
      this.#position++;
      this.#length += ofWord;
      this.#addOccurrence(this.#words, OF_WORD, word, ordinal, ofWord);
      const stem = isStemmed ? stemOf(word, this.#language) : word;
      if (stem !== word) this.#addOccurrence(this.#stems, OF_STEM, stem, ordinal, ofStem);
      const sound = field.phonetic === undefined ? '' : soundOf(word);
      if (sound === '') continue;
      this.#sounds ??= new Map();
      this.#addOccurrence(this.#sounds, OF_SOUND, sound, ordinal, ofStem);
    }
  }

  *#addTags(field: Field, text: ByteText): Work<void> {
    const separator = separatorOf(this.#schema, field);
    const letterCase = has(field, 'CASESENSITIVE') ? 'kept' : 'folded';
    for (let start = 0; start <= text.length;) {
      const next = separator === '' ? -1 : text.indexOf(separator, start);
      const end = next < 0 ? text.length : next;
      const tag = separator === '' ? text : trimmed(text.slice(start, end));
      if (tag !== '' || has(field, 'INDEXEMPTY'))
        this.#set(Part.Head + List.Tag + field.text + normalTag(tag, letterCase));
      if (this.#isPauseDue()) yield ITEMS_PER_PAUSE;
      start = end + 1;
    }
  }

  #addOccurrence(
    known: Map<ByteText, Occurrences>,
    kind: ByteText,
    term: ByteText,
    field: number,
    weight: number,
  ): void {
    let word = known.get(term);
    if (word === undefined) {
      word = { kind, term, frequency: 0, lastPosition: 0, text: '' };
      known.set(term, word);
      checkCount(this.#terms.push(word));
    }
    word.frequency += weight;
    word.text += varintText(field) + varintText(this.#position - word.lastPosition);
    word.lastPosition = this.#position;
  }

  #set(name: ByteText, value = ''): void {
    this.#named.set(name, value);
    checkCount(this.#named.size);
  }

  /** Counts a value, a word or a tag. Each takes memory until the document is written. */
  #isPauseDue(): boolean {
    if (++this.#items > ITEMS_MAX) refuse(`the document has more than ${ITEMS_MAX} values, words and tags`);
    return this.#items % ITEMS_PER_PAUSE === 0;
  }
}

function checkCount(entries: number): void {
  if (entries > ENTRIES_MAX)
    refuse(`the document has more than ${ENTRIES_MAX} different words, tags and numbers`);
}

/** Empty if a value is one tag. */
function separatorOf({ definition }: Schema, { separator }: Field): ByteText {
  return separator ?? (definition.on === 'HASH' ? ',' : '');
}

/** The elements of a JSON array, or else the value itself. No field takes an object or an inner array, so in a long text one stands for all. */
export function* itemsIn(text: string): Work<unknown[]> {
  if (text.length <= PARSED_CHARACTERS_MAX) return [JSON.parse(text)].flat();
  const texts = text[0] === '[' ? ((yield* openJson(text, 1, new StepCounter())) as string[]) : [text];
  const items: unknown[] = [];
  for (const one of texts) {
    if (one[0] === '{' || one[0] === '[') return [one[0] === '{' ? {} : []];
    if (items.push(JSON.parse(one)) % ITEMS_PER_PAUSE === 0) yield ITEMS_PER_PAUSE;
  }
  return items;
}

function stringOf({ type }: Field, item: unknown): ByteText {
  if (item instanceof Uint8Array) return byteTextOf(item);
  if (typeof item === 'string' || (typeof item === 'boolean' && type === 'TAG'))
    return byteTextOf(utf8(`${item}`));
  return refuse(`expected a string, got ${describe(item)}`);
}

function numberOf(item: unknown): number {
  if (typeof item === 'number') return item;
  if (!(item instanceof Uint8Array)) refuse(`expected a number, got ${describe(item)}`);
  const value = parseNumber(item);
  return Number.isNaN(value) ? refuse('Invalid numeric value') : value;
}

function placeOf(text: ByteText): number {
  const coordinates =
    text.length > 128
      ? []
      : trimmed(text)
          .split(/ *, *| +/)
          .map(parseNumber);
  const [longitude, latitude] = coordinates;
  if (
    coordinates.length !== 2 ||
    !(Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX)
  )
    refuse('Invalid geo string: expected longitude,latitude');
  return scoreOf({ longitude, latitude });
}

function describe(item: unknown): string {
  return typeof item === 'object' ? `an ${Array.isArray(item) ? 'array' : 'object'}` : `a ${typeof item}`;
}
