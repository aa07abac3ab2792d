/** The aggregation of a range, against the simulator's model, with more gaps and NaN than its generator draws. */
import * as fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { Draft, TIMELESS } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import { describe, matches } from '../../../sim/database/model/reply.ts';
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

function numbersOf(result: Result): number[][] {
  return itemsOf(result).map((row) =>
    itemsOf(row).map((item) =>
      item.type === 'count' ? item.count : item.type === 'double' ? item.value : -1,
    ),
  );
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
      const draft = new Draft(new Map(), TIMELESS);
      const inModel = (line: string) => execute({ database: 1, action: line.split(' ') }, draft, 'one');
      for (const line of ['DEL t', 'TS.CREATE t', ...drawn.map(([ms, value]) => `TS.ADD t ${ms} ${value}`)]) {
        run(line);
        inModel(line);
      }
      for (const line of queries.flatMap((query) =>
        ['RANGE', 'REVRANGE'].map((verb) => `TS.${verb} t ${optionsOf(query)}`),
      )) {
        const rows = numbersOf(run(line)).map(([ms, ...values]) => [ms, ...values.map(String)]);
        if (!matches(inModel(line), rows))
          expect.fail(`${line}: ${describe(rows)} is not ${describe(inModel(line))}`);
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
