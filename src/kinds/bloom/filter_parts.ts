/**
 * What Bloom and cuckoo filters share. A filter is a head, in the form that Redis' SCANDUMP gives first, and a row of **tables** in
 * one array of bytes. It grows by a table at the end.
 */

import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import type { Exporting } from '../../protocol/kind_exchange.ts';
import { countResult, listResult, valueResult } from '../collection/answer_list.ts';
import type { ArrayType } from '../collection/array_transfer.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import { BYTES_PER_COST, inSlices } from '../string_views/in_slices.ts';
import { Murmur64 } from '../string_views/murmur64.ts';

export interface FilterType extends ArrayType {
  /** The end of each table. None if the bytes are no head. */
  cutsOf(head: Uint8Array): readonly number[];
  /** Reads the head with commands that Redis has. */
  readHead(key: Uint8Array): Exporting<Uint8Array>;
}

export type OfItems = OfKey & { readonly items: readonly Uint8Array[] };

/** That of Redis, for a filter's first table. */
export const CAPACITY_MAX = 2 ** 30;
export const EXPANSION_MAX = 32_768;
export const YES: Result = { type: 'flag', value: true };
export const NO: Result = { type: 'flag', value: false };
export const NOT_FOUND = 'not found';
const DUMP_PAGE_BYTES = 16 * 1024 * 1024;
const SHORT_ITEM_BYTES = 4096;

/** The hash of a short item, or the work that computes that of a long one. */
export function hashOf(item: Uint8Array, seedHigh: number, seedLow: number): Murmur64 | Work<Murmur64> {
  const hash = new Murmur64();
  hash.start(item.length, seedHigh, seedLow);
  if (item.length > SHORT_ITEM_BYTES) return hashInSlices(hash, item);
  hash.update(item, 0, item.length);
  hash.finish();
  return hash;
}

function* hashInSlices(hash: Murmur64, item: Uint8Array): Work<Murmur64> {
  yield* inSlices(item.length, (from, to) => hash.update(item, from, to));
  hash.finish();
  return hash;
}

/** The cost of an item besides its chunks, as `Work` yields it. */
export function itemCost(item: Uint8Array): number {
  return 1 + (2 * item.length) / BYTES_PER_COST;
}

/** @throws Refused if the key is missing, WrongType */
export function existing(keys: LiveKeys, key: OfKey, { name }: ArrayType): StoredCollection {
  const stored = StoredCollection.find(keys, key, LAYOUTS[name]);
  if (stored === null) throw new Refused(NOT_FOUND);
  return stored;
}

/** Null also for a value of another type, which Redis' lookups treat like a missing key. */
export function ifOfType(keys: LiveKeys, key: OfKey, { name }: ArrayType): StoredCollection | null {
  const found = keys.find(key.bucket, key.key);
  return found?.tag === LAYOUTS[name].tag ? new StoredCollection(keys, key, LAYOUTS[name], found) : null;
}

/** @throws Refused if the key exists, WrongType */
export function fresh(keys: LiveKeys, key: OfKey, { name }: ArrayType): StoredCollection {
  if (StoredCollection.find(keys, key, LAYOUTS[name]) !== null) throw new Refused('item exists');
  return StoredCollection.create(keys, key, LAYOUTS[name]);
}

/** Checks the lengths of the key and of the request's other strings. */
export function askAbout(
  request: Parameters<typeof ask>[0] & OfKey,
  values: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  for (const value of values) {
    const refusal = checkValue(value, context);
    if (refusal !== null) return refusal;
  }
  return checkKeys([request.key], context) ?? ask(request);
}

/** A map with simple strings as names. */
export function infoResult(fields: readonly (readonly [string, Result])[]): Result {
  return { type: 'map', items: fields.flatMap(([word, value]): Result[] => [{ type: 'word', word }, value]) };
}

/** The answer of SCANDUMP. A cursor is 1 more than the offset after the bytes. */
export function dumpResult(cursor: number, bytes: Uint8Array | null): Result {
  return listResult([countResult(cursor), valueResult(bytes)]);
}

/** The page of SCANDUMP at a cursor from 1 on. It lies in one table. Null after the last. */
export function* dumpPage(type: FilterType, stored: StoredCollection, cursor: number): Work<Result | null> {
  const from = cursor - 1;
  const end = tableEnd(type, stored, from);
  if (end === null) return null;
  const to = Math.min(end, from + DUMP_PAGE_BYTES);
  return dumpResult(to + 1, yield* stored.openArray().read(from, to));
}

/** The end of the table that has the offset, if one has. */
export function tableEnd(type: FilterType, stored: StoredCollection, offset: number): number | null {
  return offset < 0 ? null : (type.cutsOf(stored.extra).find((end) => end > offset) ?? null);
}
