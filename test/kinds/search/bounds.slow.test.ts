/** Generated documents and queries at the limits of docs/search.md, under a cap on memory and on the length of a step. */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import type { QueryMemory } from '../../../src/server/options/query_memory.ts';
import { ShardRig } from '../../shards/rig.ts';
import { blobOf } from './searcher.ts';
import { stepped, times } from './stepped.ts';

const MIB = 1024 * 1024;
/** The least budget leaves clients 96 MiB, and one query half of that. */
const OPTIONS = { memoryBytes: 200 * MIB, store: {}, log: {} };
const QUERY_BYTES_MAX = 48 * MIB;
const TOKENS_MAX = 65_536;
const TAGS = 20_000;

const random = new SimRandom('107');
const any = (count: number, item: (drawn: number) => string, of = TAGS) =>
  times(count, () => item(random.below(of)));

describe('one query at the limits', () => {
  const rig = new ShardRig(1, OPTIONS);
  rig
    .client()
    .pipeline(
      'FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
      ['HSET', 'repeats', 't', any(200_000, (at) => `r${at}`, 2).join(' ')],
      [
        'HSET',
        'words',
        't',
        times(TAGS, (at) => `w${at}`).join(' '),
        'g',
        times(TAGS, (at) => `u${at}`).join(),
      ],
      ['HSET', 'long', 'g', times(50, (at) => `${'x'.repeat(4000)}${at}`).join()],
      ...times(1000, (at) => [
        'HSET',
        `k${at}`,
        't',
        `w${at} all`,
        'n',
        `${random.below(1000)}`,
        'v',
        blobOf(at),
      ]),
    );
  // An idle index merges its changes.
  rig.run(20_000);
  const nested = (depth: number): string => (depth === 0 ? 'r0' : `(r1 ${nested(depth - 1)})`);

  it.each([
    ['a union of words', any(TOKENS_MAX / 4, (at) => `w${at}`).join('|'), '', /^\d/],
    ['a conjunction of words', any(TOKENS_MAX / 4, (at) => `w${at}`).join(' '), '', /^\d/],
    [
      'a phrase of 1 MiB',
      `"${any(150_000, (at) => `w${at}`).join(' ')}"`,
      'TIMEOUT 30000',
      /max query memory/,
    ],
    ['a phrase of repeated words', `"${any(60, (at) => `r${at}`, 2).join(' ')}"`, 'TIMEOUT 100', /Timeout/],
    ['many open lists of a repeated word', 'r0 '.repeat(2000), '', /max query memory/],
    ['a slop over unions', '(r0|r1|r0|r1) '.repeat(10), 'SLOP 0 TIMEOUT 100', /Timeout/],
    ['nested slops', nested(60), 'SLOP 1 INORDER TIMEOUT 100', /Timeout/],
    ['the spread of repeated words', 'r0 r1 '.repeat(30), 'SCORER TFIDF TIMEOUT 100', /Timeout/],
    ['a pattern of words', 'w*', '', /^1001$/],
    ['patterns with positions', 'w* w*', 'SLOP 0', /^1001$/],
    [
      'many patterns',
      any(5000, (at) => `%%%w${at}%%%`)
        .slice(0, 4000)
        .join('|'),
      'TIMEOUT 100',
      /Timeout/,
    ],
    ['a wildcard that backtracks', `@g:{w'*${'x'.repeat(1000)}y'}`, 'TIMEOUT 100', /Timeout/],
    ['many ranges', any(5000, (at) => `@n:[${at} +inf]`, 1000).join('|'), 'TIMEOUT 100', /Timeout/],
    ['many negations', any(5000, (at) => `-w${at}`).join(' '), 'TIMEOUT 100', /Timeout/],
    ['many vector ranges', '@v:[VECTOR_RANGE 1e9 $v]|'.repeat(3000).concat('all'), 'TIMEOUT 100', /Timeout/],
    ['the longest page', '*', 'SORTBY n LIMIT 0 1000000', /^1003$/],
  ])('%s', (_name, query, options, outcome) => {
    const rest = `NOCONTENT DIALECT 2 ${options}`.trim().split(' ');
    const search = () => stepped(rig, ['FT.SEARCH', 'i', query, ...rest, 'PARAMS', '2', 'v', blobOf(0)]);
    const run = search();
    expect(`${Array.isArray(run.answer) ? run.answer[0] : run.answer}`).toMatch(outcome);
    expect(run.bytesMax).toBeLessThan(QUERY_BYTES_MAX);
    expect(run.stepWorkMs).toBeLessThan(25);
    // This finds work that nobody has charged. That recurs, unlike a collection of the garbage that earlier files have left.
    expect(run.stepMs < 400 ? run.stepMs : search().stepMs).toBeLessThan(400);
  });

  it('a pattern needs no memory for each of its tags', () => {
    const run = stepped(rig, ['FT.AGGREGATE', 'i', '@g:{u*}']);
    expect(run.answer).toBeInstanceOf(Array);
    expect(run.bytesMax).toBeLessThan(100_000);
  });
});

describe.each([1, 3])('many large queries at once on %i shards', (shards) => {
  it('wait for each other within the budget', () => {
    const rig = new ShardRig(1, OPTIONS);
    const client = rig.client();
    client.pipeline(
      'FT.CREATE i SCHEMA g TAG',
      ...times(500, (at) => ['HSET', `k${at}`, 'g', `u${at}`, 'x', 'x'.repeat(4000)]),
    );
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    // The later pages of shards are joined, and not sent.
    const query = `FT.SEARCH i * LIMIT ${shards > 1 ? '499 1' : '0 500'}`;
    const expected = client.ask(query);
    const queries = rig.machine(1).node?.internals.clients.memory.queries as QueryMemory;
    // No simulated time passes between the steps of a read, so this follows each change.
    let bytesMax = 0;
    for (const memory of [queries.reads, queries.joins]) {
      let { bytes } = memory;
      const set = (changed: number): void => {
        bytes = changed;
        bytesMax = Math.max(bytesMax, bytes);
      };
      Object.defineProperty(memory, 'bytes', { get: () => bytes, set });
    }
    const all = times(30, () => rig.client());
    rig.run(50);
    rig.machine(1).process.pause();
    for (const one of all) one.send(query);
    rig.run(50);
    rig.machine(1).process.resume();
    for (const one of all) expect(one.next()).toEqual(expected);
    expect(queries.bytes).toBe(0);
    expect(bytesMax).toBeGreaterThan(6 * MIB);
    expect(bytesMax).toBeLessThan(18 * MIB);
  });
});
