/** How a request over the keys of several shards is divided into one request for each. See the trait `divide`. */

import { compareBytes } from '../../codec/bytes.ts';
import type { Point } from './request.ts';
import type { Result } from './result.ts';

/** Groups the positions of the keys by their shard. */
export type Grouping = (keys: readonly Uint8Array[]) => readonly (readonly number[])[];

/** Each part touches one shard. Either `join` makes the result from theirs, or `next` says what they lead to. */
export type Division = { readonly parts: readonly Point[] } & (
  | { readonly join: (results: readonly Result[]) => Result }
  | {
      /** @param staged Given if the step has `staging`. */
      readonly next: (results: readonly Result[], staged?: StagedStep) => Division;
      /** Each part does its share of the command by itself, as those of a `join` do. */
      readonly areIndependent?: true;
      readonly staging?: Staging;
    }
);

/** A step whose parts only read, and which leaves a piece in the shard of `key` for a later write. Only a round in the shards can. */
export interface Staging {
  readonly key: Uint8Array;
  readonly piece: Uint8Array;
  /** The whole command without such steps, if it may fit. */
  readonly otherwise: Division | null;
}

/** A transaction numbers the steps in which it stages. */
export interface StagedStep {
  readonly txn: string;
  readonly number: number;
}

/** A division that needs no further request. */
export function settled(result: Result): Division {
  return { parts: [], join: () => result };
}

const EMPTY = new Uint8Array(0);

type OfKeyList = Point & { readonly keys: readonly Uint8Array[] };

export function pick<T>(items: readonly T[], positions: readonly number[]): T[] {
  return positions.map((at) => items[at]);
}

/** For a request that counts something for each key. */
export function divideAndAdd(request: OfKeyList, group: Grouping): Division {
  return {
    parts: group(request.keys).map((positions) => ({ ...request, keys: pick(request.keys, positions) })),
    join: (results) => results.reduce(addCounts),
  };
}

/** For a request that answers a list with an item for each key. */
export function divideAndList(request: OfKeyList, group: Grouping): Division {
  const groups = group(request.keys);
  return {
    parts: groups.map((positions) => ({ ...request, keys: pick(request.keys, positions) })),
    join(results) {
      const items = new Array<Result>(request.keys.length);
      for (const [part, positions] of groups.entries()) {
        for (const [at, item] of itemsOf(results[part]).entries()) items[positions[at]] = item;
      }
      return { type: 'list', items };
    },
  };
}

export function addCounts(one: Result, other: Result): Result {
  return { type: 'count', count: countOf(one) + countOf(other) };
}

export function countOf(result: Result | undefined): number {
  return result?.type === 'count' ? result.count : 0;
}

export function itemsOf(result: Result | undefined): readonly Result[] {
  return result?.type === 'list' || result?.type === 'map' ? result.items : [];
}

export function bytesOf(result: Result | undefined): Uint8Array | null {
  return result?.type === 'value' ? result.value : null;
}

/** Orders results that are values by their bytes. */
export function compareValues(a: Result, b: Result): number {
  return compareBytes(bytesOf(a) ?? EMPTY, bytesOf(b) ?? EMPTY);
}

/** Merges two sorted lists. */
export function mergeSorted<T>(one: readonly T[], other: readonly T[], compare: (a: T, b: T) => number): T[] {
  const merged: T[] = [];
  for (let [a, b] = [0, 0]; a < one.length || b < other.length;) {
    const isFirst = b === other.length || (a < one.length && compare(one[a], other[b]) <= 0);
    merged.push(isFirst ? one[a++] : other[b++]);
  }
  return merged;
}

/** The error of a command that must stay within one shard. Redis' clients know its code. */
export function crossSlot(what: string): Result {
  return { type: 'script-error', message: `CROSSSLOT ${what}: give the keys the same {tag}` };
}

export function isCrossSlot(message: string): boolean {
  return message.startsWith('CROSSSLOT ') && message.endsWith('give the keys the same {tag}');
}
