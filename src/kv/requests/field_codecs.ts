/** Codecs for the fields of requests and results, to and from the plain values that MessagePack writes. */

import { EnvelopeError } from '../../base/errors.ts';
import { integerText } from '../integer.ts';

export interface Codec<T> {
  readonly encode: (value: T) => unknown;
  /** @throws EnvelopeError `FORMAT` */
  readonly decode: (raw: unknown) => T;
}

export interface UnionCodec<Union> extends Codec<Union> {
  readonly encode: (value: Union) => unknown[];
}

/** The codecs of each variant of a union of `{ type, ...fields }`. */
export type Table<Union extends { readonly type: string }> = {
  readonly [Type in Union['type']]: FieldCodecs<Extract<Union, { readonly type: Type }>>;
};
export type FieldCodecs<Variant> = {
  // The consistency level of a read is not forwarded: the leader may always give a stronger one.
  readonly [Name in Exclude<keyof Variant, 'type' | 'readLevel' | 'position'>]-?: Codec<Variant[Name]>;
};
interface Field extends Codec<unknown> {
  readonly name: string;
}
export type FieldList = readonly Field[];

export const text: Codec<string> = { encode: same, decode: decodeText };
export const bytes: Codec<Uint8Array> = { encode: same, decode: decodeBytes };
export const bytesOrNull = nullable(bytes);
export const number: Codec<number> = { encode: same, decode: decodeNumber };
export const numberOrNull = nullable(number);
export const double: Codec<number> = {
  encode: same,
  decode: (raw) => (typeof raw === 'number' ? raw : decodeNumber(raw)),
};
export const flag: Codec<boolean> = { encode: same, decode: (raw) => raw === true };
/** Encodes a bigint as decimal text, because MessagePack's 64-bit integers would be decoded as doubles. */
export const bigInteger: Codec<bigint> = {
  encode: (value) => integerText(value),
  decode: (raw) => {
    // Most counters add 1.
    if (raw === '1') return 1n;
    if (typeof raw !== 'string' || !/^-?\d{1,20}$/.test(raw)) throw malformed('a field is not an integer');
    return BigInt(raw);
  },
};

export const ofKey = { bucket: text, key: bytes };
export const ofKeys = { bucket: text, keys: list(bytes) };
/** An optional list of glob patterns. */
export const patterns = optional(list(bytes));

export function fieldList(codecs: object): FieldList {
  return Object.entries(codecs).map(([name, { encode, decode }]) => ({ name, encode, decode }));
}

export function encodeFields(
  value: { readonly type: string },
  fields: FieldList,
  tag = value.type,
): unknown[] {
  const array = new Array<unknown>(1 + fields.length);
  array[0] = tag;
  for (let at = 0; at < fields.length; at++) {
    const { name, encode } = fields[at];
    const field = (value as Record<string, unknown>)[name];
    array[at + 1] = encode === same ? field : encode(field);
  }
  // Optional fields come last, and take no room where they are missing.
  while (array[array.length - 1] === undefined) array.pop();
  return array;
}

export function decodeFields(type: unknown, fields: FieldList, array: readonly unknown[]): object {
  // A literal is several times cheaper than adding its fields by name.
  const isOfKey = startsWithKey(fields);
  const record: Record<string, unknown> = isOfKey
    ? { type, bucket: decodeText(array[1]), key: decodeBytes(array[2]) }
    : { type };
  for (let at = isOfKey ? 2 : 0; at < fields.length; at++) {
    const { name, decode } = fields[at];
    const decoded = decode(at + 1 < array.length ? array[at + 1] : undefined);
    if (decoded !== undefined) record[name] = decoded;
  }
  return record;
}

function startsWithKey(fields: FieldList): boolean {
  if (fields.length < 2 || fields[0].name !== 'bucket' || fields[1].name !== 'key') return false;
  return fields[0].decode === decodeText && fields[1].decode === decodeBytes;
}

/** @param name Names the union in error messages. */
export function union<Union extends { readonly type: string }>(
  table: Table<Union>,
  name: string,
): UnionCodec<Union> {
  const fieldsOf = new Map<unknown, FieldList>(
    Object.entries<object>(table).map(([type, codecs]) => [type, fieldList(codecs)]),
  );
  return {
    encode: (value) => encodeFields(value, fieldsOf.get(value.type) ?? []),
    decode: (raw) => {
      const array = decodeList(raw);
      const fields = fieldsOf.get(array[0]);
      if (fields === undefined) throw malformed(`unknown ${name} ${String(array[0]).slice(0, 64)}`);
      return decodeFields(array[0], fields, array) as Union;
    },
  };
}

export function nullable<T>(codec: Codec<T>): Codec<T | null> {
  return {
    encode: codec.encode === same ? same : (value) => (value === null ? null : codec.encode(value)),
    decode: (raw) => (raw === null ? null : codec.decode(raw)),
  };
}

export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    encode: codec.encode === same ? same : (value) => (value === undefined ? undefined : codec.encode(value)),
    decode: (raw) => (raw === undefined || raw === null ? undefined : codec.decode(raw)),
  };
}

/** A list whose items need no conversion is shared with its plain form. */
export function list<T>({ encode, decode }: Codec<T>): Codec<readonly T[]> {
  return {
    encode: encode === same ? same : (values) => mapped(values, encode),
    decode(raw) {
      const items = decodeList(raw);
      if (decode !== decodeBytes) return mapped(items, decode);
      for (let at = 0; at < items.length; at++) decodeBytes(items[at]);
      return items as readonly T[];
    },
  };
}

/** V8 does not inline `map` where it meets all kinds of arrays. */
function mapped<From, To>(items: readonly From[], convert: (item: From) => To): To[] {
  const converted = new Array<To>(items.length);
  for (let at = 0; at < items.length; at++) converted[at] = convert(items[at]);
  return converted;
}

export function oneOf<T extends string>(...words: readonly T[]): Codec<T> {
  return {
    encode: same,
    decode: (raw) => {
      for (let at = 0; at < words.length; at++) if (words[at] === raw) return words[at];
      throw malformed(`unknown word ${String(raw).slice(0, 64)}`);
    },
  };
}

function same(value: unknown): unknown {
  return value;
}

export function decodeText(raw: unknown): string {
  if (typeof raw !== 'string') throw malformed('a field is not a text');
  return raw;
}

export function decodeBytes(raw: unknown): Uint8Array {
  if (!(raw instanceof Uint8Array)) throw malformed('a field is not a byte string');
  return raw;
}

export function decodeNumber(raw: unknown): number {
  if (typeof raw !== 'number' || !Number.isSafeInteger(raw)) throw malformed('a field is not a number');
  return raw;
}

export function decodeList(raw: unknown): readonly unknown[] {
  if (!Array.isArray(raw)) throw malformed('a field is not a list');
  return raw;
}

export function malformed(what: string): EnvelopeError {
  return new EnvelopeError('FORMAT', `a message is malformed: ${what}`);
}
