/**
 * Parses the text dialect: one command per line, ended by LF or CRLF. `text_arguments.ts` finds the arguments in a line.
 *
 * Each byte is scanned for the line end only once. A line over the limit is skipped without being stored, and its error
 * names the limit.
 */

import { concatBytes } from '../codec/bytes.ts';
import { joinSmallPieces } from '../codec/pieces.ts';
import { fatal, invalid, isWord, tooManyWords, unwatched, WORDS_MAX, wrongCount } from './arguments.ts';
import { refuseNestedVerb } from './carried.ts';
import type { ClientInput, Reading } from './client_input.ts';
import type { ClientCommand, CommandContext, FoundCommand } from './command.ts';
import { makeCommand, understand } from './command_table.ts';
import { commandAfterDefect } from './defects.ts';
import { refuseForeignInput } from './foreign_text.ts';
import { once } from './session_commands.ts';
import { cut, split, textArguments } from './text_arguments.ts';
import { isPlainText } from './text_words.ts';

const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;
const NO_ARGUMENTS: readonly Uint8Array[] = [];

export class TextParser {
  readonly #input: ClientInput;
  readonly #context: CommandContext;
  /** The start of an incomplete line. */
  #pieces: Uint8Array[] = [];
  #pieceBytes = 0;
  /** The length so far of a line that is too long, otherwise 0. */
  #skippedBytes = 0;
  /** The last skipped byte. A CR before the LF does not count towards the length. */
  #skippedEnd = 0;

  constructor(input: ClientInput, context: CommandContext) {
    this.#input = input;
    this.#context = context;
  }

  get heldBytes(): number {
    return this.#pieceBytes;
  }

  read(): Reading {
    const input = this.#input;
    while (input.fill()) {
      const { buffer, at } = input;
      const end = buffer.indexOf(LF, at);
      if (end >= 0) {
        input.at = end + 1;
        return this.#finishLine(buffer.subarray(at, end)) ?? 'nothing';
      }
      input.at = buffer.length;
      this.#keep(buffer.subarray(at));
    }
    return 'incomplete';
  }

  /** The error for a line that is cut off by the end of the input, or null if that line is blank. */
  refuseRest(): ClientCommand | null {
    const refusal = fatal('the last line has no end and was not carried out: end it with a line feed');
    if (this.#skippedBytes > 0) return refusal;
    const line = concatBytes([...this.#pieces, this.#input.buffer.subarray(this.#input.at)]);
    if (line.every((byte) => byte === SPACE || byte === CR)) return null;
    // The refusal must end the connection, or the caller would ask for it again without end.
    return { ...(refuseForeignInput(line) ?? refusal), fatal: true };
  }

  #keep(bytes: Uint8Array): void {
    if (this.#skippedBytes > 0) {
      this.#skippedBytes += bytes.length;
      this.#skippedEnd = bytes[bytes.length - 1];
      return;
    }
    this.#pieces.push(bytes);
    this.#pieceBytes += bytes.length;
    // One more byte may be the CR of the line's end.
    if (this.#pieceBytes > this.#context.lineBytes + 1) {
      this.#skippedBytes = this.#pieceBytes;
      this.#skippedEnd = bytes[bytes.length - 1];
      this.#pieces = [];
      this.#pieceBytes = 0;
    } else {
      joinSmallPieces(this.#pieces);
    }
  }

  #finishLine(rest: Uint8Array): ClientCommand | null {
    let line = rest;
    if (this.#skippedBytes > 0) {
      const end = rest.length > 0 ? rest[rest.length - 1] : this.#skippedEnd;
      const bytes = this.#skippedBytes + rest.length - (end === CR ? 1 : 0);
      this.#skippedBytes = 0;
      return this.#lineTooLong(bytes);
    }
    if (this.#pieces.length > 0) {
      this.#pieces.push(rest);
      line = concatBytes(this.#pieces);
      this.#pieces = [];
      this.#pieceBytes = 0;
    }
    const length = line.length > 0 && line[line.length - 1] === CR ? line.length - 1 : line.length;
    if (length === 0) return null;
    if (length > this.#context.lineBytes) return this.#lineTooLong(length);
    const whole = length === line.length ? line : line.subarray(0, length);
    try {
      const command = this.#parse(whole, 'alone');
      return command?.verb === 'invalid' ? (refuseForeignInput(whole) ?? command) : command;
    } catch (error) {
      return commandAfterDefect(error, this.#context);
    }
  }

  #lineTooLong(bytes: number): ClientCommand {
    return invalid(`line is ${bytes} bytes, the limit is ${this.#context.lineBytes} (max line bytes)`);
  }

  /** @param place `carried` for the command inside SESSION DO. */
  #parse(line: Uint8Array, place: 'alone' | 'carried'): ClientCommand | null {
    const verbEnd = line.indexOf(SPACE);
    const verb = verbEnd < 0 ? line : line.subarray(0, verbEnd);
    const refused = place === 'carried' ? refuseNestedVerb('SESSION DO', verb) : null;
    if (refused !== null) return refused;
    if (verbEnd === 0) {
      // Spaces before the verb are harmless.
      let start = 0;
      while (start < line.length && line[start] === SPACE) start++;
      return start === line.length ? null : this.#parse(line.subarray(start), place);
    }
    if (!isPlainText(verb, 0, verb.length)) return this.#parseWords(split(line, 0).args, place);
    const found = this.#context.commands.find(verb);
    if (found === null || verbEnd < 0) return makeCommand(verb, NO_ARGUMENTS, this.#context);
    if (found.verb === 'SESSION') {
      this.#context.used.push(found);
      const command = this.#parseOnce(line, verbEnd + 1);
      if (command !== null) return command;
    }
    const args = textArguments(found, line, verbEnd + 1, this.#context);
    return Array.isArray(args) ? this.#understand(found, args) : args;
  }

  /** A line whose verb is quoted or next to a tab has only Redis' meaning. */
  #parseWords(words: readonly Uint8Array[], place: 'alone' | 'carried'): ClientCommand | null {
    if (words.length === 0) return null;
    const refused = place === 'carried' ? refuseNestedVerb('SESSION DO', words[0]) : null;
    if (refused !== null) return refused;
    const found = this.#context.commands.find(words[0]);
    return found === null
      ? makeCommand(words[0], NO_ARGUMENTS, this.#context)
      : this.#understand(found, words.slice(1));
  }

  #understand(found: FoundCommand, args: readonly Uint8Array[]): ClientCommand {
    if (args.length < WORDS_MAX) return understand(found, args, this.#context);
    const refusal = tooManyWords(`more than ${WORDS_MAX}`);
    return found.verb === 'WATCH' ? unwatched(refusal.message) : refusal;
  }

  /** Parses `SESSION DO id number command`. Returns null for other SESSION subcommands. */
  #parseOnce(line: Uint8Array, start: number): ClientCommand | null {
    const words = cut(line, start, 3);
    if (words.length < 4 || !isWord(words[0], 'DO')) return null;
    if (!isPlainText(line, start, line.length - words[3].length)) return null;
    const command = this.#parse(words[3], 'carried');
    return command === null ? wrongCount('SESSION DO') : once(words[1], words[2], command);
  }
}
