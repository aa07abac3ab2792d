/**
 * Parses RESP arrays of bulk strings, the form in which Redis clients send commands: `*2 CRLF $3 CRLF GET CRLF $1 CRLF k
 * CRLF`.
 *
 * A command that lies within one chunk is not copied. Otherwise the parser buffers the bytes and resumes when enough have
 * arrived. It skips oversized elements as they arrive.
 */

import { fatal, inRedisWords, invalid, tooManyWords, unwatched, WORDS_MAX } from './arguments.ts';
import type { ClientInput, Reading } from './client_input.ts';
import type { ClientCommand, CommandContext, FoundCommand } from './command.ts';
import { understand } from './command_table.ts';
import { commandAfterDefect } from './defects.ts';
import { unknownWord } from './quoted_word.ts';

const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;
const ZERO = 0x30;

const ELEMENTS_MAX = 1024 * 1024;
const BULK_BYTES_MAX = 512 * 1024 * 1024;
/** The longest header of an array or bulk string: `*` or `$`, the digits, and CRLF. */
const HEADER_BYTES_MAX = 32;
const USUAL_DIGITS_MAX = 8;
/** Room for a verb, options and a few more keys beside the largest key and value. */
const SPARE_BYTES = 1024 * 1024;

/** Memory overhead of a stored word. */
const VIEW_BYTES = 100;
/** A command gets room for so many arguments before they arrive. */
const RESERVED_ARGS_MAX = 64;

/** Stands in between commands, and is never changed. */
const NO_WORDS: Uint8Array[] = [];

/** What `#readHeader` returns in place of a number when the header is incomplete or malformed. */
const INCOMPLETE = -2;
const MALFORMED = -3;

export class RespParser {
  readonly #input: ClientInput;
  readonly #context: CommandContext;
  readonly #commandBytesMax: number;
  /** Number of elements of the current command, or -1 between commands. */
  #elements = -1;
  /** Number of its elements that were read or skipped. */
  #count = 0;
  /** The row of its verb, or the error message for an unknown one. */
  #verb: FoundCommand | string = '';
  #args = NO_WORDS;
  #argBytes = 0;
  /** Length of the current bulk string, or -1 before its header. */
  #bulk = -1;
  /** Bytes of an oversized bulk, its CRLF included, still to be skipped. */
  #skip = 0;
  /** Why the current command is refused. The parser still reads it to its end. */
  #error: string | null = null;
  /** The refused command may be a WATCH, which must then fail its transaction. */
  #mayBeWatch = false;

  constructor(input: ClientInput, context: CommandContext) {
    this.#input = input;
    this.#context = context;
    this.#commandBytesMax = context.keyBytes + context.valueBytes + SPARE_BYTES;
  }

  /** Memory of the current command. */
  get heldBytes(): number {
    return this.#elements < 0 || this.#error !== null ? 0 : this.#argBytes + VIEW_BYTES * this.#count;
  }

  read(): Reading {
    if (this.#elements < 0) {
      const count = this.#readHeader(STAR);
      if (count === INCOMPLETE) return 'incomplete';
      if (count === MALFORMED || count > ELEMENTS_MAX) return protocolError('invalid multibulk length');
      if (count <= 0) return 'nothing';
      this.#begin(count);
    }
    for (; this.#count < this.#elements; this.#count++) {
      const outcome = this.#readElement();
      if (outcome !== 'read') return outcome;
    }
    return this.#finish();
  }

  /** The error for a command that is cut off by the end of the input. */
  refuseRest(): ClientCommand {
    return fatal('the last command has no end and was not carried out');
  }

  #begin(elements: number): void {
    this.#elements = elements;
    this.#count = 0;
    this.#args = new Array<Uint8Array>(Math.min(elements - 1, RESERVED_ARGS_MAX));
    this.#argBytes = 0;
    // The words of a refused command are counted but not stored.
    this.#mayBeWatch = elements > WORDS_MAX;
    this.#error = elements > WORDS_MAX ? tooManyWords(String(elements)).message : null;
  }

  #finish(): ClientCommand {
    const args = this.#args;
    this.#elements = -1;
    this.#args = NO_WORDS;
    if (this.#error !== null) {
      return this.#mayBeWatch ? unwatched(this.#error) : invalid(this.#error);
    }
    const verb = this.#verb;
    try {
      const command = typeof verb === 'string' ? invalid(verb) : understand(verb, args, this.#context);
      return command.verb === 'invalid' ? inRedisWords(command) : command;
    } catch (error) {
      return commandAfterDefect(error, this.#context);
    }
  }

  #readElement(): 'read' | 'incomplete' | ClientCommand {
    if (this.#skip > 0) return this.#skipBulk();
    if (this.#bulk < 0) {
      const length = this.#readHeader(DOLLAR);
      if (length === INCOMPLETE) return 'incomplete';
      if (length === MALFORMED || length < 0 || length > BULK_BYTES_MAX)
        return protocolError('invalid bulk length');
      this.#checkLength(length);
      if (this.#error !== null) {
        this.#skip = length + 2;
        return this.#skipBulk();
      }
      this.#bulk = length;
    }
    const input = this.#input;
    if (!input.has(this.#bulk + 2)) return 'incomplete';
    const { buffer, at: start } = input;
    const end = start + this.#bulk;
    if (buffer[end] !== CR || buffer[end + 1] !== LF) return protocolError('a bulk does not end in CRLF');
    input.at = end + 2;
    this.#argBytes += this.#bulk;
    this.#bulk = -1;
    if (this.#count > 0) this.#args[this.#count - 1] = input.view(start, end);
    else
      this.#verb =
        this.#context.commands.find(buffer, start, end) ??
        unknownWord('command', buffer.subarray(start, end));
    return 'read';
  }

  /** Checks an element's announced length against the limits, before storing any of it. */
  #checkLength(length: number): void {
    if (this.#error !== null) return;
    const { keyBytes, valueBytes } = this.#context;
    const longest = Math.max(keyBytes, valueBytes);
    if (length > longest) {
      this.#error = `value is ${length} bytes, the limit is ${longest} (max value bytes)`;
    } else if (this.#argBytes + length > this.#commandBytesMax) {
      this.#error = `command is longer than ${this.#commandBytesMax} bytes (max command bytes)`;
    }
    if (this.#error === null) return;
    this.#mayBeWatch = this.#count > 0 && typeof this.#verb !== 'string' && this.#verb.verb === 'WATCH';
    this.#args = NO_WORDS;
  }

  #skipBulk(): 'read' | 'incomplete' {
    const input = this.#input;
    while (this.#skip > 0) {
      if (!input.fill()) return 'incomplete';
      const step = Math.min(this.#skip, input.buffer.length - input.at);
      input.at += step;
      this.#skip -= step;
    }
    return 'read';
  }

  /** Reads the number after the marker. `*-1` and `$-1` read as -1. */
  #readHeader(marker: number): number {
    const input = this.#input;
    const { buffer, at: start } = input;
    const limit = Math.min(buffer.length - 2, start + USUAL_DIGITS_MAX + 1);
    let value = 0;
    let at = start + 1;
    for (; at < limit && buffer[at] >= ZERO && buffer[at] <= ZERO + 9; at++)
      value = 10 * value + buffer[at] - ZERO;
    if (at === start + 1 || buffer[start] !== marker || buffer[at] !== CR || buffer[at + 1] !== LF)
      return this.#readUnusualHeader(marker);
    input.at = at + 2;
    return value;
  }

  /** A header that spans chunks, is negative, very long or malformed. */
  #readUnusualHeader(marker: number): number {
    const input = this.#input;
    let end = this.#findHeaderEnd();
    while (end === INCOMPLETE) {
      if (!input.gather()) return INCOMPLETE;
      end = this.#findHeaderEnd();
    }
    if (end === MALFORMED || input.buffer[input.at] !== marker) return MALFORMED;
    const value = parseNumber(input.buffer, input.at + 1, end);
    input.at = end + 2;
    return value;
  }

  /** Returns the offset of the CR that ends the current header. */
  #findHeaderEnd(): number {
    const { buffer, at: start } = this.#input;
    const limit = Math.min(buffer.length, start + HEADER_BYTES_MAX);
    for (let at = start; at + 1 < limit; at++) {
      if (buffer[at] === CR) return buffer[at + 1] === LF ? at : MALFORMED;
    }
    return limit === start + HEADER_BYTES_MAX ? MALFORMED : INCOMPLETE;
  }
}

function parseNumber(bytes: Uint8Array, start: number, end: number): number {
  if (start >= end) return MALFORMED;
  if (end - start === 2 && bytes[start] === 0x2d && bytes[start + 1] === ZERO + 1) return -1;
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = bytes[at] - ZERO;
    if (digit < 0 || digit > 9) return MALFORMED;
    value = value * 10 + digit;
  }
  return value;
}

function protocolError(what: string): ClientCommand {
  return fatal(`Protocol error: ${what}`);
}
