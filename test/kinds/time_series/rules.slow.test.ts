/** Compaction rules at the limits of one command. */
import * as fc from 'fast-check';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import '../../../src/kinds/index.ts';
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { TIME_MAX } from '../../../src/kinds/time_series/series/samples.ts';
import { Series } from '../../../src/kinds/time_series/series/series.ts';
import { AGGREGATORS, Summary } from '../../../src/kinds/time_series/series/summary.ts';
import { isPoint, runPoint } from '../../../src/kv/operations/operation.ts';
import type { LiveKeys } from '../../../src/kv/records/live_keys.ts';
import { itemsOf } from '../../../src/kv/requests/division.ts';
import { MET_BYTES_MAX } from '../../../src/kv/requests/request.ts';
import { finished } from '../../../src/kv/slices.ts';
import { runs } from '../../long.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { memoryKeys } from '../collection/memory_keys.ts';
import { loneMachine } from '../lone_machine.ts';

const { requestOf } = loneMachine();
let keys: LiveKeys;

/** @param touchedBytes What the command counts as having read already. */
function run(line: string, touchedBytes = 0) {
  const point = requestOf(line);
  keys.touchedBytes = touchedBytes;
  return isPoint(point) ? finished(runPoint(keys, point)) : expect.fail(line);
}

function timesOf(key: string): number[] {
  keys.touchedBytes = 0;
  const series = Series.existing(keys, { bucket: CONTEXT.bucket, key: utf8(key) });
  return [...series.read(0, TIME_MAX)].flatMap(({ times }) => times);
}

function addMany(count: number, sampleAt: (at: number) => string): string {
  return `TS.MADD ${Array.from({ length: count }, (_none, at) => sampleAt(at)).join(' ')}`;
}

/** The samples that the command reads to sum up buckets. */
function samplesReadBy(line: string): number {
  using added = vi.spyOn(Summary.prototype, 'add');
  run(line);
  return added.mock.calls.length;
}

function outcomeOf(machine: ReturnType<typeof loneMachine>, line: string): unknown {
  try {
    return machine.run(line);
  } catch (error) {
    return String(error);
  }
}

function link(source: string, target: string): void {
  run(`TS.CREATE ${target}`);
  run(`TS.CREATERULE ${source} ${target} AGGREGATION sum 1`);
}

beforeEach(() => {
  ({ keys } = memoryKeys());
  run('TS.CREATE raw DUPLICATE_POLICY LAST');
  link('raw', 'sums');
});

it('a target has the buckets of just the saved samples, wherever the limit on reads strikes', () => {
  run(addMany(2000, (at) => `raw ${2 * at} ${at}`));
  const failures = new Set<boolean>();
  for (let room = 0; room < 6000; room += 200) {
    const [ms, late] = [10_000 + room, 1 + room / 100];
    const result = run(`TS.MADD raw ${ms} 1 raw ${ms + 1} 1 raw ${late} 1`, MET_BYTES_MAX - room);
    failures.add(itemsOf(result)[0].type === 'error');
    expect(timesOf('sums')).toEqual(timesOf('raw').slice(0, -1));
  }
  expect(failures.size).toBe(2);
});

it('many closed buckets make few writes of their target', () => {
  run('TS.CREATE other');
  link('other', 'more');
  keys.apart = { consulted: [], answers: [], needed: [] };
  run(addMany(2000, (at) => `raw ${at} 1 other ${at} 1`));
  expect(keys.followUps?.length).toBe(4);
});

it('late samples of one command sum up their bucket once, for all rules with such buckets', () => {
  run('TS.CREATE other');
  run(addMany(20_000, (at) => `raw ${2 * at} 1`));
  run('TS.DELETERULE raw sums');
  for (const name of ['sum', 'max', 'count']) {
    run(`TS.CREATE ${name}`);
    run(`TS.CREATERULE raw ${name} AGGREGATION ${name} 39000`);
  }
  run(addMany(100, (at) => `raw ${2 * at + 1} 2 other ${at} 1`));
  expect(keys.touchedBytes).toBeLessThan(2 * 20_000);
  expect(['sum', 'max', 'count'].map((key) => itemsOf(run(`TS.GET ${key}`))[1])).toMatchObject(
    [19_700, 2, 19_600].map((value) => ({ value })),
  );
});

it.each([
  ['in swapped pairs', (at: number) => at ^ 1],
  ['backwards', (at: number) => 1999 - at],
  ['scattered', (at: number) => (at * 771) % 2000],
  ['into a closed bucket between appends', (at: number) => (at % 2 === 0 ? 100_000 + at : at)],
])('a command with samples %s reads each only once more', (_order, timeAt) => {
  run('TS.DELETERULE raw sums');
  run('TS.CREATERULE raw sums AGGREGATION sum 100000');
  const line = addMany(2000, (at) => `raw ${timeAt(at)} 1`);
  expect(samplesReadBy(line)).toBeLessThanOrEqual(2 * 2000);
  run('TS.ADD raw 200000 0');
  expect(itemsOf(itemsOf(run('TS.RANGE sums - + AGGREGATION sum 1000000'))[0])[1]).toMatchObject({
    value: 2000,
  });
});

it('a late sample or a deletion near the end of a long bucket reads only that end', () => {
  run('TS.DELETERULE raw sums');
  run('TS.CREATERULE raw sums AGGREGATION sum 1000000');
  run(addMany(20_000, (at) => `raw ${at ^ 1} 1`));
  const lines = Array.from({ length: 600 }, (_none, at) => `TS.ADD raw ${(20_000 + at) ^ 1} 1`);
  lines.push('TS.DEL raw 20500 20509', 'TS.INCRBY raw 5 TIMESTAMP 20599');
  expect(Math.max(...lines.map(samplesReadBy))).toBeLessThan(1600);
  expect(itemsOf(run('TS.GET sums LATEST'))[1]).toMatchObject({ value: 20_595 });
});

it('a target gets the very digits of summing up the whole bucket after each sample', async () => {
  setTinySizes(['series-chunk-samples', 'series-tail-samples', 'series-recent-samples']);
  onTestFinished(() => setTinySizes([]));
  const sample = fc.tuple(fc.integer({ min: -3, max: 3 }), fc.constantFrom(1, 1, 1, 12), fc.nat(999));
  const step = fc.tuple(fc.nat(11), fc.array(sample, { minLength: 1, maxLength: 8 }));
  const aggregators = fc.constantFrom(...AGGREGATORS.filter((name) => name !== 'twa'));
  const steps = fc.noShrink(fc.noBias(fc.array(step, { minLength: 60, maxLength: 60 })));
  await fc.assert(
    fc.property(aggregators, steps, (aggregator, drawn) => {
      const [now, each] = [loneMachine(), loneMachine(OLDEST_PEER_REVISION)];
      now.clock.timeMs = 1e6;
      const both = (line: string): void => expect(outcomeOf(now, line), line).toEqual(outcomeOf(each, line));
      for (const key of ['raw DUPLICATE_POLICY LAST', 'sums', 'others']) both(`TS.CREATE ${key}`);
      both('TS.CREATERULE raw sums AGGREGATION sum 70');
      both(`TS.CREATERULE raw others AGGREGATION ${aggregator} 70`);
      let lastMs = 0;
      for (const [kind, samples] of drawn) {
        const [[steps, stepMs, amount]] = samples;
        if (kind === 0) both(`TS.ALTER raw RETENTION ${steps > 0 ? 15 * steps : 0}`);
        else if (kind === 1)
          both(`TS.DEL raw ${Math.max(0, lastMs - stepMs * steps)} ${lastMs + (amount % 3)}`);
        else {
          const added = samples.map(([steps, stepMs, amount]) => {
            const ms = Math.max(0, lastMs + steps * (steps < 0 ? stepMs : 1));
            lastMs = Math.max(lastMs, ms);
            return `raw ${ms} ${amount < 30 ? 'nan' : amount / 7}`;
          });
          now.run(`TS.MADD ${added.join(' ')}`);
          for (const one of added) each.run(`TS.MADD ${one}`);
        }
        for (const key of ['sums', 'others']) both(`TS.RANGE ${key} - + LATEST`);
      }
    }),
    { numRuns: runs(8), seed: 1 },
  );
});

it('samples that would apply too many rules are refused unwritten', () => {
  for (let at = 0; at < 63; at++) link('raw', `target${at}`);
  const results = itemsOf(run(addMany(4097, (at) => `raw ${at} 1`)));
  expect(results[0]).toMatchObject({ message: expect.stringContaining('max rule samples') });
  expect([timesOf('raw'), timesOf('sums')]).toEqual([[], []]);
});
