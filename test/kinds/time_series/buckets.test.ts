/** The aggregation of a range, against a definition that looks at all samples for each bucket. */
import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import {
  aggregated,
  bucketOf,
  type Sample,
  takenBy,
} from '../../../sim/database/model/commands/series_content.ts';
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { AGGREGATORS } from '../../../src/kinds/time_series/series/summary.ts';
import { itemsOf } from '../../../src/kv/requests/division.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { runs } from '../../long.ts';
import { loneMachine } from '../lone_machine.ts';

const time = fc.nat(90);
const QUERY = fc.record({
  fromMs: fc.oneof(fc.constant(0), time),
  lengthMs: fc.integer({ min: -2, max: 100 }),
  bucketMs: fc.constantFrom(1, 3, 7, 10, 40),
  alignMs: fc.nat(12),
  aggregators: fc.array(fc.constantFrom(...AGGREGATORS, 'first', 'last', 'twa'), {
    minLength: 1,
    maxLength: 3,
  }),
  showsEmpty: fc.boolean(),
  count: fc.constantFrom(1, 2, 5, 1000, 1000),
  stamp: fc.nat(2),
  least: fc.option(fc.nat(9), { freq: 2 }),
  times: fc.option(fc.array(time, { minLength: 40, maxLength: 80 }), { freq: 2 }),
});
type Query = typeof QUERY extends fc.Arbitrary<infer Drawn> ? Drawn : never;

afterEach(() => setTinySizes([]));

function optionsOf({ fromMs, lengthMs, least, times, ...query }: Query): string {
  return [
    `${fromMs} ${Math.max(0, fromMs + lengthMs)}`,
    ...(times === null ? [] : ['FILTER_BY_TS', ...times]),
    ...(least === null ? [] : [`FILTER_BY_VALUE ${least} 9`]),
    `COUNT ${query.count} ALIGN ${query.alignMs} AGGREGATION ${query.aggregators.join()} ${query.bucketMs}`,
    `BUCKETTIMESTAMP ${'-~+'[query.stamp]}${query.showsEmpty ? ' EMPTY' : ''}`,
  ].join(' ');
}

function isNumber([, value]: Sample): boolean {
  return !Number.isNaN(value);
}

function pointAt(ms: number, [oneMs, one]: Sample, [otherMs, other]: Sample): Sample {
  return [ms, one + ((other - one) * (ms - oneMs)) / (otherMs - oneMs)];
}

function meanHeight(points: readonly Sample[]): number {
  const widthMs = points[points.length - 1][0] - points[0][0];
  const areas = points
    .slice(1)
    .map(([ms, value], at) => ((ms - points[at][0]) * (value + points[at][1])) / 2);
  return widthMs === 0 ? points[0][1] : aggregated('sum', areas) / widthMs;
}

/** All rows, by rising time. */
function definedRows(all: readonly Sample[], query: Query): number[][] {
  const { fromMs, bucketMs, aggregators, least, times } = query;
  const toMs = Math.max(0, fromMs + query.lengthMs);
  const kept = all.filter(
    ([ms, value]) => (times?.includes(ms) ?? true) && (least === null || value >= least),
  );
  const inRange = kept.filter(([ms]) => ms >= fromMs && ms <= toMs);
  const inBucketOf = (ms: number) =>
    inRange.filter(([other]) => bucketOf(other, query) === bucketOf(ms, query));
  const rows: number[][] = [];
  for (let startMs = bucketOf(fromMs, query); startMs <= toMs && fromMs <= toMs; startMs += bucketMs) {
    const [lowMs, highMs] = [Math.max(startMs, fromMs), Math.min(startMs + bucketMs, toMs)];
    const inside = inBucketOf(startMs);
    const [values, numbers] = [inside.map(([, value]) => value), inside.filter(isNumber)];
    const before = kept.filter((one) => isNumber(one) && one[0] < lowMs).toReversed();
    const after = kept.filter((one) => isNumber(one) && one[0] >= lowMs && !inside.includes(one));
    const previous = inRange.findLast(([ms]) => ms < startMs);
    const next = inRange.find(([ms]) => ms >= startMs + bucketMs);
    const isShown = query.showsEmpty
      ? inside.length > 0 || (previous && next) || (before[0] && after[0])
      : aggregators.some((name) => takenBy(name, values).length > 0);
    const weighted = (): number => {
      if (numbers.length > 0) {
        // Within the range, NaN can break the line between two buckets.
        const from = previous ? inBucketOf(previous[0]).findLast(isNumber) : before[0];
        const to = next ?? after[0];
        return meanHeight([
          ...(from ? [pointAt(lowMs, from, numbers[0])] : []),
          ...numbers,
          ...(to && isNumber(to) ? [pointAt(highMs, numbers[numbers.length - 1], to)] : []),
        ]);
      }
      if (before[0] && after[0]) return pointAt((lowMs + highMs) / 2, before[0], after[0])[1];
      const [near, far] = [...before, ...after];
      const isNear = far && Math.max(lowMs - near[0], near[0] - highMs) < Math.abs(far[0] - near[0]) >> 1;
      return isNear ? near[1] : Number.NaN;
    };
    const valueFor = (name: string): number => {
      if (name === 'twa') return weighted();
      return name === 'last' && numbers.length === 0
        ? (before[0]?.[1] ?? Number.NaN)
        : aggregated(name, values);
    };
    if (isShown)
      rows.push([Math.max(0, startMs) + ((bucketMs * query.stamp) >> 1), ...aggregators.map(valueFor)]);
  }
  return rows;
}

function numbersOf(result: Result): number[][] {
  return itemsOf(result).map((row) =>
    itemsOf(row).map((item) =>
      item.type === 'count' ? item.count : item.type === 'double' ? item.value : -1,
    ),
  );
}

function roughly(rows: readonly number[][]): unknown[][] {
  return rows.map((row) => row.map((value) => (Number.isNaN(value) ? value : expect.closeTo(value, 6))));
}

it('gives the defined rows in both directions, for all aggregators and options', async () => {
  setTinySizes(['series-chunk-samples', 'series-tail-samples']);
  const { run } = loneMachine();
  const value = fc.nat(12).map((number) => (number > 9 ? Number.NaN : number));
  const samples = fc.uniqueArray(fc.tuple(time, value), {
    selector: ([ms]) => ms,
    maxLength: 30,
    size: 'max',
  });
  await fc.assert(
    fc.property(samples, fc.array(QUERY, { minLength: 12, maxLength: 12 }), (drawn, queries) => {
      run('DEL t');
      run('TS.CREATE t');
      if (drawn.length > 0) run(`TS.MADD ${drawn.map(([ms, value]) => `t ${ms} ${value}`).join(' ')}`);
      const sorted = drawn.toSorted(([one], [other]) => one - other);
      for (const query of queries) {
        const [options, rows] = [optionsOf(query), roughly(definedRows(sorted, query))];
        expect(numbersOf(run(`TS.RANGE t ${options}`)), options).toEqual(rows.slice(0, query.count));
        expect(numbersOf(run(`TS.REVRANGE t ${options}`)), options).toEqual(
          rows.toReversed().slice(0, query.count),
        );
      }
    }),
    { numRuns: runs(60), seed: 1 },
  );
});

it('answers a request of the last release as that does, since a lane may store the result', () => {
  const { run } = loneMachine(OLDEST_PEER_REVISION);
  for (const line of ['TS.CREATE t', 'TS.MADD t 1 70 t 2 64 t 30 0']) run(line);
  expect(numbersOf(run('TS.REVRANGE t 0 19 AGGREGATION last 10 EMPTY'))).toEqual([[0, 70]]);
});

it('takes the open bucket of LATEST for a neighbour', () => {
  const { run } = loneMachine();
  for (const line of ['TS.CREATE raw', 'TS.CREATE t', 'TS.CREATERULE raw t AGGREGATION sum 10']) run(line);
  run('TS.MADD raw 5 1 raw 45 2');
  expect(numbersOf(run('TS.REVRANGE t 20 39 LATEST AGGREGATION last 10 EMPTY'))).toEqual([
    [30, 1],
    [20, 1],
  ]);
});
