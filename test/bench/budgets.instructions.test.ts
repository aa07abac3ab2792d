/** `npm run test:instructions` holds the counted instructions to `instruction_budgets.ts`. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import { countInstructions } from '../../bench/instructions/count.ts';
import { WORKLOADS } from '../../bench/instructions/workloads.ts';
import { PACKAGE } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { HAS_NODE_RELEASES, nodeRelease } from '../node_release.ts';
import { buildOnce } from '../package/consumer.ts';
import { COUNTS } from './instruction_budgets.ts';

/** Another V8 or processor gives other counts. */
const [NODE, ARCHITECTURE] = ['20.20.2', 'x64'];
/** V8's choices alone move a count by 2 to 4 % between builds. */
const ALLOWED = 1.1;

const canCount =
  HAS_NODE_RELEASES && process.arch === ARCHITECTURE && spawnSync('valgrind', ['--version']).status === 0;

// A count takes most of a minute.
describe.runIf(IS_LONG && canCount)(
  `the instructions of an operation on Node ${NODE} (needs valgrind and Linux on ${ARCHITECTURE})`,
  () => {
    let countedNode: string;

    beforeAll(async () => {
      countedNode = await nodeRelease(NODE);
      buildOnce();
    });

    it.each(WORKLOADS)('stay within their budget: $name', async (workload) => {
      const index = pathToFileURL(join(PACKAGE, 'dist/src/index.js')).href;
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
