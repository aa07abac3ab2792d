import { expect, it } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Ask } from '../../src/display/replies.ts';
import { readSketchPage } from '../../src/display/sketch_page.ts';
import type { ClusterMonitor } from '../../src/tools/console/top/cluster_monitor.ts';
import { FeedScreen } from '../../src/tools/console/top/feed_screen.ts';
import { KeyTree } from '../../src/tools/console/top/key_tree.ts';
import type { Ui } from '../../src/tools/console/top/screen.ts';
import { readValue } from '../../src/tools/console/top/value_pane.ts';
import { ServerRig } from '../server/rig.ts';

function askNewNode(): Ask {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  return async (...parts) => {
    const words = parts.map((part) => (typeof part === 'string' ? part : fromUtf8(part)));
    const reader = new ReplyReader();
    const bulks = words.map((word) => `$${word.length}\r\n${word}\r\n`);
    reader.push(utf8(client.askUntilAnswered(`*${words.length}\r\n${bulks.join('')}`)));
    const reply = reader.next() ?? expect.fail('no reply');
    if (reply.type === 'error') throw new Error(reply.text);
    return reply;
  };
}

it('the console describes a filter or a sketch', async () => {
  const ask = askNewNode();
  const cases = [
    ['BF.INSERT b CAPACITY 4 ITEMS a b c', 'Bloom filter of 3 items, 75% full', 'Capacity: 4'],
    ['CF.INSERT c CAPACITY 16 ITEMS a b c d', 'cuckoo filter of 4 items, 25% full', 'Bucket size: 2'],
    ['CMS.INITBYDIM m 10 3', 'count-min sketch of 0 occurrences', 'width: 10'],
    ['TOPK.RESERVE k 5', 'top-k list of 5 places', 'depth: 7'],
    ['TDIGEST.CREATE d', 't-digest of 0 values', 'Compression: 100'],
    ['TS.CREATE e', 'time series of 0 samples', 'labels: none'],
    ['TS.ADD s 1 5 LABELS room a\nb floor 2', 'time series of 1 sample', 'labels: room "a\\nb", floor 2'],
  ];
  for (const [line, summary, field] of cases) {
    const [verb, key, ...args] = line.split(' ');
    await ask(verb, key, ...args);
    const { kind, head } = (await readValue(ask, utf8(key), 'preview')) ?? expect.fail('no value');
    expect([kind?.summary, fromUtf8(head).split('\n')]).toEqual([summary, expect.arrayContaining([field])]);
  }
});

it('the consoles plot a long series by buckets', async () => {
  const ask = askNewNode();
  await ask('TS.CREATE', 's');
  await ask('TS.MADD', ...Array.from({ length: 1000 }, (_none, at) => ['s', `${1000 * at}`, `${at}`]).flat());
  const { plot, next } = (await readSketchPage({ ask, key: utf8('s'), from: '' }, 'TSDB-TYPE')) ?? {};
  expect([plot?.bucketMs, plot?.points.length, plot?.points.at(-1), next]).toEqual([
    5000,
    200,
    [995_000, 997, 995, 999],
    null,
  ]);
  const { head } = (await readValue(ask, utf8('s'), 'preview')) ?? expect.fail('no value');
  expect(fromUtf8(head)).toMatch(/^▁+▂+▃+▄+▅+▆+▇+█+\nbetween 0 and 999\n/);
});

/** @param samples Seconds and values. */
async function plotOf(samples: readonly (readonly [number, string])[], zoom = '') {
  const ask = askNewNode();
  await ask('TS.CREATE', 's');
  for (const [second, value] of samples.filter(([, text]) => text.endsWith('inf')))
    await ask('TS.ADD', 's', `${Math.round(1000 * second)}`, value);
  const others = samples.filter(([, text]) => !text.endsWith('inf'));
  await ask('TS.MADD', ...others.flatMap(([second, value]) => ['s', `${Math.round(1000 * second)}`, value]));
  const page = await readSketchPage({ ask, key: utf8('s'), from: '', zoom }, 'TSDB-TYPE');
  return page?.plot ?? expect.fail('no plot');
}

const samplesOf = (count: number, sample: (at: number) => [number, string]) =>
  Array.from({ length: count }, (_none, at) => sample(at));

it.each([
  ['a pause between samples', 1, samplesOf(100, (at) => [at < 50 ? at : at + 1800, '1'])],
  ['a pause between buckets', 1, samplesOf(2000, (at) => [at < 50 ? at : at + 1800, '1'])],
  ['a pause between the only two buckets', 1, samplesOf(600, (at) => [at < 599 ? at + 1 : 1e9, '1'])],
  ['a bucket of NaN', 1, samplesOf(2000, (at) => [at, at >= 50 && at < 55 ? 'nan' : '1'])],
  ['a missed sample', 0, samplesOf(100, (at) => [at < 50 ? at : at + 1, '1'])],
  [
    'samples that are further apart than buckets',
    0,
    samplesOf(700, (at) => [at < 600 ? at / 100 : 3 * (at - 598), '1']),
  ],
])('the line of a plot with %s breaks %i times', async (_name, breaks, samples) => {
  const { points } = await plotOf(samples);
  expect(points.filter(([, mean]) => mean === null)).toHaveLength(breaks);
});

it('the plot of a constant is flat', async () => {
  const { points } = await plotOf(samplesOf(4000, (at) => [at, '0.1']));
  expect(new Set(points.flatMap(([, ...values]) => values))).toEqual(new Set([0.1]));
});

it('a plot keeps spikes and values that are not finite, and a zoom has the samples', async () => {
  const odd: Record<number, string> = { 101: '1000', 102: 'nan', 201: 'inf', 301: '-inf' };
  const samples = samplesOf(1000, (at) => [at, odd[at] ?? '0']);
  const { points, notFinite } = await plotOf(samples);
  expect([points[20], points[40]]).toEqual([
    [100_000, 250, 0, 1000],
    [200_000, null, 0, null],
  ]);
  expect(notFinite).toEqual({ NaN: [100_000], inf: [200_000], '-inf': [300_000] });
  expect(await plotOf(samples, '101000-102000')).toMatchObject({
    bucketMs: 0,
    points: [
      [101_000, 1000, 1000, 1000],
      [102_000, null, null, null],
    ],
    notFinite: { NaN: [102_000] },
  });
});

it('the console shows the type, the size and the first members of a collection', async () => {
  const ask = askNewNode();
  const cases = [
    ['HSET h b 1 a 2', 'hash of 2 fields', 'b  1\na  2'],
    ['SADD s a\nb', 'set of 1 member', '"a\\nb"'],
    [`HSET long f ${'v'.repeat(9000)}`, 'hash of 1 field', `f  ${'v'.repeat(9000)}`],
    ['ZADD z 2 a 1.5 b', 'sorted set of 2 members', 'b  1.5\na  2'],
    ['XADD x 1-1 f v', 'stream of 1 entry', '1-1  f  v'],
    [`RPUSH l${' e'.repeat(103)}`, 'list of 103 elements', `${'e\n'.repeat(100)}… and 3 more`],
  ];
  for (const [line, summary, text] of cases) {
    const [verb, key, ...args] = line.split(' ');
    await ask(verb, key, ...args);
    const { kind, head } = (await readValue(ask, utf8(key), 'preview')) ?? expect.fail('no value');
    expect([kind?.summary, fromUtf8(head)]).toEqual([summary, text]);
  }
});

it.each([
  ['arr[0]', ['arr[0]', '"arr[0] "']],
  ['arr[01]', ['arr0']],
])("top's filter %s is a prefix if a key begins with it, and otherwise a pattern", async (filter, names) => {
  const ask = askNewNode();
  await ask('MSET', 'arr0', 'v', 'arr[0]', 'v', 'arr[0] ', 'v');
  const tree = new KeyTree({ ask, inBucket: () => ask } as unknown as ClusterMonitor, filter);
  await tree.loadBuckets();
  await tree.open(tree.rows[0]);
  expect(tree.rows.flatMap((row) => (row.kind === 'key' ? [row.name] : []))).toEqual(names);
});

it("top's feed names the type of a changed hash", async () => {
  const ask = askNewNode();
  const screen = new FeedScreen({ inBucket: () => ask } as unknown as ClusterMonitor, {} as Ui);
  await screen.refresh();
  await ask('HSET', 'h', 'f', 'v');
  await screen.refresh();
  const lines = screen.render({ width: 80, height: 5 }).map((line) => line.map(({ text }) => text).join(''));
  expect(lines.join('\n')).toMatch(/set +h +hash/);
});
