/** Encodes a long reply of a search in pieces. Its result is here already, but making all its items at once would stall the node. */

import { joinInSlab } from '../../../codec/slab.ts';
import { PIECE_BYTES } from '../../../kv/reads/long_answer.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { type Protocol, writeInParts } from '../../../protocol/reply_writer.ts';
import type { LongAnswerRest } from './long_list.ts';

/** Making a part costs as much as copying so many bytes. */
const PART_BYTES = 32;

export class LongReply implements LongAnswerRest {
  readonly knownBytes: number;
  readonly #parts: Iterator<Uint8Array, void, void>;
  #part: IteratorResult<Uint8Array, void>;

  /** @param knownBytes Those of the result. */
  constructor(reply: Reply, protocol: Protocol, knownBytes: number) {
    this.knownBytes = knownBytes;
    this.#parts = writeInParts(reply, protocol);
    this.#part = this.#parts.next();
  }

  get isDone(): boolean {
    return this.#part.done === true;
  }

  /** The header, or any other first part. Call it once, before `next`. */
  head(): Uint8Array {
    return this.#take(1);
  }

  next(done: (bytes: Uint8Array) => void): void {
    done(this.#take(PIECE_BYTES.value));
  }

  touch(): void {}

  close(): void {}

  #take(bytesMin: number): Uint8Array {
    const parts: Uint8Array[] = [];
    for (let bytes = 0; this.#part.done !== true && bytes < bytesMin; this.#part = this.#parts.next()) {
      parts.push(this.#part.value);
      bytes += PART_BYTES + this.#part.value.length;
    }
    return joinInSlab(parts);
  }
}
