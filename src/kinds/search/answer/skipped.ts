/**
 * The `Index Errors` of FT.INFO. An index stores why it has skipped a document, in words that may never change. Monitoring tools know
 * Redis' words, which often have the value, so this reads the document again.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { printable } from '../../../protocol/arguments.ts';
import type { Field } from '../define/schema.ts';
import { type IndexView, LOOKUP_WORK } from '../match/index_view.ts';
import { Part } from '../records.ts';
import { parseNumber, textIn, type Value } from '../values.ts';
import { openDocument, shown } from '../write/document.ts';
import { decodeFailure, type Failure, fieldOfReason, REASON } from '../write/failures.ts';

/** FT.INFO is polled, so it reads only so many of the skipped documents that no record of failures counts. */
const COUNTED_KEYS_MAX = 10_000;
export const SKIPPED_KEYS_MAX = 20;
const PLACE_BYTES_MAX = 128;
const JSON_TYPES: Readonly<Partial<Record<string, string>>> = {
  'a string': 'String type can represent only TEXT, TAG, GEO or GEOMETRY field',
  'a number': 'Numeric type can represent only NUMERIC field',
  'a boolean': 'Boolean type can be represent only TAG field',
  'an object': 'Object type can represent only GEOMETRY field',
};

export interface Skipped {
  /** The documents that are skipped now. It is complete only if the view hides keys. */
  readonly count: number;
  /** The first few, with their reasons. */
  readonly first: Value[];
  /** By the field that was to blame: the time and key of its last failure, its name or null, its failures, and the error. */
  readonly failures: Value[];
}

/** Without a record of them, or if that would count hidden documents, each document that is skipped now counts as one failure. */
export function* findSkipped(view: IndexView): Steps<Skipped> {
  const { schema, reading, hidesKeys, counts } = view;
  const recorded = new Map<Field | undefined, Failure>();
  if (!hidesKeys)
    yield* view.each(view.records.range(Part.Failures), (at) => {
      const failure = decodeFailure(at.value(), reading.keys.state);
      if (failure !== null) recorded.set(fieldOfReason(schema, failure.why), failure);
      return 'more';
    });
  const isRecorded = [...recorded.values()].reduce((sum, { count }) => sum + count, 0) >= counts.skipped;
  const countMax = isRecorded ? SKIPPED_KEYS_MAX : COUNTED_KEYS_MAX;
  const present = new Map<Field | undefined, Failure>();
  const first: Value[] = [];
  let count = 0;
  if (counts.skipped > 0)
    yield* view.eachShown(Part.Skipped, (key, stored) => {
      if (++count <= SKIPPED_KEYS_MAX) first.push([key, new Uint8Array(stored)]);
      const why = textIn(stored);
      const field = fieldOfReason(schema, why);
      present.set(field, { count: 1 + (present.get(field)?.count ?? 0), atMs: 0, key, why });
      return hidesKeys || count < countMax ? 'more' : 'end';
    });
  const failures: Value[] = [];
  for (const [field, last] of new Map([...present, ...recorded])) {
    const error = utf8(field === undefined ? last.why : yield* errorOf(view, field, last));
    const times = Math.max(last.count, present.get(field)?.count ?? 0);
    failures.push([last.atMs, last.key, field === undefined ? null : utf8(field.name), times, error]);
  }
  return { count, first, failures };
}

function* errorOf(view: IndexView, field: Field, { key, why }: Failure): Steps<string> {
  // A document that has changed since then no longer has the value.
  if (textIn(view.records.get(Part.Skipped + byteTextOf(key))) !== why) return why;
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
  if (reading.spend(2 * LOOKUP_WORK)) yield;
  // It may be a view of a table, which is valid only until the next pause.
  const found = reading.keys.find(index.bucket, key);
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
