/** T-digests, count-min sketches and top-k lists. The expected answers and the payloads are those of Redis 8.8. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { sortNodes } from '../../src/kinds/t_digest/sort_nodes.ts';
import { finish } from '../../src/kv/work.ts';
import { ByteClient } from '../backup/changes_rig.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { loneMachine } from './lone_machine.ts';

const TINY = [
  'tree-node-bytes',
  'tree-inline-value-bytes',
  'array-chunk-bytes',
  'array-gap-chunks',
  'array-found-chunks',
  'digest-centroid-page-nodes',
  'digest-buffer-page-nodes',
  'sketch-merge-block-chunks',
];
const DUMPS = {
  digest:
    'B4FMMhL5Ng8QAAQAAAAAAABZQAQAAAAAAAD4PwQAAAAAAAAIQAJCYgICAgACAQQAAAAAAAAAQAQAAAAAAAAAAAQAAAAAAAD4PwQAAAAAAAAIQAQAAAAAAADwPwQAAAAAAADwPwAOAAvrtWbPEwdA',
  oneObservation:
    'B4FMMhL5Ng8QAAQAAAAAAABZQAQAAAAAAAAUQAQAAAAAAAAUQAJCYgIAAgECAAQAAAAAAAAAAAQAAAAAAADwPwAOAOndUWxWgU0E',
  sketch: 'B4EIxKT5Ng8QAAIDAgICBwUYAAAAAAUAAAACAAAAAAAAAAAAAAAHAAAAAA4A2lQVYbI7sl8=',
  list: 'B4FOikr5Ng8QAAICAgICAQTNzMzMzMzsPwUQF/U88gUAAAAAAAAAAAAAAAUwAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAF/U88gEAAAB4qoIBqX8AAAUAAAAAAAAABQEABQJhAAAOAMa6VX8TI70r',
};

const each = (count: number, word: (at: number) => string | number): string =>
  Array.from({ length: count }, (_none, at) => word(at)).join(' ');
const itemAt = (at: number): string => `item${(at * at * 31) % (7 + (at % 23))}`;
const textOf = (word: string | Uint8Array): string =>
  typeof word === 'string' ? word : Buffer.from(word).toString('latin1');
const refusal = (text: string) => ({ text: expect.stringContaining(text) });

afterEach(() => setTinySizes([]));

describe('in two shards', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const client = new ByteClient(rig);
  const all = (...lines: string[]) => client.ask(lines.map((line) => line.split(' ')));
  const ask = (line: string) => all(line)[0];
  const [here, there] = [keyIn(0, 2), keyIn(1, 2)];
  beforeEach(() => void ask('FLUSHALL'));

  describe.each([
    ['usual', []],
    ['tiny', TINY],
  ])('with %s sizes', (_name, sizes) => {
    beforeEach(() => setTinySizes(sizes));

    it('a digest of many equal values answers as in Redis, and reads leave it as it is', () => {
      ask('TDIGEST.CREATE d COMPRESSION 10');
      for (let from = 0; from < 1000; from += 5)
        ask(`TDIGEST.ADD d ${each(5, (at) => ((from + at) ** 2 * 7919) % 101)}`);
      expect(
        all(
          'TDIGEST.QUANTILE d 0 0.01 0.5 0.9 1',
          'TDIGEST.CDF d -1 10 50.5',
          'TDIGEST.RANK d -1 50 999',
          'TDIGEST.REVRANK d -1 50 999',
          'TDIGEST.BYRANK d 0 300 1000',
          'TDIGEST.BYREVRANK d 0 300 1000',
          'TDIGEST.TRIMMED_MEAN d 0.1 0.8',
        ),
      ).toEqual([
        ['0', '1.6653276955602534', '49.30993904798455', '87.9922305764411', '99'],
        ['0', '0.06590749148694663', '0.514715964797914'],
        [-1, 509, 1000],
        [1000, 491, -1],
        ['0', '33.13619891802529', 'inf'],
        ['99', '66.2499213861395', '-inf'],
        '45.72096240601503',
      ]);
      const info = ask('TDIGEST.INFO d') as unknown[];
      expect(info.filter((_item, at) => at % 2 === 1)).toEqual([10, 70, 12, 7, 993, 7, 1000, 17, 1200]);
    });

    it('a count-min sketch overestimates as in Redis', () => {
      all('CMS.INITBYDIM c 7 3', `CMS.INCRBY c ${each(200, (at) => `${itemAt(at)} ${at}`)}`);
      expect(ask('CMS.QUERY c item0 item1 item4 x')).toEqual([3926, 3193, 2081, 1210]);
    });

    it('a top-k list expels the items that Redis does', () => {
      ask('TOPK.RESERVE t 6 8 2 1');
      const expelled = (ask(`TOPK.ADD t ${each(200, itemAt)}`) as unknown[]).filter((item) => item !== null);
      expect(expelled.join(' ').replaceAll('item', '')).toBe(
        '9 4 15 6 18 5 0 5 11 16 12 0 6 11 6 15 19 3 15 12 4 3',
      );
      expect((ask('TOPK.LIST t WITHCOUNT') as unknown[]).join(' ')).toBe(
        'item1 20 item7 12 item5 11 item0 10 item12 7 item19 6',
      );
      expect(all('TOPK.COUNT t item0 item1 item4', 'TOPK.QUERY t item0 item4')).toEqual([
        [9, 20, 2],
        [1, 0],
      ]);
    });

    it('sketches of both shards merge with weights, or not at all', () => {
      all(`CMS.INITBYDIM ${here} 100000000 5`, `CMS.INITBYDIM ${there} 100000000 5`, `EXPIRE ${here} 1000`);
      all(`CMS.INCRBY ${here} a 5 b 1`, `CMS.INCRBY ${there} a 2 c 7`);
      const merged = (weights: string) =>
        all(`CMS.MERGE ${here} 2 ${here} ${there} WEIGHTS ${weights}`, `CMS.QUERY ${here} a b c`);
      expect(merged('2 3')).toEqual(['OK', [16, 2, 21]]);
      expect(merged('1 -4')).toMatchObject([refusal('MERGE overflow'), [16, 2, 21]]);
      expect(merged('1 -3')).toEqual(['OK', [10, 2, 0]]);
      expect(merged('1 1000000000')).toMatchObject([refusal('MERGE overflow'), [10, 2, 0]]);
      expect(merged('1 100000000')).toEqual(['OK', [200_000_010, 2, 700_000_000]]);
      expect(all(`CMS.MERGE ${here} 1 ${there}`, `CMS.QUERY ${here} a b c`)).toEqual(['OK', [2, 0, 7]]);
      expect(ask(`TTL ${here}`)).toBeGreaterThan(0);
    });
  });

  it('digests of both shards merge, also one of a single observation', () => {
    all(
      `TDIGEST.CREATE ${here}`,
      `TDIGEST.CREATE ${there}`,
      `TDIGEST.ADD ${here} 1 2`,
      `TDIGEST.ADD ${there} 9`,
      `EXPIRE ${here} 1000`,
    );
    expect(ask(`TDIGEST.QUANTILE ${there} 0.5`)).toEqual(['9']);
    expect(all(`TDIGEST.MERGE ${here} 1 ${there}`, `TDIGEST.BYRANK ${here} 0 1 2 3`)).toEqual([
      'OK',
      ['1', '2', '9', 'inf'],
    ]);
    expect(ask(`TTL ${here}`)).toBe(-1);
  });

  it('a digest answers from its latest observations, and stays finite between the largest numbers', () => {
    all('TDIGEST.CREATE d COMPRESSION 1', 'TDIGEST.ADD d 1', 'TDIGEST.QUANTILE d 1', 'TDIGEST.ADD d 2');
    expect(ask('TDIGEST.QUANTILE d 1')).toEqual(['2']);
    ask(`TDIGEST.ADD d ${each(100, (at) => (at % 2 === 0 ? '1.7e308' : '-1.7e308'))}`);
    const answers = all('TDIGEST.QUANTILE d 0.2 0.5 0.8', 'TDIGEST.CDF d -1e308 0 1e308').flat();
    expect(answers.filter((answer) => !Number.isFinite(Number(answer)))).toEqual([]);
  });

  it('a counter stops at its highest value', () => {
    all('CMS.INITBYPROB c 0.01 0.01', 'CMS.INCRBY c a 4294967290');
    expect(all('CMS.INCRBY c a 9 b 1', 'CMS.QUERY c a', 'CMS.INFO c')).toMatchObject([
      [{ text: 'CMS: INCRBY overflow' }, 1],
      [4_294_967_295],
      ['width', 200, 'depth', 7, 'count', 4_294_967_300],
    ]);
    expect(ask('CMS.MERGE c 2 c c')).toMatchObject(refusal('MERGE overflow'));
  });

  it('the additions of one transaction draw different numbers for the decay', () => {
    all('TOPK.RESERVE t 1 1 1 0.5', 'TOPK.INCRBY t old 4');
    all('MULTI', ...new Array<string>(400).fill('TOPK.ADD t new'), 'EXEC');
    // The bucket is taken after 30 additions on average.
    const [item, count] = ask('TOPK.LIST t WITHCOUNT') as [string, number];
    expect([item, count > 200, count < 397]).toEqual(['new', true, true]);
  });

  it.each([
    ['digest', 'TDIGEST.BYRANK k 0 1', ['1.5', '3']],
    ['oneObservation', 'TDIGEST.BYRANK k 0 1', ['5', 'inf']],
    ['sketch', 'CMS.QUERY k a b', [5, 2]],
    ['list', 'TOPK.LIST k WITHCOUNT', ['a', 5]],
  ] as const)("restores Redis' %s, and its own dump of that", (name, read, answer) => {
    const payload = Buffer.from(DUMPS[name], 'base64');
    const restored = (dump: string) => [client.ask([['RESTORE', 'k', '0', dump, 'REPLACE']])[0], ask(read)];
    expect(restored(textOf(payload))).toEqual(['OK', answer]);
    const dump = ask('DUMP k') as string;
    expect(restored(dump)).toEqual(['OK', answer]);
    // Redis' list holds a pointer. The version and the checksum follow each value.
    if (name === 'list')
      payload.fill(0, payload.indexOf('78aa8201', 0, 'hex'), payload.indexOf('a97f', 0, 'hex') + 2);
    if (name !== 'oneObservation') expect(dump.slice(0, -10)).toBe(textOf(payload.subarray(0, -10)));
  });

  it.each([
    ['TDIGEST.CREATE k COMPRESSION 50001', 'the limit is 50000'],
    ['CMS.INITBYDIM k 1 1025', 'the limit is 1024'],
    ['CMS.INITBYPROB k 1e-300 0.01', 'the limit is 2147483648'],
    ['TOPK.RESERVE k 100001', 'the limit is 100000'],
    ['TOPK.RESERVE k 1 2147483648 2 0.9', 'the limit is 2147483648'],
    ['TDIGEST.SETSTATE k 100 0 1 1 0123456789abcdef ', 'no state of a digest'],
    ['TOPK.SETHEAD k 0123456789abcdef01234567', 'no head'],
  ])('refuses %s', (line, why) => {
    expect(all(line, 'EXISTS k')).toMatchObject([refusal(why), 0]);
  });
});

it('a new key sends the event `new`, as in Redis', () => {
  const rig = new ShardRig(1);
  const [client, listener] = [rig.client(), rig.connect(1)];
  client.ask('CONFIG SET notify-keyspace-events En');
  listener.ask('SUBSCRIBE __keyevent@0__:new\r\n');
  client.pipeline('CMS.INITBYDIM k1 1 1', 'TOPK.RESERVE k2 1', 'TDIGEST.CREATE k3', 'TDIGEST.MERGE k4 1 k3');
  expect(listener.ask('PING\r\n').match(/k\d/g)).toEqual(['k1', 'k2', 'k3', 'k4']);
});

it.each([
  [
    'TDIGEST.CREATE k COMPRESSION 1000',
    `TDIGEST.ADD k ${each(20_000, (at) => (at * 7919) % 10_007)}`,
    'TDIGEST.ADD k 5',
  ],
  ['CMS.INITBYDIM k 20000 2', `CMS.INCRBY k ${each(5000, (at) => `${at} 1`)}`, 'CMS.INCRBY k 5 1'],
  ['TOPK.RESERVE k 2000 8000 2 0.9', `TOPK.ADD k ${each(3000, (at) => at)}`, 'TOPK.INCRBY k 5 1'],
])('writes little for one addition after %s', (create, fill, add) => {
  const { run, writtenBy } = loneMachine();
  run(create);
  const whole = writtenBy(fill);
  expect(writtenBy(add)).toBeLessThan(Math.min(whole / 5, 16 * 1024));
});

it.each([
  ['CMS.INITBYDIM k 1 1024', `CMS.INCRBY k ${'x'.repeat(300_000)} 1`, 'CMS.INFO k'],
  ['TOPK.RESERVE k 1 1 1024 0.9', `TOPK.ADD k ${'x'.repeat(300_000)}`, 'TOPK.LIST k'],
])('refuses a write that would hold up the log after %s', (create, write, read) => {
  const { run } = loneMachine();
  run(create);
  const before = run(read);
  expect(() => run(write)).toThrow('max met bytes');
  expect(run(read)).toEqual(before);
});

it('draws nothing for a bucket of a top-k list that cannot decay any more', () => {
  const { run } = loneMachine();
  run('TOPK.RESERVE k 1 1 1024 0.9');
  run('TOPK.INCRBY k heavy 100000');
  const before = run('TOPK.LIST k WITHCOUNT');
  run(`TOPK.INCRBY k ${each(3, (at) => `${at} 100000`)}`);
  expect(run('TOPK.LIST k WITHCOUNT')).toEqual(before);
});

it.each([
  ['equal', () => 1],
  ['rising and then falling', (at: number) => Math.min(at, 20_000 - at)],
  ['equal but for one', (at: number) => (at === 3 ? 2 : 1)],
])('sorts %s means in far less than quadratic time', (_name, meanAt) => {
  const means = Float64Array.from({ length: 20_000 }, (_none, at) => meanAt(at));
  const pairs = Float64Array.from({ length: 40_000 }, (_none, at) => means[at >> 1] + (at % 2));
  let cost = 0;
  finish(sortNodes(pairs, means.length), (steps) => {
    cost += steps;
  });
  means.sort();
  expect(pairs.every((number, at) => number === means[at >> 1] + (at % 2))).toBe(true);
  expect(cost).toBeLessThan(40_000);
});
