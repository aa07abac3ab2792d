/** A queue of bytes that keeps a few MiB in memory, and the rest in temporary files. The files have no name, so they end with the process. */

import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

interface Segment {
  readonly descriptor: number;
  written: number;
  read: number;
}

const READ_BYTES = 256 * 1024;

export class Spool {
  readonly #memoryBytesMax: number;
  readonly #segmentBytes: number;
  /** Older than everything in `#segments`. */
  #chunks: Buffer[] = [];
  #memoryBytes = 0;
  readonly #segments: Segment[] = [];

  constructor({ memoryBytes = 4 * 1024 * 1024, segmentBytes = 256 * 1024 * 1024 } = {}) {
    this.#memoryBytesMax = memoryBytes;
    this.#segmentBytes = segmentBytes;
  }

  get isEmpty(): boolean {
    return this.#chunks.length + this.#segments.length === 0;
  }

  /** @throws if the temporary directory is full */
  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    if (this.#segments.length === 0 && this.#memoryBytes + chunk.length <= this.#memoryBytesMax) {
      this.#chunks.push(chunk);
      this.#memoryBytes += chunk.length;
      return;
    }
    let segment = this.#segments.at(-1);
    if (segment === undefined || segment.written >= this.#segmentBytes) {
      const path = join(tmpdir(), `envelopedb-${randomBytes(8).toString('hex')}`);
      segment = { descriptor: openSync(path, 'wx+', 0o600), written: 0, read: 0 };
      this.#segments.push(segment);
      unlinkSync(path);
    }
    writeFileSync(segment.descriptor, chunk);
    segment.written += chunk.length;
  }

  /** The oldest bytes, or null if there are none. */
  shift(): Buffer | null {
    const held = this.#chunks.shift();
    if (held !== undefined) {
      this.#memoryBytes -= held.length;
      return held;
    }
    const segment = this.#segments.at(0);
    if (segment === undefined) return null;
    const chunk = Buffer.allocUnsafe(Math.min(READ_BYTES, segment.written - segment.read));
    const count = readSync(segment.descriptor, chunk, 0, chunk.length, segment.read);
    segment.read += count;
    if (segment.read === segment.written) {
      closeSync(segment.descriptor);
      this.#segments.shift();
    }
    return chunk.subarray(0, count);
  }

  *drain(): Generator<Buffer> {
    for (let chunk = this.shift(); chunk !== null; chunk = this.shift()) yield chunk;
  }

  clear(): void {
    this.#chunks = [];
    this.#memoryBytes = 0;
    for (const { descriptor } of this.#segments.splice(0)) closeSync(descriptor);
  }
}
