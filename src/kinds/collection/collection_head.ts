/**
 * The record of a key that holds a hash, list, set, sorted set or stream. After the header of `kv/records/stored_value.ts` follow:
 *
 *     varint  the last record number
 *     varint  the total length of the records
 *     for each tree: varint members, varint length of the root, the root
 *     rest    `extra`
 */

import { CorruptionError } from '../../base/errors.ts';
import { lendTextBytes } from '../../codec/byte_text.ts';
import { copyRange } from '../../codec/bytes.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import { CHUNKED_TAG, UINT32_BYTES } from '../../kv/records/chunked_strings.ts';
import { DecodedValue, type Header, type StoredValue } from '../../kv/records/stored_value.ts';
import type { Index } from '../../log/entry.ts';
import type { Handle } from '../../lsm/decoded_record.ts';
import { loadNode, type TreeNode } from './tree_node.ts';

const OBJECT_BYTES = 200;
/** The memory of an `extra` that is not shared. */
const ARRAY_BYTES = 250;
export const NO_EXTRA = new Uint8Array(0);
/** Small hashes share these. */
const SINGLE_BYTES = Array.from({ length: 256 }, (_none, byte) => Uint8Array.of(byte));

export class CollectionHead extends DecodedValue {
  handle: Handle | null = null;
  readonly tag: number;
  readonly collection: number;
  readonly revision: Index;
  readonly expiresAtMs: number;
  readonly length: number;
  /** The highest record number so far. */
  readonly last: number;
  /** The total length of the stored records. */
  readonly bytes: number;
  readonly roots: readonly TreeNode[];
  /** The kind defines these bytes. */
  readonly extra: Uint8Array;

  constructor(header: Header, last: number, bytes: number, roots: readonly TreeNode[], extra: Uint8Array) {
    super();
    this.tag = header.tag;
    this.collection = header.collection;
    this.revision = header.revision;
    this.expiresAtMs = header.expiresAtMs;
    this.last = last;
    this.bytes = bytes;
    this.roots = roots;
    this.extra = extra;
    let length = this.start + varintSize(last) + varintSize(bytes) + extra.length;
    for (const root of roots) length += varintSize(root.members) + varintSize(root.length) + root.length;
    this.length = length;
  }

  get tail(): Uint8Array {
    return this.extra;
  }

  get heldBytes(): number {
    let bytes = OBJECT_BYTES + (this.extra.length > 1 ? ARRAY_BYTES : 0);
    for (const root of this.roots) bytes += root.heldBytes;
    return bytes;
  }

  withHeader(header: Header): CollectionHead {
    return new CollectionHead(header, this.last, this.bytes, this.roots, this.extra);
  }

  lendBytes(): Uint8Array {
    const target = lendTextBytes(this.length);
    let at = writeVarint(target, writeVarint(target, this.writeHeader(target), this.last), this.bytes);
    for (const root of this.roots)
      at = root.writeTo(target, writeVarint(target, writeVarint(target, at, root.members), root.length));
    return target.subarray(0, copyRange(target, at, this.extra, 0, this.extra.length));
  }
}

/** @throws CorruptionError, DiskError */
export function readHead(found: StoredValue, trees: number): CollectionHead {
  const { decoded } = found;
  return decoded instanceof CollectionHead ? decoded : decodeHead(found, trees);
}

/** For a string in chunks: only a bitmap may outgrow the longest value. A text has a byte before its length. Null for other values. */
export function chunkedFormOf(found: StoredValue | null): 'bitmap' | 'text' | null {
  if (found?.tag !== CHUNKED_TAG) return null;
  return readHead(found, 1).extra.length === UINT32_BYTES ? 'bitmap' : 'text';
}

function decodeHead(found: StoredValue, trees: number): CollectionHead {
  const { bytes: record, start, end } = found;
  const reader = new VarintReader(record, start, end);
  const last = reader.read();
  const bytes = reader.read();
  const roots = new Array<TreeNode>(trees);
  for (let at = 0; at < trees; at++) {
    const size = reader.read();
    const rootEnd = reader.read() + reader.offset;
    if (size < 0 || rootEnd > end) throw new CorruptionError('a collection', 0, 'its head is cut short');
    roots[at] = loadNode(record, reader.offset, rootEnd);
    if (roots[at].members !== size)
      throw new CorruptionError('a collection', 0, 'its head miscounts its members');
    reader.offset = rootEnd;
  }
  return new CollectionHead(found, last, bytes, roots, extraOf(record, reader.offset, end));
}

/** A copy that a head may keep. */
export function extraOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  if (end - start <= 1) return start === end ? NO_EXTRA : SINGLE_BYTES[bytes[start]];
  const extra = new Uint8Array(end - start);
  copyRange(extra, 0, bytes, start, end);
  return extra;
}
