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
import { HAS_NODE_RELEASES, nodeRelease } from '../node_release.ts';

/** Another V8 or processor gives other counts. */
const [NODE, ARCHITECTURE] = ['20.20.2', 'x64'];
/** Instructions per operation of the leader and of a follower, as counted. */
const COUNTS: Record<string, [leader: number, follower: number]> = {
  SET: [40_614, 19_052],
  GET: [22_439, 827],
  'SET at a follower': [39_782, 32_357],
  'SET, 16 shards': [60_737, 35_453],
  'SET pipelined': [32_850, 17_838],
  'SET pipelined, new keys': [35_262, 20_198],
  'SET pipelined, beside a large list': [33_954, 19_010],
  'GET pipelined': [15_964, 810],
  'half SET, half GET': [33_716, 10_788],
  HSET: [60_957, 44_504],
  'HSET, new hashes': [53_331, 36_665],
  'HSET, cold hashes': [59_756, 43_368],
  LPUSH: [57_331, 41_176],
  RPOP: [57_656, 42_965],
  SADD: [59_538, 44_151],
  ZADD: [101_745, 82_865],
  XADD: [75_528, 55_809],
  'LRANGE of 100': [230_199, 1906],
  MULTI: [112_193, 57_024],
  "a rate limiter's script": [235_663, 48_958],
  'a BullMQ job': [3_191_651, 838_520],
  'a BullMQ job at a follower': [3_250_670, 993_354],
};
/** V8's choices alone move a count by 2 to 4 % between builds. */
const ALLOWED = 1.1;
const BUILT = join(ROOT, 'node_modules/.cache/counted');

const canCount =
  HAS_NODE_RELEASES && process.arch === ARCHITECTURE && spawnSync('valgrind', ['--version']).status === 0;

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

// A count takes most of a minute.
describe.runIf(IS_LONG && canCount)(
  `the instructions of an operation on Node ${NODE} (needs valgrind and Linux on ${ARCHITECTURE})`,
  () => {
    let countedNode: string;

    beforeAll(async () => {
      countedNode = await nodeRelease(NODE);
      const dist = join(BUILT, 'dist');
      const node = (...args: string[]) => execFileSync(process.execPath, args, { cwd: ROOT });
      rmSync(BUILT, { recursive: true, force: true });
      cpSync(join(ROOT, 'package.json'), join(BUILT, 'package.json'));
      const quick = ['--noCheck', '--declaration', 'false'];
      node('node_modules/typescript/bin/tsc', '--project', 'tsconfig.build.json', '--outDir', dist, ...quick);
      node('scripts/strip_marks.mjs', dist);
    });

    it.each(WORKLOADS)('stay within their budget: $name', async (workload) => {
      const index = pathToFileURL(join(BUILT, 'dist/src/index.js')).href;
      const { leader, follower } = await countInstructions(index, workload, countedNode);
      const counted = COUNTS[workload.name];
      for (const [at, count] of [leader, follower].entries()) {
        expect.soft(count).toBeLessThanOrEqual(ALLOWED * counted[at]);
        // A count far below its budget is a gain to keep, or a workload that no longer does its work.
        expect.soft(count).toBeGreaterThan(0.9 * counted[at]);
      }
    });
  },
);
