/** Budgets for the counts of `npm run bench -- instructions`. Lower a budget when a change lowers its count. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import { countInstructions, ownCosts } from '../../bench/instructions/count.ts';
import { WORKLOADS } from '../../bench/instructions/workloads.ts';
import { ROOT } from '../../sim/root.ts';
import { IS_LONG } from '../long.ts';

/** Another V8 or processor gives other counts. */
const PLATFORM = 'v20.20.2 x64';
/** Instructions per operation of the leader and of a follower, as counted. */
const COUNTS: Record<string, [leader: number, follower: number]> = {
  SET: [38_805, 18_865],
  GET: [21_572, 1215],
  'SET at a follower': [38_423, 31_501],
  'SET, 16 shards': [58_466, 35_936],
  'SET pipelined': [31_510, 17_838],
  'SET pipelined, new keys': [34_090, 20_162],
  'SET pipelined, beside a large list': [32_811, 19_018],
  'GET pipelined': [15_640, 907],
  'half SET, half GET': [33_369, 10_833],
  HSET: [59_727, 44_096],
  'HSET, new hashes': [52_068, 36_088],
  'HSET, cold hashes': [58_480, 42_888],
  LPUSH: [55_528, 40_673],
  RPOP: [56_317, 42_298],
  SADD: [57_870, 43_653],
  ZADD: [99_115, 81_035],
  XADD: [73_505, 55_150],
  'LRANGE of 100': [233_975, 2208],
  MULTI: [110_485, 56_245],
  "a rate limiter's script": [233_869, 47_236],
  'a BullMQ job': [3_205_048, 822_020],
  'a BullMQ job at a follower': [3_180_168, 967_847],
};
const ALLOWED = 1.03;
/** A count takes most of a minute, so only `test:long` makes the others. */
const ALWAYS = ['SET', 'half SET, half GET', 'ZADD', "a rate limiter's script", 'a BullMQ job'];
const BUILT = join(ROOT, 'node_modules/.cache/counted');

const canCount =
  `${process.version} ${process.arch}` === PLATFORM && spawnSync('valgrind', ['--version']).status === 0;

it('every workload has a budget', () => {
  expect(WORKLOADS.map(({ name }) => name)).toEqual(Object.keys(COUNTS));
});

it("a function's count leaves out its callees, and the collector has none", () => {
  const part =
    '1\nfn=apply\n0 10\ncfn=put\ncalls=2 0\n0 500\n+1 5\nfn=Scavenger::Process\n0 7\nfn=put\n0 500\n';
  expect([...ownCosts(part)]).toEqual([
    ['apply', 15],
    ['put', 500],
  ]);
});

describe.skipIf(!canCount)(`the instructions of an operation (needs valgrind and Node ${PLATFORM})`, () => {
  beforeAll(() => {
    const dist = join(BUILT, 'dist');
    const node = (...args: string[]) => execFileSync(process.execPath, args, { cwd: ROOT });
    rmSync(BUILT, { recursive: true, force: true });
    cpSync(join(ROOT, 'package.json'), join(BUILT, 'package.json'));
    const quick = ['--noCheck', '--declaration', 'false'];
    node('node_modules/typescript/bin/tsc', '--project', 'tsconfig.build.json', '--outDir', dist, ...quick);
    node('scripts/strip_marks.mjs', dist);
  });

  it.each(
    WORKLOADS.filter(({ name }) => IS_LONG || ALWAYS.includes(name)),
  )('stay within their budget: $name', async (workload) => {
    const index = pathToFileURL(join(BUILT, 'dist/src/index.js')).href;
    const { leader, follower } = await countInstructions(index, workload);
    const counted = COUNTS[workload.name];
    for (const [at, count] of [leader, follower].entries()) {
      expect.soft(count).toBeLessThanOrEqual(ALLOWED * counted[at]);
      // A count far below its budget is a gain to keep, or a workload that no longer does its work.
      expect.soft(count).toBeGreaterThan(0.9 * counted[at]);
    }
  });
});
