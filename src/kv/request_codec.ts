/**
 * Requests and results as plain arrays for MessagePack: `[type, ...fields]`, forwarded between nodes and, for writes
 * other than SET and DEL, in log entries.
 *
 * One table says which fields each type has, in order, and how each is written and checked: the compiler holds it
 * against the types.
 */

import { EnvelopeError } from '../base/errors.ts';
import { METRICS, QUANTIZATIONS } from '../vector/spec.ts';
import { checkEdits } from './batch.ts';
import {
  type Condition,
  type ErrorCode,
  type Expiry,
  type ExpiryTime,
  type Guard,
  isOnceWrite,
  isPoint,
  isStep,
  type Request,
  type Result,
} from './request.ts';
import type { Element } from './vectors/requests.ts';

interface Codec<T> {
  readonly encode: (value: T) => unknown;
  /** @throws EnvelopeError `FORMAT` */
  readonly decode: (raw: unknown) => T;
}

interface UnionCodec<Union> extends Codec<Union> {
  readonly encode: (value: Union) => unknown[];
}

/** What a union of `{ type, ...fields }` is written as. */
type Table<Union extends { readonly type: string }> = {
  readonly [Type in Union['type']]: FieldCodecs<Extract<Union, { readonly type: Type }>>;
};
type FieldCodecs<Variant> = {
  // What a read is content with stays on the node that was asked: the leader may always promise more.
  readonly [Name in Exclude<keyof Variant, 'type' | 'terms'>]-?: Codec<Variant[Name]>;
};

const text: Codec<string> = { encode: same, decode: decodeText };
const bytes: Codec<Uint8Array> = { encode: same, decode: decodeBytes };
const bytesOrNull = nullable(bytes);
const edits: Codec<Uint8Array> = {
  encode: same,
  decode: (raw) => {
    const decoded = decodeBytes(raw);
    checkEdits(decoded);
    return decoded;
  },
};
const number: Codec<number> = { encode: same, decode: decodeNumber };
const numberOrNull = nullable(number);
const double: Codec<number> = {
  encode: same,
  decode: (raw) => (typeof raw === 'number' ? raw : decodeNumber(raw)),
};
const flag: Codec<boolean> = { encode: same, decode: (raw) => raw === true };
/** As decimal text: MessagePack's integers of 64 bits would come back as floating point. */
const bigInteger: Codec<bigint> = {
  encode: (value) => value.toString(),
  decode: (raw) => {
    if (typeof raw !== 'string' || !/^-?\d{1,20}$/.test(raw)) throw malformed('a field is not an integer');
    return BigInt(raw);
  },
};

const ofKey = { bucket: text, key: bytes };
const ofKeys = { bucket: text, keys: list(bytes) };

const EXPIRY_TIMES: Table<ExpiryTime> = { after: { ms: number }, at: { ms: number } };
const expiryTime = union<ExpiryTime>(EXPIRY_TIMES, 'expiry');
const expiry = union<Expiry>({ never: {}, keep: {}, ...EXPIRY_TIMES }, 'expiry');

const condition = union<Condition>(
  { always: {}, absent: {}, present: {}, value: { value: bytes }, revision: { revision: number } },
  'condition',
);

const guard = union<Guard>(
  {
    value: { ...ofKey, is: oneOf('=', '!='), value: bytes },
    revision: { ...ofKey, is: oneOf('=', '!=', '<', '>'), revision: number },
  },
  'guard',
);

const point = carried(isPoint, 'a transaction');
const visible = optional(list(bytes));
const match = optional(bytes);
const owner = optional(text);
const target = oneOf('any', 'absent');

const element: Codec<Element> = {
  encode: ({ name, vector, attributes }) => [name, vector, attributes],
  decode: (raw) => {
    const [name, vector, attributes] = decodeList(raw);
    return {
      name: decodeBytes(name),
      vector: decodeBytes(vector),
      attributes: bytesOrNull.decode(attributes),
    };
  },
};
const cursor: Codec<{ readonly cursor: number; readonly key: Uint8Array }> = {
  encode: ({ cursor, key }) => [cursor, key],
  decode: (raw) => {
    const [cursor, key] = decodeList(raw);
    return { cursor: decodeNumber(cursor), key: decodeBytes(key) };
  },
};
const ofElement = { ...ofKey, name: bytes };
const settings = {
  metric: optional(oneOf(...METRICS)),
  quantization: optional(oneOf(...QUANTIZATIONS)),
  links: optional(number),
  buildEffort: optional(number),
};
const search = {
  query: bytes,
  count: number,
  effort: number,
  method: oneOf('index', 'exact', 'estimate'),
  filter: nullable(text),
  filterEffort: number,
};

const request: UnionCodec<Request> = union<Request>(
  {
    set: { ...ofKey, value: bytes },
    delete: ofKeys,
    'set-if': {
      ...ofKey,
      value: bytes,
      condition,
      expiry,
      answer: oneOf('status', 'flag', 'old', 'revision'),
    },
    'get-delete': ofKey,
    'get-expire': { ...ofKey, expiry },
    add: { ...ofKey, by: bigInteger },
    append: { ...ofKey, value: bytes },
    'set-many': { ...ofKeys, values: list(bytes), condition: oneOf('always', 'all-absent') },
    expire: {
      ...ofKey,
      expiry: expiryTime,
      when: oneOf('always', 'never-expires', 'expires', 'later', 'sooner', 'expires-and-sooner'),
    },
    persist: ofKey,
    'set-range': { ...ofKey, offset: number, value: bytes },
    'add-decimal': { ...ofKey, by: bytes },
    rename: { ...ofKey, to: bytes, target },
    copy: { ...ofKey, toBucket: text, to: bytes, target },
    'json-set': { ...ofKey, path: text, json: text },
    'json-delete': { ...ofKey, path: text },
    'json-add': { ...ofKey, path: text, by: text },
    get: ofKey,
    'json-get': { ...ofKey, path: text },
    exists: ofKeys,
    'get-many': ofKeys,
    'get-revision': ofKey,
    revisions: ofKeys,
    length: ofKey,
    kind: ofKey,
    expiry: { ...ofKey, from: oneOf('now', 'epoch'), unit: oneOf('s', 'ms') },
    'get-range': { ...ofKey, start: number, end: number },
    describe: { ...ofKey, aspect: oneOf('encoding', 'bytes') },
    'list-buckets': { visible, buckets: visible },
    census: { visible },
    'random-key': { bucket: text, seed: number, visible },
    count: { bucket: text, visible },
    keys: { bucket: text, prefix: bytes, match, visible },
    range: {
      bucket: text,
      from: bytes,
      to: bytesOrNull,
      prefix: bytes,
      limit: number,
      answer: oneOf('keys', 'entries'),
      order: oneOf('ascending', 'descending'),
      match,
      visible,
      kind: optional(oneOf('string', 'vectorset')),
    },
    feed: { bucket: text, since: numberOrNull, prefix: bytes, limit: number, visible },
    transaction: { guards: list(guard), success: list(point), failure: list(point) },
    'drop-bucket': { bucket: text },
    'drop-all': {},
    script: {
      ...ofKeys,
      source: bytes,
      args: list(bytes),
      mode: oneOf('read', 'write'),
      rules: optional(list(text)),
      user: optional(text),
      cursors: optional(list(cursor)),
    },
    program: { guards: list(guard), steps: list(carried(isStep, 'a program')) },
    'session-open': { idleMs: number, owner },
    'session-close': { session: number, owner },
    'session-write': { session: number, number, write: carried(isOnceWrite, 'a session'), owner },
    'delete-range': { bucket: text, from: bytes, to: bytesOrNull },
    batch: { edits },
    tick: { pruneFrom: optional(bytes) },
    'vector-add': { ...ofKey, elements: list(element), ...settings, reduce: optional(number) },
    'vector-remove': ofElement,
    'vector-set-attributes': { ...ofElement, attributes: bytes },
    'vector-batch': { writes: list(point), edits },
    'vector-set': { ...ofKey, aspect: oneOf('size', 'dimensions') },
    'vector-element': { ...ofElement, aspect: oneOf('exists', 'attributes', 'vector', 'raw') },
    'vector-search': {
      ...ofKey,
      ...search,
      by: oneOf('vector', 'element'),
      epsilon: nullable(double),
      answer: oneOf('names', 'scores', 'attributes', 'both'),
      visible,
    },
    'vector-info': { ...ofKey, visible },
    'vector-links': { ...ofElement, answer: oneOf('names', 'scores'), visible },
    'vector-random': { ...ofKey, count: numberOrNull, seed: number, visible },
    'vector-range': { ...ofKey, from: bytes, to: bytesOrNull, limit: number, visible },
    'index-create': { index: text, bucket: text, prefix: bytes, path: text, dimensions: number, ...settings },
    'index-drop': { index: text },
    'index-search': { index: text, ...search, answer: oneOf('values', 'keys'), visible, buckets: visible },
    'index-info': { index: text, visible, buckets: visible },
    'index-list': { visible, buckets: visible },
    'member-list': {},
    'member-add': { address: text, identity: number },
    'member-remove': { id: number },
    'member-promote': { id: number },
    'member-transfer': { id: number },
  },
  'request',
);

const CODES: Codec<ErrorCode> = oneOf(
  'invalid',
  'aborted',
  'unavailable',
  'overloaded',
  'unknown',
  'corruption',
  'internal',
);

const someResult: Codec<Result> = {
  encode: (value) => result.encode(value),
  decode: (raw) => result.decode(raw),
};

const result = union<Result>(
  {
    ok: {},
    value: { value: bytesOrNull },
    count: { count: number },
    integer: { value: bigInteger },
    word: { word: text },
    names: { names: list(text) },
    list: { items: list(someResult) },
    map: { items: list(someResult) },
    double: { value: double },
    flag: { value: flag },
    nothing: {},
    transaction: { branch: oneOf('success', 'failure'), results: list(someResult) },
    'script-error': { message: text },
    error: { code: CODES, message: text },
  },
  'result',
);

export function encodeRequest(value: Request): unknown[] {
  return request.encode(value);
}

/** @throws EnvelopeError `FORMAT` when the fields are not a request. */
export function decodeRequest(fields: readonly unknown[]): Request {
  return request.decode(fields);
}

export function encodeResult(value: Result): unknown[] {
  return result.encode(value);
}

/** @throws EnvelopeError `FORMAT` when the fields are not a result. */
export function decodeResult(fields: readonly unknown[]): Result {
  return result.decode(fields);
}

/** @param name What one of them is called in an error. */
function union<Union extends { readonly type: string }>(
  table: Table<Union>,
  name: string,
): UnionCodec<Union> {
  type Fields = readonly (readonly [string, Codec<unknown>])[];
  const fieldsOf = new Map<unknown, Fields>(
    Object.entries(table).map(([type, codecs]) => [type, Object.entries(codecs as object) as Fields]),
  );
  return {
    encode: (value) => {
      const array: unknown[] = [value.type];
      const record = value as Record<string, unknown>;
      for (const [field, codec] of fieldsOf.get(value.type) ?? []) array.push(codec.encode(record[field]));
      // Optional fields come last, and take no room where they are missing.
      while (array[array.length - 1] === undefined) array.pop();
      return array;
    },
    decode: (raw) => {
      const array = decodeList(raw);
      const fields = fieldsOf.get(array[0]);
      if (fields === undefined) throw malformed(`unknown ${name} ${String(array[0]).slice(0, 64)}`);
      const record: Record<string, unknown> = { type: array[0] };
      for (let at = 0; at < fields.length; at++) {
        const [field, codec] = fields[at];
        const decoded = codec.decode(array[at + 1]);
        if (decoded !== undefined) record[field] = decoded;
      }
      return record as unknown as Union;
    },
  };
}

/** A request inside another one. */
function carried<T extends Request>(isAllowed: (value: Request) => value is T, place: string): Codec<T> {
  return {
    encode: (value) => request.encode(value),
    decode: (raw) => {
      const decoded = request.decode(raw);
      if (!isAllowed(decoded)) throw malformed(`'${decoded.type}' in ${place}`);
      return decoded;
    },
  };
}

function nullable<T>(codec: Codec<T>): Codec<T | null> {
  return {
    encode: (value) => (value === null ? null : codec.encode(value)),
    decode: (raw) => (raw === null ? null : codec.decode(raw)),
  };
}

function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    encode: (value) => (value === undefined ? undefined : codec.encode(value)),
    decode: (raw) => (raw === undefined || raw === null ? undefined : codec.decode(raw)),
  };
}

function list<T>(item: Codec<T>): Codec<readonly T[]> {
  return {
    encode: (values) => values.map(item.encode),
    decode: (raw) => decodeList(raw).map(item.decode),
  };
}

function oneOf<T extends string>(...words: readonly T[]): Codec<T> {
  return {
    encode: same,
    decode: (raw) => {
      const word = words.find((known) => known === raw);
      if (word === undefined) throw malformed(`unknown word ${String(raw).slice(0, 64)}`);
      return word;
    },
  };
}

function same(value: unknown): unknown {
  return value;
}

function decodeText(raw: unknown): string {
  if (typeof raw !== 'string') throw malformed('a field is not a text');
  return raw;
}

function decodeBytes(raw: unknown): Uint8Array {
  if (!(raw instanceof Uint8Array)) throw malformed('a field is not a byte string');
  return raw;
}

function decodeNumber(raw: unknown): number {
  if (typeof raw !== 'number' || !Number.isSafeInteger(raw)) throw malformed('a field is not a number');
  return raw;
}

function decodeList(raw: unknown): readonly unknown[] {
  if (!Array.isArray(raw)) throw malformed('a field is not a list');
  return raw;
}

function malformed(what: string): EnvelopeError {
  return new EnvelopeError('FORMAT', `a message is malformed: ${what}`);
}
