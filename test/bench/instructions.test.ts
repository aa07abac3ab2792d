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
  SET: [39_828, 19_150],
  GET: [23_387, 905],
  'SET, 16 shards': [66_044, 40_963],
  'SET pipelined': [33_330, 17_549],
  'SET pipelined, new keys': [35_879, 19_868],
  'SET pipelined, beside a large list': [34_565, 18_873],
  'GET pipelined': [16_387, 925],
  'half SET, half GET': [35_026, 10_830],
  HSET: [65_928, 44_194],
  'HSET, new hashes': [57_845, 35_908],
  'HSET, cold hashes': [64_446, 42_669],
  LPUSH: [62_285, 40_413],
  RPOP: [60_110, 42_109],
  SADD: [62_622, 43_748],
  ZADD: [106_868, 81_117],
  XADD: [81_479, 55_265],
  'LRANGE of 100': [270_607, 2335],
  MULTI: [121_258, 56_152],
  "a rate limiter's script": [235_597, 47_463],
  'a BullMQ job': [3_278_539, 826_104],
  'a BullMQ job at a follower': [3_273_790, 975_593],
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
