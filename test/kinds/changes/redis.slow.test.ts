/** The events of the generator's writes, and the commands that set up tracking, beside a real Redis. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { Draft, type Records } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import { Generator } from '../../../sim/database/model/generator.ts';
import { commandsIn } from '../../../sim/database/model/request.ts';
import { FAMILIES, parse } from '../../../sim/database/model/table.ts';
import { encode } from '../../../sim/database/world/audit/wire.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { ServerRig } from '../../server/rig.ts';
import { compareWithRedis, HAS_REDIS_8, type Parsed, parseReplies, useRedis } from '../beside_redis.ts';

const NOW_MS = 4e12;
const SUBJECTS = ['string', 'number', 'bits', 'hash', 'timed-hash', 'list', 'set', 'zset', 'stream'];
/** Commands that Redis lacks, or that depend on its clock, its chance or the size of its nodes. */
const LEFT_OUT = /^(SETX|SPOP|X(READGROUP|CLAIM|AUTOCLAIM|NACK))$/;
/** Redis does not define BYLEX for members of different scores. */
const LEFT_OUT_WORDS =
  /^(P?SETEX|H?P?EXPIRE|EX|PX|DELCONSUMER|IFEQ|IFREV|REV|FAIL|SETID|-9223372036854775808|MAXLEN|MINID|(ZREMRANGE)?BYLEX|\*)$/;

/** Writes that change the model. Their expiries lie far ahead for both servers. */
function drawWrites(subject: string): string[][] {
  const moment = { nowMs: () => NOW_MS, expiredThroughMs: () => 0, revision: () => 1, chosen: [] };
  let records: Records = new Map();
  const latest = () => new Draft(records, { ...moment });
  const families = FAMILIES.filter(({ name }) => name === subject || name === 'keys');
  const generator = new Generator({ random: new SimRandom(subject), latest, families, without: [] });
  const drawn = function* () {
    for (let left = 600; left > 0; left--) yield* commandsIn(generator.request('store').action);
  };
  const writes: string[][] = [];
  for (const words of drawn()) {
    const isPlain = words.every((word) => /^[ -~]*$/.test(word) && !LEFT_OUT_WORDS.test(word));
    if (parse(words).row.access === 'read' || LEFT_OUT.test(words[0]) || !isPlain) continue;
    const draft = latest();
    execute({ database: 1, action: words }, draft, 'one');
    if (draft.changes.size === 0) continue;
    records = draft.records();
    writes.push([...words]);
  }
  return writes;
}

/** Writes that the generator leaves out or seldom draws. Commands that are joined by a plus count as one. */
const RARE_WRITES = `
RPUSH l a b c; LMOVE l l LEFT RIGHT; RPOPLPUSH l l; LMOVE l l LEFT LEFT; LMOVE l m LEFT LEFT;
LMOVE m m LEFT RIGHT; BLMOVE m n RIGHT LEFT 1; BRPOPLPUSH n l 1; LTRIM l 0 -1; LSET l 0 a; LSET l 0 a;
LREM l 0 zz; LPOP l 0; SORT l ALPHA STORE o; SORT l ALPHA STORE o; SORT no STORE o;
LMPOP 2 no l LEFT COUNT 9;
SADD s a b; SADD t a; SMOVE s s a; SMOVE s t a; SMOVE s u b; SUNIONSTORE s t u; SUNIONSTORE s s t;
SINTERSTORE u no t; SPOP s 5; SPOP t;
SET a 1; SET a 1; MSET a 1 b 2 a 3; MSETNX c 1 c 2; RENAME a b; RENAME b d; RENAME d d; COPY d c REPLACE;
COPY d e; MOVE e 1; DEL c c; SETEX a 100 v; SET a v KEEPTTL; SET a v PXAT 1; SET a v PXAT 1; SET a 1;
GETEX a EX 100; GETEX a PERSIST; GETEX a PERSIST; GETEX a PXAT 1; SET a 1; EXPIRE a -1; SET a 1; GETSET a 2;
DECR a; INCRBY a 0; INCRBYFLOAT a 0; SETRANGE a 0 1; EXPIREAT a 4000000000; EXPIREAT a 4000000000; GETDEL a;
SETBIT bb 1 1; SETBIT bb 1 1; BITFIELD bb SET u1 1 1; BITFIELD bb GET u1 1; BITOP NOT bc bb; BITOP NOT bc bb;
BITOP OR bc no; SETBIT big 9000000 1; SETBIT big 5 1; APPEND big x; SETRANGE big 3 x; BITOP OR bd big;
BITFIELD big SET u8 800 3; PFADD p a; PFADD p a; PFCOUNT p; PFMERGE q p; PFMERGE q p;
HSET h a 1 b 2 c 3 d 4; HSET h a 1; HSETNX h a 1; HINCRBY h a 0; HINCRBYFLOAT h a 0;
HEXPIRE h 100 FIELDS 1 a; HPERSIST h FIELDS 1 a; HEXPIRE h 0 FIELDS 1 a; HGETDEL h FIELDS 1 b;
HGETEX h PXAT 1 FIELDS 1 c; HSETEX h EX 100 FIELDS 1 d 1; HSETEX h PXAT 1 FIELDS 1 d 1;
ZADD z 1 a 2 b; ZADD z 1 a; ZINCRBY z 0 a; ZUNIONSTORE y 1 z; ZUNIONSTORE y 1 z; ZRANGESTORE y z 0 0;
ZDIFFSTORE y 2 z z; ZMPOP 1 z MIN; BZPOPMAX z 1; GEOADD g 1 1 a; GEORADIUS g 1 1 5 km STORE gg;
GEORADIUSBYMEMBER g a 5 km STOREDIST gg; GEOSEARCHSTORE gg g FROMMEMBER a BYRADIUS 1 km;
XADD x 1 a 1; XADD x MAXLEN 5 2 a 1; XADD x MAXLEN 2 3 a 1; XADD x MINID 3 4 a 1; XADD x0 MAXLEN 0 1 a 1;
XTRIM x MAXLEN 9; XGROUP CREATE x g 0; XGROUP CREATE x2 g 0 MKSTREAM; XREADGROUP GROUP g c STREAMS x >;
XREADGROUP GROUP g c2 STREAMS x x2 > >; XCLAIM x g d 0 3; XCLAIM x g d2 0 99; XAUTOCLAIM x g e 0 0;
XACK x g 3; XGROUP CREATECONSUMER x g e; XGROUP CREATECONSUMER x g f; XGROUP DELCONSUMER x g no;
XGROUP DELCONSUMER x g e; XGROUP SETID x g 4; XSETID x 4; XDEL x 99; XDEL x 3; XGROUP DESTROY x no;
XGROUP DESTROY x g; SET a 1; SET a 2 IFNE 3 EX 100; DELEX a IFNE 2; DELEX a IFEQ 2; MSETEX 2 a 1 b 2 EX 100;
SET a 1; MULTI + FLUSHDB + SET b 1 + EXEC; EVAL redis.call('FLUSHDB')redis.call('SET','b',1) 0; FLUSHDB`
  .split(';')
  .map((write) => write.split(' + ').map((command) => command.trim().split(' ')));

/** The events of each write, in order. A marker key separates the writes. */
function eventsIn(output: string): string[][] {
  const events: string[][] = [[]];
  for (const [, word, , channel, key] of parseReplies(output) as string[][]) {
    if (word !== '$pmessage') continue;
    if (key !== '$marker') events[events.length - 1].push(`${channel} ${key}`);
    else if (!channel.endsWith(':new')) events.push([]);
  }
  return events;
}

describe.skipIf(!HAS_REDIS_8)('writes send the events of Redis 8', () => {
  const path = useRedis();
  it.each([...SUBJECTS, 'rare'])('%s', async (subject) => {
    const writes = subject === 'rare' ? RARE_WRITES : drawWrites(subject).map((words) => [words]);
    const subscription = 'PSUBSCRIBE __key*\r\n';
    const setup = [['FLUSHALL'], ['SELECT', '1'], ['CONFIG', 'SET', 'notify-keyspace-events', 'EAn']];
    const input = encode([
      ...setup,
      ...writes.flatMap((commands) => [...commands, ['INCR', 'marker']]),
      ['QUIT'],
    ]);
    const subscriber = connect(path()).setEncoding('utf8');
    subscriber.write(subscription);
    await once(subscriber, 'readable');
    const writer = connect(path());
    writer.write(input);
    await writer.toArray();
    subscriber.write('QUIT\r\n');
    const theirs = eventsIn((await subscriber.toArray()).join(''));
    const rig = new ServerRig(1);
    const own = rig.connect(rig.leader());
    own.ask(subscription);
    rig.connect(1).ask(input, 3000);
    const ours = eventsIn(own.take());
    expect(writes.length).toBeGreaterThan(50);
    const differing = writes.flatMap((words, at) =>
      `${ours[at]}` === `${theirs[at]}`
        ? []
        : `${words.join(' ').slice(0, 80)}: ${ours[at]}, not ${theirs[at]}`,
    );
    expect(differing.slice(0, 8)).toEqual([]);
  });
});

compareWithRedis('the commands of tracking', {
  commands: 300,
  draw: (random) => {
    const options = [['BCAST'], ['optin'], ['OPTOUT'], ['x']].filter(() => random.chance(200)).flat();
    const [on, off] = [
      ['TRACKING', 'on', ...options],
      ['TRACKING', 'OFF'],
    ];
    return random.pick([
      ['CLIENT', ...random.pick([on, off, ['CACHING', random.pick(['yes', 'NO'])], ['GETREDIR']])],
      ['PING'],
    ]);
  },
  normalize: ([, verb], reply): Parsed => (verb === 'TRACKING' || verb === 'CACHING' ? reply[0] : reply),
});
