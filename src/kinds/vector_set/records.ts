/**
 * The records of a collection of vectors. `kv/records/collections.ts` has the layout that all kinds share.
 *
 * | key                           | value                                                       |
 * | `00 'u' id`                   | the header of a collection, see `collection.ts`             |
 * | `00 'v' id 'h' base sequence` | history: a removal, or an addition that was removed since   |
 * | `00 'v' id 'n' name`          | the sequence number of a live element                       |
 * | `00 'v' id 'r' sequence`      | the addition of a live element                              |
 *
 * A change is four varints (chain, target, bytes of the name, bytes of the attributes), the name, the attributes and the vector.
 */

import { VarintReader } from '../../codec/varint.ts';
import { blankMemberKey, numberBytes, pack, writeNumber } from '../../kv/records/collections.ts';
import { Owner, systemKey } from '../../kv/records/key_space.ts';
import type { KeyRange } from '../../kv/records/key_value_store.ts';

export const VECTOR_SET_TAG = 1;

const Part = { History: 0x68, Names: 0x6e, Live: 0x72 } as const;

export function headerKey(id: number): Uint8Array {
  const key = systemKey(Owner.Collection, numberBytes(id));
  writeNumber(key, 2, id);
  return key;
}

export function isHeaderKey(key: Uint8Array): boolean {
  return key[0] === 0 && key[1] === Owner.Collection && key.length > 2;
}

export function nameKey(id: number, name: Uint8Array): Uint8Array {
  const key = partKey(id, Part.Names, name.length);
  key.set(name, key.length - name.length);
  return key;
}

/** @param key That of a member record. */
export function isNameKey(key: Uint8Array): boolean {
  return key[partEnd(key) - 1] === Part.Names;
}

/** The name in a `nameKey`, as a view. */
export function nameIn(key: Uint8Array): Uint8Array {
  return key.subarray(partEnd(key));
}

export function liveKey(id: number, sequence: number): Uint8Array {
  const key = partKey(id, Part.Live, numberBytes(sequence));
  writeNumber(key, partEnd(key), sequence);
  return key;
}

export function historyKey(id: number, base: number, sequence: number): Uint8Array {
  const key = partKey(id, Part.History, numberBytes(base) + numberBytes(sequence));
  writeNumber(key, writeNumber(key, partEnd(key), base), sequence);
  return key;
}

/** The collection of a `liveKey`, or 0 for any other key. */
export function collectionOfLive(key: Uint8Array): number {
  if (key[0] !== 0 || key[1] !== Owner.Members || key[partEnd(key) - 1] !== Part.Live) return 0;
  let id = 0;
  for (let at = 3; at < partEnd(key) - 1; at++) id = 256 * id + key[at];
  return id;
}

/** The sequence number, or the collection number, with which a key ends. */
export function lastNumberOf(key: Uint8Array): number {
  let at = isHeaderKey(key) ? 2 : partEnd(key);
  if (at + 1 + key[at] < key.length) at += 1 + key[at];
  let number = 0;
  while (++at < key.length) number = 256 * number + key[at];
  return number;
}

export function liveRange(id: number, after: number): Required<KeyRange> {
  return { gte: liveKey(id, after + 1), lt: partKey(id, Part.Live + 1, 0) };
}

export function historyRange(id: number, base: number, after: number): Required<KeyRange> {
  return { gte: historyKey(id, base, after + 1), lt: historyKey(id, base + 1, 0) };
}

export function nameRange(id: number, from: Uint8Array, to: Uint8Array | null): Required<KeyRange> {
  return { gte: nameKey(id, from), lt: to === null ? partKey(id, Part.Names + 1, 0) : nameKey(id, to) };
}

export function collectionRange(id: number): Required<KeyRange> {
  return { gte: partKey(id, 0, 0), lt: partKey(id + 1, 0, 0) };
}

export function headerRange(after: number): Required<KeyRange> {
  return { gte: headerKey(after + 1), lt: systemKey(Owner.Collection + 1, 0) };
}

function partKey(id: number, part: number, bytes: number): Uint8Array {
  const key = blankMemberKey(id, 1 + bytes);
  key[key.length - bytes - 1] = part;
  return key;
}

function partEnd(key: Uint8Array): number {
  return 4 + key[2];
}

export function packAddition(
  chain: number,
  name: Uint8Array,
  attributes: Uint8Array,
  vector: Uint8Array,
): Uint8Array {
  return pack([chain, 0, name.length, attributes.length], name, attributes, vector);
}

export function packRemoval(chain: number, target: number): Uint8Array {
  return pack([chain, target, 0, 0]);
}

/** A stored addition or removal of a vector. Its name, attributes and vector are views of the store's memory. */
export class StoredChange {
  /** A checksum of the collection's history up to this change. */
  readonly chain: number;
  /** For a removal, the sequence number of the addition that it undoes. For an addition, 0. */
  readonly target: number;
  readonly #bytes: Uint8Array;
  readonly #nameAt: number;
  readonly #attributesAt: number;
  readonly #vectorAt: number;

  constructor(bytes: Uint8Array) {
    const reader = new VarintReader(bytes, 0);
    this.#bytes = bytes;
    this.chain = reader.read();
    this.target = reader.read();
    const nameBytes = reader.read();
    const attributeBytes = reader.read();
    this.#nameAt = reader.offset;
    this.#attributesAt = this.#nameAt + nameBytes;
    this.#vectorAt = this.#attributesAt + attributeBytes;
  }

  get bytes(): number {
    return this.#bytes.length;
  }

  get name(): Uint8Array {
    return this.#bytes.subarray(this.#nameAt, this.#attributesAt);
  }

  get attributes(): Uint8Array {
    return this.#bytes.subarray(this.#attributesAt, this.#vectorAt);
  }

  get vector(): Uint8Array {
    return this.#bytes.subarray(this.#vectorAt);
  }
}
