/**
 * The items of a top-k list, as a binary heap of `k` places with the lowest count first. Items move as they do in Redis, since their
 * places decide which of two equal counts is expelled.
 *
 * One tree has a member for each used place: its number (4 bytes, big-endian), with the count (the same) and the item as its value.
 * Another has each item with its place, so that a command reads and writes only the places that it needs.
 */

import { equalBytes } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { readWord, WORD_BYTES, writeWord } from '../collection/key_words.ts';
import type { Tree } from '../collection/tree.ts';

export interface Ranked {
  readonly item: Uint8Array;
  readonly count: number;
}

export interface Placed extends Ranked {
  readonly place: number;
}

export class Heap {
  readonly #k: number;
  readonly #byPlace: Tree;
  readonly #byItem: Tree;

  constructor(k: number, byPlace: Tree, byItem: Tree) {
    this.#k = k;
    this.#byPlace = byPlace;
    this.#byItem = byItem;
  }

  /** The count that an item needs to enter. It is 0 while a place is unused. */
  get lowestCount(): number {
    return this.#countAt(0);
  }

  /** Null if the list lacks the item. */
  placeOf(item: Uint8Array): number | null {
    const stored = this.#byItem.get(item);
    const place = stored && readWord(stored, 0);
    return place !== null && place < this.#k ? place : null;
  }

  at(place: number): Ranked | null {
    const value = this.#byPlace.get(wordOf(place));
    return value && rankedIn(value);
  }

  /** The used places from one on, in order. */
  *from(first: number): Generator<Placed, void, void> {
    for (const cursor = this.#byPlace.cursor(this.#byPlace.rankOf(wordOf(first))); cursor.next();) {
      const place = readWord(cursor.key(), 0);
      if (place >= this.#k) return;
      const { item, count } = rankedIn(cursor.value());
      yield { place, item, count };
    }
  }

  /** Gives an item its new count. If the list lacks it, it takes the place of the lowest, which is returned. */
  update(ranked: Ranked): Uint8Array | null {
    const start = this.placeOf(ranked.item);
    const expelled = start === null ? this.at(0) : null;
    if (expelled !== null) this.#byItem.delete(expelled.item);
    let place = start ?? 0;
    for (let child = 2 * place + 1; child < this.#k; child = 2 * place + 1) {
      let count = this.#countAt(child);
      const rightCount = child + 1 < this.#k ? this.#countAt(child + 1) : count;
      if (rightCount < count) [child, count] = [child + 1, rightCount];
      // Only the first step passes an equal count.
      if (count > ranked.count || (count === ranked.count && place !== (start ?? 0))) break;
      this.#put(place, this.at(child));
      place = child;
    }
    if (place === start) this.#byPlace.set(wordOf(place), memberOf(ranked));
    else this.#put(place, ranked);
    return expelled?.item ?? null;
  }

  /** Sets one place, and moves nothing. Setting all places that differ from another heap gives that heap, in any order. */
  replace(place: number, ranked: Ranked | null): void {
    const old = this.at(place);
    if (old !== null && this.placeOf(old.item) === place) this.#byItem.delete(old.item);
    this.#put(place, ranked);
  }

  /** Whether each item that has a place is found there. */
  isSound(): boolean {
    for (const cursor = this.#byItem.cursor(); cursor.next();) {
      const found = this.at(readWord(cursor.value(), 0));
      if (found === null || !equalBytes(found.item, cursor.key())) return false;
    }
    return true;
  }

  #put(place: number, ranked: Ranked | null): void {
    const key = wordOf(place);
    if (ranked === null) this.#byPlace.delete(key);
    else {
      this.#byPlace.set(key, memberOf(ranked));
      this.#byItem.set(ranked.item, key);
    }
  }

  #countAt(place: number): number {
    const value = this.#byPlace.get(wordOf(place), WORD_BYTES);
    return value === null ? 0 : readWord(value, 0) >>> 0;
  }
}

export function rankedIn(value: Uint8Array): Ranked {
  return { item: value.slice(WORD_BYTES), count: readWord(value, 0) >>> 0 };
}

function memberOf({ item, count }: Ranked): Uint8Array {
  const value = slabBytes(WORD_BYTES + item.length);
  writeWord(value, 0, count);
  value.set(item, WORD_BYTES);
  return value;
}

function wordOf(number: number): Uint8Array {
  const word = new Uint8Array(WORD_BYTES);
  writeWord(word, 0, number);
  return word;
}
