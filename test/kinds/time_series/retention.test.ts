/** Retention beside samples whose time lies in the future. */
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { SERIES_CHANGES } from '../../../src/kinds/time_series/changes.ts';
import { encodeChunk } from '../../../src/kinds/time_series/series/chunk.ts';
import { countOf, itemsOf } from '../../../src/kv/requests/division.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';
import { loneMachine } from '../lone_machine.ts';

const DAY_MS = 86_400_000;
const NOW_MS = 1.8e12;
const STRAY = 1000 * NOW_MS;
const RETENTION = `RETENTION ${30 * DAY_MS}`;

let machine: ReturnType<typeof loneMachine>;

function run(...lines: string[]): void {
  for (const line of lines) expect(JSON.stringify(machine.run(line)), line).not.toContain('"error"');
}

function timesOf(key: string): number[] {
  return itemsOf(machine.run(`TS.RANGE ${key} - +`)).map((row) => countOf(itemsOf(row)[0]));
}

function minutesUpTo(lastMs: number): number[] {
  return Array.from({ length: 100 }, (_none, at) => lastMs - 60_000 * (99 - at));
}

function addMany(key: string, times: readonly number[]): string {
  return `TS.MADD ${times.map((ms) => `${key} ${ms} 1`).join(' ')}`;
}

beforeEach(() => {
  machine = loneMachine();
  machine.clock.timeMs = NOW_MS;
  run(`TS.CREATE t ${RETENTION}`);
});

it.each([
  [[`TS.ADD t ${STRAY} 1`], NOW_MS - 1000],
  [[`TS.MADD t ${STRAY} 1`], NOW_MS - 365 * DAY_MS],
  [[`TS.INCRBY t 1 TIMESTAMP ${STRAY}`], 6_000_000],
  [['TS.ALTER t RETENTION 0', `TS.ADD t ${STRAY} 1`, `TS.ALTER t ${RETENTION}`], NOW_MS - 365 * DAY_MS],
])('%j ends no sample of a history up to %d, which goes on beside it and after it', (lines, lastMs) => {
  const times = minutesUpTo(lastMs);
  run(addMany('t', times), ...lines, `TS.ADD t ${lastMs + 1} 1`);
  expect(timesOf('t')).toEqual([...times, lastMs + 1, STRAY]);
  run(`TS.DEL t ${STRAY} ${STRAY}`, `TS.ADD t ${lastMs + 2} 1`);
  expect(timesOf('t')).toEqual([...times, lastMs + 1, lastMs + 2]);
});

it('goes on ending samples beside one in the future, and they stay ended', () => {
  const [old, kept] = [NOW_MS - 31 * DAY_MS, NOW_MS - 30 * DAY_MS];
  run(addMany('t', [old, kept, STRAY, NOW_MS]));
  expect(() => run(`TS.ADD t ${kept - 1} 1`)).toThrow('older than retention');
  run('TS.ALTER t RETENTION 0');
  expect(timesOf('t')).toEqual([kept, NOW_MS, STRAY]);
});

it('counts a sample from the first addition after its time has come', () => {
  const days = [1, 20, 40, 80].map((day) => NOW_MS + day * DAY_MS);
  run(addMany('t', days));
  machine.clock.timeMs = NOW_MS + 45 * DAY_MS;
  run('TS.DEL t 0 0');
  expect(timesOf('t')).toEqual(days);
  run(`TS.ADD t ${STRAY} 1`);
  expect(timesOf('t')).toEqual([...days.slice(1), STRAY]);
});

it("keeps a rule's target and its open bucket", () => {
  const sums = () => machine.run('TS.RANGE sums - + LATEST');
  run(
    `TS.CREATE sums ${RETENTION}`,
    'TS.CREATERULE t sums AGGREGATION sum 600000',
    addMany('t', minutesUpTo(NOW_MS - 1)),
  );
  const before = sums();
  run(addMany('t', [STRAY, 2 * STRAY]));
  expect(timesOf('sums')).toHaveLength(11);
  run(`TS.DEL t ${STRAY} +`);
  expect(sums()).toEqual(before);
});

it('gives back what an entry of the last release has hidden and not freed', () => {
  const times = minutesUpTo(NOW_MS).slice(-20);
  machine.run(addMany('t', [...times, STRAY]), OLDEST_PEER_REVISION);
  expect(timesOf('t')).toEqual([STRAY]);
  run(`TS.DEL t ${STRAY} +`);
  expect(timesOf('t')).toEqual(times);
});

it('tells the change stream where it ends while the last sample does not', () => {
  const key = { bucket: CONTEXT.bucket, key: utf8('t') };
  const version = () => {
    const { keys, view } = machine.machine.reading();
    onTestFinished(() => view.release());
    return { keys, key, found: keys.find(key.bucket, key.key) ?? expect.fail('the series is missing') };
  };
  const changesBy = (line: string) => {
    const before = version();
    run(line);
    const changes = SERIES_CHANGES.compare({ before, after: version(), touched: null });
    return [...changes].flatMap((change) =>
      typeof change === 'number' ? [] : [[change.part, change.after]],
    );
  };
  expect(changesBy(`TS.ADD t ${NOW_MS} 1`)).toEqual([['sample', { time: NOW_MS, value: 1 }]]);
  expect(changesBy(`TS.ADD t ${STRAY} 1`)).toEqual([
    ['horizon', { from: NOW_MS - 30 * DAY_MS }],
    ['sample', { time: STRAY, value: 1 }],
  ]);
  expect(changesBy(`TS.DEL t ${STRAY} +`)).toEqual([
    ['sample', null],
    ['horizon', null],
  ]);
});

it('keeps the samples through TS.LOAD, RESTORE and a target in another shard', () => {
  const rig = new ShardRig(1);
  const client = rig.client();
  rig.operate('SHARD SPLIT INTO 2');
  const [here, there] = [keyIn(0, 2), keyIn(1, 2)];
  const copy = "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))";
  client.pipeline(
    ...[here, there].map((key) => `TS.CREATE ${key} RETENTION 100`),
    `TS.CREATERULE ${here} ${there} AGGREGATION sum 1`,
    addMany(here, [1, 2, STRAY, STRAY + 1]),
  );
  client.ask(['TS.LOAD', here, Buffer.from(encodeChunk({ times: [2 * STRAY], values: [1] }))]);
  client.ask(['EVAL', copy, '2', here, 'copy']);
  setTinySizes(['parsed-payload-bytes']);
  onTestFinished(() => setTinySizes([]));
  client.ask(['EVAL', copy, '2', here, 'packed']);
  expect([here, there, 'copy', 'packed'].map((key) => client.ask(`TS.RANGE ${key} - +`).length)).toEqual([
    5, 3, 5, 5,
  ]);
});
