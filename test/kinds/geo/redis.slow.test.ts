/** Every geo command, beside a real Redis. */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis, type Parsed, sorted } from '../beside_redis.ts';

const KEYS = ['town', 'town', 'world', 'world', 'date line', 'text', 'missing'];
/** The middle of each key's places, and how many degrees they reach from it. */
const REGIONS: Record<string, [number, number, number]> = {
  town: [13.4, 52.5, 0.05],
  'date line': [180, -17, 3],
};

function draw(random: SimRandom): string[] {
  const key = random.pick(KEYS);
  const [east, north, reach] = REGIONS[key] ?? [0, 0, 60];
  const near = (middle: number) => middle + (reach * random.between(-1e6, 1e6)) / 1e6;
  const position = () =>
    random.chance(10)
      ? random.pick([
          ['181', '0'],
          ['0', '86'],
          ['x', '1'],
        ])
      : [(((near(east) + 540) % 360) - 180).toFixed(7), near(north).toFixed(7)];
  const member = () => `p${random.below(150)}`;
  const several = (one: () => string[]) => Array.from({ length: random.between(1, 8) }, one).flat();
  const [unit, perDegree] = random.pick([
    ['m', 111e3],
    ['KM', 111],
    ['ft', 364e3],
    ['mi', 69],
  ] as const);
  const length = () => `${((reach * perDegree * random.between(1, 1000)) / 2000).toFixed(3)}`;
  const some = (...options: string[][]) => options.filter(() => random.chance(350)).flat();
  const order = () => some([random.pick(['ASC', 'desc'])], ['COUNT', `${random.between(1, 5)}`]);
  const shown = () => [...order(), ...some(['WITHCOORD'], ['withdist'], ['WITHHASH'])];
  const area = () => [
    ...(random.chance(500) ? ['FROMMEMBER', member()] : ['FROMLONLAT', ...position()]),
    ...(random.chance(500) ? ['BYRADIUS', length(), unit] : ['BYBOX', length(), length(), unit]),
  ];
  const around = (suffix: string) => [
    ...(random.chance(500)
      ? [`GEORADIUS${suffix}`, key, ...position()]
      : [`GEORADIUSBYMEMBER${suffix}`, key, member()]),
    length(),
    unit,
  ];
  const add = () => [
    'GEOADD',
    key === 'missing' ? 'text' : key,
    ...some([random.pick(['NX', 'xx'])], ['CH']),
    ...several(() => [...position(), member()]),
  ];
  return random.pick<() => string[]>([
    add,
    add,
    () => [random.pick(['GEOPOS', 'GEOHASH']), key, ...several(() => [member()])],
    () => ['GEODIST', key, member(), member(), ...some([random.pick([unit, unit, 'yd'])])],
    () => ['GEOSEARCH', key, ...area(), ...shown()],
    () => [...around(random.pick(['', '_RO'])), ...shown()],
    () => ['GEOSEARCHSTORE', 'found', key, ...area(), ...order(), ...some(['STOREDIST'])],
    () => [...around(''), ...order(), random.pick(['STORE', 'STOREDIST']), 'found'],
    () => ['ZRANGE', random.pick([key, 'found']), '0', '20', 'WITHSCORES'],
    () => (random.chance(900) ? ['SET', 'text', 'x'] : ['GEOSEARCH', key, ...area().slice(0, -1), 'ANY']),
  ])();
}

/** Redis checks a key's type between the arguments, prints 17 digits, and has its own order for a search without one. */
function normalize(words: readonly string[], reply: Parsed): Parsed {
  if (typeof reply === 'string') return reply.startsWith('-') ? '-' : reply;
  const rounded = (part: Parsed): Parsed =>
    typeof part === 'string'
      ? part.replace(
          /^([$,])(-?\d+\.\d{5,}(e.\d+)?)$/,
          (_all, type, digits) => type + Number(digits).toPrecision(9),
        )
      : part.map(rounded);
  const isUnordered =
    /SEARCH|RADIUS/.test(words[0]) && !words.some((word) => /^(ASC|desc|COUNT)$/.test(word));
  return isUnordered ? sorted(rounded(reply)) : rounded(reply);
}

compareWithRedis('geo commands', { draw, normalize, commands: 1500 });
