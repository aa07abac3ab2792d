/**
 * The keys of an accident, and the commands that write and read them. A key's name is the letter of its type and a digit. Each write adds
 * a word that no other has, and the keys with the last digit get an expiry that follows from that word.
 */

import { fromUtf8 } from '../../../../src/codec/bytes.ts';
import { bulkBytesOf, itemsOf, type ReadReply } from '../../../../src/protocol/kind_exchange.ts';
import type { Value } from './undo_model.ts';

interface KeyType {
  write(key: string, word: string): string[];
  read(key: string): string[];
  /** The order of a read is not that of the writes. */
  readonly isUnordered?: true;
}

const TYPES: Readonly<Record<string, KeyType>> = {
  s: { write: (key, word) => ['SET', key, word], read: (key) => ['GET', key] },
  l: { write: (key, word) => ['RPUSH', key, word], read: (key) => ['LRANGE', key, '0', '-1'] },
  x: { write: (key, word) => ['XADD', key, word, 'f', 'v'], read: (key) => ['XRANGE', key, '-', '+'] },
  h: { write: (key, word) => ['HSET', key, word, word], read: (key) => ['HVALS', key], isUnordered: true },
  z: {
    write: (key, word) => ['ZADD', key, `${numberOf(word)}`, word],
    read: (key) => ['ZRANGE', key, '0', '-1'],
  },
};
const EXPIRING = '2';
const FAR_MS = 4e12;
/** Far more than a correction of the clocks moves an expiry. */
const EXPIRY_STEP_MS = 1e6;

export const ACCIDENT_KEYS = Object.keys(TYPES).flatMap((type) =>
  [...`01${EXPIRING}`].map((digit) => type + digit),
);

export function writesOf(key: string, word: string): string[][] {
  const expiry = ['PEXPIREAT', key, `${FAR_MS + EXPIRY_STEP_MS * numberOf(word)}`];
  return [typeOf(key).write(key, word), ...(key.endsWith(EXPIRING) ? [expiry] : [])];
}

export function valueAfter(key: string, before: Value, word: string): Value {
  return typeOf(key) === TYPES.s ? [word] : [...before, word];
}

export function readsOf(key: string): string[][] {
  return [typeOf(key).read(key), ['PEXPIRETIME', key]];
}

/** A wrong expiry is one more word. @param replies Those of `readsOf`. */
export function valueOfReplies(key: string, [content, expiry]: readonly ReadReply[]): Value {
  const words = wordsOf(content);
  if (typeOf(key).isUnordered) words.sort((one, other) => numberOf(one) - numberOf(other));
  const atMs = expiry.type === 'integer' ? Number(expiry.value) : Number.NaN;
  const last = words.at(-1);
  const isRight =
    last !== undefined && key.endsWith(EXPIRING)
      ? Math.round((atMs - FAR_MS) / EXPIRY_STEP_MS) === numberOf(last)
      : atMs < 0;
  return isRight ? words : [...words, `until ${atMs}`];
}

function typeOf(key: string): KeyType {
  return TYPES[key.slice(-2, -1)];
}

function numberOf(word: string): number {
  return Number.parseInt(word, 10);
}

/** A stream's words are its ids. */
function wordsOf(reply: ReadReply): string[] {
  if (reply.type === 'array')
    return itemsOf(reply).flatMap((item) => wordsOf(item.type === 'array' ? itemsOf(item)[0] : item));
  const bytes = bulkBytesOf(reply);
  return bytes === null ? [] : [fromUtf8(bytes)];
}
