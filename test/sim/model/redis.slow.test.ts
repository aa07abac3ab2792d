import { describe, expect, it } from 'vitest';
import { FAMILIES } from '../../../sim/database/model/table.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { HAS_REDIS_8, useRedis } from '../../kinds/beside_redis.ts';
import { runs } from '../../long.ts';
import { differenceFromRedis, differenceIn } from './redis_judge.ts';

/** `redis-server` lacks the modules for JSON and search, and the generator's vector commands have many options of our own. */
const NOT_JUDGED = ['json', 'json-path', 'document', 'vector', 'search', 'suggestions'];
/** The files of RedisBloom and RedisTimeSeries, with commas between them. The Redis that `.ci/run` installs has neither. */
const MODULES = process.env.REDIS_MODULES?.split(',') ?? [];
if (MODULES.length === 0) NOT_JUDGED.push('bloom', 'cuckoo', 'count-min', 'top-k', 't-digest', 'series');
const SEEDS = runs(4);
const COMMANDS = 300;

describe.skipIf(!HAS_REDIS_8)('the model answers as Redis 8 does', () => {
  const socket = useRedis(MODULES);
  // The families without keys of their own take part in each run.
  const families = FAMILIES.filter(({ name, type }) => type !== null && !NOT_JUDGED.includes(name));
  it.for(families)('for the family $name', async (family) => {
    for (let seed = 0; seed < SEEDS; seed++)
      expect(await differenceFromRedis(socket(), family, seed, COMMANDS), `seed ${seed}`).toBeNull();
  });

  if (MODULES.length > 0)
    it('for a rule after late samples and deletions', async () => {
      for (let seed = 0; seed < 50 * SEEDS; seed++)
        expect(await differenceIn(socket(), lateSamples(seed)), `seed ${seed}`).toBeNull();
    });
});

/**
 * The judge leaves these writes out, since TS.GET of a target goes wrong in Redis after them. Its ranges stay right, unless a bucket
 * has NaN, the rule is younger than its source's samples, or a deletion meets retention.
 */
function lateSamples(seed: number): string[][] {
  const random = new SimRandom(`late samples ${seed}`);
  const aggregator = random.pick(['sum', 'avg', 'min', 'max', 'range', 'first', 'last', 'count', 'countall']);
  const retentionMs = random.pick([0, 0, 40]);
  let lastMs = 0;
  const sample = (): string => {
    const isLate = random.chance(500);
    if (!isLate) lastMs += random.between(1, random.pick([4, 30]));
    return `source ${Math.max(0, lastMs - (isLate ? random.below(60) : 0))} ${random.between(-20, 20) / 4}`;
  };
  const write = (): string => {
    const fromMs = random.below(lastMs + 1);
    if (retentionMs === 0 && random.chance(200))
      return `TS.DEL source ${fromMs} ${fromMs + random.below(40)}`;
    return random.chance(300) ? `TS.MADD ${sample()} ${sample()} ${sample()}` : `TS.ADD ${sample()}`;
  };
  return [
    `TS.CREATE source RETENTION ${retentionMs} DUPLICATE_POLICY ${random.pick(['last', 'sum', 'min'])}`,
    'TS.CREATE target',
    `TS.CREATERULE source target AGGREGATION ${aggregator} ${random.pick([7, 10, 25])} ${random.below(9)}`,
    ...Array.from({ length: 20 }, () => [write(), 'TS.RANGE target - + LATEST']).flat(),
  ].map((line) => line.split(' '));
}
