/** Encodes a reply that is not short in pieces. Its result is here already, but making all its items at once would stall the node. */

import { joinInSlab } from '../../../codec/slab.ts';
import { PIECE_BYTES } from '../../../kv/reads/long_answer.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { type Reply, withCodes } from '../../../protocol/reply.ts';
import { partsOf } from '../../../protocol/reply_parts.ts';
import { type Protocol, writeReply } from '../../../protocol/reply_writer.ts';
import type { ReplyStyle } from '../../../protocol/styled_reply.ts';
import { memoryOf } from '../calls/long_responses.ts';
import type { LongAnswerRest } from './long_list.ts';

/** Most replies end within this, and are sent whole. */
const HEAD_BYTES = 128 * 1024;
/** Making a part costs as much as copying so many bytes. */
const PART_BYTES = 32;

export class LongReply implements LongAnswerRest {
  readonly knownBytes: number;
  readonly aheadBytes: number;
  readonly #protocol: Protocol;
  readonly #parts: Iterator<Reply, void, void>;
  #part: IteratorResult<Reply, void>;

  /** @param result What the reply is made of. */
  constructor(reply: Reply, { protocol, usesCodes }: ReplyStyle, result: Result | null) {
    ({ knownBytes: this.knownBytes, aheadBytes: this.aheadBytes } = memoryOf(result));
    this.#protocol = protocol;
    this.#parts = partsOf(usesCodes ? withCodes(reply) : reply, protocol);
    this.#part = this.#parts.next();
  }

  get isDone(): boolean {
    return this.#part.done === true;
  }

  /** The first piece. Call it once, before `next`. */
  head(): Uint8Array {
    return this.#take(HEAD_BYTES);
  }

  next(done: (bytes: Uint8Array) => void): void {
    done(this.#take(PIECE_BYTES.value));
  }

  touch(): void {}

  close(): void {}

  #take(bytesMin: number): Uint8Array {
    const parts: Uint8Array[] = [];
    for (let bytes = 0; this.#part.done !== true && bytes < bytesMin; this.#part = this.#parts.next()) {
      const part = writeReply(this.#part.value, this.#protocol);
      parts.push(part);
      bytes += PART_BYTES + part.length;
    }
    return joinInSlab(parts);
  }
}
