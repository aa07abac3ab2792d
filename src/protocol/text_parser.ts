/**
 * Parses the text dialect: one command per line, ended by LF or CRLF. One or more spaces separate words. A trailing value
 * (of SET, APPEND, JSET, ...) is the rest of the line after a single space.
 *
 * Each byte is scanned for the line end only once. A line over the limit is skipped without being stored, and its error
 * names the limit.
 */
import { concatBytes } from '../codec/bytes.ts';
import { joinSmallPieces } from '../codec/pieces.ts';
import { fatal, invalid, isWord, tooManyWords, unwatched, WORDS_MAX, wrongCount } from './arguments.ts';
import { refuseNestedVerb } from './carried.ts';
import type { ClientInput, Reading } from './client_input.ts';
import type { ClientCommand, CommandContext, TextForm } from './command.ts';
import { makeCommand, understand } from './command_table.ts';
import { refuseForeignInput } from './foreign_text.ts';
import { once } from './session_commands.ts';
import { cutPhrases, takesArgument } from './text_phrases.ts';

const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;
/** The most words after READ up to the nested command's name: `STALE MAXAGE ms MINREV revision REV name`. */
const READ_WORDS_MAX = 7;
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
    const command = this.#parse(whole, 'alone');
    return command?.verb === 'invalid' ? (refuseForeignInput(whole) ?? command) : command;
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
    if (verbEnd < 0) return makeCommand(line, NO_ARGUMENTS, this.#context);
    if (verbEnd === 0) {
      // Spaces before the verb are harmless.
      let start = 0;
      while (start < line.length && line[start] === SPACE) start++;
      return start === line.length ? null : this.#parse(line.subarray(start), place);
    }
    const found = this.#context.commands.find(verb);
    if (found === null) return makeCommand(verb, NO_ARGUMENTS, this.#context);
    if (found.verb === 'SESSION') {
      this.#context.used.push(found);
      const command = this.#parseOnce(line, verbEnd + 1);
      if (command !== null) return command;
    }
    const text = found.verb === 'READ' ? this.#phrasesOfRead(line, verbEnd + 1) : found.text;
    const args = argumentsOf(line, verbEnd + 1, text);
    if (args.length >= WORDS_MAX) {
      const refusal = tooManyWords(`more than ${WORDS_MAX}`);
      return found.verb === 'WATCH' ? unwatched(refusal.message) : refusal;
    }
    if (text !== undefined && 'argsMax' in text && args.length > text.argsMax) return wrongCount(found.verb);
    return understand(found, args, this.#context);
  }

  /** Finds the command nested in READ, and returns its syntax if it takes arguments that may contain spaces. */
  #phrasesOfRead(line: Uint8Array, start: number): TextForm | undefined {
    for (const word of cut(line, start, READ_WORDS_MAX)) {
      const found = this.#context.commands.find(word);
      if (found !== null) return found.text !== undefined && 'phrases' in found.text ? found.text : undefined;
    }
    return undefined;
  }

  /** Parses `SESSION DO id number command`. Returns null for other SESSION subcommands. */
  #parseOnce(line: Uint8Array, start: number): ClientCommand | null {
    const words = cut(line, start, 3);
    if (words.length < 4 || !isWord(words[0], 'DO')) return null;
    const command = this.#parse(words[3], 'carried');
    return command === null ? wrongCount('SESSION DO') : once(words[1], words[2], command);
  }
}

function argumentsOf(line: Uint8Array, start: number, text: TextForm | undefined): Uint8Array[] {
  if (text !== undefined && 'phrases' in text) return cutPhrases(line, start, text.phrases);
  if (text === undefined || !('valueAfter' in text)) return cut(line, start, WORDS_MAX);
  const { valueAfter } = text;
  return valueAfter === 'VALUE' ? cutAfterValueWord(line, start) : cut(line, start, valueAfter);
}

/**
 * Splits off at most `wordsMax` words, and returns the rest of the line after one space as a last argument. Extra spaces
 * between words and at the end of the line are ignored.
 */
function cut(line: Uint8Array, start: number, wordsMax: number): Uint8Array[] {
  const args: Uint8Array[] = [];
  for (let at = start; at < line.length || args.length === wordsMax; ) {
    if (args.length === wordsMax) {
      // A value needs a space before it, even an empty value.
      if (at <= line.length) args.push(line.subarray(at));
      break;
    }
    const space = line.indexOf(SPACE, at);
    const end = space < 0 ? line.length : space;
    if (end > at) args.push(line.subarray(at, end));
    at = end + 1;
  }
  return args;
}

/** `key [options] VALUE value`: the value is the rest of the line. */
function cutAfterValueWord(line: Uint8Array, start: number): Uint8Array[] {
  const words = cut(line, start, WORDS_MAX);
  let at = 1;
  while (at < words.length && !isWord(words[at], 'VALUE')) at += takesArgument(words[at]) ? 2 : 1;
  return at < words.length ? cut(line, start, at + 1) : words;
}
