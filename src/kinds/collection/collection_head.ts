/**
 * The record of a key that holds a hash, list, set, sorted set or stream. After the header of `kv/records/stored_value.ts` follow:
 *
 *     varint  the last record number
 *     varint  the total length of the records
 *     for each tree: varint members, varint length of the root, the root
 *     rest    `extra`
 */

import { CorruptionError } from '../../base/errors.ts';
import { copyRange } from '../../codec/bytes.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import { DecodedValue, type Header, type StoredValue } from '../../kv/records/stored_value.ts';
import { mixChecksum, NodeBuffer } from './node_buffer.ts';
import { TreeNode } from './tree_node.ts';

export interface Root {
  readonly node: TreeNode;
  /** The members of the tree. */
  readonly size: number;
}

export interface HeadContents {
  /** The highest record number so far. */
  readonly last: number;
  /** The total length of the stored records. */
  readonly bytes: number;
  readonly roots: readonly Root[];
  /** The kind defines these bytes. They must not be a view of a larger buffer. */
  readonly extra: Uint8Array;
}

const OBJECT_BYTES = 300;
const EMPTY: Uint8Array = new Uint8Array(0);

export class CollectionHead extends DecodedValue {
  readonly length: number;
  readonly contents: HeadContents;

  constructor(header: Header, contents: HeadContents) {
    super(header);
    let length = this.start + varintSize(contents.last) + varintSize(contents.bytes) + contents.extra.length;
    for (const { node, size } of contents.roots)
      length += varintSize(size) + varintSize(node.length) + node.length;
    this.length = length;
    this.contents = contents;
  }

  get tail(): Uint8Array {
    return this.contents.extra;
  }

  get heldBytes(): number {
    let bytes = OBJECT_BYTES + this.contents.extra.length;
    for (const { node } of this.contents.roots) bytes += node.heldBytes;
    return bytes;
  }

  get checksum(): number {
    const { revision, expiresAtMs, tag, collection } = this.header;
    const { last, bytes, roots, extra } = this.contents;
    let sum = mixChecksum(mixChecksum(mixChecksum(tag, revision), expiresAtMs), collection);
    sum = mixChecksum(mixChecksum(sum, last), bytes);
    for (const { node, size } of roots) sum = mixChecksum(mixChecksum(sum, size), node.checksum);
    for (let at = 0; at < extra.length; at++) sum = mixChecksum(sum, extra[at]);
    return sum;
  }

  lendBytes(): Uint8Array {
    const { last, bytes: recordBytes, roots, extra } = this.contents;
    const target = NodeBuffer.lent(this.length);
    const { bytes } = target;
    target.free = writeVarint(bytes, writeVarint(bytes, this.writeHeader(bytes), last), recordBytes);
    for (const { node, size } of roots) {
      target.free = writeVarint(bytes, writeVarint(bytes, target.free, size), node.length);
      node.appendTo(target);
    }
    target.free = copyRange(bytes, target.free, extra, 0, extra.length);
    return target.lentBytes();
  }

  detach(): void {
    for (const { node } of this.contents.roots) node.detach();
  }
}

export function emptyHead(trees: number): HeadContents {
  const roots: Root[] = [];
  while (roots.length < trees) roots.push({ node: TreeNode.empty(0), size: 0 });
  return { last: 0, bytes: 0, roots, extra: EMPTY };
}

/** @throws CorruptionError, DiskError */
export function readHead(found: StoredValue, trees: number): HeadContents {
  if (found.decoded instanceof CollectionHead) return found.decoded.contents;
  const { bytes: record, start, end } = found;
  const reader = new VarintReader(record, start, end);
  const last = reader.read();
  const bytes = reader.read();
  const roots: Root[] = [];
  while (roots.length < trees) {
    const size = reader.read();
    const rootEnd = reader.read() + reader.offset;
    if (size < 0 || rootEnd > end) throw new CorruptionError('a collection', 0, 'its head is cut short');
    roots.push({ node: TreeNode.load(record, reader.offset, rootEnd), size });
    reader.offset = rootEnd;
  }
  const extra = reader.offset < end ? new Uint8Array(record.subarray(reader.offset, end)) : EMPTY;
  return { last, bytes, roots, extra };
}
