import { describe, expect, it } from 'vitest';
import { FAMILIES } from '../../../sim/database/model/table.ts';
import { HAS_REDIS_8, useRedis } from '../../kinds/beside_redis.ts';
import { runs } from '../../long.ts';
import { differenceFromRedis, hasCommandsOf } from './redis_judge.ts';

/** `redis-server` lacks the modules for JSON and search, and the generator's vector commands have many options of our own. */
const NOT_JUDGED = ['json', 'json-path', 'document', 'vector', 'search', 'suggestions'];
const SEEDS = runs(4);
const COMMANDS = 300;

describe.skipIf(!HAS_REDIS_8)('the model answers as Redis 8 does', () => {
  const socket = useRedis();
  // The families without keys of their own take part in each run.
  const families = FAMILIES.filter(({ name, type }) => type !== null && !NOT_JUDGED.includes(name));
  it.for(families)('for the family $name', async (family, { skip }) => {
    skip(!(await hasCommandsOf(socket(), family)), 'this Redis lacks the module');
    for (let seed = 0; seed < SEEDS; seed++)
      expect(await differenceFromRedis(socket(), family, seed, COMMANDS), `seed ${seed}`).toBeNull();
  });
});
