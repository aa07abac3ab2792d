/** Every command on sets, beside a real Redis. */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis, type Parsed, sorted } from '../beside_redis.ts';

const SETS = ['small1', 'small2', 'large1', 'large2', 'large3'];
/** `integers` is never a destination, so it stays in Redis' sorted encoding. */
const KEYS = [...SETS, ...SETS, 'integers', 'text', 'missing'];
const BAD_COUNTS = ['x', '1.5', '', '-9223372036854775808', '9223372036854775808'];
const INTEGERS = ['0', '-1', '-10', '-9', '9', '10', '100', '9223372036854775807', '-9223372036854775808'];

function draw(random: SimRandom): string[] {
  const key = random.pick(KEYS);
  const isSmall = !key.startsWith('large');
  const member = (): string => {
    if (key === 'integers') return random.pick(INTEGERS);
    if (random.chance(30)) return 'm'.repeat(300 * random.below(6));
    return String(random.below(isSmall ? 20 : 900));
  };
  const members = () => Array.from({ length: random.between(1, isSmall ? 5 : 150) }, member);
  const keys = Array.from({ length: random.between(1, 4) }, () => random.pick(KEYS));
  const destination = random.pick([...SETS, 'text']);
  const combination = random.pick(['SUNION', 'SINTER', 'SDIFF']);
  const limit = () => [random.pick(['limit', 'LIMIT', 'x']), random.pick(['0', '1', '7', '300', '-1', 'x'])];
  const words = random.pick<() => string[]>([
    () => ['SADD', key === 'missing' ? 'text' : key, ...members()],
    () => ['SADD', key === 'missing' ? 'text' : key, ...members()],
    () => ['SREM', key, ...members()],
    () => ['SISMEMBER', key, member()],
    () => ['SMISMEMBER', key, ...members()],
    () => [random.pick(['SCARD', 'SMEMBERS']), key],
    () => ['SMOVE', key, destination, member()],
    () => [combination, ...keys],
    () => (random.chance(400) ? [`${combination}STORE`, destination, ...keys] : [combination, key]),
    () => ['SINTERCARD', String(keys.length), ...keys, ...(random.chance(500) ? limit() : [])],
    () => ['SINTERCARD', random.pick(['0', '-1', 'x', '1', '9']), ...keys],
    () => ['SRANDMEMBER', key, random.pick(['0', '1', '3', '-1', '-30', '2000', ...BAD_COUNTS])],
    () => ['SRANDMEMBER', key],
    // Only pops whose effect is certain keep both servers alike.
    () => ['SPOP', key, random.pick(['0', '-1', '2000', ...BAD_COUNTS])],
    () => ['SSCAN', key, '0', 'COUNT', '5000', ...(random.chance(500) ? ['match', '*1'] : [])],
    () => [random.pick(['EXISTS', 'TYPE', 'HLEN']), key],
    () =>
      random.pick([
        ['SET', 'text', 'x'],
        ['SADD', 'one', 'only'],
        ['SPOP', 'one'],
        ['SPOP', 'one', '1', '2'],
        ['DEL', key],
        ['RENAME', random.pick(SETS), destination],
        ['COPY', random.pick(SETS), 'copy', 'REPLACE'],
        ['SMEMBERS', 'copy'],
      ]),
  ])();
  const mayVary = /^S(?!ET|POP|SCAN|ADD)/.test(words[0]);
  if (!mayVary || !random.chance(40)) return words;
  return random.chance(500) ? words.slice(0, -1) : [...words, 'extra'];
}

function normalize([verb, key, count]: readonly string[], reply: Parsed): Parsed {
  if (verb === 'SRANDMEMBER' && Number(count ?? 1) < 2000) return shapeOf(reply);
  if (typeof reply === 'string' || verb === 'SMISMEMBER') return reply;
  if (verb === 'SSCAN') return [reply[1], sorted(reply[2])];
  return verb === 'SMEMBERS' && key === 'integers' ? reply : sorted(reply);
}

/** Leaves out the text of random members. */
function shapeOf(reply: Parsed): Parsed {
  if (typeof reply !== 'string') return reply.map(shapeOf);
  return reply.startsWith('$') ? '$' : reply;
}

compareWithRedis('sets', { draw, normalize, commands: 1500 });
