/** A seeded log over all kinds, as a cluster of peer revision 16 writes it. It surrounds the collections of `random_log.ts`. */
import { SimRandom } from '../../../sim/env/random.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { encodeWrite } from '../../../src/kv/operations/write_codec.ts';
import type { Point, Write } from '../../../src/kv/requests/request.ts';
import { randomLog, requestAt } from './random_log.ts';

const REVISION = 16;
/** A word in braces is drawn anew each time. */
const COMMANDS = `
  SET text{3} {value}; SET text{3} {value} PX {ttl}; APPEND text{3} {value}; INCRBY counter {100}
  SETBIT bits{2} {400000} 1; BITFIELD bits{2} INCRBY u8 {400000} 3; PFADD unique {1000}
  JSON.SET doc{3} $ {"n":1,"all":[],"v":[1,{100}]}; JSON.NUMINCRBY doc{3} .n 2; JSON.ARRAPPEND doc{3} .all "{value}"
  VADD vectors{2} VALUES 2 1 {100} e{30}; VREM vectors{2} e{30}; GEOADD places {100} {80} p{300}
  HSET timed{2} f{40} {value} f{40} {value}; HPEXPIRE timed{2} {ttl} FIELDS 2 f{40} f{40}; HPERSIST timed{2} FIELDS 1 f{40}
  HSET small{20} f{3} {100}; HINCRBY small{20} f{3} 1; HDEL small{20} f{3}; DEL small{20}; PEXPIRE small{20} {ttl}
  SADD wide{2} {long}; SREM wide{2} {long}; SMOVE wide{2} wide{2} {long}; PEXPIRE wide{2} 9{ttl}
  ZINCRBY zset{2} {100} m{50}; ZREM zset{2} m{50}; LINSERT list{2} BEFORE v {value}
  XGROUP CREATE stream{2} g 0 MKSTREAM; XREADGROUP GROUP g c{3} COUNT 3 STREAMS stream{2} >
  XAUTOCLAIM stream{2} g c{3} 0 0 COUNT 2; PERSIST {kind}{2}; PEXPIRE {kind}{2} 900000`;
const OF_WHOLE_KEYS = `
  RENAME {kind}1 {kind}0; COPY {kind}0 {kind}1 REPLACE; COPY {kind}{2} spare REPLACE; RENAME {kind}1 spare; DEL {kind}1
  SET spare {value}; PEXPIRE {kind}1 {ttl}; ZUNIONSTORE spare 2 zset1 set1; SINTERSTORE spare set0 set1
  BITOP XOR bits1 bits0 bits1; LTRIM list{2} {20} -2{9}`;
const READS = `
  HGET hash{2} m{3000}; HGETALL timed{2}; HGETALL small{20}; LRANGE list{2} -3{9} -1; ZRANGE zset{2} {40} 40 WITHSCORES
  XREVRANGE stream{2} + - COUNT 5; SCARD set{2}; GETBIT bits{2} {400000}; JSON.GET doc{3} .n`;
const KINDS = 'hash set zset list stream timed wide bits doc text vectors small'.split(' ');

function draw(random: SimRandom, commands: string): Point {
  const kind = random.pick(KINDS);
  const fill = (_whole: string, name: string): string => {
    if (name === 'kind') return kind;
    if (name === 'ttl') return `${random.between(1, 400)}`;
    if (name === 'long') return `${random.below(3)}`.padStart(random.pick([200, 9000]), 'é');
    if (name === 'value') return `${random.below(1000)}`.padEnd(random.pick([1, 20, 70, 600]), 'ü');
    return `${random.below(Number(name))}`;
  };
  const command = random.pick(commands.trim().split(/[;\n] */));
  return requestAt(REVISION, command.replace(/\{(\w+)\}/g, fill).split(' '));
}

export function drawRead(random: SimRandom): Point {
  return draw(random, READS);
}

/** The payloads of so many entries. The time advances by a millisecond with each. */
export function mixedLog(seed: string, entries: number): Uint8Array[] {
  const random = new SimRandom(seed);
  const growth = randomLog(seed, entries);
  const command = (line: string) => requestAt(REVISION, line.split(' '));
  const other = () => draw(random, random.chance(40) ? OF_WHOLE_KEYS : COMMANDS);
  const fixed = new Map<number, Point | Write>([
    [0, { type: 'tick' }],
    [entries / 10, command('VINDEX CREATE docs ON b PREFIX doc PATH v DIM 2')],
    [entries / 2, command('VINDEX DROP docs')],
    [entries - entries / 5, command('DROP BUCKET b')],
    [entries - entries / 20, command('FLUSHALL')],
  ]);
  const drawWrite = (): Point | Write => {
    const grown: Write = growth.next().value;
    if (grown.type === 'tick' || random.chance(350)) return grown;
    if (random.chance(500)) return other();
    const points = grown.type === 'transaction' ? grown.success : [grown as Point];
    const success = [other(), ...points, drawRead(random), ...points, other()];
    if (random.chance(150)) success.push(command('LSET missing 0 aborts'));
    const guard = { type: 'revision', is: '=', revision: 0, bucket: 'b', key: utf8('small0') } as const;
    return { type: 'transaction', guards: random.chance(100) ? [guard] : [], success, failure: [other()] };
  };
  return Array.from({ length: entries }, (_none, at) =>
    encodeWrite((fixed.get(at) ?? drawWrite()) as Write, at + 1),
  );
}
