/** The store keeps versions of each key. A version's sequence number is the index of the log entry that wrote it. */
import type { Index } from '../log/entry.ts';
import type { ValuePlace } from './value_place.ts';

/** A `Reference` stands for a large value in a value table: see `value_reference.ts`. */
export const RecordKind = { Put: 1, Tombstone: 2, Reference: 3 } as const;
export type RecordKind = (typeof RecordKind)[keyof typeof RecordKind];

export function isRecordKind(byte: number): byte is RecordKind {
  return byte >= RecordKind.Put && byte <= RecordKind.Reference;
}

/** Reading at this sequence number sees every version. */
export const ALL_VISIBLE: Index = Number.MAX_SAFE_INTEGER;

/**
 * Iterates over records: keys ascending, versions of a key newest first. The key view is valid until the cursor moves. The
 * value view also expires when control returns to the event loop. A new cursor is invalid until its first seek, and must not
 * be used after an error.
 */
export interface Cursor {
  /** False past the last record. The other fields must not be read then. */
  readonly isValid: boolean;
  readonly key: Uint8Array;
  readonly sequence: Index;
  readonly kind: RecordKind;
  /** Empty for a tombstone. */
  readonly value: Uint8Array;
  /** The record's stored checksum (`recordCrc`), not verified. Absent if the record has none yet. */
  readonly crc?: number | undefined;
  /** Verifies `crc`, if there is one. @throws CorruptionError */
  verify?(): void;
  next(): void;
  seekToFirst(): void;
  /** Moves to the first record at or after `key`. */
  seek(key: Uint8Array): void;
}

/** 1 for ascending keys, and -1 for descending ones. */
export type Direction = 1 | -1;

/**
 * A cursor that can also step backwards, one key at a time. It always lands on a key's newest version, and `next` then
 * yields the older ones.
 */
export interface TwoWayCursor extends Cursor {
  /** After `next` or `previous`, at least this many leading bytes of the key are unchanged. */
  readonly shared: number;
  placeValue(place: ValuePlace): void;
  seekToLast(): void;
  /** Moves to the newest version of the last key before `key`. Becomes invalid if there is none. */
  seekBelow(key: Uint8Array): void;
  /** Like `seekBelow` of the current key, but cheaper. */
  previous(): void;
}
