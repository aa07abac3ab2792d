/**
 * A dictionary of suggestions, opened for one command. It has three trees: the suggestions (`entry.ts`), their payloads by the same
 * keys, and **blocks**.
 *
 * Blocks let a search pass over suggestions that cannot be among the best. A block of level 1 holds the peaks of some neighbouring
 * suggestions, which are level 0, and a block of a higher level those of some blocks of the level below. Its key is its level and its
 * start, and it reaches to the next start of its level. Each level begins with the empty start, and a block begins where one of the
 * level below does, unless that is level 0. The highest level has few items, and no block above it.
 */

import { size } from '../../base/sizes.ts';
import { type ByteText, bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { equalBytes } from '../../codec/bytes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';
import { AFTER_ALL, charactersIn, eachPeak, encodePeaks, textOf, weightIn } from './entry.ts';

/** The keys from `start` to before `end`. */
export interface Span {
  readonly start: ByteText;
  readonly end: ByteText;
}

/** A suggestion, whose start is its key, or a block. */
export interface Item {
  readonly start: ByteText;
  readonly peaks: Uint8Array;
}

/** It decides what a log entry writes, so its normal value must never change. */
export const BLOCK_ITEMS = size('suggestion-block-items', 32, 4);
const WHOLE: Span = { start: '', end: AFTER_ALL };
const PEAK_BYTES_PER_COST = 200;

export class Dictionary {
  readonly #stored: StoredCollection;
  readonly #entries: Tree;
  readonly #payloads: Tree;
  readonly #blocks: Tree;

  constructor(stored: StoredCollection) {
    this.#stored = stored;
    [this.#entries, this.#payloads, this.#blocks] = stored.trees;
  }

  /** A missing key is an empty dictionary. @throws WrongType */
  static open(keys: LiveKeys, key: OfKey): Dictionary {
    return new Dictionary(StoredCollection.open(keys, key, LAYOUTS.trietype0));
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The highest level. */
  get height(): number {
    const blocks = this.#blocks;
    return blocks.size === 0 ? 0 : blocks.at(blocks.size - 1).key()[0];
  }

  takeCost(): number {
    return this.#entries.takeCost();
  }

  weightOf(key: ByteText): number | null {
    const peak = this.#entries.get(bytesOfText(key));
    return peak && weightIn(peak);
  }

  payloadOf(key: ByteText): Uint8Array | null {
    return this.#payloads.get(bytesOfText(key));
  }

  /** The first key from this one on, or `AFTER_ALL`. */
  keyFrom(key: ByteText): ByteText {
    const at = this.#entries.cursor(this.#rankOf(0, key));
    return at.next() ? byteTextOf(at.key()) : AFTER_ALL;
  }

  /** The number of a level's items that start in the span. */
  countIn(level: number, { start, end }: Span): number {
    return this.#rankOf(level, end) - this.#rankOf(level, start);
  }

  /** The first so many of them. */
  itemsIn(level: number, span: Span, countMax = Number.POSITIVE_INFINITY): Item[] {
    const tree = this.#treeOf(level);
    const from = this.#rankOf(level, span.start);
    const count = Math.min(countMax, this.#rankOf(level, span.end) - from);
    const items: Item[] = [];
    for (const at = tree.cursor(from); items.length < count && at.next();) {
      const peaks = at.value();
      items.push({ start: byteTextOf(at.key(Math.sign(level))), peaks });
      tree.addCost(peaks.length / PEAK_BYTES_PER_COST);
    }
    return items;
  }

  /** @param payload If it is empty, the suggestion keeps the one that it has. */
  put(key: ByteText, weight: number, payload: Uint8Array): void {
    const bytes = bytesOfText(key);
    this.#entries.set(bytes, encodePeaks(new Map([[charactersIn(textOf(key)).length, weight]])));
    if (payload.length > 0) this.#payloads.set(bytes, payload);
    this.#updateBlocks(key);
  }

  /** Returns whether the suggestion was there. */
  delete(key: ByteText): boolean {
    const bytes = bytesOfText(key);
    if (!this.#entries.delete(bytes)) return false;
    this.#payloads.delete(bytes);
    this.#updateBlocks(key);
    return true;
  }

  save(): Work<void> {
    return this.#stored.save();
  }

  /** Whether the trees agree, after a repair may have brought older nodes back. */
  isSound(): boolean {
    for (const at = this.#payloads.cursor(); at.next();) if (!this.#entries.has(at.key())) return false;
    for (let level = this.height; level > 0; level--) {
      const blocks = this.itemsIn(level, WHOLE);
      const fits = ({ start, peaks }: Item, at: number): boolean => {
        const items = this.itemsIn(level - 1, { start, end: blocks[at + 1]?.start ?? AFTER_ALL });
        return (level === 1 || items[0]?.start === start) && equalBytes(peaks, peaksOf(items));
      };
      if (blocks[0]?.start !== '' || !blocks.every(fits)) return false;
    }
    return true;
  }

  /** Renews the blocks above a key, from the bottom, until one stays as it is. */
  #updateBlocks(key: ByteText): void {
    const { height } = this;
    for (let level = 1; level <= height; level++) {
      const span = this.#spanAt(level, key);
      const items = this.itemsIn(level - 1, span);
      if (items.length > BLOCK_ITEMS.value) this.#split(level, span, items);
      else if (4 * items.length <= BLOCK_ITEMS.value && this.#merge(level, span)) continue;
      else if (!this.#putBlock(level, span.start, items)) return;
    }
    const highest = this.countIn(height, WHOLE);
    if (highest > BLOCK_ITEMS.value) this.#split(height + 1, WHOLE, this.itemsIn(height, WHOLE));
    else if (highest === 1 && height > 0) this.#blocks.delete(nameOf(height, ''));
  }

  #split(level: number, { start }: Span, items: readonly Item[]): void {
    const half = items.length >> 1;
    this.#putBlock(level, start, items.slice(0, half));
    this.#putBlock(level, items[half].start, items.slice(half));
  }

  /** Joins a block and a neighbour under the same block above, if their items fit into one. Returns whether it did. */
  #merge(level: number, span: Span): boolean {
    const above = level < this.height ? this.#spanAt(level + 1, span.start) : WHOLE;
    const starts = this.itemsIn(level, above).map(({ start }) => start);
    const second = Math.max(1, starts.indexOf(span.start));
    if (second === starts.length) return false;
    const joined = { start: starts[second - 1], end: starts[second + 1] ?? above.end };
    if (this.countIn(level - 1, joined) > BLOCK_ITEMS.value) return false;
    this.#blocks.delete(nameOf(level, starts[second]));
    this.#putBlock(level, joined.start, this.itemsIn(level - 1, joined));
    return true;
  }

  /** Returns whether the block has changed. */
  #putBlock(level: number, start: ByteText, items: readonly Item[]): boolean {
    const [name, peaks] = [nameOf(level, start), peaksOf(items)];
    const old = this.#blocks.get(name);
    if (old !== null && equalBytes(old, peaks)) return false;
    this.#blocks.set(name, peaks);
    return true;
  }

  /** The span of the level's block that has the key. */
  #spanAt(level: number, key: ByteText): Span {
    const at = this.#blocks.cursor(this.#rankOf(level, `${key}\0`) - 1);
    at.next();
    const start = byteTextOf(at.key(1));
    const next = at.next() ? at.key() : null;
    return { start, end: next?.[0] === level ? byteTextOf(next, 1) : AFTER_ALL };
  }

  #rankOf(level: number, start: ByteText): number {
    return this.#treeOf(level).rankOf(level === 0 ? bytesOfText(start) : nameOf(level, start));
  }

  #treeOf(level: number): Tree {
    return level === 0 ? this.#entries : this.#blocks;
  }
}

function nameOf(level: number, start: ByteText): Uint8Array {
  return bytesOfText(String.fromCharCode(level) + start);
}

function peaksOf(items: readonly Item[]): Uint8Array {
  const weights = new Map<number, number>();
  const raise = (length: number, weight: number): void => {
    if (!(weight <= (weights.get(length) ?? Number.NaN))) weights.set(length, weight);
  };
  for (const { peaks } of items) eachPeak(peaks, raise);
  return encodePeaks(weights);
}
