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
  SET: [36_599, 16_682],
  GET: [18_967, 479],
  'SET at a follower': [35_296, 28_415],
  'SET, 16 shards': [54_488, 33_222],
  'SET pipelined': [28_386, 15_968],
  'SET pipelined, new keys': [30_477, 18_181],
  'SET pipelined, beside a large list': [30_117, 17_602],
  'GET pipelined': [14_494, 596],
  'half SET, half GET': [31_708, 9627],
  HSET: [43_816, 30_846],
  'HSET, new hashes': [42_939, 29_878],
  'HSET, cold hashes': [50_691, 37_594],
  LPUSH: [39_753, 26_766],
  RPOP: [39_125, 27_256],
  SADD: [43_397, 30_531],
  ZADD: [71_816, 58_613],
  XADD: [51_092, 36_484],
  'LRANGE of 100': [87_211, 1820],
  MULTI: [99_600, 49_473],
  "a rate limiter's script": [205_993, 43_993],
  'a BullMQ job': [2_148_012, 623_735],
  'a BullMQ job at a follower': [2_205_910, 732_157],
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
