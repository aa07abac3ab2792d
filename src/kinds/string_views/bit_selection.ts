/**
 * The operators of BITOP whose sources do not commute, or that count them. Each gathers its sources in two strings, and then
 * combines those:
 *
 *     operator  `one`                 `other`                     result
 *     DIFF      the first source      the OR of the others        one AND NOT other
 *     DIFF1     the same              the same                    other AND NOT one
 *     ANDOR     the same              the same                    one AND other
 *     ONE       the OR of all         the bits that several have  one AND NOT other
 */

import { CHUNKED_TAG, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { tooManyBytesRead } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { MET_BYTES_MAX, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { define, valueLength } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { CHUNK_BYTES, CHUNK_COST, ChunkReader, findString } from '../string/chunks.ts';
import { limitsOf, MAY_BE_LONG, type MayBeLong } from '../string/long_bitmaps.ts';
import { divideBitOperation } from './bit_windows.ts';
import {
  type ChunkSink,
  type ChunkSource,
  fold,
  leastChunkOf,
  OPEN_SOURCE_BYTES,
  PlainSource,
  SOURCE_COST,
  storeChunks,
} from './chunk_operations.ts';
import { EMPTY, inSlices } from './in_slices.ts';

export const SELECTORS = ['diff', 'diff1', 'andor', 'one'] as const;
type Selector = (typeof SELECTORS)[number];

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The first key is the destination. Answers its length. */
    'bit-select': OfKeys & MayBeLong & { readonly operator: Selector };
  }
}

/** Where a source goes. `both`: to `one`, and to `other` the bits that `one` has already. */
type Role = 'one' | 'other' | 'both';

export const BIT_SELECTION = define('bit-select', {
  is: 'point-write',
  fields: { ...field.ofKeys, operator: field.oneOf(...SELECTORS), ...MAY_BE_LONG },
  onlyWritesFirstKey: true,
  wholeValueBytes: (keys, write) => valueLength(keys, { bucket: write.bucket, key: write.keys[1] }),
  divide(write, group) {
    const { operator } = write;
    return divideBitOperation(write, group, {
      folds: operator === 'one' ? null : { operator: 'or', from: 1 },
      combine: (sources, result) =>
        selectChunks(
          operator,
          sources.map((source, at) => [roleOf(operator, at), source]),
          result,
        ),
    });
  },
  run: select,
});

/** Both strings always have the same length. */
class Gathered {
  one = EMPTY;
  other = EMPTY;

  /** This costs no more than adding a source of that length. */
  extend(length: number): void {
    if (length <= this.one.length) return;
    [this.one, this.other] = [this.one, this.other].map((bytes) => {
      const longer = new Uint8Array(length);
      longer.set(bytes);
      return longer;
    });
  }

  add(role: Role, source: Uint8Array, from: number, to: number): void {
    const { one, other } = this;
    if (role === 'both') for (let at = from; at < to; at++) other[at] |= one[at] & source[at];
    fold('or', role === 'other' ? other : one, source, from, to);
  }

  /** Leaves the result in `one`. */
  combine(operator: Selector, from: number, to: number): void {
    if (operator !== 'andor') {
      const inverted = operator === 'diff1' ? this.one : this.other;
      fold('not', inverted, inverted, from, to);
    }
    fold('and', this.one, this.other, from, to);
  }
}

/** @param at The source's place among the sources. */
function roleOf(operator: Selector, at: number): Role {
  return operator === 'one' ? 'both' : at === 0 ? 'one' : 'other';
}

function* select(keys: LiveKeys, write: RequestOf<'bit-select'>): Work<Result> {
  const { bucket, keys: names, operator } = write;
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  const plain = new Gathered();
  const chunked: [Role, ChunkSource][] = [];
  let length = 0;
  for (let at = 1; at < names.length; at++) {
    const found = findString(keys, { bucket, key: names[at] });
    if (keys.touchedBytes > bytesMax) return tooManyBytesRead();
    const role = roleOf(operator, at - 1);
    length = Math.max(length, found === null ? 0 : stringLength(found));
    if (found?.tag === CHUNKED_TAG) {
      keys.touchedBytes += OPEN_SOURCE_BYTES;
      const reader = new ChunkReader(keys, found, 0, limitsOf(write));
      chunked.push([role, reader]);
      yield recordCost(names[at].length, found.length) + reader.takeCost();
      continue;
    }
    const source = new Uint8Array(found?.value ?? EMPTY);
    plain.extend(source.length);
    yield recordCost(names[at].length, 4 * source.length);
    yield* inSlices(source.length, (from, to) => plain.add(role, source, from, to));
  }
  if (chunked.length > 0) {
    // These come first, so that `both` sees their bits.
    chunked.unshift(['one', new PlainSource(plain.one)], ['other', new PlainSource(plain.other)]);
    yield* storeChunks(keys, { bucket, key: names[0] }, length, limitsOf(write), (result) =>
      selectChunks(operator, chunked, result),
    );
  } else if (length > 0) {
    yield* inSlices(length, (from, to) => plain.combine(operator, from, to));
    keys.put(bucket, names[0], plain.one, NEVER);
  } else if (keys.find(bucket, names[0]) !== null) keys.delete(bucket, names[0]);
  return countResult(length);
}

/** No operator sets a bit that no source has, so runs of zeros cost nothing. @throws Refused */
function* selectChunks(
  operator: Selector,
  sources: readonly (readonly [Role, ChunkSource])[],
  result: ChunkSink,
): Work<void> {
  const chunkBytes = CHUNK_BYTES.value;
  const all = sources.map(([, source]) => source);
  for (let number = leastChunkOf(all); number < result.end; number = leastChunkOf(all)) {
    const chunk = new Gathered();
    chunk.extend(chunkBytes);
    for (const [role, source] of sources) {
      if (source.number !== number) continue;
      chunk.add(role, source.read(), 0, chunkBytes);
      source.advance();
      yield 3 * CHUNK_COST + source.takeCost();
    }
    chunk.combine(operator, 0, chunkBytes);
    result.write(number, chunk.one);
    yield 2 * CHUNK_COST + SOURCE_COST * sources.length + result.takeCost();
  }
}
