/** The shapes of filters, sketches and time series, and their keys. `shapes.ts` explains the words. */

import { encodeChunk } from '../../src/kinds/time_series/series/chunk.ts';
import { memberOf } from '../types/commands.ts';
import type { Words } from './connection.ts';

const LABELLED_SERIES = 100;
const ITEMS_AT_ONCE = 100;

export const FILTERS_AND_SKETCHES = `
  BF.RESERVE $own:new 0.01 100000; DEL $own:new
  BF.ADD bloom $new
  BF.ADD of a known item: BF.ADD bloom $member
  BF.MADD bloom $new:1 $new:2 $new:3 $new:4 $new:5
  BF.INSERT bloom NOCREATE ITEMS $new:1 $new:2
  BF.EXISTS bloom $member
  BF.MEXISTS bloom $member*5 $new
  BF.CARD bloom
  BF.INFO bloom
  BF.SCANDUMP bloom:small 1
  BF.LOADCHUNK $own:new 1 $bloomHead; DEL $own:new
  BF.DEBUG bloom
  BF.GETHEAD bloom:small; BF.SETHEAD bloom:small $bloomState
  BF.GETBYTES bloom:small 0; BF.SETBYTES bloom:small 0 $count
  CF.RESERVE $own:new 100000; DEL $own:new
  CF.ADD cuckoo $new
  CF.ADDNX cuckoo $new
  CF.INSERT cuckoo NOCREATE ITEMS $new:1 $new:2
  CF.INSERTNX cuckoo NOCREATE ITEMS $new:1 $new:2
  CF.DEL cuckoo $own; CF.ADD cuckoo $own
  CF.EXISTS cuckoo $member
  CF.MEXISTS cuckoo $member*5 $new
  CF.COUNT cuckoo $member
  CF.INFO cuckoo
  CF.SCANDUMP cuckoo:small 1
  CF.LOADCHUNK $own:new 1 $cuckooHead; DEL $own:new
  CF.COMPACT cuckoo:small
  CF.DEBUG cuckoo
  CF.GETHEAD cuckoo:small; CF.SETHEAD cuckoo:small $cuckooState
  CF.GETBYTES cuckoo:small 0; CF.SETBYTES cuckoo:small 0 $count
  CMS.INITBYDIM $own:new 2000 5; DEL $own:new
  CMS.INITBYPROB $own:new 0.001 0.01; DEL $own:new
  CMS.INCRBY counts $member 1
  CMS.QUERY counts $member
  CMS.MERGE counts:sum 2 counts counts:2
  CMS.MERGE that changes every counter: CMS.MERGE counts:sum 2 counts counts:2 WEIGHTS 1 $index
  CMS.INFO counts
  CMS.GETHEAD counts:2; CMS.SETHEAD counts:2 $countsState
  CMS.GETBYTES counts:2 0; CMS.SETBYTES counts:2 0 x
  TOPK.RESERVE $own:new 10; DEL $own:new
  TOPK.ADD top $member
  TOPK.INCRBY top $member 3
  TOPK.QUERY top $member
  TOPK.COUNT top $member
  TOPK.LIST top WITHCOUNT
  TOPK.INFO top
  TOPK.GETHEAD top; TOPK.SETHEAD top $topState
  TOPK.GETBYTES top 0; TOPK.SETBYTES top 0 $count
  TOPK.GETITEMS top 0; TOPK.SETITEM top 0 1 $own
  TDIGEST.CREATE $own:new; DEL $own:new
  TDIGEST.ADD digest:growing $index
  TDIGEST.RESET digest:reset; TDIGEST.ADD digest:reset 1
  TDIGEST.MERGE digest:sum 2 digest digest:2 OVERRIDE
  TDIGEST.QUANTILE digest 0.5 0.99
  TDIGEST.CDF digest $index
  TDIGEST.RANK digest $index
  TDIGEST.REVRANK digest $index
  TDIGEST.BYRANK digest $index
  TDIGEST.BYREVRANK digest $index
  TDIGEST.MIN digest
  TDIGEST.MAX digest
  TDIGEST.TRIMMED_MEAN digest 0.1 0.9
  TDIGEST.INFO digest
  TDIGEST.GETSTATE digest; TDIGEST.SETSTATE digest:reset 100 0 1 1 $node $node`;

export const SERIES = `
  TS.CREATE $own:new LABELS kind new; DEL $own:new
  TS.ALTER series RETENTION 0
  TS.ADD $own:series $count $index
  TS.ADD in the middle: TS.ADD series:late $index 1 ON_DUPLICATE LAST
  TS.MADD sensor:1 * $index sensor:2 * $index sensor:3 * $index
  TS.INCRBY $own:counter 1 TIMESTAMP $count
  TS.DECRBY $own:counter 1 TIMESTAMP $count
  TS.DEL series:late $count $count; TS.ADD series:late $count 1 ON_DUPLICATE LAST
  TS.GET series
  TS.RANGE series $index + COUNT 100
  TS.RANGE with an aggregation: TS.RANGE series - + AGGREGATION avg 1000
  TS.REVRANGE series - + COUNT 100
  TS.INFO series
  TS.LOAD: TS.CREATE $own:new; TS.LOAD $own:new $samples; DEL $own:new
  TS.GETLINKS series; TS.SETLINKS series
  TS.QUERYINDEX room=7
  TS.MGET FILTER room=7
  TS.MRANGE - + FILTER room=7
  TS.MREVRANGE - + FILTER room=7 GROUPBY room REDUCE max
  TS.CREATERULE: TS.CREATE $own:{a}; TS.CREATE $own:{a}:b; TS.CREATERULE $own:{a} $own:{a}:b AGGREGATION avg 1000; TS.DELETERULE $own:{a} $own:{a}:b; DEL $own:{a} $own:{a}:b`;

export const PREPARED_HEADS: Readonly<Record<string, Words>> = {
  bloomHead: ['BF.SCANDUMP', 'bloom:small', '0'],
  cuckooHead: ['CF.SCANDUMP', 'cuckoo:small', '0'],
  bloomState: ['BF.GETHEAD', 'bloom:small'],
  cuckooState: ['CF.GETHEAD', 'cuckoo:small'],
  countsState: ['CMS.GETHEAD', 'counts:2'],
  topState: ['TOPK.GETHEAD', 'top'],
};

const HUNDRED = Array.from({ length: 100 }, (_none, at) => at);

export const SKETCH_TEXTS: Readonly<Record<string, string>> = {
  samples: Buffer.from(encodeChunk({ times: HUNDRED, values: HUNDRED })).toString('latin1'),
  // A t-digest's node with the mean 1 and the weight 1.
  node: Buffer.from(Float64Array.of(1, 1).buffer).toString('latin1'),
};

/** Each filter and sketch has seen `size` items, and each long series has as many samples. */
export function* sketchesOf(size: number): Iterable<Words> {
  function* filled(start: string, wordsOf: (at: number) => Words, length = size): Iterable<Words> {
    for (let first = 0; first < length; first += ITEMS_AT_ONCE) {
      const count = Math.min(ITEMS_AT_ONCE, length - first);
      yield [
        ...start.split(' '),
        ...Array.from({ length: count }, (_none, at) => wordsOf(first + at)).flat(),
      ];
    }
  }
  const item = (at: number): Words => [memberOf(at)];
  // The filters have room for what the shapes add.
  yield ['BF.RESERVE', 'bloom', '0.01', `${100 * size}`];
  yield ['CF.RESERVE', 'cuckoo', `${100 * size}`, 'EXPANSION', '2'];
  yield* filled('BF.MADD bloom', item);
  yield* filled('CF.INSERT cuckoo ITEMS', item);
  yield* filled('BF.MADD bloom:small', item, 50);
  yield* filled('CF.INSERT cuckoo:small ITEMS', item, 50);
  for (const key of ['counts', 'counts:2', 'counts:sum']) {
    yield ['CMS.INITBYDIM', key, '2000', '5'];
    yield* filled(`CMS.INCRBY ${key}`, (at) => [memberOf(at), '1']);
  }
  yield ['TOPK.RESERVE', 'top', '50', '2000', '7', '0.9'];
  yield* filled('TOPK.ADD top', item);
  for (const key of ['digest', 'digest:2', 'digest:growing', 'digest:reset']) {
    yield ['TDIGEST.CREATE', key];
    yield* filled(`TDIGEST.ADD ${key}`, (at) => [`${at}`]);
  }
  for (const key of ['series', 'series:late']) {
    yield ['TS.CREATE', key];
    yield* filled('TS.MADD', (at) => [key, `${at}`, `${at % 100}`]);
  }
  for (let number = 0; number < LABELLED_SERIES; number++) {
    const key = `sensor:${number}`;
    yield ['TS.CREATE', key, 'DUPLICATE_POLICY', 'LAST', 'LABELS', 'room', `${number % 10}`];
    yield* filled('TS.MADD', (at) => [key, `${at}`, `${at}`], 10);
  }
}
