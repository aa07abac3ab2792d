/** How a time series stores its samples, and what its changes are. */
import * as fc from 'fast-check';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { decodeGorilla, GorillaWriter } from '../../../src/kinds/time_series/gorilla.ts';
import { decodeChunk, encodeChunk, encodePlainChunk } from '../../../src/kinds/time_series/series/chunk.ts';
import { Chunks } from '../../../src/kinds/time_series/series/chunks.ts';
import { Series } from '../../../src/kinds/time_series/series/series.ts';
import { LiveKeys } from '../../../src/kv/records/live_keys.ts';
import { itemsOf } from '../../../src/kv/requests/division.ts';
import { runs } from '../../long.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { loneMachine } from '../lone_machine.ts';

type Machine = ReturnType<typeof loneMachine>;

const KEY = { bucket: CONTEXT.bucket, key: utf8('t') };
const TIME_MAX = Number.MAX_SAFE_INTEGER;

afterEach(() => setTinySizes([]));

function versionIn({ store, machine }: Machine) {
  const keys = new LiveKeys(store, { ...machine.state });
  return { keys, key: KEY, found: keys.find(KEY.bucket, KEY.key) ?? expect.fail('the series is missing') };
}

function seriesIn(machine: Machine): Series {
  return Series.existing(versionIn(machine).keys, KEY);
}

function samplesIn(machine: Machine): number[][] {
  return [...seriesIn(machine).read(0, TIME_MAX)].flatMap(({ times, values }) =>
    times.map((ms, at) => [ms, values[at]]),
  );
}

it('a chunk gives back every time and every bit of a value, in our form and in that of Redis', async () => {
  const decimal = fc
    .tuple(fc.maxSafeInteger(), fc.nat(14), fc.nat(14))
    .map(([n, cut, digits]) => Math.round(n / 10 ** cut) / 10 ** digits);
  const smooth = fc.integer({ min: -300, max: 300 }).map((n) => n / 100);
  const mostlySmooth = fc.oneof({ arbitrary: smooth, weight: 12 }, { arbitrary: fc.double(), weight: 1 });
  const time = fc.oneof(fc.nat(5000), fc.maxSafeNat());
  const samplesOf = (value: fc.Arbitrary<number>) =>
    fc.uniqueArray(fc.tuple(time, value), {
      selector: ([ms]) => ms,
      minLength: 1,
      maxLength: 70,
      size: 'max',
    });
  await fc.assert(
    fc.property(
      fc.oneof(...[decimal, mostlySmooth, fc.double(), fc.maxSafeInteger()].map(samplesOf)),
      (pairs) => {
        const samples = pairs.sort(([a], [b]) => a - b).map(([ms, value]) => ({ ms, value }));
        const columns = { times: samples.map(({ ms }) => ms), values: samples.map(({ value }) => value) };
        for (const encode of [encodeChunk, encodePlainChunk])
          expect(decodeChunk(encode(columns))).toEqual(columns);
        const writer = new GorillaWriter(samples[0], 4096);
        for (const sample of samples.slice(1)) writer.add(sample);
        expect([...decodeGorilla(writer.bytes, writer.count, writer.first)]).toEqual(samples);
      },
    ),
    { numRuns: runs(200) },
  );
});

it.each([
  ['a temperature', (at: number) => Math.round(2000 + 300 * Math.sin(at / 500) + ((at * 7919) % 11)) / 100],
  ['a counter', (at: number) => 1e9 + 100 * at + ((at * 7919) % 61)],
])(
  'stores %s in less than 2 bytes a sample, and an append or a late sample writes little',
  (_name, valueAt) => {
    const machine = loneMachine();
    const sample = (at: number): string => `t ${1.8e12 + 1000 * at + (at % 3)} ${valueAt(at)}`;
    machine.run('TS.CREATE t');
    machine.run(`TS.MADD ${Array.from({ length: 10_000 }, (_none, at) => sample(at)).join(' ')}`);
    expect(machine.run('MEMORY USAGE t')).toSatisfy(({ count }: { count: number }) => count < 2 * 10_000);
    expect(machine.writtenBy(`TS.ADD ${sample(10_000)}`)).toBeLessThan(1500);
    expect(machine.writtenBy(`TS.ADD t ${1.8e12 + 500} 1`)).toBeLessThan(4000);
  },
);

it('stores the samples of an UNCOMPRESSED series in 16 bytes each', () => {
  const machine = loneMachine();
  const samples = Array.from({ length: 2000 }, (_none, at) => [at, at % 7]);
  machine.run('TS.CREATE t ENCODING UNCOMPRESSED');
  machine.run(`TS.MADD ${samples.map(([ms, value]) => `t ${ms} ${value}`).join(' ')}`);
  expect(machine.run('MEMORY USAGE t')).toSatisfy(
    ({ count }: { count: number }) => Math.round(count / 2000) === 16,
  );
  expect(samplesIn(machine)).toEqual(samples);
});

it('draws the line of twa through a run of NaN without reading the run for each bucket', () => {
  const machine = loneMachine();
  machine.run('TS.CREATE t');
  machine.run(
    `TS.MADD t 0 0 ${Array.from({ length: 8000 }, (_none, at) => `t ${at + 1} nan`).join(' ')} t 9000 9000`,
  );
  const decodings = vi.spyOn(Chunks.prototype, 'samplesOf');
  onTestFinished(() => decodings.mockRestore());
  const rows = itemsOf(machine.run('TS.RANGE t 0 8999 AGGREGATION twa 100 EMPTY'));
  expect(itemsOf(rows[50])).toMatchObject([{ count: 5000 }, { value: 5050 }]);
  expect(decodings.mock.calls.length).toBeLessThan(3 * rows.length);
});

it('frees the chunks that retention has passed, a few with each write', () => {
  setTinySizes([
    'series-chunk-samples',
    'series-tail-samples',
    'series-trimmed-chunks',
    'series-altered-chunks',
  ]);
  const machine = loneMachine();
  machine.clock.timeMs = 1000;
  machine.run('TS.CREATE t');
  for (let ms = 0; ms < 120; ms++) machine.run(`TS.ADD t ${ms} 1`);
  expect(seriesIn(machine).chunks.size).toBe(20);
  machine.run('TS.ALTER t RETENTION 1');
  expect([seriesIn(machine).chunks.size, samplesIn(machine).length]).toEqual([15, 2]);
  for (let ms = 120; ms < 130; ms++) machine.run(`TS.ADD t ${ms} 1`);
  expect(seriesIn(machine).chunks.size).toBeLessThanOrEqual(1);
});
