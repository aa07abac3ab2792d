/** The work and memory of a query by labels follow its job, and its answer does not depend on where the series lie. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { Groups } from '../../../src/kinds/time_series/labels/groups.ts';
import type { Query } from '../../../src/kinds/time_series/labels/query.ts';
import { parseRange } from '../../../src/kinds/time_series/series/range.ts';
import { Refused } from '../../../src/kv/records/live_keys.ts';
import { finish } from '../../../src/kv/work.ts';
import { ShardRig } from '../../shards/rig.ts';
import { stepped, times } from '../search/stepped.ts';

const ROOMY = { store: {}, log: {} };

describe('the cost of a query', () => {
  const rig = new ShardRig(1, ROOMY);
  const client = rig.client();
  const run = (command: string) => stepped(rig, command.split(' '));

  it('is the sum of its filters and the labels, in short steps', () => {
    client.ask(`TS.CREATE wide LABELS ${times(10_000, (at) => `l${at} v${at}`).join(' ')}`);
    const filters = times(1000, (at) => [`l${at}=(x,v${at})`, `l${at}!=y`, `m${at}=`]).flat();
    const { answer, billedWork, stepWorkMs } = run(`TS.QUERYINDEX ${filters.join(' ')}`);
    expect(answer).toEqual(['wide']);
    expect([billedWork < 20e6, stepWorkMs < 2]).toEqual([true, true]);
    expect(run(`TS.QUERYINDEX ${filters.join(' ')} l9999!=v9999`).answer).toEqual([]);
  });

  it('does not grow with filters or values that repeat each other', () => {
    client.pipeline(...times(200, (at) => `TS.CREATE same${at} LABELS kind same`));
    for (const filters of [times(500, () => 'kind=same').join(' '), `kind=(${times(500, () => 'same')})`]) {
      const { answer, billedWork } = run(`TS.QUERYINDEX ${filters}`);
      expect([(answer as string[]).length, billedWork < 10e6]).toEqual([200, true]);
    }
  });

  it('does not include the labels that SELECTED_LABELS leaves out', () => {
    client.ask(`TS.CREATE heavy LABELS kind heavy Room hall room attic text ${'x'.repeat(100_000)}`);
    const command = 'TS.MGET SELECTED_LABELS ROOM none room FILTER kind=heavy';
    expect(run(command).refusableBytesMax).toBeLessThan(2000);
    expect(client.ask(command)[0][1].flat()).toEqual(['Room', 'hall', 'none', null, 'Room', 'hall']);
  });

  it('with GROUPBY holds the rows of the answer, and not those of the series', () => {
    client.pipeline(
      ...times(100, (at) => [`TS.ADD sum${at} 0 1 LABELS kind sum`, `TS.ADD sum${at} 1999 2`]).flat(),
    );
    const command = 'TS.MRANGE - + AGGREGATION sum 1 EMPTY FILTER kind=sum GROUPBY kind REDUCE sum';
    expect(run(command).refusableBytesMax).toBeLessThan(150_000);
    const [[, , rows]] = client.ask(command);
    expect([rows.length, rows[0], rows[1999]]).toEqual([2000, [0, '100'], [1999, '200']]);
  });

  it('with GROUPBY grows with the samples of series that follow each other in time', () => {
    const [few, many] = [100, 400].map((count) => {
      const key = (at: number) => `pod${count}:${at}`;
      client.pipeline(
        ...times(count, (at) => [
          `TS.ADD ${key(at)} ${20 * at} 1 LABELS pods ${count}`,
          `TS.ADD ${key(at)} ${20 * at + 19} 1`,
        ]).flat(),
      );
      const command = `TS.MRANGE - + AGGREGATION sum 1 EMPTY FILTER pods=${count} GROUPBY pods REDUCE sum`;
      expect(client.ask(command)[0][2].map(([ms]: number[]) => ms)).toEqual(times(20 * count, (ms) => ms));
      return run(command).billedWork;
    });
    expect(many).toBeLessThan(4.5 * few);
  });
});

it('GROUPBY refuses more empty buckets than it can reduce in about a minute', () => {
  const range = parseRange('- + AGGREGATION sum 1 EMPTY'.split(' ').map(utf8), 1);
  const groups = new Groups({ range, reducer: 'sum' } as Query, { hold: () => {} });
  const rows = { times: new Array<number>(100_000_001), values: [] };
  expect(() => finish(groups.add(utf8('key'), utf8('value'), [rows]))).toThrow(Refused);
});

it('groups and rows have the same digits on shards, in pages, compressed, and during an upgrade', () => {
  onTestFinished(() => setTinySizes([]));
  const random = new SimRandom('groups');
  const writes = times(24, (at) => {
    const value = () => (random.chance(50) ? 'nan' : `${random.below(1e6) / 7}e${random.below(9)}`);
    const startMs = random.below(200);
    return [
      `TS.CREATE s${at} LABELS kind any${at % 8 === 0 ? '' : ` zone z${at % 3}`}`,
      `TS.CREATE t${at} LABELS kind any zone z0`,
      `TS.CREATERULE s${at} t${at} AGGREGATION sum 40`,
      `TS.MADD ${times(20, (step) => `s${at} ${startMs + 3 * step} ${value()}`).join(' ')}`,
    ];
  }).flat();
  const reducers = ['sum', 'avg', 'min', 'max', 'range', 'count', 'countnan', 'countall', 'std.s', 'var.p'];
  const queries = [
    ...reducers.map((reducer) => `TS.MRANGE - + FILTER kind=any GROUPBY zone REDUCE ${reducer}`),
    'TS.MRANGE - + LATEST COUNT 30 WITHLABELS FILTER kind=any GROUPBY zone REDUCE sum',
    'TS.MREVRANGE - + LATEST COUNT 30 SELECTED_LABELS __source__ FILTER kind=any GROUPBY zone REDUCE sum',
    'TS.MREVRANGE - + AGGREGATION min,count 2 EMPTY WITHLABELS FILTER zone=z1',
  ];
  const answersOf = (rig: ShardRig) => {
    const client = rig.client();
    return [...client.pipeline(...queries), client.pipeline('MULTI', queries[10], 'EXEC')[2]];
  };
  const [rig, upgrading] = [{}, { peerRevision: OLDEST_PEER_REVISION }].map((options) => {
    const filled = new ShardRig(1, { ...ROOMY, ...options });
    filled.client().pipeline(...writes);
    return filled;
  });
  const expected = answersOf(rig);
  expect(expected[0].map(([name]: string[]) => name)).toEqual(['zone=z0', 'zone=z1', 'zone=z2']);
  upgrading.operate('SHARD SPLIT INTO 2');
  expect(answersOf(upgrading)).toEqual(expected);
  setTinySizes(['series-plain-bytes', 'series-block-values', 'series-pages-bytes', 'group-block-rows']);
  expect(answersOf(rig)).toEqual(expected);
  rig.operate('SHARD SPLIT INTO 4');
  expect(answersOf(rig)).toEqual(expected);
  rig.expectNoFailure();
});
