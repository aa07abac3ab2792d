/**
 * The bytes of tree nodes in memory. A buffer is only appended to, so all versions of a node can share it.
 *
 * Most nodes die with their command, and their buffers are cut from a slab. A node that the store keeps gets a lasting buffer, or
 * it would keep its whole slab alive.
 */

import { copyWords, WORDS_BYTES_MAX } from '../../codec/bytes.ts';
import { Slab, slabCopy, slabCopyOfWords } from '../../codec/slab.ts';

const SLAB_BYTES = 64 * 1024;
const SHORT_BYTES_MAX = SLAB_BYTES / 8;
const ALIGNMENT = 8;
const slab = new Slab(SLAB_BYTES);

export class NodeBuffer {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** The buffer's unused bytes are `[free, end)`. */
  free: number;
  readonly end: number;
  readonly isLasting: boolean;

  private constructor(bytes: Uint8Array, view: DataView, start: number, length: number) {
    this.bytes = bytes;
    this.view = view;
    this.free = start;
    this.end = start + length;
    this.isLasting = length === bytes.length;
  }

  /** @param like The bytes are aligned like this offset. V8 copies from a memtable ten times faster then. */
  static shortLived(length: number, like = 0): NodeBuffer {
    if (length > SHORT_BYTES_MAX) return NodeBuffer.lasting(length);
    const at = slab.reserve(length + ALIGNMENT);
    return new NodeBuffer(slab.bytes, slab.view, at + ((like - at) & (ALIGNMENT - 1)), length);
  }

  static lasting(length: number): NodeBuffer {
    const memory = new ArrayBuffer(length);
    return new NodeBuffer(new Uint8Array(memory), new DataView(memory), 0, length);
  }

  /** An empty buffer, which the next call may return again. */
  static lent(length: number): NodeBuffer {
    if (length > SHORT_BYTES_MAX) return NodeBuffer.lasting(length);
    scratch.free = 0;
    return scratch;
  }

  /** A view of the bytes in a lent buffer. */
  lentBytes(): Uint8Array {
    return this.bytes.subarray(0, this.free);
  }

  append(source: NodeBuffer, start: number, end: number): void {
    if (end - start <= WORDS_BYTES_MAX) copyWords(this.view, this.free, source.view, start, end);
    else this.bytes.set(source.bytes.subarray(start, end), this.free);
    this.free += end - start;
  }

  /** A short-lived copy of `[start, end)`. */
  copy(start: number, end: number): Uint8Array {
    return end - start <= WORDS_BYTES_MAX
      ? slabCopyOfWords(this.view, start, end)
      : slabCopy(this.bytes.subarray(start, end));
  }

  /** A hash of `[start, end)`. Replicas compare it, so it must never change. */
  hash(start: number, end: number): number {
    const { bytes, view } = this;
    let hash = end - start;
    let at = start;
    for (; at + 4 <= end; at += 4) hash = mixChecksum(hash, view.getInt32(at, true));
    let rest = 0;
    for (; at < end; at++) rest = (rest << 8) | bytes[at];
    return mixChecksum(hash, rest);
  }
}

const scratch = NodeBuffer.lasting(SHORT_BYTES_MAX);

/** The step is reversible, so two different checksums stay different. */
export function mixChecksum(checksum: number, value: number): number {
  const mixed = Math.imul(checksum ^ value, 0x9e3779b1);
  return mixed ^ (mixed >>> 15);
}
