/** Seeded writes over all kinds, and a reader of all that a node holds. Both work with every release, which refuses what it lacks. */
import { type Answer, answerOfReply } from '../../../sim/database/spec/answer.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import type { Client } from '../../../src/client/client.ts';

const BUCKETS = ['default', 'other'];
const KINDS = 'text count bits unique doc hash set zset list stream places vectors'.split(' ');
/** A word in braces is drawn anew each time. Expiries lie far ahead, so that all readers find the same keys. */
const WRITES = `
  SET text{4} {value}; SET text{4} {value} PX 9{ttl}; APPEND text{4} {value}; SETRANGE text{4} {90000} {value}; GETDEL text{4}
  MSET text{4} {value} text{4} {value}; INCRBY count{4} {100}; INCRBYFLOAT count{4} 0.{100}; MSETEX 1 text{4} {value} PX 9{ttl}
  SETBIT bits{4} {900000} 1; BITFIELD bits{4} INCRBY u8 {900000} 3; BITOP XOR bits{4} bits{4} bits{4}; PFADD unique{4} {1000}
  PFMERGE unique{4} unique{4}; SET doc{4} {json}; JSET doc{4} n {100}; JSET doc{4} all[0] {json}; JINCR doc{4} n 0.{100}
  JDEL doc{4} all[0]; JSON.SET doc{4} $ {json}; JSON.SET doc{4} $..n {100}; JSON.NUMINCRBY doc{4} $..n 2; JSON.DEL doc{4} $.all[0]
  JSON.ARRAPPEND doc{4} .all {json}; JSON.STRAPPEND doc{4} $.s "é"; JSON.MERGE doc{4} $ {"m":{100},"s":null}; JSON.CLEAR doc{4} $.all
  JSON.NUMMULTBY doc{4} .f 1.5; JSON.ARRPOP doc{4} $.all; JSON.ARRTRIM doc{4} $.all 0 {9}; JSON.TOGGLE doc{4} $.b
  HSET hash{4} f{200} {value} f{200} {value}; HINCRBY hash{4} n {9}; HDEL hash{4} f{200}; HPEXPIRE hash{4} 9{ttl} FIELDS 1 f{200}
  SADD set{4} m{200} {value}; SREM set{4} m{200}; SPOP set{4} {3}; SMOVE set{4} set{4} m{200}; SUNIONSTORE set{4} set{4} set{4}
  ZADD zset{4} {100} m{200} {100} m{200}; ZINCRBY zset{4} 0.{100} m{200}; ZPOPMIN zset{4} {3}; ZUNIONSTORE zset{4} 2 zset{4} set{4}
  RPUSH list{4} {value} {value} {value}; LPOP list{4} {3}; LMOVE list{4} list{4} LEFT RIGHT; LSET list{4} {9} {value}
  LMPOP 2 list{4} list{4} RIGHT COUNT 2; SORT set{4} ALPHA LIMIT 0 9 STORE list{4}; GEOADD places{4} {100} {80} p{99}
  XADD stream{4} * n {value}; XADD stream{4} MAXLEN 2{9} * n {100}; XGROUP CREATE stream{4} g 0 MKSTREAM
  XREADGROUP GROUP g c{3} COUNT 3 STREAMS stream{4} >; XAUTOCLAIM stream{4} g c{3} 0 0 COUNT 2; XTRIM stream{4} MAXLEN 1{9}
  VADD vectors{4} VALUES 2 1 {100} e{30} NOQUANT; VREM vectors{4} e{30}; VSETATTR vectors{4} e{30} {"n":{100}}
  EVAL return(redis.call('incrby',KEYS[1],#redis.call('set',KEYS[2],ARGV[1]).ok)) 2 count{4} text{4} {value}`;
const RARE_WRITES = `
  RENAME {kind}{4} {kind}{4}; COPY {kind}{4} {kind}{4} REPLACE; DEL {kind}{4}; PEXPIRE {kind}{4} 9{ttl}; PERSIST {kind}{4}
  USE default; USE other`;
const INDEXES = [
  'VINDEX CREATE near PREFIX doc PATH v DIM 2',
  'FT.CREATE words ON HASH PREFIX 1 hash SCHEMA n NUMERIC f1 TEXT',
];
const READS: Readonly<Record<string, readonly string[]>> = {
  hash: ['HGETALL key', 'HPEXPIRETIME key FIELDS 3 f1 f2 f3'],
  set: ['SMEMBERS key'],
  zset: ['ZRANGE key 0 -1 WITHSCORES'],
  places: ['ZRANGE key 0 -1 WITHSCORES'],
  list: ['LRANGE key 0 -1'],
  stream: ['XRANGE key - +', 'XPENDING key g'],
  vectors: ['VRANGE key - +', 'VEMB key e1', 'VGETATTR key e1'],
};

/** Sends so many writes, some of them in transactions. Returns how many were accepted. */
export async function writeRandomly(client: Client, random: SimRandom, count: number): Promise<number> {
  const lines = [...INDEXES];
  while (lines.length < count) {
    const draw = () => drawLine(random, random.chance(80) ? RARE_WRITES : WRITES);
    if (random.chance(50)) lines.push('MULTI', drawLine(random, WRITES), drawLine(random, WRITES), 'EXEC');
    else lines.push(draw());
  }
  const replies = await Promise.all(lines.map((line) => client.command(...line.split(' '))));
  return replies.filter(({ type }) => type !== 'error').length;
}

function drawLine(random: SimRandom, lines: string): string {
  const kind = random.pick(KINDS);
  const fill = (_whole: string, name: string): string => {
    if (name === 'kind') return kind;
    if (name === 'ttl') return `${random.between(1e9, 2e9)}`;
    if (name === 'value') return `${random.below(1000)}`.padEnd(random.pick([1, 20, 70, 600]), 'ü');
    if (name !== 'json') return `${random.below(Number(name))}`;
    const v = [random.between(1, 99), random.between(1, 99)];
    return `{"s":"a\\u00e9","n":${random.below(9)},"f":1.50,"b":true,"all":[{"n":1e2},12345678901234567890],"v":[${v}]}`;
  };
  return random.pick(lines.trim().split(/[;\n] */)).replace(/\{(\w+)\}/g, fill);
}

/** The answers to those reads that the node accepts, by bucket and read. */
export async function readAll(client: Client): Promise<Map<string, Answer>> {
  const all = new Map<string, Answer>();
  for (const bucket of BUCKETS) {
    await client.command('USE', bucket);
    const lines = KINDS.flatMap((kind) =>
      [0, 1, 2, 3].flatMap((n) =>
        ['EXISTS key', 'PEXPIRETIME key', ...(READS[kind] ?? ['GET key'])].map((read) =>
          read.replace('key', kind + n),
        ),
      ),
    );
    for (const line of [...lines, 'DBSIZE', 'FT.SEARCH words @n:[0,inf] NOCONTENT LIMIT 0 0']) {
      const reply = await client.command(...line.split(' '));
      // Bitmaps and sketches are no text.
      const answer =
        reply.type === 'bulk' && reply.value
          ? Buffer.from(reply.value).toString('latin1')
          : answerOfReply(reply);
      if (reply.type !== 'error') all.set(`${bucket}: ${line}`, answer);
    }
  }
  return all;
}
