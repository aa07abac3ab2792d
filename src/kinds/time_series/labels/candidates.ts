/** Finds the series that a query by labels must look at: those in the postings of the filter that has the fewest. */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import type { KeyRange } from '../../../kv/records/key_value_store.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import type { Filter } from './filters.ts';
import { isListedWhole, postingsOf } from './label_index.ts';
import { mergeRuns } from './merge_runs.ts';
import type { Query } from './query.ts';

/** In nanoseconds. */
const VALUE_WORK = 2000;
const RANGE_WORK = 5000;
/** The memory of a key in a list, besides its bytes. */
const KEY_BYTES = 48;
/** The filters' postings are counted up to this many, and then up to ever more, until those of one filter end. */
const FIRST_LIMIT = 128;
const LIMIT_FACTOR = 8;

export interface Candidates {
  /** The keys that may match, in order and each once. */
  readonly names: readonly ByteText[];
  /** Those that their postings have not proved. */
  readonly filters: readonly Filter[];
}

export function* candidatesOf(reading: Reading, { bucket, filters }: Query): Steps<Candidates> {
  const choices = filters.filter(({ type }) => type === 'in');
  const choice = choices.length === 1 ? choices[0] : yield* narrowest(reading, bucket, choices);
  const { name, values } = choice;
  const runs = [yield* keysIn(reading, postingsOf(bucket, null))];
  const isProved = runs[0].length === 0 && isListedWhole(name) && values.every(isListedWhole);
  const ranges = yield* rangesOf(reading, bucket, choice);
  for (const range of ranges.values()) runs.push(yield* keysIn(reading, range));
  const names = yield* reading.run(mergeRuns(runs, compareTexts));
  return { names, filters: isProved ? filters.filter((filter) => filter !== choice) : filters };
}

/** Many filters may share a range, which is counted only once for each limit. */
function* narrowest(reading: Reading, bucket: string, choices: readonly Filter[]): Steps<Filter> {
  for (let limit = FIRST_LIMIT; ; limit *= LIMIT_FACTOR) {
    const counts = new Map<ByteText, number>();
    for (const choice of choices) {
      let sum = 0;
      for (const [start, range] of yield* rangesOf(reading, bucket, choice)) {
        const count = counts.get(start) ?? (yield* countIn(reading, range, limit));
        counts.set(start, count);
        sum += count;
        if (sum > limit) break;
      }
      if (sum <= limit) return choice;
    }
  }
}

/** The ranges of a filter's postings, by their starts. Equal values share one, and so do long ones that begin alike. */
function* rangesOf(
  reading: Reading,
  bucket: string,
  { name, values }: Filter,
): Steps<Map<ByteText, Required<KeyRange>>> {
  const ranges = new Map<ByteText, Required<KeyRange>>();
  for (const value of values) {
    const range = postingsOf(bucket, [name, value]);
    ranges.set(byteTextOf(range.gte), range);
    if (reading.spend(VALUE_WORK)) yield;
  }
  return ranges;
}

/** It stops above the limit. */
function* countIn(reading: Reading, range: KeyRange, limit: number): Steps<number> {
  let count = 0;
  yield* reading.each(range, () => (++count > limit ? 'end' : 'more'));
  if (reading.spend(RANGE_WORK)) yield;
  return count;
}

function* keysIn(reading: Reading, range: Required<KeyRange>): Steps<ByteText[]> {
  const run: ByteText[] = [];
  yield* reading.each(range, (at) => {
    const posting = at.key();
    run.push(byteTextOf(posting, range.gte.length));
    reading.hold(KEY_BYTES + posting.length - range.gte.length);
    return 'more';
  });
  if (reading.spend(RANGE_WORK)) yield;
  return run;
}

function compareTexts(one: ByteText, other: ByteText): number {
  return one < other ? -1 : Number(one > other);
}
