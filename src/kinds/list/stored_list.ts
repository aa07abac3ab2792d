/** What the commands on lists share. A list is one tree without keys, whose values are the elements from left to right. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Cursor, Tree } from '../collection/tree.ts';

export const READS = readsKey('lists', 'list');
export const WRITES = writesKey('lists', 'list');
export const BLOCKS = { ...WRITES, categories: [...WRITES.categories, 'blocking'] };

export const ENDS = ['left', 'right'] as const;
export type End = (typeof ENDS)[number];
export const endField = field.oneOf(...ENDS);

/** Null if the key is missing. @throws WrongType */
export function findList(keys: LiveKeys, key: OfKey): StoredCollection | null {
  return StoredCollection.find(keys, key, LAYOUTS.list);
}

/** A missing key is an empty list. @throws WrongType */
export function openList(keys: LiveKeys, key: OfKey): StoredCollection {
  return StoredCollection.open(keys, key, LAYOUTS.list);
}

export function pushElement(elements: Tree, end: End, element: Uint8Array): void {
  elements.insertAt(end === 'left' ? 0 : elements.size, element);
}

/** The list must not be empty. */
export function popElement(elements: Tree, end: End): Uint8Array {
  const rank = end === 'left' ? 0 : elements.size - 1;
  const element = elements.at(rank).value();
  elements.removeAt(rank);
  return element;
}

/** A cursor that walks from that end to the other. */
export function cursorFrom(elements: Tree, end: End): Cursor {
  return end === 'left' ? elements.cursor() : elements.cursor(elements.size - 1, -1);
}

/** A negative index counts from the right. Null if the list has no such element. */
export function rankOfIndex({ size }: Tree, index: number): number | null {
  const rank = index < 0 ? size + index : index;
  return rank >= 0 && rank < size ? rank : null;
}
