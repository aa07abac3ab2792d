/** What the handles of filters, sketches, series and bitmaps share. Each call makes the request of its Redis command. */
import { checkFields, checkObject } from '../../base/arguments.ts';
import { EnvelopeError } from '../../base/errors.ts';
import type { Item, Words } from '../../codec/collection_values.ts';
import type { CollectionKey } from '../collection_key.ts';

/** The fields of a type's `INFO` command, under Redis' names. */
export type Info = Readonly<Record<string, InfoValue>>;
export type InfoValue = string | number | null | readonly InfoValue[];

export function command<K, V>(at: CollectionKey<K, V>, verb: string): Words<K, V> {
  return at.words().text(verb).key();
}

/** @throws EnvelopeError `INVALID` for an option that is neither one of the names nor `durability`. */
export function checkWriteOptions(call: string, options: object, ...names: string[]): void {
  checkObject('options are', options);
  checkFields(call, options, new Set([...names, 'durability']));
}

/** Adds each name with its whole number, unless that is undefined. */
export function addIntegers<K, V>(
  words: Words<K, V>,
  named: Record<string, number | undefined>,
): Words<K, V> {
  for (const [name, integer] of Object.entries(named))
    if (integer !== undefined) words.text(name).integer(integer);
  return words;
}

export function itemsOf(item: Item): readonly Item[] {
  return Array.isArray(item) ? item : [];
}

/** The answer to an addition of several items has no number for one that was turned away. @throws EnvelopeError `REFUSED` */
export function allTaken(answer: Item, why: string): readonly Item[] {
  const items = itemsOf(answer);
  const at = items.indexOf(null);
  if (at < 0) return items;
  throw new EnvelopeError('REFUSED', `item ${at + 1} was not added: ${why}. The items before it were`);
}

export async function readInfo<K, V>(at: CollectionKey<K, V>, verb: string): Promise<Info> {
  const plain = (item: Item): InfoValue => {
    if (Array.isArray(item)) return item.map(plain);
    if (typeof item === 'string' || item instanceof Uint8Array) return at.replies.text(item);
    return item === null ? null : Number(item);
  };
  const items = itemsOf(await at.read(command(at, verb))).map(plain);
  return Object.fromEntries(items.flatMap((name, at) => (at % 2 === 0 ? [[name, items[at + 1]]] : [])));
}
