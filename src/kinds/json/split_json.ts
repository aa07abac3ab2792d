/** Divides the text of an object or array into spans (`spans.ts`), in one pass that can pause. */

import { size } from '../../base/sizes.ts';
import {
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  decodeString,
  endOfString,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  SPACE,
} from '../../codec/json_tokens.ts';
import type { Work } from '../../kv/work.ts';
import { CONTAINER_WEIGHT } from './json_tree.ts';
import { LEVELS_MAX, LongContainer, Span, type SpanItems } from './spans.ts';

/** A span ends after this many characters. A command pays for the length of one span, and a little for each of the others. */
export const SPAN_CHARACTERS = size('json-span-characters', 512, 4);
/** Encoding a parsed document cannot pause. The first limit also decides what entries count, so it must never change. */
export const PARSED_BYTES_MAX = 2 * 1024 * 1024;
const SPANS_MAX = 8192;
/** A document may have this many times the spans that its length needs. */
const FRAGMENTATION_MAX = 8;

const SPANS_PER_STEP = 16;
const CHARACTERS_PER_COST = 48;
/** A list of this many names is searched faster than a set is made. */
const LISTED_NAMES_MAX = 12;

/**
 * Null if the text is a scalar, is empty, has white space, or needs too many spans.
 * @param text Valid JSON. @param depth How many containers of its document enclose it.
 */
export function* splitJson(text: string, depth: number): Work<LongContainer | null> {
  if (text[0] !== '{' && text[0] !== '[') return null;
  const splitter = new Splitter(text, depth);
  while (splitter.at < text.length) {
    const from = splitter.at;
    if (!splitter.run(Math.min(text.length, from + SPANS_PER_STEP * SPAN_CHARACTERS.value))) return null;
    yield (splitter.at - from) / CHARACTERS_PER_COST;
  }
  return splitter.outermost;
}

/** False if the document takes long to encode, or much more memory than its text. Deletes and deep nesting leave short spans. */
export function isWorthKeeping({ bytes, spanCount }: LongContainer): boolean {
  const needed = Math.ceil(bytes / SPAN_CHARACTERS.value);
  return bytes <= PARSED_BYTES_MAX && spanCount <= Math.min(SPANS_MAX, FRAGMENTATION_MAX * needed);
}

/** A container whose closing bracket is still to come. As `SpanItems`, it is the finished items that are in no span yet. */
class Level implements SpanItems {
  readonly above: Level | null;
  readonly depth: number;
  readonly isObject: boolean;
  readonly spans: Span[] = [];
  start: number;
  count = 0;
  weight = 0;
  stableLevels = LEVELS_MAX;
  names: string[] = [];
  /** All names so far. Null while `names` has them all, and is short. */
  allNames: Set<string> | null = null;
  /** The current item. Its weight leaves out that of its child. */
  itemStart: number;
  valueStart: number;
  itemWeight = 1;
  itemStableLevels = LEVELS_MAX;
  child: LongContainer | null = null;

  constructor(above: Level | null, depth: number, bracket: number, start: number) {
    this.above = above;
    this.depth = depth;
    this.isObject = bracket === OPEN_OBJECT;
    this.start = start;
    this.itemStart = start;
    this.valueStart = start;
  }
}

class Splitter {
  at = 1;
  outermost: LongContainer | null = null;
  readonly #text: string;
  #level: Level;
  #spanCount = 0;

  constructor(text: string, depth: number) {
    this.#text = text;
    this.#level = new Level(null, depth, text.charCodeAt(0), 1);
  }

  /** Returns false if the text cannot be split. */
  run(until: number): boolean {
    const text = this.#text;
    let { at } = this;
    for (; at < until; at++) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) at = endOfString(text, at) - 1;
      else if (code === COLON) this.#level.valueStart = at + 1;
      else if (code === COMMA) this.#endItem(at);
      else if (code === OPEN_ARRAY || code === OPEN_OBJECT)
        this.#level = new Level(this.#level, this.#level.depth + 1, code, at + 1);
      else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) this.#endContainer(at);
      else if (code <= SPACE) return false;
    }
    this.at = at;
    return this.#spanCount <= SPANS_MAX;
  }

  #endItem(end: number): void {
    const level = this.#level;
    const { child } = level;
    const characters = SPAN_CHARACTERS.value;
    const isAlone = child !== null || end - level.itemStart >= characters;
    if (isAlone) this.#endSpan(level.itemStart - 1, null);
    if (level.isObject) this.#addName();
    level.count++;
    level.weight += level.itemWeight;
    level.stableLevels = Math.min(level.stableLevels, level.itemStableLevels);
    // A span that has grown a little stays whole, or each change would leave a tiny one.
    const isFull = end - level.start >= characters && this.#text.length - end >= characters / 2;
    if (isAlone || isFull) this.#endSpan(end, child);
    level.itemStart = end + 1;
    level.valueStart = end + 1;
    level.itemWeight = 1;
    level.itemStableLevels = LEVELS_MAX;
    level.child = null;
  }

  #addName(): void {
    const level = this.#level;
    const quoted = this.#text.slice(level.itemStart, level.valueStart - 1);
    const name = decodeString(quoted);
    const isRespelled = name.length + 2 < quoted.length && JSON.stringify(name) !== quoted;
    if (level.names.length === LISTED_NAMES_MAX) level.allNames ??= new Set(level.names);
    const isRepeated = level.allNames?.has(name) ?? level.names.includes(name);
    if (isRespelled || isRepeated) level.stableLevels = level.depth;
    level.allNames?.add(name);
    level.names.push(name);
  }

  #endSpan(end: number, child: LongContainer | null): void {
    const level = this.#level;
    if (level.count === 0) return;
    const text = this.#text.slice(level.start, child === null ? end : level.valueStart);
    level.spans.push(new Span(text, level, child));
    this.#spanCount++;
    if (level.isObject) level.allNames ??= new Set(level.names);
    level.start = end + 1;
    level.count = 0;
    level.weight = 0;
    level.stableLevels = LEVELS_MAX;
    level.names = [];
  }

  #endContainer(end: number): void {
    const level = this.#level;
    const { above, spans } = level;
    if (end > level.itemStart) this.#endItem(end);
    if (above === null || spans.length > 0) this.#endSpan(end, null);
    const long = spans.length === 0 ? null : new LongContainer(level.isObject ? 'object' : 'array', spans);
    if (above === null) {
      this.outermost = long;
      return;
    }
    above.child = long;
    above.itemWeight = long === null ? CONTAINER_WEIGHT + level.weight : 0;
    above.itemStableLevels = level.stableLevels;
    this.#level = above;
  }
}
