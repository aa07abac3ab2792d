/**
 * Callers of a driver that send what its collections send: reads without a lane, writes, edits in guarded transactions, and
 * pops that wait. The oracle checks every answer, so an element that is lost or taken twice fails the run.
 *
 * The waits have keys of their own. Consumers outpace producers there, so that most faults meet a waiting pop.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import { DATABASES } from '../../model/command.ts';
import { isWords } from '../../model/request.ts';
import { parse, TABLE } from '../../model/table.ts';
import type { SimDriver } from '../drivers/sim_driver.ts';
import type { Audit } from './audited_client.ts';
import { genericCallOf, sendThrough } from './driver_caller.ts';
import { editingCallOf } from './typed_calls.ts';

export const COLLECTION_VERBS = new Set(
  `HGET HMGET HGETALL HEXISTS HKEYS HLEN HSET HSETNX HINCRBY HDEL LINDEX LRANGE LLEN LPUSH RPUSH LPOP RPOP LSET LREM LTRIM
  LMOVE SISMEMBER SMEMBERS SCARD SADD SREM ZSCORE ZRANK ZRANGE ZCOUNT ZCARD ZADD ZINCRBY ZREM ZREMRANGEBYSCORE ZPOPMIN
  ZPOPMAX XRANGE XREVRANGE XLEN XADD XDEL XTRIM XGROUP XACK DEL`.split(/\s+/),
);
/** `DEL` belongs to no type, so every run has a row to draw. */
const ROWS = TABLE.filter(({ grammar }) => COLLECTION_VERBS.has([...grammar.literals][0]));
const WRITE_ROWS = ROWS.filter(({ access }) => access === 'write');

/** `ITEM` stands for a new element, and `ID` for the last entry that this driver has added. */
const QUEUES = [
  { add: ['RPUSH jobs ITEM', 'LPUSH jobs ITEM ITEM'], wait: ['BLPOP jobs 0', 'BRPOP jobs 0'] },
  { add: ['RPUSH todo ITEM'], wait: ['BLMOVE todo jobs LEFT RIGHT 0'] },
  {
    add: ['ZADD ranked 1 ITEM', 'ZADD ranked 2 ITEM 0 ITEM'],
    wait: ['BZPOPMIN ranked 0', 'BZPOPMAX ranked 0'],
  },
  {
    add: ['XADD events * f ITEM', 'XADD events * f ITEM', 'XGROUP CREATE events g 0 MKSTREAM'],
    wait: [
      'XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS events >',
      'XREAD COUNT 1 BLOCK 0 STREAMS events ID',
    ],
  },
];
const WAITS_MS = [20, 1000, 3000];
const CALL_THINK_MS_MAX = 60;
const ADD_THINK_MS_MAX = 150;
const WAIT_THINK_MS_MAX = 60;

export function startCollectionCallers(driver: SimDriver, audit: Audit): void {
  const { random } = driver;
  const loop = (thinkMsMax: number, step: (next: () => void) => void): void =>
    driver.loop(thinkMsMax, (next) => (audit.isQuiet() ? next() : step(next)));
  let items = 0;
  let lastId = '0';
  const requestOf = (commands: readonly string[]) => ({
    database: DATABASES[0],
    action: random
      .pick(commands)
      .replaceAll('ITEM', () => `${driver.name}.${++items}`)
      .replace(/ID$/, lastId)
      .split(' '),
  });

  loop(CALL_THINK_MS_MAX, (next) => {
    const request = audit.generator.requestAmong(random.chance(500) ? ROWS : WRITE_ROWS);
    const onlyReads = isWords(request.action) && parse(request.action).row.access === 'read';
    const call = editingCallOf(request) ?? { ...genericCallOf(request), onlyReads };
    sendThrough(driver, audit, request, call, next);
  });
  for (const { add, wait } of [QUEUES[0], random.pick(QUEUES.slice(1))]) {
    loop(ADD_THINK_MS_MAX, (next) => {
      const request = requestOf(add);
      sendThrough(driver, audit, request, genericCallOf(request), (reply) => {
        if (request.action[0] === 'XADD' && typeof reply === 'string') lastId = reply;
        next();
      });
    });
    loop(WAIT_THINK_MS_MAX, (next) => {
      const request = requestOf(wait);
      sendThrough(driver, audit, request, genericCallOf(request, random.pick(WAITS_MS)), (reply) => {
        if (Array.isArray(reply)) sometimes("a driver's wait gets an element");
        next();
      });
    });
  }
}
