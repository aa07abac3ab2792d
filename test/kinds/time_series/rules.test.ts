/** Compaction rules at the limits of one command. */
import { beforeEach, expect, it } from 'vitest';
import '../../../src/kinds/index.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { TIME_MAX } from '../../../src/kinds/time_series/series/samples.ts';
import { Series } from '../../../src/kinds/time_series/series/series.ts';
import { isPoint, runPoint } from '../../../src/kv/operations/operation.ts';
import type { LiveKeys } from '../../../src/kv/records/live_keys.ts';
import { itemsOf } from '../../../src/kv/requests/division.ts';
import { MET_BYTES_MAX } from '../../../src/kv/requests/request.ts';
import { finished } from '../../../src/kv/slices.ts';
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

it('samples that would apply too many rules are refused unwritten', () => {
  for (let at = 0; at < 63; at++) link('raw', `target${at}`);
  const results = itemsOf(run(addMany(4097, (at) => `raw ${at} 1`)));
  expect(results[0]).toMatchObject({ message: expect.stringContaining('max rule samples') });
  expect([timesOf('raw'), timesOf('sums')]).toEqual([[], []]);
});
