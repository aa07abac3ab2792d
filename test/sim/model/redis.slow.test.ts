import { describe, expect, it } from 'vitest';
import { FAMILIES } from '../../../sim/database/model/table.ts';
import { HAS_REDIS_8, useRedis } from '../../kinds/beside_redis.ts';
import { runs } from '../../long.ts';
import { differenceFromRedis } from './redis_judge.ts';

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
});
