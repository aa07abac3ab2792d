/**
 * The parser behind `cjson.decode`. Unlike `JSON.parse` it works on bytes, and accepts what Lua CJSON does: control characters
 * in strings, and by default all numbers that C reads, such as `0x10`, `+1` and `inf`.
 */
import { utf8 } from '../../codec/bytes.ts';
import type { Budget } from '../budget.ts';
import { DEPTH_MAX, JSON_NULL, LuaError, type Table, textOf, type Value } from '../values.ts';

export interface JsonReaderOptions {
  readonly depthMax: number;
  readonly allowsInvalidNumbers: boolean;
}

const BYTES_PER_STEP = 64;
const UNICODE_ESCAPE_STEPS = 3;
const SPACE = /[ \t\r\n]*/y;
const WORD = /true|false|null/y;
const NUMBER = /-?(?!0[\dxX])\d+\.?\d*(?:[eE][+-]?\d+)?/y;
const C_NUMBER = /(?:[+-]|(?!\.))(?:0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|inf(?:inity)?|nan)/iy;
const PLAIN_TEXT = /[^"\\]*/y;
const ESCAPE =
  /\\(?:["\\/bfnrt]|u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|u(?![dD][89a-fA-F])[\da-fA-F]{4})/y;
const TOKEN_NAMES: Readonly<Record<string, string>> = {
  '': 'T_END',
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  '"': 'T_STRING',
  ':': 'T_COLON',
  ',': 'T_COMMA',
};

export class JsonReader {
  readonly #text: string;
  readonly #budget: Budget;
  readonly #options: JsonReaderOptions;
  #at = 0;

  constructor(text: string, budget: Budget, options: JsonReaderOptions) {
    this.#text = text;
    this.#budget = budget;
    this.#options = options;
  }

  /** @throws LuaError */
  readAll(): Value {
    this.#budget.spend(this.#text.length / BYTES_PER_STEP);
    const value = this.#value(1);
    return this.#peek() === '' ? value : this.#fail('the end');
  }

  #value(depth: number): Value {
    this.#budget.spend(1);
    const first = this.#peek();
    if (first === '"') return this.#string();
    if (first === '{' || first === '[') return this.#table(first === '{' ? '}' : ']', depth);
    const word = this.#match(WORD);
    if (word !== null) return word === 'null' ? JSON_NULL : word === 'true';
    const text = this.#match(this.#options.allowsInvalidNumbers ? C_NUMBER : NUMBER) ?? this.#fail('value');
    const magnitude = /inf/i.test(text) ? Number.POSITIVE_INFINITY : Number(text.replace(/^[+-]/, ''));
    return text[0] === '-' ? -magnitude : magnitude;
  }

  #table(end: '}' | ']', depth: number): Table {
    this.#at++;
    if (depth > Math.min(this.#options.depthMax, DEPTH_MAX))
      throw new LuaError(`Found too many nested data structures (${depth}) at character ${this.#at}`);
    const table: Table = new Map();
    if (this.#skip(end)) return table;
    do table.set(end === '}' ? this.#name() : table.size + 1, this.#value(depth + 1));
    while (this.#skip(','));
    return this.#skip(end) ? table : this.#fail(`comma or ${end === '}' ? 'object' : 'array'} end`);
  }

  #name(): string {
    const name = this.#peek() === '"' ? this.#string() : this.#fail('object key string');
    return this.#skip(':') ? name : this.#fail('colon');
  }

  #string(): string {
    let text = '';
    for (this.#at++; ; this.#budget.spend(1)) {
      text += this.#match(PLAIN_TEXT);
      if (this.#at === this.#text.length) this.#fail('value', 'unexpected end of string');
      if (this.#skip('"')) return text;
      const isUnicode = this.#text[this.#at + 1] === 'u';
      const sequence =
        this.#match(ESCAPE) ?? this.#fail('value', `invalid ${isUnicode ? 'unicode ' : ''}escape code`);
      if (isUnicode) this.#budget.spend(UNICODE_ESCAPE_STEPS);
      const character: string = JSON.parse(`"${sequence}"`);
      // Lua strings are bytes, so `\u` escapes decode to UTF-8.
      text += character < '\x80' ? character : textOf(utf8(character));
    }
  }

  /** Skips white space, and returns the next character. */
  #peek(): string {
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#match(SPACE);
    return this.#text.charAt(this.#at);
  }

  #skip(character: string): boolean {
    if (this.#peek() !== character) return false;
    this.#at++;
    return true;
  }

  #match(pattern: RegExp): string | null {
    const start = this.#at;
    pattern.lastIndex = start;
    if (!pattern.test(this.#text)) return null;
    this.#at = pattern.lastIndex;
    return this.#text.slice(start, this.#at);
  }

  #tokenName(): string {
    const first = this.#peek();
    return TOKEN_NAMES[first] ?? (/\d/.test(first) ? 'T_NUMBER' : 'invalid token');
  }

  #fail(expected: string, found = this.#tokenName()): never {
    throw new LuaError(`Expected ${expected} but found ${found} at character ${this.#at + 1}`);
  }
}
