/** What the data types promise at sizes, limits and words that neither drawn commands nor sweeps reach. */

import { VALUE_BYTES } from '../../../sim/database/explore/run/settings.ts';
import { commandsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { between, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { membersOf } from '../../../sim/database/model/commands/members.ts';
import { denseSketch, sketchWith } from '../../../sim/database/model/commands/sketch_bytes.ts';
import { estimate, REGISTERS } from '../../../sim/database/model/commands/sketches.ts';
import { littleEndian } from '../../../sim/database/model/rdb/packing.ts';
import { groupsOf, inAnyOrder, type Reply } from '../../../sim/database/model/reply.ts';
import { FAR_MS, HOUR_MS, type Mirror, withMirror } from '../rigs/mirror.ts';
import { scene } from '../rigs/scene.ts';
import { STATES } from '../rigs/sweep_states.ts';
import { series } from '../rigs/tables.ts';

const MIB = 1024 * 1024;
const HALF_MAX = 2n ** 64n - 1n;
/** Their hashes have 17 or more zeros after the register's number. */
const RARE_ELEMENTS = '2525762 2185810 2287971';

const CHECKS: Readonly<Record<string, (mirror: Mirror) => void>> = {
  'a scan returns each member once': scans,
  'every member can be picked': picks,
  'trees of several levels grow and shrink': trees,
  'a bitmap has dense, sparse and absent chunks': chunks,
  'offsets reach beyond the longest value, and beyond 31 bits': offsets,
  "a HyperLogLog has Redis' bytes": sketches,
  'a search for places stores what it would answer': places,
  'a stream keeps more pending entries and consumers than default counts cover': backlog,
  'synonyms of options mean the same': synonyms,
  'words that are out of range or do not go together change nothing': mistakes,
  'one byte too many is refused': lengths,
  'a short command that would answer or build too much is refused': totals,
  'RESP3 nests a member with its score or value': pairs,
};

export const SCENES = Object.entries(CHECKS).map(([title, check]) =>
  scene(title, (t) => withMirror(t, check)),
);

function itemsOf(reply: Reply): readonly Reply[] {
  return Array.isArray(reply) ? reply : [];
}

function fill(m: Mirror, members: readonly string[]): void {
  m.send(
    ['SADD', '~S', ...members],
    ['HSET', '~H', ...members.flatMap((one) => [one, '1'])],
    ['ZADD', '~Z', ...members.flatMap((one) => ['1', one])],
  );
}

/** A scan returns each member once, even those with equal hashes, and while its client removes what it has got. */
function scans(m: Mirror): void {
  const members = [
    '',
    ...`costarring liquid declinate macallums ${series(200, (at) => `m${at}`)}`.split(' '),
    '_'.repeat(4097),
  ];
  fill(m, members);
  for (const [verb, key, removal, ...options] of commandsOf(
    'SSCAN ~S SMISMEMBER COUNT 1; HSCAN ~H HMGET NOVALUES; HSCAN ~H HDEL COUNT 30; ZSCAN ~Z ZREM MATCH m1*; SSCAN ~S SREM COUNT 50',
  )) {
    const found: string[] = [];
    for (let cursor = '0', pages = 0; pages === 0 || cursor !== '0'; pages++) {
      if (pages > members.length) m.talk.fail(`${verb} does not end`);
      const [next, page] = itemsOf(m.ask([verb, key, cursor, ...options]));
      const names = groupsOf(itemsOf(page), verb === 'SSCAN' || options[0] === 'NOVALUES' ? 1 : 2).map(
        ([name]) => `${name}`,
      );
      if (names.length > 1) m.send([removal, key, ...names]);
      found.push(...names);
      cursor = `${next}`;
    }
    m.talk.compare(
      found,
      inAnyOrder(members.filter((one) => options[0] !== 'MATCH' || one.startsWith('m1')).map((one) => [one])),
      [verb, ...options],
    );
  }
}

/** Every member can be picked. Chance alone misses one less than once in 10^9 runs. */
function picks(m: Mirror): void {
  fill(m, ['a', 'b', '']);
  for (const pick of commandsOf('SRANDMEMBER ~S; HRANDFIELD ~H; ZRANDMEMBER ~Z'))
    for (const [draws, ...count] of commandsOf('64; 24 2; 1 -200')) {
      m.flush();
      const picked = m.talk.askAll(times(Number(draws), () => [...pick, ...count]));
      m.talk.compare([...new Set(picked.flat())].sort(), ['', 'a', 'b'], [...pick, ...count]);
    }
}

/** Trees of several levels grow and shrink, and commands name many keys. */
function trees(m: Mirror): void {
  const member = (at: number): string => `${'_'.repeat(at % 50 === 0 ? 9000 : 300)}${at}`;
  const keys = series(18, (at) => `~s${at}`);
  m.run(`RPUSH ~l ${series(300, (at) => (at % 7 === 0 ? member(at) : '_'.repeat(600)))}; LREM ~l -200 ${'_'.repeat(600)}; LTRIM ~l 20 -3; COPY ~l ~copy
    ZADD ~z ${series(150, (at) => `0 ${member((at * 37) % 150)}`)}; ZREMRANGEBYRANK ~z 20 90; ZREM ~z ${series(50, (at) => member(3 * at))}; ZPOPMAX ~z 9
    ${series(11, (part) => `ZADD ~y ${series(100, (at) => `${at % 5} ${100 * part + at}`)}`, ';')}; ZINTERCARD 2 ~y ~y LIMIT 1099; ZDIFFSTORE ~x 2 ~y ~z; SORT_RO ~x DESC LIMIT 500 9; SORT_RO ~z ALPHA
    ${series(18, (at) => `SADD ~s${at} all ${at} ${at + 1}`, ';')}; SUNION ${keys}; SINTER ${keys}; SDIFF ${keys}; ZUNION 18 ${keys} WITHSCORES`);
  for (const key of ['~l', '~copy', '~z']) m.show(key);
  m.send(...membersOf(m.find('~z')).map((one) => ['ZRANK', '~z', one]));
}

/** Dense, sparse and absent chunks of the real size. 683 bytes that are not 0 make one dense. */
function chunks(m: Mirror): void {
  m.run(`SET ~a ${'\xff'.repeat(2048)} PXAT ${FAR_MS}; SETRANGE ~a 16383 x; SETBIT ~a 140000 1; SETRANGE ~a 5000 ${'a'.repeat(682)}; SETRANGE ~a 7000 ${'b'.repeat(683)}
    APPEND ~a ${'tail'.repeat(600)}; BITFIELD ~a INCRBY i64 81900 -3 GET u63 16350; BITPOS ~a 0; BITPOS ~a 1 2048; BITCOUNT ~a 16381 -3 BIT; GETRANGE ~a 2047 6144
    SET ~p ${series(700, String, ',')}; BITOP XOR ~b ~p ~a; SETRANGE ~a 4096 ${'\0'.repeat(2048)}; MGET ~a ~none ~b; INCR ~a; GETEX ~b PXAT ${FAR_MS}; STRLEN ~b; SET ~b v KEEPTTL GET`);
  for (const key of ['~a', '~b']) m.show(key);
}

/** Offsets beyond the longest value, and beyond 31 bits. */
function offsets(m: Mirror): void {
  for (const bit of [2 ** 27, 2 ** 31, 2 ** 32 - 24]) {
    const byte = bit / 8;
    m.clear();
    m.expectEach(0, `SETBIT ~a ${bit + 1} 1; GETBIT ~a 1; BITPOS ~a 0; BITCOUNT ~a 0 ${bit} BIT`);
    m.expectEach(
      1,
      `GETBIT ~a ${bit + 1}; BITCOUNT ~a; BITCOUNT ~a ${byte} -1; BITCOUNT ~a ${bit} ${bit + 1} BIT`,
    );
    m.expectEach(bit + 1, `BITPOS ~a 1; BITPOS ~a 1 -1; BITPOS ~a 1 ${bit} -1 BIT`);
    m.expectEach(bit + 2, `BITPOS ~a 0 ${bit + 1} -1 BIT`);
    m.expectEach(byte + 3, `APPEND ~a xy; SETRANGE ~a ${byte + 1} bb; BITOP OR ~b ~a ~none; STRLEN ~b`);
    m.expectEach([64, 99], `BITFIELD ~b SET u8 ${bit} 97 INCRBY u8 #${byte + 2} 1`);
    m.expectEach(1, `SETBIT ~b ${bit + 23} 1`);
    m.expectEach('\0abc', `GETRANGE ~b -4 -1; GETRANGE ~b ${byte - 1} ${2 ** 32}`);
    m.refuses('max value bytes', 'GETREV ~a');
  }
  m.refuses(
    'max bitmap bytes',
    `APPEND ~a x; SETRANGE ~a ${2 ** 29 - 1} xx; BITFIELD ~a SET u2 ${2 ** 32 - 1} 0`,
  );
  m.refuses('out of range', `GETBIT ~a ${2 ** 32}; BITFIELD ~a GET u8 #${2 ** 29}`);
  m.expectEach('@bb', 'GETRANGE ~a -3 -1');
}

/** A HyperLogLog has Redis' bytes, in both directions. */
function sketches(m: Mirror): void {
  for (const command of [
    ...[...'abcde'].map((start) => `PFADD ~a ${series(400, (at) => start + at)}`),
    `PFADD ~b ${RARE_ELEMENTS}`,
    'PFMERGE ~b ~a',
    `PFADD ~a 1 ${RARE_ELEMENTS}`,
  ]) {
    const key = command.split(' ')[1];
    m.run(`PEXPIREAT ${key} ${FAR_MS}; ${command}`);
    m.show(key);
  }
  const full = new Map<number, number>(times(REGISTERS, (at) => [at, 17 + (at % 34)]));
  const runs = new Map<number, number>([
    ...[64, 65, 66, 67, 68].map((at) => [at, 32] as const),
    [134, 1],
    [REGISTERS - 1, 2],
  ]);
  const sparse = `${'HYLL\x01'.padEnd(15, '\0')}\x80\x3f\xff\xfc\x40\x40\x80\x7f\x77\x84`;
  for (const [registers, bytes] of [
    [full, denseSketch(full)],
    [runs, denseSketch(runs)],
    [runs, sparse],
  ] as const) {
    m.clear();
    const count = estimate(registers);
    m.expect('OK', [
      'MSET',
      '~a',
      bytes,
      '~cached',
      bytes.slice(0, 8) + littleEndian(BigInt(count), 8) + bytes.slice(16),
    ]);
    m.expectEach('OK', 'PFMERGE ~b ~none ~a');
    m.expect(sketchWith(registers), ['GET', '~b']);
    m.expectEach(count, 'PFCOUNT ~a; PFCOUNT ~cached; PFCOUNT ~none ~b');
    if (registers === full) continue;
    m.expectEach(1, 'PFADD ~b new');
    m.expectEach(count + 1, 'PFCOUNT ~cached ~b');
    m.expectEach(1, 'PFADD ~cached new');
    m.expectEach(count + 1, 'PFCOUNT ~cached');
    for (const broken of [
      bytes.slice(0, -1),
      `${bytes}\0`,
      bytes.slice(0, 15),
      `HYLX${bytes.slice(4)}`,
      `HYLL\x02${bytes.slice(5)}`,
    ]) {
      m.expect('OK', ['SET', '~a', broken]);
      m.refuses('', 'PFADD ~a x; PFCOUNT ~a; PFMERGE ~b ~a; PFMERGE ~a ~b');
    }
  }
}

/** A search stores what it would answer, and finds a place that is just within its reach. */
function places(m: Mirror): void {
  m.run(STATES.geo.build());
  for (const options of ['9000 KM', '9000 mi DESC COUNT 3', '90000 FT COUNT 2']) {
    const hits = itemsOf(m.ask(commandsOf(`GEORADIUS ~a 13 52 ${options} WITHDIST WITHHASH`)[0])).map(
      itemsOf,
    );
    const search = `GEOSEARCHSTORE ~to ~a FROMLONLAT 13 52 BYRADIUS ${options}`;
    const radius = `GEORADIUS ~a 13 52 ${options}`;
    for (const store of [
      search,
      `${search} STOREDIST`,
      `${radius} STOREDIST ~no STORE ~to`,
      `${radius} STORE ~no STOREDIST ~to`,
    ]) {
      const scores = hits.map((hit) => Number(hit[/STOREDIST( ~to)?$/.test(store) ? 1 : 2]));
      m.expectEach(hits.length, store);
      m.expect(
        scores.map((score) => between(score - 1e-4, score + 1e-4)),
        ['ZMSCORE', '~to', ...hits.map(([name]) => `${name}`)],
      );
    }
  }
  for (const key of ['~a', '~b', '~c'])
    for (let at = 0; at < 24; at++) {
      const [from, to] = [`m${at % 12}`, `m${(at + (at < 12 ? 6 : 1)) % 12}`];
      const meters = Number(m.ask(['GEODIST', key, from, to])) + 0.01;
      const search = `GEOSEARCH ${key} FROMMEMBER ${from}`;
      m.run(
        `${search} BYRADIUS ${meters} M; ${search} BYBOX ${2 * meters} ${meters} M; ${search} BYBOX ${meters} ${2 * meters} M`,
      );
    }
}

/** More entries, pending ones and consumers than default counts cover, or than one byte numbers. */
function backlog(m: Mirror): void {
  m.run(`${series(230, (at) => `XADD ~a ${at + 1} f v`, ';')}; XGROUP CREATE ~a g 0`);
  m.expectEach(
    1,
    series(125, (at) => `XGROUP CREATECONSUMER ~a g c${at}`, ';'),
  );
  m.expectEach(
    0,
    series(125, (at) => `XGROUP DELCONSUMER ~a g c${at}`, ';'),
  );
  for (const trim of [
    'MAXLEN ~ 131',
    'MAXLEN ~ 130',
    'MINID ~ 225',
    'MAXLEN ~ 0 LIMIT 199',
    'MAXLEN ~ 1 LIMIT 0',
    'MINID ~ 999',
    'MAXLEN = 7',
  ])
    m.run(
      `COPY ~a ~b REPLACE; XTRIM ~b ${trim}; XINFO STREAM ~b; COPY ~a ~b REPLACE; XADD ~b ${trim} 300 f ${'_'.repeat(500)}; XINFO STREAM ~b`,
    );
  m.run(`${series(3, (at) => `XGROUP CREATE ~a h${at} 9; XREADGROUP GROUP h${at} c COUNT 2 STREAMS ~a >`, ';')}; XREADGROUP GROUP g ann COUNT 120 STREAMS ~a >
    XAUTOCLAIM ~a g bob ${HOUR_MS} 0 COUNT 2; XDEL ~a 3 50; XAUTOCLAIM ~a g bob 0 - JUSTID; XINFO STREAM ~a FULL; XINFO STREAM ~a FULL COUNT -1; XPENDING ~a g
    XGROUP DESTROY ~a h0; XGROUP DELCONSUMER ~a g bob; XGROUP CREATE ~a h0 $; XINFO GROUPS ~a; XINFO CONSUMERS ~a h2; XREAD STREAMS ~a 0
    XADD ~a ${HALF_MAX}-${HALF_MAX - 1n} f v; XADD ~a * ${series(130, String)}; XADD ~a * f v; XCLAIM ~a h1 c 0 ${HALF_MAX}-${HALF_MAX} FORCE JUSTID
    XREADGROUP GROUP h1 c STREAMS ~a 0; XAUTOCLAIM ~a h1 d 0 0 JUSTID; XREAD STREAMS ~a ${HALF_MAX}-${HALF_MAX}; XGROUP DELCONSUMER ~a h1 d`);
  m.show('~a');
}

/** Words that the model's syntax lacks, each before those that mean the same. */
function synonyms(m: Mirror): void {
  m.run(
    'ZADD ~z 0 a 1 b 2 c; HSET ~h f 1 g 2 i 3; RPUSH ~l 2 3 1; XADD ~x 1-1 f v; XGROUP CREATE ~x g 0; SET ~s v; MSET ~w1 3 ~w2 2',
  );
  const table = commandsOf(`ZADD ~z INCR CH GT XX +Infinity c; ZADD ~z INCR inf c
    ZADD ~z -INF d 1e-999 e; ZADD ~z -inf d 0 e
    ZRANGE ~z 2 0 WITHSCORES LIMIT 1 2 REV BYSCORE; ZREVRANGEBYSCORE ~z 2 0 WITHSCORES LIMIT 1 2
    ZRANGE ~z 0 -1 LIMIT 1 -1; ZRANGE ~z 0 -1
    ZUNION 2 ~z ~z WITHSCORES AGGREGATE MIN WEIGHTS 2 3; ZUNION 2 ~z ~z WEIGHTS 2 3 AGGREGATE MIN WITHSCORES
    HPEXPIREAT ~h ${FAR_MS} FIELDS 1 f XX; HPEXPIREAT ~h ${FAR_MS} XX FIELDS 1 f
    HSETEX ~h FIELDS 1 f 5 PXAT ${FAR_MS} FXX; HSETEX ~h FXX PXAT ${FAR_MS} FIELDS 1 f 5
    HEXPIRE ~h 0 FIELDS 1 g; HPEXPIREAT ~h 1 FIELDS 1 g
    HGETEX ~h PXAT 0 FIELDS 1 i; HGETDEL ~h FIELDS 1 i
    SORT ~l BY nosort BY ~w*; LRANGE ~l 0 -1
    SORT ~l STORE ~to BY ~v* DESC BY ~w*; SORT ~l BY ~w* DESC STORE ~to
    LREM ~l -9223372036854775808 3; LREM ~l 0 3
    BLPOP ~l 0; BLPOP ~l 1
    BLMOVE ~l ~l left right 1e10; LMOVE ~l ~l LEFT RIGHT
    XADD ~x LIMIT 5 MAXLEN ~ 9 NOMKSTREAM 002-01 f v; XADD ~x 2-1 f v
    XADD ~new 0-* f v; XADD ~new 0-1 f v
    XREADGROUP NOACK BLOCK 0 COUNT 1 GROUP g c STREAMS ~x >; XREADGROUP GROUP g c COUNT 1 NOACK STREAMS ~x >
    XREADGROUP GROUP g c STREAMS ~x ${HALF_MAX}-${HALF_MAX}; XREADGROUP GROUP g c STREAMS ~x >
    XCLAIM ~x g d -1 2-1 RETRYCOUNT 5 RETRYCOUNT -1; XCLAIM ~x g d 0 2-1
    XSETID ~x 9 MAXDELETEDID 1 MAXDELETEDID 9 ENTRIESADDED 2; XSETID ~x 9 ENTRIESADDED 2 MAXDELETEDID 9
    XGROUP CREATE ~y g $ ENTRIESREAD 0 MKSTREAM; XGROUP CREATE ~y g 0 MKSTREAM ENTRIESREAD 0
    SETX ~s XX VALUE value; SET ~s value
    SETX ~s IFEQ value VALUE nx; SET ~s nx`);
  for (const [wire, words] of groupsOf(table, 2)) m.follow(m.plan(words), wire);
  m.run(
    'HSETEX ~h FIELDS 1 fields ex; ZADD ~z 1 nx 2 ch; GEOADD ~g 1 1 xx 2 2 ch; XADD ~x 10 maxlen 0; XREADGROUP GROUP g streams STREAMS ~x >; LPOS ~l rank',
  );
  for (const key of m.keys) m.show(key);
}

/** Well-formed words that are out of range or do not go together. They change nothing. */
function mistakes(m: Mirror): void {
  m.run(
    'ZADD ~z 1 a; HSET ~h f inf g 1e308; RPUSH ~l 1e-320; SADD ~e a; XADD ~x 5 f v; XGROUP CREATE ~x g 0; SET ~s 1',
  );
  const [least, name] = [-(2n ** 63n), '_'.repeat(1025)];
  m.refuses(
    'out of range',
    `SRANDMEMBER ~e ${least}; ZRANDMEMBER ~z ${least}; LPOS ~l a RANK ${least}; HRANDFIELD ~h ${2n ** 62n} WITHVALUES; ZRANDMEMBER ~z ${2n ** 62n} WITHSCORES
    HRANDFIELD ~h ${least / 2n} WITHVALUES; ZRANDMEMBER ~z ${least / 2n} WITHSCORES; BLPOP ~l 1e16; LPOP ~l -1; SPOP ~e -1; ZPOPMAX ~z -1; SETRANGE ~s -1 a; SETBIT ~s 0 -1`,
  );
  m.refuses('NaN or Infinity', 'HINCRBYFLOAT ~h f 1; HINCRBYFLOAT ~h g 1e308; HINCRBYFLOAT ~h g -infinity');
  m.refuses(
    'max consumer name bytes',
    `XGROUP CREATE ~x ${name} 0; XGROUP CREATECONSUMER ~x g ${name}; XGROUP SETCONSUMER ~x g ${name} 0 0; XREADGROUP GROUP g ${name} STREAMS ~x >; XCLAIM ~x g ${name} 0 5; XAUTOCLAIM ~x g ${name} 0 0`,
  );
  m.refuses(
    '',
    `SET ~s v XX NX; SET ~s v IFEQ 1 IFEQ 2; SET ~s v REV GET; SET ~s v PXAT 9 PX 9; SET ~s v EX 9223372036854776; SETEX ~s 9223372036854776 v; PSETEX ~s 0 v; SETX ~s VALUE a b
    GETEX ~s KEEPTTL; GETEX ~s EX 9 PX 9; GETEX ~s EX 9 PERSIST; INCRBYFLOAT ~s .; INCRBYFLOAT ~s ''; INCRBYFLOAT ~s 1e309; LCS ~s ~s IDX LEN
    BITCOUNT ~s 0 1 BIT x; BITPOS ~s -1; BITOP NOT ~s ~s ~s; BITFIELD ~s GET u64 0; BITFIELD ~s GET i65 0; BITFIELD ~s GET i0 0; BITFIELD ~s GET x8 0; BITFIELD ~s GET u8 #-1
    BITFIELD ~s SET u8 0 1 OVERFLOW; BITFIELD ~s OVERFLOW x; BITFIELD_RO ~s GET u8 0 SET u1 0 1; BITFIELD_RO ~s INCRBY u8 0 1 GET u8 0
    HEXPIRE ~h -1 FIELDS 1 f; HEXPIRE ~h 260000000001 FIELDS 1 f; HEXPIRE ~h 9 GT LT FIELDS 1 f; HEXPIRE ~h 9 NX FIELDS 0; HGETDEL ~h FIELDS 1 f g; HGETDEL ~h FIELDS 2 f; HGETDEL ~h FIELDS 1 f FIELDS 1 g
    HGETEX ~h KEEPTTL FIELDS 1 f; HGETEX ~h PERSIST EX 9 FIELDS 1 f; HGETEX ~h FIELDS 1 f EX; HSETEX ~h PERSIST FIELDS 1 f v; HSETEX ~h FIELDS 2 f v g; HPERSIST ~h EX 9 FIELDS 1 f; HMSET ~h f v g
    HRANDFIELD ~h 1 WITHVALUES x; SSCAN ~e 0 NOVALUES; ZSCAN ~z -1; HSCAN ~h 1x; HSCAN ~h 0 COUNT 0; SSCAN ~e 0 MATCH; SPOP ~e 1 1; SRANDMEMBER ~e 1 1; SINTERCARD 2 ~e; SINTERCARD 1 ~e LIMIT -1
    LMPOP 1 ~l LEFT COUNT 1 x; LMPOP 1 ~l LEFT COUNT 0; LMPOP 0 LEFT COUNT 1; BLPOP ~l -0.0001; LPOS ~l a RANK 0; LPOS ~l a MAXLEN -1; LPOS ~l a COUNT -1; SORT ~l; SORT ~l ALPHA GET; SORT_RO ~l ALPHA STORE ~s
    ZADD ~z LT NX 2 a; ZADD ~z LT GT 2 a; ZADD ~z 1e999 a; ZADD ~z '' a; ZADD ~z INCR 1 a 1 b; ZPOPMIN ~z 1 1; ZRANDMEMBER ~z 1 WITHSCORES x; ZLEXCOUNT ~z -a +; ZLEXCOUNT ~z - ''
    ZRANGE ~z 0 1 LIMIT 0 0; ZRANGE ~z - + BYSCORE BYLEX; ZRANGEBYSCORE ~z 0 1 REV; ZREVRANGE ~z 0 1 BYSCORE; ZRANGEBYLEX ~z - + WITHSCORES; ZDIFF 1 ~z AGGREGATE MIN; ZINTERSTORE ~s 2 ~z; ZINTERCARD 1 ~z LIMIT -1
    GEOADD ~z 0 -85.06 a; GEOADD ~z -180.01 0 a; GEOADD ~z XX NX 0 0 a; GEOADD ~z CH CH CH; GEOSEARCH ~z FROMMEMBER a BYBOX 1 -1 M; GEOSEARCH ~z FROMMEMBER a BYRADIUS 1 M STOREDIST; GEORADIUS ~z 0 0 1 M COUNT 0
    GEOSEARCH ~z FROMMEMBER a FROMLONLAT 0 0 BYRADIUS 1 M; GEOSEARCH ~z FROMMEMBER a BYBOX 1 1 M BYRADIUS 1 M; GEOSEARCHSTORE ~s ~z FROMMEMBER a BYRADIUS 1 M WITHHASH; GEORADIUSBYMEMBER_RO ~z a 1 M STOREDIST ~s
    XADD ~x 6-1-* f v; XADD ~x 66* f v; XADD ~x 6-${HALF_MAX + 1n} f v; XADD ~x MINID 1 MAXLEN 0 6 f v; XADD ~x MAXLEN 0 6; XTRIM ~x MAXLEN = 0 LIMIT 0; XTRIM ~x MAXLEN -1; XTRIM ~x MAXLEN 0 NOMKSTREAM; XTRIM ~x MAXLEN ~ 0 LIMIT -1
    XRANGE ~x (${HALF_MAX}-${HALF_MAX} +; XRANGE ~x - (0-0; XRANGE ~x (- +; XDEL ~x 5 +; XSETID ~x 6 MAXDELETEDID 6-1; XSETID ~x 6 ENTRIESADDED 0; XGROUP SETID ~x g 0 MKSTREAM; XGROUP CREATE ~x h +; XGROUP SETID ~x g 0 ENTRIESREAD -2
    XGROUP SETCONSUMER ~x g c -1 0; XGROUP SETCONSUMER ~x g c 0 -2; XAUTOCLAIM ~x g c 0 0 COUNT 0; XCLAIM ~x g c 0 5 FORCE 5; XPENDING ~x g IDLE 0 - +; XINFO STREAM ~x FULL COUNT 1 x; XREAD BLOCK -1 STREAMS ~x 0`,
  );
  for (const key of m.keys) m.show(key);
}

/** One byte too many is refused. A value may be longer than a member. */
function lengths(m: Mirror): void {
  const [member, value] = ['_'.repeat(MIB + 1), '_'.repeat(VALUE_BYTES)];
  m.run('RPUSH ~l a');
  m.refuses(
    'max member bytes',
    `HINCRBYFLOAT ~h ${member} 1; HSETEX ~h FIELDS 2 f v ${member} v; SADD ~e ${member}`,
  );
  m.refuses(
    'max value bytes',
    `XADD ~x 1 f ${value}; SETRANGE ~s ${VALUE_BYTES} x; LSET ~l 0 ${value}_; LINSERT ~l AFTER a ${value}_; SETEX ~s 9 ${value}_; MSETNX ~s v ~t ${value}_`,
  );
  m.run(
    `SETRANGE ~s ${VALUE_BYTES - 1} x; LSET ~l 0 ${value}; LREM ~l 0 ${value}; SETRANGE ~a 16383 x; SETRANGE ~b 8192 x; LCS ~a ~b LEN`,
  );
}

/** Short commands that would answer or build too much. */
function totals(m: Mirror): void {
  const member = '_'.repeat(MIB / 8);
  fill(m, [member]);
  m.run(`XADD ~x 1 f ${member}; XGROUP CREATE ~x g 0; SET ~s v`);
  m.refuses(
    'max answer bytes',
    `SRANDMEMBER ~S -193; HRANDFIELD ~H -193; ZRANDMEMBER ~Z -193; SORT ~S ALPHA${' GET #'.repeat(193)}`,
  );
  m.refuses('max built collection bytes', `SORT ~S ALPHA${' GET #'.repeat(256)} STORE ~s`);
  m.show('~s');
  // A script counts the items, so that they need not travel. The claim changes only what it answers.
  const count = (text: string): Reply =>
    m.ask(['EVAL', 'return #redis.call(unpack(ARGV))', '1', '~x', ...text.split(' ')]);
  const claimed = count(`XCLAIM ~x g c 0${' 1'.repeat(200)} FORCE`);
  m.talk.compare(
    [claimed, count(`XREAD STREAMS${' ~x'.repeat(200)}${' 0'.repeat(200)}`)],
    [between(185, 191), between(185, 191)],
  );
  m.expectEach([['1-0', 'c', between(0, HOUR_MS), Number(claimed) + 1]], 'XPENDING ~x g - + 9');
}

/** RESP3 nests a member with its score or value, where a command may answer several. */
function pairs(m: Mirror): void {
  fill(m, ['a']);
  m.run('COPY ~Z ~Y; COPY ~Z ~X');
  m.flush();
  m.talk.line.protocol = 3;
  m.expectEach(withFields({ proto: 3 }), 'HELLO 3');
  m.expectEach(
    [['a', '1']],
    `${['1', '-1', '5'].map((count) => `HRANDFIELD ~H ${count} WITHVALUES; ZRANDMEMBER ~Z ${count} WITHSCORES`).join(';')}
    ZRANGE ~Z 0 -1 WITHSCORES; ZREVRANGEBYSCORE ~Z 1 1 WITHSCORES; ZUNION 1 ~S WITHSCORES; ZDIFF 1 ~Z WITHSCORES; ZPOPMIN ~Y 1`,
  );
  m.expectEach(['a'], 'HRANDFIELD ~H 5; ZRANDMEMBER ~Z -1; ZINTER 1 ~Z; HKEYS ~H');
  m.expectEach(['a', '1'], 'ZPOPMAX ~X');
  m.expectEach(withFields({ proto: 2 }), 'HELLO 2');
  m.flush();
  m.talk.line.protocol = 2;
}
