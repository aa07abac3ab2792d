/**
 * Splits a history file into operations: one per line, or the elements of one JSON list. Each is decoded separately, because
 * the file may be larger than the longest string.
 */
import { withoutMark } from '../../src/codec/text_encoding.ts';
import { HistoryFileError } from './history_field.ts';

export interface HistoryRecord {
  /** The line on which the record starts, counted from 1. */
  readonly line: number;
  readonly text: string;
}

const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;
const TAB = 0x09;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const LIST_START = 0x5b;
const LIST_END = 0x5d;
const OBJECT_START = 0x7b;
const OBJECT_END = 0x7d;
/** Well below the maximum length of a string. */
const RECORD_BYTES_MAX = 1 << 28;

/** @param bytes UTF-8 without a byte order mark. @throws HistoryFileError */
export function recordsOf(bytes: Uint8Array): Generator<HistoryRecord> {
  let start = 0;
  while (isBlank(bytes[start])) start++;
  return bytes[start] === LIST_START ? elementsOf(bytes) : linesOf(bytes);
}

function* linesOf(bytes: Uint8Array): Generator<HistoryRecord> {
  const lineEnd = bytes.includes(LF) ? LF : CR;
  let line = 0;
  for (let start = 0; start < bytes.length;) {
    line++;
    const found = bytes.indexOf(lineEnd, start);
    const end = found < 0 ? bytes.length : found;
    // In files that were joined, any line may start with a byte order mark.
    const text = decode(withoutMark(bytes.subarray(start, end)), line);
    if (text.trim() !== '') yield { line, text };
    start = end + 1;
  }
}

function* elementsOf(bytes: Uint8Array): Generator<HistoryRecord> {
  const cursor = new Cursor(bytes);
  cursor.skipBlanks();
  cursor.step();
  for (;;) {
    cursor.skipBlanks();
    if (cursor.byte === LIST_END) break;
    if (cursor.byte === COMMA) {
      cursor.step();
      continue;
    }
    const { at: start, line } = cursor;
    if (cursor.byte === undefined || !cursor.skipValue()) {
      throw new HistoryFileError(line, '', 'the list has no end');
    }
    yield { line, text: decode(bytes.subarray(start, cursor.at), line) };
  }
  cursor.step();
  cursor.skipBlanks();
  if (cursor.byte !== undefined) {
    throw new HistoryFileError(cursor.line, '', 'there is text after the end of the list');
  }
}

class Cursor {
  readonly #bytes: Uint8Array;
  at = 0;
  line = 1;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Undefined at the end. */
  get byte(): number | undefined {
    return this.#bytes[this.at];
  }

  step(): void {
    if (this.byte === LF) this.line++;
    this.at++;
  }

  skipBlanks(): void {
    while (isBlank(this.byte)) this.step();
  }

  /** Skips one list element without validating it. Returns false if the file ends first. */
  skipValue(): boolean {
    let depth = 0;
    for (; this.byte !== undefined; this.step()) {
      const { byte } = this;
      if (byte === QUOTE) {
        if (!this.#skipString()) return false;
      } else if (byte === OBJECT_START || byte === LIST_START) depth++;
      else if (depth === 0) {
        if (byte === COMMA || byte === LIST_END) return true;
      } else if (byte === OBJECT_END || byte === LIST_END) depth--;
    }
    return false;
  }

  /** Skips a string, starting at its opening quote. */
  #skipString(): boolean {
    for (this.step(); this.byte !== undefined && this.byte !== QUOTE; this.step()) {
      if (this.byte === BACKSLASH) this.step();
    }
    return this.byte !== undefined;
  }
}

function isBlank(byte: number | undefined): boolean {
  return byte === SPACE || byte === LF || byte === CR || byte === TAB;
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Refuses invalid UTF-8, because replacement characters could merge two keys. */
export function decode(bytes: Uint8Array, line: number): string {
  if (bytes.length > RECORD_BYTES_MAX)
    throw new HistoryFileError(line, '', `is longer than ${RECORD_BYTES_MAX} bytes`);
  try {
    return decoder.decode(bytes);
  } catch {
    throw new HistoryFileError(line, '', 'is not UTF-8: save the file in that encoding');
  }
}
