/** A long answer of a search travels packed, and is written in pieces. */
import { expect, it, onTestFinished } from 'vitest';
import { setRareProbe } from '../../../src/base/rare.ts';
import { ShardRig } from '../../shards/rig.ts';
import { times } from './stepped.ts';

const DOCUMENTS = 1500;
const LOADS = 'LOAD 3 @n @a @b';

const rig = new ShardRig(1);
const client = rig.client();
client.pipeline('FT.CREATE i SCHEMA n NUMERIC', ...times(DOCUMENTS, (n) => `HSET k${n} n ${n} a x${n} b y`));

it.each(['whole', 'split'])(
  'a long reply has all its rows, and keeps its place in a pipeline (%s)',
  (layout) => {
    if (layout === 'split') rig.operate('SHARD SPLIT 0');
    const search = 'FT.SEARCH i * SORTBY n WITHSORTKEYS RETURN 3 n a b LIMIT 1 9999';
    const aggregation = `FT.AGGREGATE i * ${LOADS} SORTBY 1 @n MAX 9999`;
    const lines = times(DOCUMENTS, (n) => ['n', `${n}`, 'a', `x${n}`, 'b', 'y']);
    const hits = [DOCUMENTS, ...lines.flatMap((line, n) => (n === 0 ? [] : [`k${n}`, `#${n}`, line]))];
    expect(client.pipeline(search, 'GET none', aggregation, 'PING')).toEqual([
      hits,
      null,
      [DOCUMENTS, ...lines],
      'PONG',
    ]);
    expect(client.ask(`${aggregation} WITHCURSOR COUNT 1400`)[0].slice(1)).toEqual(lines.slice(0, 1400));
    expect(client.ask(`READ STALE REV ${search}`)[1]).toEqual(hits);
    const inResp3 = rig.connect(1);
    inResp3.ask('HELLO 3\r\n', 10);
    const replies = inResp3.ask(`${aggregation}\r\nPING\r\n`);
    expect(replies.match(/(?<=\n)x\d+/g)).toEqual(lines.map((line) => line[3]));
    expect(replies).toMatch(/^%5\r\n.*\+total_results\r\n:1500\r\n\+warning\r\n\*0\r\n\+PONG\r\n$/s);
  },
);

it('a long reply takes many turns, but a script gets it whole', () => {
  let pieces = 0;
  setRareProbe({
    maybe: () => false,
    sometimes: (name) => name === 'an answer is sent in pieces' && pieces++,
  });
  onTestFinished(() => setRareProbe(null));
  client.ask('FT.SEARCH i * LIMIT 0 9999');
  // The probe counts the pieces after the first.
  expect(pieces).toBeGreaterThan(0);
  expect(client.ask(['EVAL', "return #redis.call('FT.SEARCH', 'i', '*', 'LIMIT', 0, 1000)", '0'])).toBe(2001);
});
