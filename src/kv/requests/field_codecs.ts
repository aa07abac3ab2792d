/** Codecs for the fields of requests and results, to and from the plain values that MessagePack writes. */

import { EnvelopeError } from '../../base/errors.ts';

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
  readonly [Name in Exclude<keyof Variant, 'type' | 'terms' | 'position'>]-?: Codec<Variant[Name]>;
};
export type FieldList = readonly { readonly name: string; readonly codec: Codec<unknown> }[];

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
  encode: (value) => value.toString(),
  decode: (raw) => {
    if (typeof raw !== 'string' || !/^-?\d{1,20}$/.test(raw)) throw malformed('a field is not an integer');
    return BigInt(raw);
  },
};

export const ofKey = { bucket: text, key: bytes };
export const ofKeys = { bucket: text, keys: list(bytes) };
/** An optional list of glob patterns. */
export const patterns = optional(list(bytes));

export function fieldList(codecs: object): FieldList {
  return Object.entries(codecs).map(([name, codec]) => ({ name, codec }));
}

export function encodeFields(value: { readonly type: string }, fields: FieldList): unknown[] {
  const array: unknown[] = [value.type];
  const record = value as Record<string, unknown>;
  for (const field of fields) array.push(field.codec.encode(record[field.name]));
  // Optional fields come last, and take no room where they are missing.
  while (array[array.length - 1] === undefined) array.pop();
  return array;
}

export function decodeFields(type: unknown, fields: FieldList, array: readonly unknown[]): object {
  const record: Record<string, unknown> = { type };
  for (let at = 0; at < fields.length; at++) {
    const { name, codec } = fields[at];
    const decoded = codec.decode(array[at + 1]);
    if (decoded !== undefined) record[name] = decoded;
  }
  return record;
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
    encode: (value) => (value === null ? null : codec.encode(value)),
    decode: (raw) => (raw === null ? null : codec.decode(raw)),
  };
}

export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    encode: (value) => (value === undefined ? undefined : codec.encode(value)),
    decode: (raw) => (raw === undefined || raw === null ? undefined : codec.decode(raw)),
  };
}

export function list<T>(item: Codec<T>): Codec<readonly T[]> {
  return {
    encode: (values) => values.map(item.encode),
    decode: (raw) => decodeList(raw).map(item.decode),
  };
}

export function oneOf<T extends string>(...words: readonly T[]): Codec<T> {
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
