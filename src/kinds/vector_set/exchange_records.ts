/**
 * The records of an exported vector set. Each is one command, so a set of any size streams: `begin` deletes the key, each `element`
 * is a VADD of the stored vector, and `reduce` and `expire` come last, because a set exists only while it has elements. In JSON:
 *
 *     {"key":"s","vector_set":"begin"}
 *     {"key":"s","vector_set":"element","name":"a","vector":[0.5,1],"attributes":"{}","quantization":"int8","m":16,"ef":200}
 *     {"key":"s","vector_set":"reduce","input_dimensions":768}
 *     {"key":"s","vector_set":"expire","expires_at_ms":4102444800000}
 */

import { fromUtf8 } from '../../codec/bytes.ts';
import type { ExportRecord, ImportedObject, Words } from '../../protocol/kind_exchange.ts';
import { EXPIRY_FIELD } from '../../protocol/kind_exchange.ts';
import { bytesOf } from '../../vector/floats.ts';

export const PART = 'vector_set';
const COMMON_FIELDS = [PART, 'key', 'key_base64'];
export const SETTING_FIELDS = ['quantization', 'metric', 'm', 'ef'];
const INPUT_FIELD = 'input_dimensions';
const FIELDS = {
  begin: COMMON_FIELDS,
  element: [
    ...COMMON_FIELDS,
    ...'name name_base64 vector attributes attributes_base64'.split(' '),
    ...SETTING_FIELDS,
  ],
  reduce: [...COMMON_FIELDS, INPUT_FIELD],
  expire: [...COMMON_FIELDS, EXPIRY_FIELD],
};

/** The settings of an exported vector set, named as in VINFO. Null stands for the default. */
export interface VectorSettings {
  readonly quantization: string | null;
  readonly metric: string | null;
  readonly m: string | null;
  readonly ef: string | null;
}

export type VectorRecord = { readonly key: Uint8Array } & (
  | { readonly part: 'begin' }
  | {
      readonly part: 'element';
      readonly name: Uint8Array;
      readonly vector: readonly number[];
      readonly attributes: Uint8Array | null;
      readonly settings: VectorSettings;
    }
  | { readonly part: 'reduce'; readonly inputDimensions: string }
  | { readonly part: 'expire'; readonly expiresAtMs: number }
);

/** As VINFO names them. */
export const QUANTIZATION_NAMES = { int8: 'int8', none: 'f32', binary: 'bin', pq: 'pq' } as const;
const QUANTIZATION_OPTIONS: ReadonlyMap<string | null, string> = new Map([
  ['int8', 'Q8'],
  ['f32', 'NOQUANT'],
  ['bin', 'BIN'],
  ['pq', 'PQ'],
]);

export function recordOf(record: VectorRecord): ExportRecord {
  const fields: Record<string, ExportRecord['fields'][string]> = { [PART]: record.part };
  if (record.part === 'expire') fields[EXPIRY_FIELD] = record.expiresAtMs;
  if (record.part === 'reduce') fields[INPUT_FIELD] = Number(record.inputDimensions);
  if (record.part === 'element') {
    fields.name = record.name;
    fields.vector = new Float32Array(record.vector);
    if (record.attributes !== null) fields.attributes = record.attributes;
    Object.assign(fields, settingFields(record.settings));
  }
  // Redis keeps only a quantized vector, so a comparison with it cannot check the components.
  const compared = record.part === 'element' && [
    record.name,
    record.attributes ?? '',
    String(record.vector.length),
  ];
  return { words: wordsOf(record), fields, ...(compared && { compared }) };
}

export function settingFields(settings: VectorSettings): ExportRecord['fields'] {
  const given = Object.entries(settings).filter(([, text]) => text !== null);
  return Object.fromEntries(given.map(([name, text]) => [name, Number(text) || text]));
}

export function settingsIn(object: ImportedObject): VectorSettings {
  const [quantization, metric, m, ef] = SETTING_FIELDS.map((name) => optionalText(object, name));
  if (quantization !== null && !QUANTIZATION_OPTIONS.has(quantization))
    object.refuse(`"quantization" must be one of ${[...QUANTIZATION_OPTIONS.keys()].join(', ')}`);
  return { quantization, metric, m, ef };
}

export function importCommand(object: ImportedObject): Words {
  return wordsOf(vectorRecordOf(object));
}

function wordsOf(record: VectorRecord): Words {
  if (record.part === 'begin') return ['DEL', record.key];
  if (record.part === 'reduce') return ['VPROJECT', record.key, record.inputDimensions];
  if (record.part === 'expire') return ['PEXPIREAT', record.key, String(record.expiresAtMs)];
  const { key, name, vector, attributes, settings } = record;
  const blob = bytesOf(new Float32Array(vector));
  return [
    'VADD',
    key,
    'FP32',
    blob,
    name,
    ...optionsOf(settings),
    ...(attributes === null ? [] : ['SETATTR', attributes]),
  ];
}

export function optionsOf({ quantization, metric, m, ef }: VectorSettings): string[] {
  const options = [[QUANTIZATION_OPTIONS.get(quantization)], ['METRIC', metric], ['M', m], ['EF', ef]];
  return options.flatMap((words) => (words.every((word) => typeof word === 'string') ? words : []));
}

function vectorRecordOf(object: ImportedObject): VectorRecord {
  const { fields } = object;
  const part = optionalText(object, PART);
  if (part !== 'begin' && part !== 'element' && part !== 'reduce' && part !== 'expire')
    object.refuse(`"${PART}" must be "begin", "element", "reduce" or "expire"`);
  for (const name of fields.keys())
    if (!FIELDS[part].includes(name))
      object.refuse(`the field ${JSON.stringify(name)} would be lost: "${part}" does not take it`);
  if (!/^["\d-]/.test(fields.get('key') ?? '"')) object.refuse('"key" must be a string or a number');
  const key = object.bytes('key');
  if (part === 'begin') return { part, key };
  if (part === 'element') return elementOf(object, key);
  if (part === 'reduce') {
    const inputDimensions = optionalText(object, INPUT_FIELD);
    if (inputDimensions === null) object.refuse(`"reduce" needs "${INPUT_FIELD}"`);
    return { part, key, inputDimensions };
  }
  const expiresAtMs = object.expiresAtMs();
  if (expiresAtMs === null) object.refuse(`"expire" needs "${EXPIRY_FIELD}"`);
  return { part, key, expiresAtMs };
}

function elementOf(object: ImportedObject, key: Uint8Array): VectorRecord {
  const { fields } = object;
  const vector: unknown = JSON.parse(fields.get('vector') ?? 'null');
  if (!Array.isArray(vector) || vector.some((component) => typeof component !== 'number'))
    object.refuse('"vector" must be an array of numbers');
  const attributes =
    fields.has('attributes') || fields.has('attributes_base64') ? object.bytes('attributes') : null;
  return {
    part: 'element',
    key,
    name: object.bytes('name'),
    vector,
    attributes,
    settings: settingsIn(object),
  };
}

function optionalText(object: ImportedObject, name: string): string | null {
  return object.fields.has(name) ? fromUtf8(object.bytes(name)) : null;
}
