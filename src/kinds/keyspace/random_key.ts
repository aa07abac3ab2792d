/**
 * RANDOMKEY without counting the keys. It splits the range at the first byte where its first and last key differ, and picks a
 * random half, until the rest fits into one page. Every key can be drawn, but not with equal probability.
 */

import { fractions } from '../../base/fractions.ts';
import { size } from '../../base/sizes.ts';
import { commonPrefixLength } from '../../codec/bytes.ts';
import type { LongRead } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';

type Range = Extract<LongRead, { type: 'range' }>;

const PAGE_KEYS = size('random-key-page-keys', 32, 2);
const EMPTY: Uint8Array = new Uint8Array(0);

/** Yields page requests, and is resumed with their results. */
export function* drawKey({
  seed,
  ...read
}: Extract<LongRead, { type: 'random-key' }>): Generator<Range, Result, Result> {
  const random = fractions(seed);
  const below = (bound: number): number => Math.floor(random() * bound);
  let range: Range = {
    ...read,
    type: 'range',
    from: EMPTY,
    to: null,
    prefix: EMPTY,
    limit: PAGE_KEYS.value,
    answer: 'keys',
    order: 'ascending',
  };
  // The last key drawn. It is the answer if all keys of the chosen half are deleted meanwhile.
  let value: Uint8Array | null = null;
  for (;;) {
    const [next, ...keys] = valuesIn(yield range);
    value = keys[below(keys.length)] ?? value;
    const [first] = keys;
    const [, last] = next === null ? [] : valuesIn(yield { ...range, limit: 1, order: 'descending' });
    if (!first || !last) return { type: 'value', value };
    const at = commonPrefixLength(first, last);
    const middle = last.slice(0, at + 1);
    middle[at] = Math.ceil(((first[at] ?? 0) + last[at]) / 2);
    range = below(2) === 0 ? { ...range, to: middle } : { ...range, from: middle };
  }
}

function valuesIn(result: Result): (Uint8Array | null)[] {
  if (result.type === 'list') return result.items.flatMap(valuesIn);
  return result.type === 'value' ? [result.value] : [];
}
