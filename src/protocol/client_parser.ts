/**
 * Parses the bytes of a connection into commands. As in Redis, each command has its own dialect: a RESP array starts with
 * `*`, and anything else is a line of text. Empty lines, empty arrays and UTF-8 byte order marks between commands are
 * skipped.
 *
 * Memory is bounded, whatever the client sends.
 */

import { UTF8_MARK } from '../codec/text_encoding.ts';
import { DEFAULT_BUCKET } from '../kv/requests/request.ts';
import type { Dialect } from './answer.ts';
import { ClientInput } from './client_input.ts';
import type { ClientCommand, CommandContext, Commands, FoundCommand, ProtocolLimits } from './command.ts';
import { RespParser } from './resp_parser.ts';
import { TextParser } from './text_parser.ts';

const STAR = 0x2a;

export class ClientParser {
  readonly #input = new ClientInput();
  readonly #context: Omit<CommandContext, 'bucket' | 'used'> & { bucket: string; used: FoundCommand[] };
  #text: TextParser;
  #resp: RespParser;
  #dialect: Dialect = 'text';
  #isInCommand = false;
  /** Set after a fatal error, when the start of the next command is unknown. */
  #isAbandoned = false;

  constructor(limits: ProtocolLimits, commands: Commands) {
    this.#context = { commands, bucket: DEFAULT_BUCKET, used: [], ...limits };
    this.#text = new TextParser(this.#input, this.#context);
    this.#resp = new RespParser(this.#input, this.#context);
  }

  /** The bucket that the next commands address. */
  get bucket(): string {
    return this.#context.bucket;
  }

  set bucket(name: string) {
    this.#context.bucket = name;
  }

  /** The dialect of the last command returned. It decides the shape of some replies. */
  get dialect(): Dialect {
    return this.#dialect;
  }

  /** The rows of the command table that the last command used. Access rules check them. */
  get used(): readonly FoundCommand[] {
    return this.#context.used;
  }

  /** Bytes received and not parsed yet. */
  get unreadBytes(): number {
    return this.#input.bytes;
  }

  /** The unread bytes plus the memory of a partly parsed command. */
  get heldBytes(): number {
    return this.#input.bytes + (this.#isInCommand ? this.#text.heldBytes + this.#resp.heldBytes : 0);
  }

  /** Drops all buffered input and ignores further input. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#input.clear();
    this.#text = new TextParser(this.#input, this.#context);
    this.#resp = new RespParser(this.#input, this.#context);
  }

  /** No byte of a further command has arrived. */
  get isEmpty(): boolean {
    return !this.#isInCommand && this.#input.bytes === 0;
  }

  /** The bytes must not change afterwards: commands may be views of them. */
  push(bytes: Uint8Array): void {
    if (!this.#isAbandoned) this.#input.push(bytes);
  }

  /** Returns the next complete command, or null if it needs more bytes. */
  next(): ClientCommand | null {
    while (!this.#isAbandoned && (this.#isInCommand || this.#begin())) {
      this.#context.used = [];
      const reading = this.#dialect === 'resp' ? this.#resp.read() : this.#text.read();
      this.#isInCommand = reading === 'incomplete';
      if (reading === 'incomplete') return null;
      if (reading !== 'nothing') return this.#abandonIfFatal(reading);
    }
    return null;
  }

  /**
   * Refuses an incomplete last command. A sender that is killed in the middle of a line also closes its stream cleanly, and
   * half a line may be a valid command that nobody meant.
   */
  /** Called at the end of the input, after `next` returned null. Returns an invalid command if the last one is incomplete. */
  end(): ClientCommand | null {
    if (this.#isAbandoned) return null;
    const refusal =
      this.#isInCommand && this.#dialect === 'resp' ? this.#resp.refuseRest() : this.#text.refuseRest();
    return refusal === null ? null : this.#abandonIfFatal(refusal);
  }

  #abandonIfFatal(command: ClientCommand): ClientCommand {
    if (command.verb === 'invalid' && command.fatal) this.abandon();
    return command;
  }

  /** Finds the dialect of the next command. Returns false if that needs more bytes. */
  #begin(): boolean {
    const input = this.#input;
    while (input.fill()) {
      const first = input.buffer[input.at];
      if (first !== UTF8_MARK[0]) {
        this.#dialect = first === STAR ? 'resp' : 'text';
        return true;
      }
      for (let at = 1; at < UTF8_MARK.length; at++) {
        if (!input.has(at + 1)) return false;
        if (input.buffer[input.at + at] === UTF8_MARK[at]) continue;
        this.#dialect = 'text';
        return true;
      }
      input.at += UTF8_MARK.length;
    }
    return false;
  }
}
