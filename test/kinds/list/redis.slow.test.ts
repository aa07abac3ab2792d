import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis } from '../beside_redis.ts';

const KEYS = ['a', 'b', 'c', 'd'];
const EXTREMES = ['9223372036854775807', '-9223372036854775808', '-9223372036854775807', '4294967296'];
const NO_INTEGERS = ['', 'x', '1.5', '+1', '01', '9223372036854775808'];

/** The commands of the current MULTI that are still to be sent. Blocking commands do not wait there. */
const queued: string[][] = [];

function draw(random: SimRandom): string[] {
  const next = queued.shift();
  if (next !== undefined) return next;
  const key = () => (random.chance(30) ? random.pick(['text', 'none']) : random.pick(KEYS));
  const source = () => (random.chance(400) ? 'none' : key());
  const some = (most: number, one: () => string) => Array.from({ length: random.between(1, most) }, one);
  const element = () => random.pick(['', 'p', 'q', 'q', 'q', `e${random.below(40)}`, 'long'.repeat(200)]);
  const number = (bound: number) => {
    if (random.chance(80)) return random.pick([...EXTREMES, ...NO_INTEGERS]);
    return String(random.chance(750) ? random.below(bound) : -random.between(1, bound));
  };
  const index = () => number(random.pick([3, 20, 400]));
  const end = () => (random.chance(30) ? 'UP' : random.pick(['LEFT', 'right']));
  const maybe = (...words: string[]) => (random.chance(500) ? words : []);
  const multiPop = () => {
    const keys = some(3, source);
    const count = random.chance(900) ? String(keys.length) : number(5);
    return [
      count,
      ...keys,
      end(),
      ...maybe('COUNT', number(9)),
      ...(random.chance(50) ? ['COUNT', '1'] : []),
    ];
  };
  const badTimeout = () => random.pick(['-1', 'x', '']);
  const words = random.pick<() => string[]>([
    () => [random.pick(['LPUSH', 'RPUSH']), key(), ...some(random.pick([2, 8, 300]), element)],
    () => [random.pick(['LPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX']), key(), ...some(3, element)],
    () => [random.pick(['LPOP', 'RPOP']), key(), ...maybe(number(random.pick([3, 60])))],
    () => ['LMPOP', ...multiPop()],
    () => ['LMOVE', key(), key(), end(), end()],
    () => ['RPOPLPUSH', key(), key()],
    () => ['LLEN', key()],
    () => ['LINDEX', key(), index()],
    () => [
      'LRANGE',
      key(),
      ...random.pick([
        ['0', '-1'],
        [index(), index()],
      ]),
    ],
    () => ['LPOS', key(), element(), ...['RANK', 'count', 'MAXLEN'].flatMap((name) => maybe(name, index()))],
    // Redis 8.8 cuts this index to 32 bits, and refuses LREM's lowest count.
    () => ['LSET', key(), index().replace(/^-?(4294967296|922337203685477580[78])$/, '70000'), element()],
    () => ['LINSERT', key(), random.pick(['BEFORE', 'after', 'AFTER', 'AT']), element(), element()],
    () => ['LREM', key(), number(random.pick([3, 50])).replace(EXTREMES[1], EXTREMES[2]), element()],
    () => ['LTRIM', key(), number(8), random.chance(700) ? String(-random.between(1, 30)) : index()],
    () =>
      random.pick([
        ['DEL', key()],
        ['RENAME', random.pick(KEYS), random.pick(KEYS)],
        ['COPY', random.pick(KEYS), random.pick(KEYS), 'REPLACE'],
        ['EXISTS', ...KEYS],
        ['TYPE', key()],
        ['SET', 'text', 'v'],
        ['DEL', 'none'],
        ['EXPIREAT', key(), '9000000000'],
        ['EXPIRETIME', key()],
      ]),
    () =>
      random.pick([
        [random.pick(['BLPOP', 'BRPOP']), key(), badTimeout()],
        ['BLMPOP', badTimeout(), ...multiPop()],
        ['BLMOVE', key(), key(), end(), end(), badTimeout()],
        ['BRPOPLPUSH', key(), key(), badTimeout()],
      ]),
    () => {
      const list = () => random.pick([...KEYS, 'empty', 'empty']);
      const [from, to] = [random.pick(['LEFT', 'RIGHT']), random.pick(['LEFT', 'RIGHT'])];
      const blocking = random.pick([
        [random.pick(['BLPOP', 'BRPOP']), ...some(3, list), '0'],
        ['BLMPOP', '0.5', '2', list(), list(), from, ...maybe('COUNT', '3')],
        ['BLMOVE', list(), random.pick(KEYS), from, to, '1'],
        ['BRPOPLPUSH', list(), random.pick(KEYS), '0'],
      ]);
      queued.push(blocking, ['EXEC']);
      return ['MULTI'];
    },
  ])();
  if (words[0].startsWith('L') && random.chance(30))
    return random.pick([words.slice(0, -1), [...words, 'x']]);
  return words;
}

let lastRandom: SimRandom | undefined;

compareWithRedis('lists', {
  commands: 2000,
  draw(random) {
    if (random !== lastRandom) queued.length = 0;
    lastRandom = random;
    return draw(random);
  },
  normalize(words, reply) {
    const [verb, , index] = words;
    if (verb === 'LPOS' && words[3] === 'RANK' && words[4] === '-9223372036854775808') return 'a bad rank';
    return (verb === 'LINDEX' || verb === 'LSET') && NO_INTEGERS.includes(index) ? 'a bad index' : reply;
  },
});
