/**
 * Requests as plain arrays for MessagePack: `[type, ...fields]`, forwarded between nodes and, for writes
 * other than SET and DEL, in log entries.
 *
 * One table says which fields each type has, in order, and how each is written and checked: the compiler holds it
 * against the types.
 */

import type { Element } from '../kinds/vector_set/requests.ts';
import { METRICS, QUANTIZATIONS } from '../vector/spec.ts';
import { checkEdits } from './batch.ts';
import {
  bigInteger,
  bytes,
  bytesOrNull,
  type Codec,
  decodeBytes,
  decodeList,
  decodeNumber,
  double,
  list,
  malformed,
  nullable,
  number,
  numberOrNull,
  oneOf,
  optional,
  type Table,
  text,
  type UnionCodec,
  union,
} from './field_codecs.ts';
import {
  type Condition,
  type Expiry,
  type ExpiryTime,
  type Guard,
  isOnceWrite,
  isPoint,
  isStep,
  type Request,
} from './request.ts';

const edits: Codec<Uint8Array> = {
  encode: bytes.encode,
  decode: (raw) => {
    const decoded = decodeBytes(raw);
    checkEdits(decoded);
    return decoded;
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

export function encodeRequest(value: Request): unknown[] {
  return request.encode(value);
}

/** @throws EnvelopeError `FORMAT` when the fields are not a request. */
export function decodeRequest(fields: readonly unknown[]): Request {
  return request.decode(fields);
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
