/**
 * Checks a JSON text and locates a part of it, in one pass that can pause. It accepts exactly what `JSON.parse` accepts
 * (RFC 8259), but builds no values and uses no stack for nesting. Of members with the same name the last counts, as there.
 */
import { size } from '../../base/sizes.ts';
import {
  COLON,
  COMMA,
  endOfString,
  INVALID,
  isSpace,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  skipSpace,
  stringAt,
} from '../../codec/json_tokens.ts';
import type { Work } from '../../kv/work.ts';

export type Step = string | number;

export interface Range {
  readonly start: number;
  readonly end: number;
}

/** The object or array that contains the value at the path, or would contain it if it existed. */
export interface Parent {
  readonly start: number;
  /** The number of members or elements. */
  items: number;
  /** The offset after the last item, or after the opening bracket if there is none. */
  itemsEnd: number;
  /** Start and end offsets of the text that deleting the path removes: each matching item, with one comma. */
  readonly cuts: number[];
}

export interface Scan {
  /** The deepest nesting. */
  depth: number;
  part: Range | null;
  /** How many JSON values the value at the path contains, including itself, and how many of them are objects. */
  partValues: number;
  partObjects: number;
  parent: Parent | null;
}

/** A fixed limit, so that validity never depends on a replica's stack size. */
export const DEPTH_MAX = 512;
/** The ASCII distance from an opening bracket to its closing one. */
const TO_CLOSING = 2;
const SCALAR = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

const CHUNK_CHARACTERS = size('json-chunk-characters', 16 * 1024, 4);
export const CHARACTERS_PER_COST = 64;

/** Returns null if the text is not JSON. */
export function* scanJson(text: string, steps: readonly Step[]): Work<Scan | null> {
  const scanner = new Scanner(text, steps);
  for (;;) {
    const from = scanner.at;
    const state = scanner.run(from + CHUNK_CHARACTERS.value);
    yield (scanner.at - from) / CHARACTERS_PER_COST;
    if (state !== 'more') return state === 'valid' ? scanner.scan : null;
  }
}

/** Removes the white space between the tokens of valid JSON. */
export function* compact(text: string): Work<string> {
  const chunks: string[] = [];
  for (let at = 0; at < text.length;) {
    const start = at;
    const until = Math.min(text.length, at + CHUNK_CHARACTERS.value);
    const pieces: string[] = [];
    let from = at;
    while (at < until) {
      const code = text.charCodeAt(at);
      if (isSpace(code)) {
        pieces.push(text.slice(from, at));
        at = skipSpace(text, at);
        from = at;
      } else at = code === QUOTE ? endOfString(text, at) : at + 1;
    }
    pieces.push(text.slice(from, at));
    chunks.push(pieces.join(''));
    yield (at - start) / CHARACTERS_PER_COST;
  }
  return chunks.join('');
}

class Scanner {
  readonly scan: Scan = { depth: 0, part: null, partValues: 0, partObjects: 0, parent: null };
  at = 0;
  readonly #text: string;
  readonly #steps: readonly Step[];
  /** The closing brackets of the open containers. */
  readonly #closers: number[] = [];
  /** How many items have been read in each open container along the path, starting with the root. */
  readonly #onPath: number[] = [];
  /** What the scanner expects next: an item, or the comma or closing bracket after one. */
  #expects: 'item' | 'separator' = 'item';
  #partStart = 0;
  /** Whether the parent container has an item so far that would remain after deleting the path. */
  #keepsAny = false;

  constructor(text: string, steps: readonly Step[]) {
    this.#text = text;
    this.#steps = steps;
  }

  run(until: number): 'valid' | 'invalid' | 'more' {
    const text = this.#text;
    const closers = this.#closers;
    while (this.at < until) {
      this.at = skipSpace(text, this.at);
      if (this.#expects === 'item') {
        if (!this.#beginItem()) return 'invalid';
      } else if (closers.length === 0) return this.at === text.length ? 'valid' : 'invalid';
      else if (text.charCodeAt(this.at) === COMMA) {
        this.at++;
        this.#expects = 'item';
      } else if (text.charCodeAt(this.at) === closers.pop()) this.#endValue(this.at + 1);
      else return 'invalid';
    }
    return 'more';
  }

  /** Reads a member's name if one is expected, then a scalar or an opening bracket. Returns false on a syntax error. */
  #beginItem(): boolean {
    const text = this.#text;
    const closers = this.#closers;
    const depth = closers.length;
    const itemStart = this.at;
    let nameEnd = INVALID;
    if (depth > 0 && closers[depth - 1] === OPEN_OBJECT + TO_CLOSING) {
      if (text.charCodeAt(itemStart) === QUOTE) nameEnd = endOfString(text, itemStart);
      if (nameEnd === INVALID) return false;
      const colon = skipSpace(text, nameEnd);
      if (text.charCodeAt(colon) !== COLON) return false;
      this.at = skipSpace(text, colon + 1);
    }
    if (depth === this.#onPath.length && depth <= this.#steps.length) this.#follow(itemStart, nameEnd);
    const code = text.charCodeAt(this.at);
    if (this.#onPath.length > this.#steps.length) {
      this.scan.partValues++;
      if (code === OPEN_OBJECT) this.scan.partObjects++;
    }
    if (code === OPEN_ARRAY || code === OPEN_OBJECT) {
      closers.push(code + TO_CLOSING);
      this.scan.depth = Math.max(this.scan.depth, depth + 1);
      this.at = skipSpace(text, this.at + 1);
      if (text.charCodeAt(this.at) === code + TO_CLOSING) this.#expects = 'separator';
      return true;
    }
    const end = code === QUOTE ? endOfString(text, this.at) : endOfMatch(SCALAR, text, this.at);
    if (end !== INVALID) this.#endValue(end);
    return end !== INVALID;
  }

  /** Checks whether the value that begins at `at` lies on the path, and if so descends into it. */
  #follow(itemStart: number, nameEnd: number): void {
    const { scan } = this;
    const steps = this.#steps;
    const depth = this.#closers.length;
    if (depth > 0) {
      const index = this.#onPath[depth - 1]++;
      const step = nameEnd === INVALID ? index : stringAt(this.#text, itemStart, nameEnd);
      const isNamed = step === steps[depth - 1];
      if (depth === steps.length && scan.parent !== null) this.#noteItem(scan.parent, itemStart, isNamed);
      if (!isNamed) return;
    }
    this.#onPath.push(0);
    // This value replaces an earlier member of the same name.
    scan.part = null;
    if (depth === steps.length) {
      this.#partStart = this.at;
      scan.partValues = 0;
      scan.partObjects = 0;
    } else {
      const isParent = depth === steps.length - 1;
      scan.parent = isParent ? { start: this.at, items: 0, itemsEnd: this.at + 1, cuts: [] } : null;
      this.#keepsAny = false;
    }
  }

  /** Records what a delete must cut: the item and the comma before it, or the comma after it if no earlier item stays. */
  #noteItem(parent: Parent, start: number, isNamed: boolean): void {
    const { cuts } = parent;
    if (!this.#keepsAny && cuts.length > 0) cuts[1] = start;
    else if (isNamed) cuts.push(this.#keepsAny ? parent.itemsEnd : start, start);
    this.#keepsAny ||= !isNamed;
    parent.items++;
  }

  #endValue(end: number): void {
    const { scan } = this;
    const depth = this.#closers.length;
    const pathDepth = this.#onPath.length;
    this.at = end;
    this.#expects = 'separator';
    if (depth < pathDepth) this.#onPath.pop();
    if (depth !== this.#steps.length || depth > pathDepth) return;
    if (scan.parent !== null) scan.parent.itemsEnd = end;
    if (depth === pathDepth) return;
    scan.part = { start: this.#partStart, end };
    if (scan.parent !== null) scan.parent.cuts[scan.parent.cuts.length - 1] = end;
  }
}

function endOfMatch(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start;
  return pattern.test(text) ? pattern.lastIndex : INVALID;
}
