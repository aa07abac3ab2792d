/**
 * The record that stands for a large value (`docs/storage.md`, "Large values"). The value itself lies in a value table, under
 * the same key.
 *
 * Bytes: varint id of the value table | varint sequence number of the value there | varint length of the tail | u32 CRC of
 * the tail | head.
 */
import { CorruptionError } from '../base/errors.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../codec/varint.ts';
import type { Index } from '../log/entry.ts';
import { readUint32, writeUint32 } from './bytes.ts';
import type { Tail } from './large_value.ts';
import { RecordKind } from './record.ts';

/** A new reference copies this many bytes of its value. The owner's header must fit in. */
export const HEAD_BYTES = 32;

export interface ValueReference {
  readonly valueId: number;
  readonly sequence: Index;
  readonly tail: Tail;
  readonly head: Uint8Array;
}

export function encodeReference({ valueId, sequence, tail, head }: ValueReference): Uint8Array {
  const bytes = new Uint8Array(3 * VARINT_BYTES_MAX + 4 + head.length);
  let at = 0;
  for (const number of [valueId, sequence, tail.length]) at = writeVarint(bytes, at, number);
  writeUint32(bytes, at, tail.crc);
  bytes.set(head, at + 4);
  return bytes.subarray(0, at + 4 + head.length);
}

/** Copies the head. @throws CorruptionError */
export function decodeReference(bytes: Uint8Array): ValueReference {
  const reader = new VarintReader(bytes);
  const valueId = reader.read();
  const sequence = reader.read();
  const length = reader.read();
  const headStart = reader.offset + 4;
  if (valueId < 1 || sequence < 0 || length < 1 || headStart > bytes.length)
    throw new CorruptionError('a reference to a large value', 0, 'it is malformed');
  const tail = { length, crc: readUint32(bytes, reader.offset) };
  return { valueId, sequence, tail, head: bytes.slice(headStart) };
}

/** The record's value, or its head if the record is a reference. */
export function leadingBytes(kind: RecordKind, value: Uint8Array): Uint8Array {
  return kind === RecordKind.Reference ? decodeReference(value).head : value;
}
