/** Redis stores a rule's open bucket as some numbers that depend on the aggregator. This converts between them and a `Summary`. */

import { double, item, unsigned } from '../rdb/module_items.ts';
import type { RdbInput, Reading } from '../rdb/rdb_input.ts';
import type { Rule } from './series/properties.ts';
import { type Aggregator, bucketStart, SHRINK, Summary } from './series/summary.ts';

/** @param hasSamples Whether the bucket has a sample that the aggregator takes. */
export function* readContext(
  input: RdbInput,
  aggregator: Aggregator,
  { hasSamples }: { readonly hasSamples: boolean },
): Reading<Summary> {
  const open = new Summary();
  const first = yield* double(input);
  open.count = hasSamples ? 1 : 0;
  switch (aggregator) {
    case 'sum':
      return Object.assign(open, { sum: first });
    case 'count':
    case 'countall':
      return Object.assign(open, { count: first });
    case 'countnan':
      return Object.assign(open, { count: 0, nans: first });
    case 'last':
      return Object.assign(open, { lastValue: first });
    case 'first':
      return Object.assign(open, { firstValue: first, count: (yield* unsigned(input)) === 0n ? 1 : 0 });
    case 'min':
    case 'max':
    case 'range':
      return Object.assign(open, { max: first, min: yield* double(input) });
    case 'avg': {
      open.count = yield* double(input);
      // After an overflow Redis keeps the mean.
      const isMean = (yield* unsigned(input)) !== 0n;
      open.shrunkSum = (first / SHRINK) * (isMean ? open.count : 1);
      return Object.assign(open, { sum: isMean ? Number.POSITIVE_INFINITY : first });
    }
    case 'twa':
      return yield* readLine(input, first);
    default:
      return Object.assign(open, {
        sum: first,
        squares: yield* double(input),
        count: Number(yield* unsigned(input)),
      });
  }
}

function* readLine(input: RdbInput, area: number): Reading<Summary> {
  const last = { ms: Number(yield* unsigned(input)), value: yield* double(input) };
  const numbers: number[] = [];
  while (numbers.length < 7) numbers.push(Number(yield* unsigned(input)));
  const [startMs, , fromMs, toMs, isFirstBucket, count] = numbers;
  const open = new Summary();
  if (count > 0)
    return Object.assign(open, { area, count, fromMs, toMs, lastMs: last.ms, lastValue: last.value });
  open.enter(startMs, isFirstBucket === 0 ? last : null);
  return open;
}

export function contextItems({ aggregator, open, openMs, bucketMs, alignMs }: Rule): Buffer[] {
  // TS.SETLINKS takes any numbers.
  const whole = (number: number): Buffer =>
    item.integer(Number.isSafeInteger(number) ? Math.max(0, number) : 0);
  switch (aggregator) {
    case 'sum':
    case 'count':
    case 'countall':
    case 'countnan':
    case 'last':
      return [item.double(open.result(aggregator))];
    case 'first':
      return [item.double(open.firstValue), whole(open.count === 0 ? 1 : 0)];
    case 'min':
    case 'max':
    case 'range':
      return [Math.max(open.max, -Number.MAX_VALUE), Math.min(open.min, Number.MAX_VALUE)].map(item.double);
    case 'avg': {
      const isMean = !Number.isFinite(open.sum);
      return [
        item.double(isMean ? open.result('avg') : open.sum),
        item.double(open.count),
        whole(Number(isMean)),
      ];
    }
    case 'twa': {
      const startMs = openMs ?? 0;
      const endMs = bucketStart(startMs, bucketMs, alignMs) + bucketMs;
      const isFirstBucket = open.fromMs !== startMs;
      const numbers = [startMs, endMs, open.fromMs, open.toMs, Number(isFirstBucket), open.count, 0];
      return [item.double(open.area), whole(open.lastMs), item.double(open.lastValue), ...numbers.map(whole)];
    }
    default:
      return [item.double(open.sum), item.double(open.squares), whole(open.count)];
  }
}
