/** The commands on one time series, in a simulated cluster with two shards. */
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { encodeChunk } from '../../../src/kinds/time_series/series/chunk.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';
import { DUMPED_SAMPLES, DUMPS_OF_REDIS } from './dumps.ts';

const rig = new ShardRig(3);
const client = rig.client();
rig.operate('SHARD SPLIT INTO 2');
const [here, there] = [keyIn(0, 2), keyIn(1, 2)];

function samplesOf(key: string): number[][] {
  return (client.ask(`TS.RANGE ${key} - +`) as unknown[][]).map((row) => row.map(Number));
}

beforeEach(() => {
  client.pipeline(
    'FLUSHALL',
    'TS.CREATE t',
    'TS.MADD t 10 0.5 t 12 4 t 25 9.25 t 30 nan t 33 -2 t 55 6 t 61 1e20',
  );
});

it('answers as Redis 8.8 has', () => {
  const cases: [string, unknown][] = [
    ['TS.RANGE t 11 31 FILTER_BY_VALUE 2 9', [[12, '4']]],
    ['TS.REVRANGE t - + FILTER_BY_TS 12 13 55 COUNT 1', [[55, '6']]],
    [
      'TS.RANGE t - + AGGREGATION min,max,sum,avg,count,range 30',
      [
        [0, '5E-1', '9.25', '13.75', '4.583333333333333', '3', '8.75'],
        [30, '-2', '6', '4', '2', '2', '8'],
        [60, '1E20', '1E20', '1E20', '1E20', '1', '0'],
      ],
    ],
    [
      'TS.RANGE t - 59 AGGREGATION std.p,std.s,var.p,var.s 30',
      [
        [0, '3.595908168398569', '4.40407008724127', '12.930555555555552', '19.39583333333333'],
        [30, '4', '5.656854249492381', '16', '32'],
      ],
    ],
    [
      'TS.RANGE t - + AGGREGATION countnan,countall 30 BUCKETTIMESTAMP ~',
      [
        [15, '0', '3'],
        [45, '1', '3'],
        [75, '0', '1'],
      ],
    ],
    [
      'TS.RANGE t 5 + ALIGN start AGGREGATION last,sum,avg 10 EMPTY',
      [
        [5, '4', '4.5', '2.25'],
        [15, '4', '0', 'NaN'],
        [25, '-2', '7.25', '3.625'],
        [35, '-2', '0', 'NaN'],
        [45, '-2', '0', 'NaN'],
        [55, '1E20', '1E20', '5E19'],
      ],
    ],
    [
      'TS.RANGE t 11 50 AGGREGATION twa 10 EMPTY',
      [
        [10, '5.338675213675213'],
        [20, '8.240384615384615'],
        [30, '-4.7627840909090907E-1'],
        [40, '2.3636363636363633'],
        [50, '4.181818181818182'],
      ],
    ],
    [
      'TS.REVRANGE t 11 70 AGGREGATION twa 20',
      [
        [60, '9.166666666666666E19'],
        [40, '1.0416666666666666E19'],
        [20, '3.2555506993006995'],
        [0, '5.338675213675213'],
      ],
    ],
    [
      'TS.RANGE t - + ALIGN 7 AGGREGATION count 25 COUNT 2',
      [
        [7, '3'],
        [32, '2'],
      ],
    ],
    [
      'TS.ADD t 12 1',
      '-ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM',
    ],
    [
      'TS.ADD t 30 1 ON_DUPLICATE max',
      '-ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM',
    ],
    ['TS.ADD t -1 1', '-ERR TSDB: invalid timestamp, must be a nonnegative integer'],
    ['TS.ADD t 1 .5', '-ERR TSDB: invalid value'],
    ['TS.MADD t 1 x none 1 1', ['-ERR TSDB: invalid value', '-ERR TSDB: the key is not a TSDB key']],
    ['TS.CREATE t', '-ERR TSDB: key already exists'],
    [
      'TS.CREATE u CHUNK_SIZE 49',
      '-ERR TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]',
    ],
    ['TS.CREATE u LABELS a (b)', "-ERR TSDB: Couldn't parse LABELS"],
    ['TS.GET none', '-ERR TSDB: the key does not exist'],
    [
      'TS.RANGE t - + ALIGN - AGGREGATION avg 5',
      '-ERR TSDB: start alignment can only be used with explicit start timestamp',
    ],
    ['TS.RANGE t - + AGGREGATION avg, 5', '-ERR TSDB: Empty aggregation type in list'],
  ];
  expect(cases.map(([command]) => [command, client.ask(command)])).toEqual(cases);
});

it('takes `last` by time, and fills the ends of a range, also for several series', () => {
  client.pipeline(
    `TS.CREATE ${here} LABELS room hall`,
    `TS.MADD ${here} 100 1 ${here} 500 0 ${here} 181000 70 ${here} 200000 64`,
  );
  const cases: [verb: string, options: string, rows: unknown][] = [
    ['REVRANGE', '- + COUNT 1 AGGREGATION last 60000', [[180_000, '64']]],
    [
      'RANGE',
      '200 399 AGGREGATION last 100 EMPTY',
      [
        [200, '1'],
        [300, '1'],
      ],
    ],
  ];
  for (const [verb, options, rows] of cases) {
    expect(client.ask(`TS.${verb} ${here} ${options}`)).toEqual(rows);
    expect(client.ask(`TS.M${verb} ${options} FILTER room=hall`)).toEqual([[here, [], rows]]);
    expect(client.ask(`TS.M${verb} ${options} FILTER room=hall GROUPBY room REDUCE max`)).toEqual([
      ['room=hall', [], rows],
    ]);
  }
});

it('sends a value as a simple string in RESP2, and as a double in RESP3', () => {
  const raw = rig.connect(1);
  expect(raw.ask('TS.RANGE t 10 10\r\n')).toBe('*1\r\n*2\r\n:10\r\n+5E-1\r\n');
  raw.ask('HELLO 3\r\n');
  expect(raw.ask('TS.RANGE t 10 10\r\n')).toBe('*1\r\n*2\r\n:10\r\n,0.5\r\n');
});

it('ignores a sample that is close to the last one, and refuses one that retention has passed', () => {
  const replies = client.pipeline(
    'TS.ADD u 100 1 DUPLICATE_POLICY last IGNORE 5 0.5 RETENTION 50',
    'TS.ADD u 105 1.5',
    'TS.INCRBY u 2 TIMESTAMP 105',
    'TS.DECRBY u 1 TIMESTAMP 105',
    'TS.ADD u 54 1',
  );
  expect(replies).toEqual([100, 100, 105, 105, '-ERR TSDB: Timestamp is older than retention']);
  expect(samplesOf('u')).toEqual([
    [100, 1],
    [105, 2],
  ]);
});

it('adds samples in several shards at once, and takes the time of `*` from the cluster', () => {
  client.pipeline(`TS.CREATE ${here}`, `TS.CREATE ${there}`);
  const replies = client.ask(`TS.MADD ${there} 1 1 ${here} * 2 ${there} 1 3 ${there} 2 4`);
  expect(replies).toEqual([1, expect.any(Number), expect.stringContaining('BLOCK'), 2]);
  expect(Math.abs(replies[1] - 1000 * Number(client.ask('TIME')[0]))).toBeLessThan(3000);
  expect([samplesOf(here), samplesOf(there).length]).toEqual([[[replies[1], 2]], 2]);
});

it('answers a long range in pieces, also one of empty buckets', () => {
  setTinySizes(['answer-piece-bytes']);
  onTestFinished(() => setTinySizes([]));
  client.ask(['TS.LOAD', 't', Buffer.from(encodeChunk({ times: [61, 700], values: [0, 3] }))]);
  const rows = client.ask('TS.RANGE t - + AGGREGATION count 1 EMPTY');
  expect([rows.length, rows[0], rows[600], rows.at(-1)]).toEqual([691, [10, '1'], [610, '0'], [700, '1']]);
});

it('refuses countless empty buckets at once, unless COUNT limits them', () => {
  client.ask('TS.ADD t 1800000000000 1');
  expect(client.ask('TS.RANGE t - + AGGREGATION avg 1 EMPTY')).toContain('(max empty buckets)');
  expect(client.ask('TS.REVRANGE t - + COUNT 3 AGGREGATION twa 1 EMPTY')).toHaveLength(3);
});

it.each([
  [['TS.ADD', 't', '9007199254740992', '1'], /limit is 9007199254740991/],
  [['TS.LOAD', 't', Buffer.from(encodeChunk({ times: [90, 80], values: [1, 2] }))], /invalid chunk/],
  [
    ['TS.LOAD', 't', Buffer.from(encodeChunk({ times: [80, 90], values: [1, 2] })).subarray(0, -1)],
    /invalid chunk/,
  ],
  [['TS.SETLINKS', 't', 'RULES', 'u', 'avg', '0', '0', '*'], /invalid rules/],
])('refuses bad input (%#), and changes nothing', (command, error) => {
  expect(client.ask(command)).toMatch(error);
  expect(samplesOf('t')).toHaveLength(7);
});

it.each(Object.entries(DUMPS_OF_REDIS))(
  'restores the %s chunks of Redis, and its own dump of them',
  (encoding, dump) => {
    expect(client.ask(['RESTORE', here, '0', dump])).toBe('OK');
    const copy = "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))";
    expect(client.ask(['EVAL', copy, '2', here, there])).toBe('OK');
    expect([samplesOf(here), samplesOf(there)]).toEqual([DUMPED_SAMPLES, DUMPED_SAMPLES]);
    expect(client.ask(`TS.INFO ${there}`).slice(12)).toEqual([
      ...['chunkSize', 48, 'chunkType', encoding, 'duplicatePolicy', 'max', 'labels', [['room', '1']]],
      ...['sourceKey', null, 'rules', [], 'ignoreMaxTimeDiff', 1, 'ignoreMaxValDiff', '0.5'],
    ]);
  },
);
