/** Digests, and the writes that compare a value, beside Redis. */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis } from '../beside_redis.ts';

/** Those of '' and '7', one in capitals, and one that no value has. */
const DIGESTS = ['2d06800538d394c2', '06eed105b82285fa', '2D06800538D394C2', 'z'.repeat(16)];
/** XXH3 changes its method at each of these lengths. */
const EDGES = [2, 4, 8, 16, 32, 64, 96, 128, 240, 1024, 1088, 2048, 9000];

const key = (random: SimRandom): string => random.pick(['a', 'a', 'b', 'c', 'list']);
const value = (random: SimRandom): string => random.pick(['', '7', 'x']);
const maybe = (random: SimRandom, ...choices: string[][]): string[] => random.pick([[], ...choices]);
const expiry = (random: SimRandom): string[] =>
  maybe(random, ['KEEPTTL'], ['exat', '4000000000'], ['PXAT', '1']);

function comparison(random: SimRandom): string[] {
  return random.chance(500)
    ? [random.pick(['IFEQ', 'ifne']), value(random)]
    : [random.pick(['IFDEQ', 'IFDNE']), random.pick(DIGESTS)];
}

function pairs(random: SimRandom): string[] {
  const count = random.between(1, 3);
  return [`${count}`, ...Array.from({ length: count }, () => [key(random), value(random)]).flat()];
}

function text(random: SimRandom): string {
  const length = random.chance(500) ? random.pick(EDGES) + random.between(-2, 2) : random.below(3000);
  return Array.from({ length }, () => String.fromCharCode(random.between(33, 126))).join('');
}

compareWithRedis('digests', {
  commands: 1000,
  draw: (random) => (random.chance(500) ? ['SET', 'a', text(random)] : ['DIGEST', 'a']),
});

compareWithRedis('writes that compare', {
  commands: 1500,
  draw: (random) =>
    random.pick([
      [
        'SET',
        key(random),
        value(random),
        ...comparison(random),
        ...expiry(random),
        ...maybe(random, ['GET']),
      ],
      ['DELEX', key(random), ...maybe(random, comparison(random), comparison(random), ['IFEQ'])],
      ['MSETEX', ...pairs(random), ...maybe(random, ['NX'], ['xx'], ['NX', 'XX']), ...expiry(random)],
      ['MSETEX', random.pick(['0', 'x', '2']), 'a', 'b'],
      [random.pick(['GET', 'DIGEST', 'EXPIRETIME']), key(random)],
      ['RPUSH', 'list', 'x'],
    ]),
});
