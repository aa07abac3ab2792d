/** Which writes may use the reserve of a full disk, by the table in docs/troubleshooting.md. */

import { commandsOf, type Pipeline } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { Refusal } from '../../../sim/database/model/reply.ts';
import { expectLast, lastReply, NO_ERROR } from '../rigs/cases.ts';
import { callsOf, scriptOf, transactionOf } from '../rigs/pipelines.ts';
import { scene } from '../rigs/scene.ts';
import { inOwnBucket } from '../rigs/scratch.ts';

const DATA = 'SET s v; SET j {"a":1}; XADD x 1 f v; XGROUP CREATE x g 0';
const FREEING = [
  'DEL a b; UNLINK a; GETDEL a; EXPIRE s 99; GETEX s EX 99; PERSIST s; HEXPIRE a 9 FIELDS 1 f; JDEL j a; VREM a e',
  'LPOP a; LMPOP 1 a LEFT; SPOP a; ZPOPMIN a; ZMPOP 1 a MAX; HDEL a f; SREM a m; ZREM a m; ZREMRANGEBYRANK a 0 1; LREM a 0 v; LTRIM a 0 1',
  'XREADGROUP GROUP g c STREAMS x >; XCLAIM x g d 0 1; XAUTOCLAIM x g c 0 0; XACK x g 1; XDEL x 1; XTRIM x MAXLEN 0',
  'XGROUP DELCONSUMER x g c; XGROUP DESTROY x g',
].join('; ');
const GROWING =
  'SET a v; MSET a v b v; INCR a; APPEND a v; HSET a f v; RPUSH a v; SADD a m; ZADD a 1 m; XADD a * f v; COPY s a; VINDEX CREATE full PATH v DIM 1';
const NO_SPACE = new Refusal('no space for this write');
/** A node measures its disk twice within this time. The first measurement still deducts the latest writes. */
const MEASURE_MS = 2100;

export const SCENES = [
  scene('only writes that free space may use the reserve', inOwnBucket(fillDisk)),
  scene('only writes that free space may use the reserve on shards', inOwnBucket(fillDisk), {
    splits: [8000],
    tiny: ['large-script'],
  }),
];

/** Only `statfs` reports the lack of space, so no write to a file fails. */
function fillDisk(t: Talk): void {
  const { world } = t.state;
  const { disk, node } = world.machine(1);
  const reserveBytes = node?.internals.shards.options.diskReserveBytes ?? t.fail('the node has no reserve');
  const space = disk.space.bind(disk);
  const leave = (freeBytes: number): void => {
    disk.space = () => ({ ...space(), freeBytes });
    world.advance(MEASURE_MS);
  };
  t.askAll(commandsOf(`${DATA}; SETRANGE {a}long 12000 x; SADD {a}set ${'_'.repeat(12_000)}`));
  t.state.onFault('full disk', [1]);
  try {
    leave(reserveBytes + 8000);
    buildValues(t);
    leave(reserveBytes - 1);
    useReserve(t);
  } finally {
    disk.space = space;
  }
  world.advance(MEASURE_MS);
  expectLast(t, ['INCR a', 1]);
}

/** A short command must not jump over the reserve by what it builds. */
function buildValues(t: Talk): void {
  const building =
    'SETRANGE a 12000 x; COPY {a}long a; BITOP NOT a {a}long; BITOP OR a {a}long; SUNIONSTORE a {a}set; ZUNIONSTORE a 1 {a}set; SORT {a}set ALPHA STORE a';
  expectLast(t, ['SETRANGE {a}long 11000 x', NO_ERROR]);
  for (const words of commandsOf(building))
    expectLast(t, [[words], NO_SPACE], [transactionOf([words]), NO_SPACE]);
}

function useReserve(t: Talk): void {
  const session = lastReply(t, 'SESSION OPEN');
  const cleanUps = (removals: number, bytes: number): Pipeline[] => {
    const commands = [
      ['GET', 'b'],
      ...times(removals, () => ['HDEL', 'a', 'f']),
      ['SET', '{a}done', '_'.repeat(bytes)],
    ];
    return [transactionOf(commands), [scriptOf(callsOf(commands))]];
  };
  const refused = [
    ...GROWING.split('; '),
    ...cleanUps(15, 1),
    ...cleanUps(16, 4097),
    'TXN IF EXISTS a THEN 2 DEL a ELSE 2 INCR a',
    `SESSION DO ${session} 1 INCR a`,
  ];
  const passing = [
    ...FREEING.split('; '),
    ...cleanUps(16, 4000),
    `SESSION DO ${session} 2 DEL a`,
    `SESSION CLOSE ${session}`,
    transactionOf('FLUSHDB'),
    'FLUSHDB',
  ];
  for (const commands of refused) expectLast(t, [commands, NO_SPACE]);
  for (const commands of passing) expectLast(t, [commands, NO_ERROR]);
}
