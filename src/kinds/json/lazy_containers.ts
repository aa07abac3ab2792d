/**
 * The long containers of a parsed document (`spans.ts`), as one command sees and changes them. A span is opened into a plain map or
 * array when the command first needs one of its items. `close` makes new spans of those, and shares all others.
 */

import { assert } from '../../base/assert.ts';
import { decodeString } from '../../codec/json_tokens.ts';
import type { Work } from '../../kv/work.ts';
import {
  type Json,
  type LazyArray,
  type LazyObject,
  openJson,
  printJson,
  removeElements,
  type StepCounter,
  sizeOf,
} from './json_tree.ts';
import { hashOfName, LEVELS_MAX, LongContainer, Span, textOf } from './spans.ts';
import { isWorthKeeping, PARSED_BYTES_MAX, splitJson } from './split_json.ts';

const SPANS_PER_STEP = 16;
const JOINED_BYTES_PER_STEP = 32;

type Members = Map<string, Json>;

/** What the containers of one opened document share. */
interface Opening {
  readonly counter: StepCounter;
  /** How many levels of the document the command may enter. */
  readonly levels: number;
  /** How much more text `close` may print. */
  charactersLeft: number;
}

/** Like `openJson` of its text, except that a long container below `levels` is no text either. */
export function openLazily(root: LongContainer, levels: number, counter: StepCounter): Json {
  counter.estimateOpening(root);
  return viewOf(root, 0, { counter, levels, charactersLeft: PARSED_BYTES_MAX });
}

/** The next version of a document. Null if it was not opened lazily, or cannot stay parsed. */
export function* closeLazily(root: Json, counter: StepCounter): Work<LongContainer | null> {
  const closed = isFilledView(root) ? yield* root.close() : null;
  if (closed === null || !isWorthKeeping(closed)) return null;
  counter.estimatePrinting(closed);
  return closed;
}

function viewOf(source: LongContainer, depth: number, opening: Opening): Json {
  return source.isObject ? new ObjectView(source, depth, opening) : new ArrayView(source, depth, opening);
}

function isFilledView(value: Json): value is ObjectView | ArrayView {
  return typeof value !== 'string' && value instanceof View && sizeOf(value) > 0;
}

abstract class View<Part extends Members | Json[]> {
  protected readonly source: LongContainer;
  protected readonly counter: StepCounter;
  /** The opened spans, by their positions. Each may grow to any length, or become empty. */
  protected readonly parts = new Map<number, Part>();
  readonly #depth: number;
  readonly #opening: Opening;

  constructor(source: LongContainer, depth: number, opening: Opening) {
    this.source = source;
    this.counter = opening.counter;
    this.#depth = depth;
    this.#opening = opening;
  }

  *printedEntries(): IterableIterator<[string | number, Json]> {
    for (const [at, span] of this.source.spans.entries()) {
      const part = this.parts.get(at);
      if (part !== undefined) yield* part.entries();
      else {
        this.counter.estimatePrinting(span);
        this.counter.spend(Math.ceil(span.bytes / JOINED_BYTES_PER_STEP));
        yield [at, textOf(span)];
      }
    }
  }

  /** Null if it has grown too long. */
  *close(): Work<LongContainer | null> {
    const { source, parts } = this;
    if (parts.size === 0) return source;
    const lists: (readonly Span[])[] = [];
    let next = 0;
    for (const at of [...parts.keys()].sort((one, other) => one - other)) {
      const spans = yield* this.#spansOf(this.partAt(at));
      if (spans === null) return null;
      lists.push(source.spans.slice(next, at), spans);
      next = at + 1;
    }
    this.spendOnSpans();
    const spans = ([] as Span[]).concat(...lists, source.spans.slice(next));
    return new LongContainer(source.isObject ? 'object' : 'array', spans);
  }

  protected partAt(at: number): Part {
    let part = this.parts.get(at);
    if (part === undefined) {
      part = this.#open(this.source.spans[at]) as Part;
      this.parts.set(at, part);
    }
    return part;
  }

  protected spendOnSpans(): void {
    this.counter.spend(Math.ceil(this.source.spans.length / SPANS_PER_STEP));
  }

  #open({ text, child }: Span): Json {
    const levels = this.#opening.levels - this.#depth;
    assert(levels > 0, 'a command enters only the levels that it has asked for');
    if (child === null) return this.counter.withoutPause(openJson(text, levels, this.counter));
    const view = viewOf(child, this.#depth + 1, this.#opening);
    return this.source.isObject ? new Map([[decodeString(text.slice(1, -2)), view]]) : [view];
  }

  *#spansOf(part: Part): Work<readonly Span[] | null> {
    const { isObject } = this.source;
    const spans: Span[] = [];
    let plain: Members | Json[] = isObject ? new Map() : [];
    for (const [step, item] of part.entries()) {
      if (isFilledView(item)) {
        const child = (yield* this.#split(plain, spans)) ? yield* item.close() : null;
        if (child === null) return null;
        const items = { isObject, count: 1, weight: 0, stableLevels: LEVELS_MAX, names: [`${step}`] };
        spans.push(new Span(isObject ? `${JSON.stringify(step)}:` : '', items, child));
        plain = isObject ? new Map() : [];
      } else if (plain instanceof Map) plain.set(`${step}`, item);
      else plain.push(item);
      this.counter.spend(1);
      if (this.counter.isDue) yield this.counter.take();
    }
    return (yield* this.#split(plain, spans)) ? spans : null;
  }

  /** Adds the spans of these items. Returns false if they are too long. */
  *#split(items: Members | Json[], spans: Span[]): Work<boolean> {
    if (sizeOf(items) === 0) return true;
    const text = yield* printJson(items, this.#opening.charactersLeft, this.counter);
    if (text === null) return false;
    this.#opening.charactersLeft -= text.length;
    const split = yield* splitJson(text, this.#depth);
    if (split !== null) spans.push(...split.spans);
    return split !== null;
  }
}

class ObjectView extends View<Members> implements LazyObject {
  readonly is = 'object';
  size = this.source.count;
  /** The part of each name that the command has met, added or moved. Null for a missing name. */
  readonly #homes = new Map<string, Members | null>();
  /** The spans after this one have lost all their members. */
  #last = this.source.spans.length - 1;

  get(name: string): Json | undefined {
    return this.#homeOf(name)?.get(name);
  }

  set(name: string, value: Json): void {
    let home = this.#homeOf(name);
    if (home === null) {
      home = this.partAt(this.#last);
      this.#homes.set(name, home);
      this.size++;
    }
    home.set(name, value);
  }

  delete(name: string): void {
    if (this.#homeOf(name)?.delete(name) === true) this.size--;
    this.#homes.set(name, null);
  }

  replaceByLast(name: string): void {
    const home = this.#homeOf(name);
    if (home === null) return;
    while (this.partAt(this.#last).size === 0) this.#last--;
    const tail = this.partAt(this.#last);
    const last = [...tail][tail.size - 1];
    tail.delete(last[0]);
    const members = Array.from(home, (member) => (member[0] === name ? last : member));
    home.clear();
    for (const member of members) home.set(...member);
    this.#homes.set(last[0], home).set(name, null);
    this.size--;
    this.counter.spend(home.size + tail.size);
  }

  *keys(): IterableIterator<string> {
    for (const [name] of this.entries()) yield name;
  }

  *entries(): IterableIterator<[string, Json]> {
    for (let at = 0; at <= this.#last; at++) {
      const part = this.partAt(at);
      for (const member of part) {
        this.#homes.set(member[0], part);
        yield member;
      }
    }
  }

  #homeOf(name: string): Members | null {
    let home = this.#homes.get(name);
    if (home === undefined) {
      home = this.#search(name);
      this.#homes.set(name, home);
    }
    return home;
  }

  #search(name: string): Members | null {
    const { source } = this;
    const hash = hashOfName(name);
    // A search for the opening quote too would stop at every string.
    const spelled = `${JSON.stringify(name).slice(1)}:`;
    this.spendOnSpans();
    for (let at = source.nextWith(hash, 0); at >= 0; at = source.nextWith(hash, at + 1)) {
      const { text } = source.spans[at];
      this.counter.spendOnText(text);
      if (text.includes(spelled) && this.partAt(at).has(name)) return this.partAt(at);
    }
    return null;
  }
}

class ArrayView extends View<Json[]> implements LazyArray {
  readonly is = 'array';
  length = this.source.count;
  /** The index of each span's first element. Null until needed. */
  #starts: number[] | null = null;

  at(index: number): Json | undefined {
    if (index >= this.length) return undefined;
    const [at, offset] = this.#locate(index);
    return this.partAt(at)[offset];
  }

  set(index: number, value: Json): void {
    const [at, offset] = this.#locate(index);
    this.partAt(at)[offset] = value;
  }

  insert(index: number, values: readonly Json[]): void {
    const [at, offset] = this.#locate(index);
    const part = this.partAt(at);
    this.parts.set(at, part.slice(0, offset).concat(values, part.slice(offset)));
    this.counter.spend(part.length >> 4);
    this.#resize(values.length);
  }

  cut(start: number, end: number): void {
    if (start >= end) return;
    const [[first, from], [last, to]] = [this.#locate(start), this.#locate(end - 1)];
    for (let at = first + 1; at < last; at++) this.parts.set(at, []);
    if (first === last) this.partAt(first).splice(from, end - start);
    else {
      this.partAt(first).length = from;
      this.partAt(last).splice(0, to + 1);
    }
    this.counter.spend(last - first);
    this.#resize(start - end);
  }

  *remove(indexes: ReadonlySet<string | number>): Work<void> {
    const { counter } = this;
    const bySpan = new Map<number, Set<number>>();
    for (const index of indexes) {
      const [at, offset] = this.#locate(Number(index));
      bySpan.set(at, (bySpan.get(at) ?? new Set<number>()).add(offset));
      counter.spend(2);
      if (counter.isDue) yield counter.take();
    }
    for (const [at, offsets] of bySpan) yield* removeElements(this.partAt(at), offsets, counter);
    counter.count(this.length);
    this.#resize(-indexes.size);
  }

  *keys(): IterableIterator<number> {
    for (const [index] of this.entries()) yield index;
  }

  *entries(): IterableIterator<[number, Json]> {
    for (let at = 0, index = 0; at < this.source.spans.length; at++)
      for (const element of this.partAt(at)) yield [index++, element];
  }

  #resize(change: number): void {
    this.length += change;
    this.#starts = null;
  }

  /** The last span that starts at or before the index, and the index within it. */
  #locate(index: number): [at: number, offset: number] {
    this.#starts ??= this.#countStarts();
    const starts = this.#starts;
    let low = 0;
    for (let high = starts.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if (starts[middle] <= index) low = middle;
      else high = middle - 1;
    }
    return [low, index - starts[low]];
  }

  #countStarts(): number[] {
    const starts = this.source.spans.map(({ count }) => count);
    for (const [at, { length }] of this.parts) starts[at] = length;
    for (let at = 0, start = 0; at < starts.length; at++) {
      start += starts[at];
      starts[at] = start - starts[at];
    }
    this.spendOnSpans();
    return starts;
  }
}
