/** Every command on hashes, beside a real Redis. */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis, type Parsed, sorted } from '../beside_redis.ts';

/** These hashes stay within Redis' compact encoding, so their order is compared too. */
const SMALL = ['small1', 'small2'];
const KEYS = [...SMALL, 'large1', 'large2', 'text', 'missing'];
const INTEGERS = ['0', '1', '-7', '42', '9223372036854775807', '-9223372036854775808', '9223372036854775808'];
/** Their sums are exact in binary too. */
const DECIMALS = ['0.5', '-2.25', '1e2', '.125', '3.', '+4', '-0'];
const NO_NUMBERS = ['', 'x', ' 1', '1 ', '01x', 'inf', '-Infinity', 'nan'];
const COUNTS = ['0', '1', '3', '-1', '-5', '2000', 'x', '9223372036854775807', '-9223372036854775808'];

function draw(random: SimRandom): string[] {
  const key = random.pick(KEYS);
  const isSmall = !key.startsWith('large');
  const written = key === 'missing' ? 'text' : key;
  const name = () => (random.chance(30) ? '' : `f${random.below(isSmall ? 12 : 600)}`);
  const value = () =>
    !isSmall && random.chance(100)
      ? 'v'.repeat(random.below(1500))
      : random.pick(random.pick([INTEGERS.slice(0, 4), DECIMALS, NO_NUMBERS]));
  const several = (one: () => string[]) =>
    Array.from({ length: random.between(1, isSmall ? 4 : 60) }, one).flat();
  const pairs = () => several(() => [name(), value()]);
  const twin = key.endsWith('1') ? key.replace('1', '2') : key.replace('2', '1');
  const words = random.pick<() => string[]>([
    () => ['HSET', written, ...pairs()],
    () => ['HMSET', written, ...pairs()],
    () => ['HSETNX', written, name(), value()],
    () => ['HDEL', key, ...several(() => [name()])],
    () => [random.pick(['HGET', 'HEXISTS', 'HSTRLEN']), key, name()],
    () => ['HMGET', key, ...several(() => [name()])],
    () => [random.pick(['HLEN', 'HGETALL', 'HKEYS', 'HVALS']), key],
    () => ['HINCRBY', written, name(), random.pick([...INTEGERS.slice(0, 4), ...NO_NUMBERS])],
    () => ['HINCRBY', written, 'extreme', random.pick(INTEGERS)],
    () => ['HINCRBYFLOAT', written, name(), random.pick([...DECIMALS, ...NO_NUMBERS])],
    () =>
      ['HRANDFIELD', key, random.pick(COUNTS), random.pick(['withvalues', 'x'])].slice(
        0,
        random.between(2, 4),
      ),
    () => ['HSCAN', key, '0', 'COUNT', '5000', ...(random.chance(500) ? ['match', 'f*1'] : [])],
    () => ['HSCAN', key, '0', 'NOVALUES', 'COUNT', '5000'],
    () => ['HSCAN', key, random.pick(['x', '1.5'])],
    () => [random.pick(['EXISTS', 'TYPE', 'STRLEN']), key],
    () =>
      random.chance(800)
        ? ['SET', 'text', 'x']
        : random.pick([
            ['DEL', key],
            ['RENAME', key, twin],
            ['COPY', key, twin, 'REPLACE'],
          ]),
  ])();
  if (!words[0].startsWith('H') || words[0] === 'HSCAN' || !random.chance(40)) return words;
  return random.chance(500) ? words.slice(0, -1) : [...words, 'extra'];
}

function normalize([verb, key, count, option]: readonly string[], reply: Parsed): Parsed {
  if (verb === 'HRANDFIELD' && Number(count ?? 1) < 2000) return shapeOf(reply);
  if (typeof reply === 'string' || (SMALL.includes(key) && verb !== 'HRANDFIELD')) return reply;
  if (verb === 'HSCAN') return [reply[1], sorted(reply[2], option === 'NOVALUES' ? 1 : 2)];
  if (verb === 'HGETALL') return sorted(reply, 2);
  return ['HKEYS', 'HVALS', 'HRANDFIELD'].includes(verb) ? sorted(reply) : reply;
}

/** Leaves out the text of random strings. */
function shapeOf(reply: Parsed): Parsed {
  return typeof reply === 'string' ? reply.replace(/^\$.*/, '$') : reply.map(shapeOf);
}

compareWithRedis('hashes', { draw, normalize, commands: 1500 });
