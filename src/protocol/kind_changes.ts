/**
 * How a kind tells the change stream what a command has changed in one of its values, and which commands make that change
 * elsewhere. It compares two states of the store, so no command has code for it.
 */

import type { ByteText } from '../codec/byte_text.ts';
import type { LiveKeys } from '../kv/records/live_keys.ts';
import type { StoredValue } from '../kv/records/stored_value.ts';
import type { OfKey } from '../kv/requests/request.ts';
import type { Words } from './kind_exchange.ts';

/** A string is text that the server has made, such as a stream's id or an infinite score. What a client has given is bytes. */
export type MemberFields = Readonly<
  Record<string, Uint8Array | readonly Uint8Array[] | Float32Array | string | number>
>;

/** One part of a value, before and after a write. At least one of the two is set. */
export interface MemberChange {
  /** What sort of part it is, such as a hash's `field` or a stream's `group`. */
  readonly part: string;
  readonly before: MemberFields | null;
  readonly after: MemberFields | null;
}

/** A value in one state of the store. In that state nothing has expired that is still stored. */
export interface ValueVersion {
  readonly keys: LiveKeys;
  readonly key: OfKey;
  /** It stays valid through pauses. */
  readonly found: StoredValue;
}

export interface Comparison {
  /** Null: the value is new, or gone. */
  readonly before: ValueVersion | null;
  readonly after: ValueVersion | null;
  /**
   * The records of the collection that the command has read or written, by their keys after its id. All others are the same in
   * both versions. Null if the versions share no records.
   */
  readonly touched: readonly ByteText[] | null;
}

/** Yields changes, which own their bytes, and between them its cost, as `Work` does. The caller may pause at any yield. */
export type MemberChanges = Generator<MemberChange | number, void, void>;

/** Some consecutive changes of one key. */
export interface ChangedMembers {
  /** Differs between any two events. */
  readonly id: string;
  readonly key: Uint8Array;
  readonly members: readonly MemberChange[];
  /** They are the first of a new value, so the key does not exist. */
  readonly isNew: boolean;
  /** Gives the Unix time to send for an expiry. */
  deadline(atMs: number): number;
}

export interface KindChanges {
  /** In the order in which they are to be applied. The order must depend only on the contents and on `touched`. */
  compare(comparison: Comparison): MemberChanges;
  /**
   * Whether commands can turn a value without a collection into the other, which may have come from another key. If not, the
   * change is told as a new value. Default: they can.
   */
  canUpdate?(before: ValueVersion, after: ValueVersion): boolean;
  /** Only commands that Redis has. */
  commands(changed: ChangedMembers): Words[];
}

/** A field as the argument of a command. */
export function wordOf(field: MemberFields[string]): Words[number] {
  return field instanceof Uint8Array ? field : String(field);
}

/** JSON has no infinite numbers, so they become `inf` and `-inf`. */
export function numberField(number: number): number | string {
  return Number.isFinite(number) ? number : number > 0 ? 'inf' : '-inf';
}

/** The part as it is after the change, or as it was if it is gone. */
export function lastOf({ before, after }: MemberChange): MemberFields {
  return after ?? before ?? {};
}
