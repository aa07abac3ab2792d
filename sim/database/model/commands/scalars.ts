/** What the families of strings share: counters, bitmaps and JSON documents are all strings. */
import type { Draws } from '../command.ts';
import type { Database } from '../database.ts';

/** Slots stop growing a string at about this length. */
export const STRING_BYTES_MAX = 2000;

/** A missing key is an empty string. @throws Refusal */
export function getString(db: Database, key: string): string {
  return db.get(key, 'string') ?? '';
}

/** Keeps the key's expiry. */
export function putString(db: Database, key: string, content: string): void {
  db.put(key, { type: 'string', content });
}

/** The value of the key that a slot draws for, or an empty string. */
export function storedString({ stored }: Draws): string {
  return stored?.type === 'string' ? stored.content : '';
}

/** Null unless the text is a signed 64-bit integer in its shortest form. */
export function parseInteger(text: string): bigint | null {
  if (!/^(0|-?[1-9]\d{0,18})$/.test(text)) return null;
  return BigInt.asIntN(64, BigInt(text)) === BigInt(text) ? BigInt(text) : null;
}

/** Turns two inclusive ends into the arguments of `slice`. As in Redis, an end before the first item is the first item. */
export function spanOf(length: number, start: number, end: number): [from: number, to: number] {
  const resolve = (index: number): number => (index < 0 ? Math.max(0, length + index) : index);
  return [resolve(start), resolve(end) + 1];
}

/** Like `spanOf`, but two negative ends in the wrong order give nothing, even if both lie before the first item. */
export function orderedSpanOf(length: number, start: number, end: number): [from: number, to: number] {
  return start < 0 && start > end ? [0, 0] : spanOf(length, start, end);
}

/** Fills a gap before the offset with zeros. */
export function overwrite(text: string, offset: number, part: string): string {
  return text.slice(0, offset).padEnd(offset, '\0') + part + text.slice(offset + part.length);
}
