/**
 * Reads the records of a history in EDN (github.com/edn-format/edn), as Clojure prints it: one after another, or in one
 * vector or list. It works on bytes and without recursion.
 *
 * Values become what Jepsen's JSON form has for them: keywords, symbols and characters become strings, lists become arrays,
 * maps become objects, and a tag is dropped. But a set becomes a Set, and a map with a collection as a key becomes a Map.
 * Ratios and hexadecimal numbers, as in `#object[Foo 0x1f "text"]`, stay text.
 *
 * The reader is our own, because a misread history gives a wrong verdict. `edn-data` 1.2.2 rounds integers above 2^53, and
 * accepts a cut-off file, unmatched brackets and a key without a value. `jsedn` has had no release since 2017.
 */
import { UTF8_MARK, withoutMark } from '../../src/codec/text_encoding.ts';
import { cutShort } from './canonical.ts';
import { HistoryFileError } from './history_field.ts';
import { decode } from './history_records.ts';
import { LongNumber, numberOf } from './long_number.ts';

export interface EdnRecord {
  /** The line on which the record starts, counted from 1. */
  readonly line: number;
  readonly value: unknown;
}

/** A collection that is still open, or a `#_` or tag that waits for its value. */
interface OpenForm {
  readonly opener: string;
  readonly line: number;
  readonly items: unknown[];
}

const CLOSERS: Readonly<Record<string, string>> = { '[': ']', '(': ')', '{': '}', '#{': '}' };
const ESCAPES: Readonly<Record<string, string>> = {
  t: '\t',
  r: '\r',
  n: '\n',
  b: '\b',
  f: '\f',
  '\\': '\\',
  '"': '"',
};
const CHARACTERS = new Map([
  ['newline', '\n'],
  ['return', '\r'],
  ['space', ' '],
  ['tab', '\t'],
]);
const CONSTANTS = new Map<string, unknown>([
  ['nil', null],
  ['true', true],
  ['false', false],
  ['##NaN', Number.NaN],
  ['##Inf', Number.POSITIVE_INFINITY],
  ['##-Inf', Number.NEGATIVE_INFINITY],
]);
const NUMBER = /^[-+]?\d+(\.\d+)?([eE][-+]?\d+)?[NM]?$/;
const DEPTH_MAX = 1000;
/** Up to this length, a loop decodes ASCII faster than a TextDecoder. */
const SHORT_BYTES = 12;

const [LF, CR, QUOTE, BACKSLASH, SEMICOLON, HASH] = Array.from('\n\r"\\;#', (one) => one.charCodeAt(0));
const IS_BLANK = tableOf(' \t\r\n\f,');
const IS_BRACKET = tableOf('[](){}');
const ENDS_WORD = tableOf(' \t\r\n\f,[](){}";');

/** Whether the text starts as only EDN can: with a comment, a list, a tag, or a map whose first key is a keyword. */
export function isEdn(bytes: Uint8Array): boolean {
  let start = '';
  for (let at = 0; at < bytes.length && start.length < 3; at++) {
    if (IS_BLANK[bytes[at]] !== 1) start += String.fromCharCode(bytes[at]);
  }
  return /^\[?(;|\(|#[a-z_:]|\{[:;])/.test(start);
}

/** @param bytes UTF-8 without a byte order mark. @throws HistoryFileError */
export function* ednRecords(bytes: Uint8Array): Generator<EdnRecord> {
  const tokens = new Tokens(bytes);
  const open: OpenForm[] = [];
  for (let token = tokens.next(); token !== null; token = tokens.next()) {
    let { line } = tokens;
    let value: unknown;
    if (token === ']' || token === ')' || token === '}') {
      const form = open.pop();
      if (form === undefined) throw notEdn(line, `${token} closes nothing`);
      if (CLOSERS[form.opener] !== token)
        throw notEdn(line, `${token} does not close the ${form.opener} of line ${form.line}`);
      if (open.length === 0 && isSequence(form)) continue;
      value = collectionOf(form, /^#:(.+)/.exec(open.at(-1)?.opener ?? '')?.[1]);
      line = form.line;
    } else if (Object.hasOwn(CLOSERS, token) || /^#[^#"']/.test(token)) {
      if (token.startsWith('#<'))
        throw notEdn(line, `${cutShort(token)} is an object that Clojure cannot read back`);
      if (open.push({ opener: token, line, items: [] }) > DEPTH_MAX)
        throw notEdn(line, `it is nested more than ${DEPTH_MAX} deep`);
      continue;
    } else value = scalarOf(token, line);

    while (isTag(open.at(-1))) open.pop();
    const parent = open.at(-1);
    if (parent?.opener === '#_') open.pop();
    else if (parent === undefined || (open.length === 1 && isSequence(parent))) yield { line, value };
    else parent.items.push(value);
  }
  const form = open.at(-1);
  if (form !== undefined)
    throw notEdn(form.line, `its ${cutShort(form.opener)} has no end; is the file cut off?`);
}

function isSequence({ opener }: OpenForm): boolean {
  return opener === '[' || opener === '(';
}

function isTag(form: OpenForm | undefined): boolean {
  return form !== undefined && form.opener[0] === '#' && form.opener !== '#_' && form.opener !== '#{';
}

/** @param namespace That of the keys in `#:namespace{:key value}`. */
function collectionOf(form: OpenForm, namespace: string | undefined): unknown {
  const { opener, line, items } = form;
  if (isSequence(form)) return items;
  if (opener === '#{') return new Set(items);
  if (items.length % 2 === 1) throw notEdn(line, 'a map has a key without a value');
  const entries = new Map<unknown, unknown>();
  let isObject = true;
  for (let at = 0; at < items.length; at += 2) {
    const written = items[at];
    const isQualified = namespace !== undefined && typeof written === 'string' && !written.includes('/');
    const key = isQualified ? `${namespace}/${written}` : nameOf(written);
    if (entries.has(key)) throw new HistoryFileError(line, cutShort(String(key)), 'is there twice');
    entries.set(key, items[at + 1]);
    isObject &&= typeof key === 'string';
  }
  return isObject ? Object.fromEntries(entries) : entries;
}

/** A key as a string, unless it is a collection. */
function nameOf(key: unknown): unknown {
  if (key instanceof LongNumber) return key.text;
  return typeof key === 'object' && key !== null ? key : String(key);
}

function scalarOf(token: string, line: number): unknown {
  if (token[0] === ':') return token.slice(1);
  if (token[0] === '"') return unescaped(token.slice(1, -1), line);
  if (NUMBER.test(token)) return numberOf(token.replace(/[NM]$/, ''));
  if (token[0] === '\\') {
    const name = token.slice(1);
    return /^u[\da-f]{4}$/i.test(name) ? unescaped(token, line) : (CHARACTERS.get(name) ?? name);
  }
  if (CONSTANTS.has(token)) return CONSTANTS.get(token);
  if (/^(null|nil)$/i.test(token)) throw notEdn(line, `write nil instead of ${token}`);
  return token;
}

function unescaped(text: string, line: number): string {
  return text.replace(/\\(u[\da-fA-F]{4}|.)/gs, (whole, name: string) => {
    if (name.length > 1) return String.fromCharCode(Number.parseInt(name.slice(1), 16));
    if (!Object.hasOwn(ESCAPES, name)) throw notEdn(line, `a string has the unknown escape ${whole}`);
    return ESCAPES[name];
  });
}

class Tokens {
  readonly #bytes: Uint8Array;
  #at = 0;
  #currentLine = 1;
  /** The line on which the last token starts. */
  line = 1;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** A bracket, `#{`, `#_`, a word, or a string with its quotes. Null at the end. */
  next(): string | null {
    this.#skipBlanks();
    const bytes = this.#bytes;
    // In files that were joined, a byte order mark may precede any record.
    if (bytes[this.#at] === UTF8_MARK[0]) this.#skipMark();
    const start = this.#at;
    if (start >= bytes.length) return null;
    this.line = this.#currentLine;
    const first = bytes[this.#at++];
    const second = first === HASH ? String.fromCharCode(bytes[this.#at]) : '';
    if (second === '{' || second === '_' || second === '"' || first === BACKSLASH) this.#step();
    if (first === QUOTE || second === '"') this.#skipString();
    else if (IS_BRACKET[first] !== 1 && second !== '{' && second !== '_') {
      while (this.#at < bytes.length && ENDS_WORD[bytes[this.#at]] !== 1) this.#at++;
    }
    return this.#decode(start, Math.min(this.#at, bytes.length));
  }

  #step(): void {
    const byte = this.#bytes[this.#at++];
    if (byte === LF || (byte === CR && this.#bytes[this.#at] !== LF)) this.#currentLine++;
  }

  #skipMark(): void {
    this.#at = this.#bytes.length - withoutMark(this.#bytes.subarray(this.#at)).length;
    this.#skipBlanks();
  }

  #skipBlanks(): void {
    for (let isComment = false; this.#at < this.#bytes.length; this.#step()) {
      const byte = this.#bytes[this.#at];
      if (byte === SEMICOLON) isComment = true;
      else if (byte === LF || byte === CR) isComment = false;
      else if (!isComment && IS_BLANK[byte] !== 1) return;
    }
  }

  /** Starts after the opening quote. */
  #skipString(): void {
    for (; this.#bytes[this.#at] !== QUOTE; this.#step()) {
      if (this.#at >= this.#bytes.length)
        throw notEdn(this.line, 'a string has no end; is the file cut off?');
      if (this.#bytes[this.#at] === BACKSLASH) this.#step();
    }
    this.#at++;
  }

  #decode(start: number, end: number): string {
    if (end - start <= SHORT_BYTES) {
      let text = '';
      for (let at = start; at < end && this.#bytes[at] < 0x80; at++)
        text += String.fromCharCode(this.#bytes[at]);
      if (text.length === end - start) return text;
    }
    return decode(this.#bytes.subarray(start, end), this.line);
  }
}

function notEdn(line: number, why: string): HistoryFileError {
  return new HistoryFileError(line, '', `is not EDN: ${why}`);
}

/** 1 for each byte that is one of the characters. */
function tableOf(characters: string): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_none, byte) =>
    Number(characters.includes(String.fromCharCode(byte))),
  );
}
