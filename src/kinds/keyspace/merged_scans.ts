/** Combines the results of scans from two sets of shards into the result that one group with all their keys would give. */
import { compareBytes } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { answerBytes } from '../../kv/operations/request_batch.ts';
import { answerTooLong } from '../../kv/requests/answers.ts';
import { addCounts, bytesOf, compareValues, itemsOf, mergeSorted } from '../../kv/requests/division.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';

/** A page ends after this many bytes of keys and values, whatever its limit. It has at least one entry. */
export const PAGE_BYTES = 1024 * 1024;
const EMPTY = new Uint8Array(0);

interface Row {
  readonly key: Uint8Array;
  /** The key, and its value if the page has values. */
  readonly items: readonly Result[];
}

export function mergeKeys(_read: unknown, one: Result, other: Result): Result {
  const [a, b] = [one, other].map((keys) =>
    keys.type === 'pieces' ? keys : { items: itemsOf(keys), length: itemsOf(keys).length, sources: [] },
  );
  const sources = [...a.sources, ...b.sources];
  if (answerBytes(one) + answerBytes(other) > ANSWER_BYTES_MAX) return answerTooLong();
  const items = mergeSorted(a.items, b.items, compareValues);
  return sources.length === 0
    ? { type: 'list', items }
    : { type: 'pieces', form: 'array', length: a.length + b.length, sources, items };
}

/** The merged page ends where the first of the two ends, since the keys beyond that are known only in part. */
export function mergePages({ order, answer, limit }: RequestOf<'range'>, one: Result, other: Result): Result {
  const isAscending = order === 'ascending';
  const compare = (a: Uint8Array, b: Uint8Array): number =>
    isAscending ? compareBytes(a, b) : compareBytes(b, a);
  const [pageA, pageB] = [one, other].map((page) =>
    rowsOf(itemsOf(itemsOf(page)[1]), answer === 'entries' ? 2 : 1),
  );
  const ends = [one, other].flatMap((page) => bytesOf(itemsOf(page)[0]) ?? []);
  let next: Uint8Array | null = ends.sort(compare)[0] ?? null;
  const items: Result[] = [];
  let [keys, bytes, last] = [0, 0, next];
  for (const row of mergeSorted(pageA, pageB, (a, b) => compare(a.key, b.key))) {
    // An ascending page ends before `next`, and a descending one with it.
    if (next !== null && compare(row.key, next) >= (isAscending ? 0 : 1)) break;
    if (keys >= limit || bytes >= PAGE_BYTES) {
      next = isAscending ? row.key : last;
      break;
    }
    items.push(...row.items);
    keys++;
    bytes += row.key.length + (bytesOf(row.items[1])?.length ?? 0);
    last = row.key;
  }
  return {
    type: 'list',
    items: [
      { type: 'value', value: next },
      { type: 'list', items },
    ],
  };
}

/** No key beyond the end of `merged` can enter the page. Without this bound, each shard would read a whole page. */
export function narrowToPage(read: RequestOf<'range'>, merged: Result): RequestOf<'range'> {
  const end = bytesOf(itemsOf(merged)[0]);
  if (end === null) return read;
  if (read.order === 'descending') return compareBytes(end, read.from) > 0 ? { ...read, from: end } : read;
  return read.to === null || compareBytes(end, read.to) < 0 ? { ...read, to: end } : read;
}

function rowsOf(items: readonly Result[], width: number): Row[] {
  return Array.from({ length: items.length / width }, (_none, row) => ({
    key: bytesOf(items[row * width]) ?? EMPTY,
    items: items.slice(row * width, (row + 1) * width),
  }));
}

/** Takes the key with the lower hash, so that each shard with a key is equally likely. */
export function mergeRandomKeys({ seed }: RequestOf<'random-key'>, one: Result, other: Result): Result {
  const rank = (result: Result): number => {
    const key = bytesOf(result);
    return key === null ? Number.POSITIVE_INFINITY : Math.imul(crc32(key) ^ seed, 0x9e3779b1);
  };
  return rank(one) <= rank(other) ? one : other;
}

export function mergeNames(_read: unknown, ...results: [Result, Result]): Result {
  const names = results.flatMap((result) => (result.type === 'names' ? result.names : []));
  return { type: 'names', names: [...new Set(names)].sort() };
}

export function mergeCounts(_read: unknown, one: Result, other: Result): Result {
  return addCounts(one, other);
}
