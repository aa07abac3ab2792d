/** Holds the counted instructions to `instruction_budgets.ts`. With `ENVELOPEDB_RECORD_BUDGETS=1` it writes the counts there. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { beforeAll, describe, it, vi } from 'vitest';
import { countInstructions } from '../../bench/instructions/count.ts';
import { WORKLOADS } from '../../bench/instructions/workloads.ts';
import { PACKAGE } from '../loader.ts';
import { HAS_NODE_RELEASES, nodeRelease } from '../node_release.ts';
import { buildOnce } from '../package/consumer.ts';
import { COUNTS } from './instruction_budgets.ts';

/** Another V8 or processor gives other counts. */
const [NODE, ARCHITECTURE] = ['26.15.1', 'x64'];
/** V8's choices alone move a count by 2 to 4 % between builds. */
const ALLOWED = 1.1;

const canCount =
  HAS_NODE_RELEASES && process.arch === ARCHITECTURE && spawnSync('valgrind', ['--version']).status === 0;

// A count takes most of a minute, and does not depend on the load.
vi.setConfig({ maxConcurrency: 2 });

function record(name: string, counts: readonly number[]): void {
  const file = new URL('instruction_budgets.ts', import.meta.url);
  const figures = counts.map((count) => Math.round(count).toLocaleString('en').replaceAll(',', '_'));
  const row = new RegExp(`(?<=^  ['"]?${RegExp.escape(name)}['"]?: \\[).*(?=\\])`, 'm');
  writeFileSync(file, readFileSync(file, 'utf8').replace(row, figures.join(', ')));
}

describe.runIf(canCount)(
  `the instructions of an operation on Node ${NODE} (needs valgrind and Linux on ${ARCHITECTURE})`,
  () => {
    let countedNode: string;

    beforeAll(async () => {
      countedNode = await nodeRelease(NODE);
      buildOnce();
    });

    it.concurrent.for(WORKLOADS)('stay within their budget: $name', async (workload, { expect }) => {
      const index = pathToFileURL(join(PACKAGE, 'dist/src/index.js')).href;
      const { leader, follower } = await countInstructions(index, workload, countedNode);
      if (process.env.ENVELOPEDB_RECORD_BUDGETS === '1') return record(workload.name, [leader, follower]);
      const counted = COUNTS[workload.name];
      for (const [at, count] of [leader, follower].entries()) {
        expect.soft(count).toBeLessThanOrEqual(ALLOWED * counted[at]);
        // A count far below its budget is a gain to keep, or a workload that no longer does its work.
        expect.soft(count).toBeGreaterThan(0.9 * counted[at]);
      }
    });
  },
);
