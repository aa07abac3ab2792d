/**
 * Entries as JSON objects, written and read. Bytes that are not text go in a `_base64` field.
 *
 *     {"key":"user:1","value":"Alice"}
 *     {"key":"cart:1","value":"[1,2]","is_document":1}
 *     {"key_base64":"/w==","value_base64":"AAE=","expires_at_ms":4102444800000}
 */

import { isUtf8 } from 'node:buffer';
import { isJson } from '../../kinds/json/whole_texts.ts';
import type { ExportRecord, ImportedObject } from '../../protocol/kind_exchange.ts';
import { EXPIRY_FIELD } from '../../protocol/kind_exchange.ts';
import type { JsonObject } from './json_objects.ts';
import type { KindRecord } from './record.ts';
import { type Entry, RecordError, toBuffer } from './record.ts';

const FIELDS = ['key', 'key_base64', 'value', 'value_base64', 'is_document', EXPIRY_FIELD];
/** The earliest valid expiry: March 1973. A smaller number, in seconds or a duration, would silently expire the key. */
const EXPIRY_MS_MIN = 1e11;
const FIELDS_SHOWN = 10;
const KEY_HINT = 'to store each object whole, name its key with --key FIELD';

export function formatJson(entry: Entry | KindRecord | ExportRecord): Buffer {
  const fields =
    'words' in entry
      ? entry.fields
      : {
          value: entry.value,
          ...(entry.isDocument === true && { is_document: 1 }),
          ...(entry.expiresAtMs !== null && { [EXPIRY_FIELD]: entry.expiresAtMs }),
        };
  const texts = Object.entries({ ...('key' in entry && { key: entry.key }), ...fields }).map(
    ([name, value]) => formatField(name, value),
  );
  return Buffer.from(`{${texts.join()}}\n`);
}

/** Rounds to seven digits if they give the same 32-bit float, and otherwise to nine, which always do. */
function shorten(component: number): number {
  const short = Number(component.toPrecision(7));
  return Math.fround(short) === component ? short : Number(component.toPrecision(9));
}

export function formatField(name: string, value: ExportRecord['fields'][string]): string {
  if (typeof value !== 'object') return `"${name}":${JSON.stringify(value)}`;
  if (value instanceof Float32Array) return `"${name}":[${Array.from(value, shorten).join()}]`;
  if (!(value instanceof Uint8Array)) {
    const items = value.map(toBuffer);
    const [suffix, encoding] = items.every(isText) ? ['', 'utf8' as const] : ['_base64', 'base64' as const];
    return `"${name}${suffix}":${JSON.stringify(items.map((item) => item.toString(encoding)))}`;
  }
  const bytes = toBuffer(value);
  return isText(bytes)
    ? `"${name}":${JSON.stringify(bytes.toString())}`
    : `"${name}_base64":"${bytes.toString('base64')}"`;
}

function isText(bytes: Buffer): boolean {
  return isUtf8(bytes) && !bytes.includes(0);
}

/**
 * @param keyField The field that holds the key; the whole object becomes the value. If null, the object has the export
 * format. @throws RecordError
 */
export function entryOf(object: JsonObject, keyField: string | null): Entry {
  const { line, source, fields } = object;
  const keyText = fields.get(keyField ?? 'key');
  if (keyText !== undefined && !/^["\d-]/.test(keyText)) {
    throw new RecordError(line, `"${keyField ?? 'key'}" must be a string or a number`);
  }
  if (keyField !== null) {
    if (keyText === undefined) throw new RecordError(line, describeMissing(object, keyField));
    return { key: bytesOf(keyText, line), value: source, expiresAtMs: null };
  }
  const entry = {
    key: readField(object, 'key'),
    value: readField(object, 'value'),
    expiresAtMs: readExpiry(object),
  };
  for (const name of fields.keys()) {
    if (FIELDS.includes(name)) continue;
    const why = `the field ${JSON.stringify(name)} would be lost: a record has "key", "value" and "${EXPIRY_FIELD}"`;
    throw new RecordError(line, `${why}; ${KEY_HINT}`);
  }
  const mark = fields.get('is_document') ?? '0';
  if (mark === '0' || mark === 'false') return entry;
  if (mark !== '1' && mark !== 'true')
    throw new RecordError(line, '"is_document" must be 1, 0, true or false');
  if (!isJson(entry.value)) throw new RecordError(line, 'the "value" of a document must be JSON');
  return { ...entry, isDocument: true };
}

/** Wraps the object for the importer of a value kind, such as vector sets. */
export function importedObject(object: JsonObject): ImportedObject {
  return {
    fields: object.fields,
    bytes: (name) => readField(object, name),
    list: (name) => readList(object, name),
    expiresAtMs: () => readExpiry(object),
    refuse: (why) => {
      throw new RecordError(object.line, why);
    },
  };
}

function readField(object: JsonObject, name: string): Buffer {
  const { line, fields } = object;
  const plain = fields.get(name);
  const encoded = fields.get(`${name}_base64`);
  if (encoded === undefined) {
    if (plain === undefined) throw new RecordError(line, `${describeMissing(object, name)}; ${KEY_HINT}`);
    return bytesOf(plain, line);
  }
  if (plain !== undefined) throw new RecordError(line, `the object has both "${name}" and "${name}_base64"`);
  const text: unknown = JSON.parse(encoded);
  // Node skips the characters that it cannot decode, so encode again and compare.
  const bytes = Buffer.from(typeof text === 'string' ? text : '', 'base64');
  if (bytes.toString('base64') !== text) throw new RecordError(line, `"${name}_base64" is not padded base64`);
  return bytes;
}

function readList(object: JsonObject, name: string): Buffer[] {
  const { line, fields } = object;
  const given = [name, `${name}_base64`].filter((field) => fields.has(field));
  const items: unknown = given.length === 1 ? JSON.parse(fields.get(given[0]) ?? '') : null;
  if (!Array.isArray(items) || items.some((item) => typeof item !== 'string'))
    throw new RecordError(line, `either "${name}" or "${name}_base64" must be an array of strings`);
  return items.map((item) =>
    readField({ ...object, fields: new Map([[given[0], JSON.stringify(item)]]) }, name),
  );
}

/** The bytes to store for a JSON value: the contents of a string, or the source text of anything else. */
function bytesOf(json: string, line: number): Buffer {
  if (!json.startsWith('"')) return Buffer.from(json);
  const text: string = JSON.parse(json);
  if (/\p{Surrogate}/u.test(text)) {
    throw new RecordError(line, 'a string holds half a surrogate pair, which UTF-8 cannot store');
  }
  return Buffer.from(text);
}

function readExpiry({ line, fields }: JsonObject): number | null {
  const time: unknown = JSON.parse(fields.get(EXPIRY_FIELD) ?? 'null');
  if (time === null) return null;
  if (typeof time === 'number' && Number.isSafeInteger(time) && time >= EXPIRY_MS_MIN) return time;
  throw new RecordError(
    line,
    `"${EXPIRY_FIELD}" must be a number of milliseconds since 1970, such as 4102444800000`,
  );
}

function describeMissing({ fields }: JsonObject, name: string): string {
  const names = [...fields.keys()].slice(0, FIELDS_SHOWN).map((field) => JSON.stringify(field));
  if (fields.size > FIELDS_SHOWN) names.push('...');
  return `the object has no "${name}" (its fields: ${names.join(', ') || 'none'})`;
}
