/**
 * Cuts JSON objects out of a stream: one after the other or in arrays, with any white space between them.
 *
 * A scan of brackets and quotes finds the end of each object and of its fields, and `JSON.parse` checks the
 * syntax. Fields stay source text, so that numbers keep every digit.
 */
import { toError } from '../../base/errors.ts';
import {
  BACKSLASH,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  LF,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
} from '../../codec/json_tokens.ts';
import { printable } from '../../protocol/arguments.ts';
import { countLineEnds, type Input } from './input.ts';
import { RecordError, requireUtf8 } from './record.ts';

export interface JsonObject {
  readonly line: number;
  readonly source: Buffer;
  /** The JSON text of each field, by name. */
  readonly fields: ReadonlyMap<string, string>;
}

/** @throws RecordError */
export async function* jsonObjects(input: Input): AsyncGenerator<JsonObject> {
  while ((await input.peek()) !== null) {
    if (!(await skip(input, '['))) {
      yield await readObject(input);
      continue;
    }
    while (!(await skip(input, ']'))) {
      yield await readObject(input);
      if (!(await skip(input, ',')) && (await input.peek()) !== ']')
        throw await unexpected(input, "',' or ']'");
    }
  }
}

async function skip(input: Input, character: string): Promise<boolean> {
  if ((await input.peek()) !== character) return false;
  await input.takeBytes(1);
  return true;
}

async function unexpected(input: Input, expected: string): Promise<RecordError> {
  const { line } = input;
  const [text] = (await input.takeBytes(20)).toString().split(/[\r\n]/);
  let found = `'${printable(Buffer.from(text))}'`;
  if (text === '') found = 'the end of the input';
  if (text.startsWith('\ufeff')) found = 'a byte order mark; import joined files one by one';
  return new RecordError(line, `expected ${expected}, found ${found}`);
}

async function readObject(input: Input): Promise<JsonObject> {
  if ((await input.peek()) !== '{') throw await unexpected(input, 'a JSON object');
  const { line } = input;
  const scan = new ObjectScan();
  const source = await input.take((chunk, from) => scan.findEnd(chunk, from));
  if (!scan.isClosed)
    throw new RecordError(line, 'invalid JSON: the object lacks a closing quote or bracket');
  requireUtf8(source, line);
  requireJson(source.toString(), line);
  const { marks } = scan;
  const textAfter = (mark: number): string =>
    source.toString('utf8', marks[mark] + 1, marks[mark + 1]).trim();
  const fields = new Map<string, string>();
  for (let mark = 0; mark + 2 < marks.length; mark += 2)
    fields.set(JSON.parse(textAfter(mark)), textAfter(mark + 1));
  return { line, source, fields };
}

function requireJson(text: string, line: number): void {
  try {
    JSON.parse(text);
  } catch (error) {
    // Some of V8's messages give a position, the others quote the text around it.
    const [why, position = '0'] = toError(error).message.split(/ in JSON at position (\d+)/);
    const lines = countLineEnds(Buffer.from(text.slice(0, Number(position))));
    throw new RecordError(line + lines, `invalid JSON: ${why.replace(/[\p{Cc} ]+/gu, ' ')}`);
  }
}

class ObjectScan {
  /** Offsets of the object's own braces, colons and commas: names and values lie between them. */
  readonly marks = [0];
  isClosed = false;
  #offset = 0;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  findEnd(chunk: Buffer, from: number): number | null {
    for (let at = from; at < chunk.length; at++, this.#offset++) {
      const byte = chunk[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === QUOTE) this.#isInString = !this.#isInString;
      else if (this.#isInString) {
        if (byte === LF) return at;
        this.#isEscaped = byte === BACKSLASH;
      } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) this.#depth++;
      else if ((byte === COLON || byte === COMMA) && this.#depth === 1) this.marks.push(this.#offset);
      else if ((byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) && --this.#depth === 0) {
        this.marks.push(this.#offset);
        this.isClosed = true;
        return at + 1;
      }
    }
    return null;
  }
}
