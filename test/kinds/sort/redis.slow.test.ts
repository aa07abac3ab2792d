/** Redis leaves some orders open: of a set that is not sorted, and of equal texts. The draws avoid showing them. */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis } from '../beside_redis.ts';

const ODD_NUMBERS = ['3 ', '1e2', '-0', '.5', 'inf', '-inf', 'nan', '1e999', '1e-999', '0e-999', 'x'];
const BY = ['w_*', 'h_*->f', 'h_*->none', 'w_*->f', 'h_*', 'h_*->', '*'];
const GET = [...BY, '#', '##', 'w_1', 'w_**', 'h_*->g->h'];

const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make);
const element = (random: SimRandom): string => String(random.below(random.pick([12, 12, 400])));
const elements = (random: SimRandom): string[] =>
  times(random.pick([1, 3, 3, 8, 8, 150]), () => element(random));
const weight = (random: SimRandom): string =>
  random.chance(15) ? random.pick(ODD_NUMBERS) : String(random.between(-9, 9) / 2);
const bound = (random: SimRandom): string =>
  random.chance(50)
    ? random.pick(['x', '2147483647', '-9223372036854775808'])
    : String(random.between(-2, 12));

function sort(random: SimRandom): string[] {
  const key = random.pick(['list', 'list', 'set', 'zset', 'to', random.pick(['none', 'w_1', 'h_1'])]);
  const gets = times(random.below(3), () => ['GET', random.pick(GET)]);
  const store = random.chance(250) ? [['STORE', random.pick(['to', 'to', 'w_2'])]] : [];
  const text = random.pick(BY);
  // Redis collates texts by its locale unless it stores them. Only whole numbers sort alike in all locales.
  const options = [
    // A stored list may hold empty strings, which count as 0 here and as no number in Redis 8.
    ...(key === 'to' ? [['BY', 'w_*']] : []),
    ...random.pick([
      gets,
      [...gets, ['by', random.pick(BY)]],
      key !== 'to' ? [...gets, ['ALPHA']] : gets,
      store.length > 0 ? [['BY', text], ['alpha'], ['GET', text]] : gets,
      store.length > 0 || key !== 'set'
        ? [...gets, ['BY', random.pick(['nosort', '#'])], ['BY', text]]
        : gets,
    ]),
    ...store,
    ...times(random.below(3), () => [random.pick(['ASC', 'DESC', 'desc'])]),
    ...(random.chance(400) ? [['LIMIT', bound(random), bound(random)]] : []),
    ...(random.chance(30) ? [[random.pick(['BY', 'GET', 'STORE', 'LIMIT', 'x'])]] : []),
  ];
  return [random.chance(200) ? 'SORT_RO' : 'SORT', key, ...options.flat()];
}

function change(random: SimRandom): string[] {
  return random.pick([
    () => ['RPUSH', 'list', ...elements(random)],
    () => ['SADD', 'set', ...elements(random)],
    () => ['ZADD', 'zset', ...elements(random).flatMap((member) => [String(random.below(5)), member])],
    () => ['SET', `w_${element(random)}`, weight(random)],
    () => ['SET', `h_${random.below(12)}->`, weight(random)],
    () => ['HSET', `h_${element(random)}`, 'f', weight(random), 'g->h', 'v'.repeat(random.pick([1, 600]))],
    () => ['DEL', random.pick(['list', 'set', 'zset', 'to']), `w_${element(random)}`, `h_${element(random)}`],
    () => ['LRANGE', 'to', '0', '-1'],
    () =>
      random.pick([
        ['PEXPIREAT', 'to', '9000000000000'],
        ['PEXPIRETIME', 'to'],
        ['TYPE', 'to'],
      ]),
  ])();
}

compareWithRedis('SORT and SORT_RO', {
  commands: 600,
  draw: (random) => (random.chance(450) ? sort(random) : change(random)),
});
