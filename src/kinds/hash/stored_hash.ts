/**
 * How a hash lies in its collection. A tree key is the hashed field. A tree value is a varint, the field's ordinal, and then the
 * field's value. Ordinals count the fields as they are added, so that a small hash can answer in that order. `extra` holds the next.
 */

import { copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { varintSize, writeVarint } from '../../codec/varint.ts';
import { leadingVarint } from '../../kv/records/collections.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { hashedKey } from '../collection/hashed_members.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';

export const READS = readsKey('hashes', 'hash');
export const WRITES = writesKey('hashes', 'hash');

const EMPTY = new Uint8Array(0);

/** A missing key is an empty hash. @throws WrongType */
export function openHash(keys: LiveKeys, key: OfKey): StoredCollection {
  return StoredCollection.open(keys, key, LAYOUTS.hash);
}

export function readField({ members }: StoredCollection, name: Uint8Array): Uint8Array | null {
  const stored = members.get(hashedKey(name));
  return stored && withoutOrdinal(stored);
}

/** Returns whether the field is new. A field that exists keeps its ordinal. */
export function writeField(hash: StoredCollection, name: Uint8Array, value: Uint8Array): boolean {
  const key = hashedKey(name);
  const before = hash.members.get(key);
  const ordinal = ordinalOf(before ?? hash.extra);
  if (before === null) hash.extra = withOrdinal(ordinal + 1, EMPTY);
  return hash.members.set(key, withOrdinal(ordinal, value));
}

export function ordinalOf(stored: Uint8Array): number {
  return stored.length === 0 ? 0 : leadingVarint(stored);
}

export function withoutOrdinal(stored: Uint8Array): Uint8Array {
  let last = 0;
  while (stored[last] >= 0x80) last++;
  return stored.subarray(last + 1);
}

function withOrdinal(ordinal: number, value: Uint8Array): Uint8Array {
  const stored = slabBytes(varintSize(ordinal) + value.length);
  copyRange(stored, writeVarint(stored, 0, ordinal), value, 0, value.length);
  return stored;
}
