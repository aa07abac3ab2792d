/**
 * The records of a vector set as JSON objects, written and read.
 *
 *     {"key":"s","vector_set":"begin"}
 *     {"key":"s","vector_set":"element","name":"a","vector":[0.5,1],"attributes":"{}","quantization":"int8","m":16,"ef":200}
 *     {"key":"s","vector_set":"expire","expires_at_ms":4102444800000}
 */
import { EXPIRY, formatField, readExpiry, readField } from './json_format.ts';
import type { JsonObject } from './json_objects.ts';
import { RecordError } from './record.ts';
import { QUANTIZATION_OPTIONS, type VectorRecord } from './vector_record.ts';

export const PART = 'vector_set';
const COMMON_FIELDS = [PART, 'key', 'key_base64'];
const FIELDS = {
  begin: COMMON_FIELDS,
  element: [
    ...COMMON_FIELDS,
    ...'name name_base64 vector attributes attributes_base64 quantization metric m ef'.split(' '),
  ],
  expire: [...COMMON_FIELDS, EXPIRY],
};

export function formatVectorJson(record: VectorRecord): Buffer {
  const fields = [formatField('key', record.key), `"${PART}":"${record.part}"`];
  if (record.part === 'expire') fields.push(`"${EXPIRY}":${record.expiresAtMs}`);
  if (record.part === 'element') {
    fields.push(formatField('name', record.name), `"vector":[${record.vector.map(shorten).join()}]`);
    if (record.attributes !== null) fields.push(formatField('attributes', record.attributes));
    for (const [name, text] of Object.entries(record.settings))
      if (text !== null) fields.push(`"${name}":${JSON.stringify(Number(text) || text)}`);
  }
  return Buffer.from(`{${fields.join()}}\n`);
}

/** Nine digits identify every 32-bit float, and seven do for most that a person wrote. */
function shorten(component: number): number {
  const short = Number(component.toPrecision(7));
  return Math.fround(short) === component ? short : Number(component.toPrecision(9));
}

/** @throws RecordError */
export function vectorRecordOf(object: JsonObject): VectorRecord {
  const { line, fields } = object;
  const part = optionalText(object, PART);
  if (part !== 'begin' && part !== 'element' && part !== 'expire')
    throw new RecordError(line, `"${PART}" must be "begin", "element" or "expire"`);
  for (const name of fields.keys())
    if (!FIELDS[part].includes(name))
      throw new RecordError(
        line,
        `the field ${JSON.stringify(name)} would be lost: "${part}" does not take it`,
      );
  if (!/^["\d-]/.test(fields.get('key') ?? '"'))
    throw new RecordError(line, '"key" must be a string or a number');
  const key = readField(object, 'key');
  if (part === 'begin') return { part, key };
  if (part === 'element') return elementOf(object, key);
  const expiresAtMs = readExpiry(object);
  if (expiresAtMs === null) throw new RecordError(line, `"expire" needs "${EXPIRY}"`);
  return { part, key, expiresAtMs };
}

function elementOf(object: JsonObject, key: Buffer): VectorRecord {
  const { line, fields } = object;
  const vector: unknown = JSON.parse(fields.get('vector') ?? 'null');
  if (!Array.isArray(vector) || vector.some((component) => typeof component !== 'number'))
    throw new RecordError(line, '"vector" must be an array of numbers');
  const [quantization, metric, m, ef] = ['quantization', 'metric', 'm', 'ef'].map((name) =>
    optionalText(object, name),
  );
  if (quantization !== null && !QUANTIZATION_OPTIONS.has(quantization))
    throw new RecordError(
      line,
      `"quantization" must be one of ${[...QUANTIZATION_OPTIONS.keys()].join(', ')}`,
    );
  const attributes =
    fields.has('attributes') || fields.has('attributes_base64') ? readField(object, 'attributes') : null;
  return {
    part: 'element',
    key,
    name: readField(object, 'name'),
    vector,
    attributes,
    settings: { quantization, metric, m, ef },
  };
}

function optionalText(object: JsonObject, name: string): string | null {
  return object.fields.has(name) ? String(readField(object, name)) : null;
}
