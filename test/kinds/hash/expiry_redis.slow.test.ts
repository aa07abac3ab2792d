/** The commands on the expiry of fields, beside a real Redis. The two clocks differ, so all times lie far ahead or in the past. */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis, type Parsed, sorted } from '../beside_redis.ts';

const KEYS = ['small', 'small', 'large', 'large', 'twin', 'text', 'missing'];
const YEAR_2100_MS = 4_102_444_800_000;

function draw(random: SimRandom): string[] {
  const key = random.pick(KEYS);
  const written = key === 'missing' ? 'text' : key;
  const name = () => `f${random.below(key === 'large' ? 300 : 6)}`;
  const names = () => [...new Set(Array.from({ length: random.between(1, key === 'large' ? 40 : 3) }, name))];
  const fields = (one = (field: string) => [field]) =>
    ((all) => ['FIELDS', `${all.length}`, ...all.flatMap(one)])(names());
  const pair = (field: string) => [field, `${random.below(9)}`];
  const at = (unitMs: number) =>
    `${random.chance(80) ? 1 : Math.floor((YEAR_2100_MS + 500 * random.below(8)) / unitMs)}`;
  const time = () =>
    random.pick([
      ['EXAT', at(1000)],
      ['pxat', at(1)],
    ]);
  const maybe = (...choices: string[][]) => (random.chance(600) ? random.pick(choices) : []);
  const condition = () => maybe(['NX'], ['xx'], ['GT'], ['LT']);
  const words = random.pick<() => string[]>([
    () => ['HSET', written, ...names().flatMap(pair)],
    () => [
      'HSETEX',
      written,
      ...maybe(['FNX'], ['FXX'], []),
      ...maybe(time(), time(), ['KEEPTTL']),
      ...fields(pair),
    ],
    () => ['HEXPIREAT', key, at(1000), ...condition(), ...fields()],
    () => ['HPEXPIREAT', key, at(1), ...condition(), ...fields()],
    () => [
      random.pick(['HEXPIRE', 'HPEXPIRE']),
      key,
      random.pick(['0', '-1', 'x', '9223372036854775807']),
      ...fields(),
    ],
    () => [random.pick(['HPERSIST', 'HGETDEL']), key, ...fields()],
    () => [random.pick(['HEXPIRETIME', 'HPEXPIRETIME', 'HTTL', 'HPTTL']), key, ...fields()],
    () => ['HGETEX', key, ...maybe(time(), ['PERSIST']), ...fields()],
    () =>
      random.pick([
        ['HINCRBY', written, name(), '1'],
        ['HSETNX', written, name(), '1'],
        ['HDEL', key, name()],
      ]),
    () => [random.pick(['HGETALL', 'HLEN', 'TYPE', 'EXISTS']), key],
    () =>
      random.pick([
        ['SET', 'text', 'x'],
        ['COPY', 'small', 'twin', 'REPLACE'],
        ['RENAME', 'twin', 'small'],
      ]),
  ])();
  return words.includes('FIELDS') && random.chance(30) ? words.slice(0, -1) : words;
}

/** The texts of these errors differ between the versions of Redis 8. */
function normalize([verb]: readonly string[], reply: Parsed): Parsed {
  if (typeof reply === 'string') return reply.startsWith('-') ? '-' : reply;
  if (verb.endsWith('TTL')) return reply.map((item) => `${item}`.replace(/^:\d+/, ':some'));
  return verb === 'HGETALL' ? sorted(reply, 2) : reply;
}

compareWithRedis('fields with an expiry', { draw, normalize, commands: 1500 });
