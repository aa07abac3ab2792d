/** Combines what the shards answer about a vector index. Each shard indexes its own keys. */
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { addCounts, itemsOf, mergeSorted } from '../../../kv/requests/division.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';

/** The fields of VINDEX INFO that add up. The others are those of one shard. */
const TOTALS = ['scanned', 'skipped', 'size', 'attributes-count', 'pending', 'memory-bytes', 'built'];
const SKIPPED_KEYS_MAX = 100;

/** In a shard each hit ends with its distance, because the order of scores depends on the metric. */
export function mergeHits({ count }: { readonly count: number }, one: Result, other: Result): Result {
  const distanceOf = (hit: Result): number => {
    const distance = itemsOf(hit).at(-1);
    return distance?.type === 'double' ? distance.value : 0;
  };
  const hits = mergeSorted(itemsOf(one), itemsOf(other), (a, b) => distanceOf(a) - distanceOf(b));
  const merged: Result = { type: 'list', items: hits.slice(0, count) };
  return answerBytes(merged) > ANSWER_BYTES_MAX ? answerTooLong() : merged;
}

export function withoutDistances(_read: unknown, hits: Result): Result {
  return {
    type: 'list',
    items: itemsOf(hits).map((hit) => ({ type: 'list', items: itemsOf(hit).slice(0, -1) })),
  };
}

/** Both have the same names in the same order, each before its value. */
export function mergeInfo(_read: unknown, one: Result, other: Result): Result {
  const [ours, theirs] = [itemsOf(one), itemsOf(other)];
  const items = ours.map((item, at) => {
    const name = ours[at - 1];
    return at % 2 === 1 && name.type === 'word' ? mergeField(name.word, item, theirs[at]) : item;
  });
  return { type: 'map', items };
}

function mergeField(name: string, ours: Result, theirs: Result): Result {
  if (TOTALS.includes(name)) return addCounts(ours, theirs);
  if (name === 'recall')
    return ours.type === 'double' && theirs.type === 'double' && theirs.value < ours.value ? theirs : ours;
  if (name === 'last-skipped' && ours.type === 'value' && theirs.type === 'value') {
    const lines = [ours, theirs].flatMap(
      ({ value }) => fromUtf8(value ?? new Uint8Array(0)).match(/[^\n]*\n/g) ?? [],
    );
    return { type: 'value', value: utf8(lines.slice(0, SKIPPED_KEYS_MAX).join('')) };
  }
  return name === 'state' && theirs.type === 'word' && theirs.word === 'building' ? theirs : ours;
}
