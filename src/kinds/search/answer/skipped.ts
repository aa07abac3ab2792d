/**
 * The `Index Errors` of FT.INFO. An index stores why it has skipped a document, in words that may never change. Monitoring tools know
 * Redis' words, which often have the value, so this reads the document again.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { printable } from '../../../protocol/arguments.ts';
import type { Field } from '../define/schema.ts';
import { type IndexView, LOOKUP_WORK } from '../match/index_view.ts';
import { parseNumber } from '../values.ts';
import { openDocument, shown } from '../write/document.ts';

const REASON = /^field `(.*?)`: (.*)$/s;
const PLACE_BYTES_MAX = 128;
const JSON_TYPES: Readonly<Partial<Record<string, string>>> = {
  'a string': 'String type can represent only TEXT, TAG, GEO or GEOMETRY field',
  'a number': 'Numeric type can represent only NUMERIC field',
  'a boolean': 'Boolean type can be represent only TAG field',
  'an object': 'Object type can represent only GEOMETRY field',
};

/** Undefined if the reason is the whole document, such as its size. */
export function fieldOfReason({ schema }: IndexView, why: string): Field | undefined {
  const name = REASON.exec(why)?.[1];
  return name === undefined ? undefined : schema.field(name);
}

export function* errorOf(view: IndexView, key: Uint8Array, why: string): Steps<string> {
  const field = fieldOfReason(view, why);
  if (field === undefined) return why;
  const reason = REASON.exec(why)?.[2] ?? why;
  const value = yield* firstValueOf(view, key, field);
  const [, size, expected] = /^vector blob size \((\d+)\).*\((\d+)\)/.exec(reason) ?? [];
  const type = JSON_TYPES[/^expected a \w+, got (.*)/.exec(reason)?.[1] ?? ''];
  const isArray = byteTextOf(value.subarray(0, 1)) === '[' && view.schema.definition.on === 'JSON';
  if (size !== undefined)
    return `SEARCH_VECTOR_BLOB_SIZE_MISMATCH Could not add vector with blob size ${size} (expected size ${expected})`;
  if (reason === 'Invalid numeric value')
    return `SEARCH_NUMERIC_VALUE_INVALID ${reason}: '${printable(value)}'`;
  if (reason.startsWith('Invalid geo string')) return errorOfPlace(value);
  if (field.type === 'GEOSHAPE')
    return isArray
      ? 'SEARCH_JSON_TYPE_INVALID Invalid JSON type: Array type cannot represent GEOMETRY field'
      : `Error indexing geoshape: ${reason}`;
  if (type !== undefined && !isArray) return `SEARCH_JSON_TYPE_INVALID Invalid JSON type: ${type}`;
  if (type !== undefined && field.type === 'NUMERIC')
    return 'SEARCH_JSON_TYPE_INVALID NUMERIC fields can only contain numeric or nulls';
  const items = 1 + value.reduce((commas, byte) => commas + Number(byte === 0x2c), 0);
  const { dimensions = items } = field.vector ?? {};
  if (isArray && items !== dimensions)
    return `SEARCH_VECTOR_LEN_BAD Invalid vector length. Expected ${dimensions}, got ${items}`;
  return why;
}

function errorOfPlace(value: Uint8Array): string {
  if (value.length > PLACE_BYTES_MAX)
    return `SEARCH_PARSE_ARGS Geo string cannot be longer than ${PLACE_BYTES_MAX} bytes`;
  const numbers = byteTextOf(value)
    .split(/ *, *| +/)
    .map(parseNumber);
  if (numbers.length !== 2 || numbers.some(Number.isNaN)) return 'SEARCH_PARSE_ARGS Invalid geo string';
  return `SEARCH_GEO_COORDINATES_INVALID Invalid geo coordinates: ${numbers.map((one) => one.toFixed(6)).join(', ')}`;
}

/** The first of the field's values. Empty if it cannot be read. */
function* firstValueOf(view: IndexView, key: Uint8Array, { parsedPath }: Field): Steps<Uint8Array> {
  const { reading, index, schema } = view;
  const found = reading.keys.find(index.bucket, key);
  if (reading.spend(2 * LOOKUP_WORK)) yield;
  try {
    const place = { bucket: index.bucket, key };
    const document =
      found &&
      (yield* reading.run(openDocument(reading.keys, place, found, schema.definition.on, [parsedPath])));
    const value = document && shown((yield* reading.run(document.read(parsedPath)))[0]);
    reading.spend(value?.length ?? 0);
    return value ?? new Uint8Array(0);
  } catch (error) {
    if (error instanceof Refused) return new Uint8Array(0);
    throw error;
  }
}
