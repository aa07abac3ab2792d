/** Parses a client's commands as a node does, and keeps the bytes of each, which the proxy passes on unchanged. */

import { Queue } from '../base/queue.ts';
import { concatBytes } from '../codec/bytes.ts';
import { fatal } from '../protocol/arguments.ts';
import { ClientParser } from '../protocol/client_parser.ts';
import type { ClientCommand, Commands, FoundCommand, ProtocolLimits } from '../protocol/command.ts';
import { MEMORY_FULL } from '../server/connection/client_memory.ts';
import { heapBytesOf } from '../server/connection/heap_bytes.ts';

const EMPTY = new Uint8Array(0);
/** Room for the framing and the options of the longest command that a parser accepts. */
const SPARE_BYTES = 4 * 1024 * 1024;
/** The memory of a `Parsed` beside its command. */
const PARSED_BYTES = 200;

export interface Parsed {
  readonly command: ClientCommand;
  /** Its row of the command table. */
  readonly found: FoundCommand | undefined;
  /** Empty if the command is invalid. */
  readonly bytes: Uint8Array;
  /** Counts the connection's commands. */
  readonly number: number;
}

export function heldBytesOf({ command, bytes }: Parsed): number {
  return PARSED_BYTES + bytes.length + heapBytesOf(command);
}

export class CommandInput {
  readonly parser: ClientParser;
  readonly #commandBytesMax: number;
  /** The input after the last whole command. */
  readonly #chunks = new Queue<Uint8Array>();
  #offset = 0;
  #bytes = 0;
  #count = 0;
  /** The start of the current command is gone. Blank lines before it can cause that although the parser accepts it. */
  #hasDropped = false;

  constructor(limits: ProtocolLimits, commands: Commands) {
    this.parser = new ClientParser(limits, commands);
    this.#commandBytesMax = limits.keyBytes + limits.valueBytes + SPARE_BYTES;
  }

  get heldBytes(): number {
    return Math.max(this.#bytes, this.parser.heldBytes);
  }

  push(bytes: Uint8Array): void {
    this.parser.push(bytes);
    this.#chunks.push(bytes);
    this.#bytes += bytes.length;
  }

  /** Null if more bytes are needed. @param input `ended`: an incomplete last command is an invalid one. */
  next(input: 'open' | 'ended'): Parsed | null {
    const { parser } = this;
    let command = parser.next() ?? (input === 'ended' ? parser.end() : null);
    const parsedBytes = this.#bytes - parser.unreadBytes;
    if (command === null) {
      // The parser skips a command that is too long, and empty lines.
      const isTooLong = parsedBytes > this.#commandBytesMax;
      if (parser.isEmpty || isTooLong) this.#take(parsedBytes, 'dropped');
      this.#hasDropped = !parser.isEmpty && (this.#hasDropped || isTooLong);
      return null;
    }
    if (this.#hasDropped && command.verb !== 'invalid')
      command = fatal(
        `a command and the blank lines before it have over ${this.#commandBytesMax} bytes (max command bytes)`,
      );
    this.#hasDropped = false;
    const bytes = this.#take(parsedBytes, command.verb === 'invalid' ? 'dropped' : 'kept');
    return { command, found: parser.used[0], bytes, number: this.#count++ };
  }

  /** Drops a command that has arrived only in part. Its refusal ends the connection. */
  refusePart(): Parsed {
    this.abandon();
    const command = { verb: 'invalid', message: MEMORY_FULL, code: 'overloaded', fatal: true } as const;
    return { command, found: undefined, bytes: EMPTY, number: this.#count++ };
  }

  abandon(): void {
    this.parser.abandon();
    this.#take(this.#bytes, 'dropped');
  }

  #take(length: number, what: 'kept' | 'dropped'): Uint8Array {
    const parts: Uint8Array[] = [];
    this.#bytes -= length;
    for (
      let left = length, chunk = this.#chunks.first;
      left > 0 && chunk !== null;
      chunk = this.#chunks.first
    ) {
      const end = Math.min(chunk.length, this.#offset + left);
      if (what === 'kept')
        parts.push(this.#offset === 0 && end === chunk.length ? chunk : chunk.subarray(this.#offset, end));
      left -= end - this.#offset;
      this.#offset = end === chunk.length ? 0 : end;
      if (end === chunk.length) this.#chunks.shift();
    }
    return parts.length > 1 ? concatBytes(parts) : (parts[0] ?? EMPTY);
  }
}
