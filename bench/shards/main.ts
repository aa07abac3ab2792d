/** `npm run bench -- shards`: what shards cost, how fast they split, move and fail over, and how far they scale. */

import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { median } from '../../sim/percentile.ts';
import { atLeast, pattern } from '../options.ts';
import { writePlot } from '../plot.ts';
import { formatTable } from '../table.ts';
import { measureAcross } from './across.ts';
import { measurePipelines } from './pipelines.ts';
import {
  measureCost,
  measureFailover,
  measureIdle,
  measureSplitAndMove,
  measureTransaction,
  type Row,
} from './real.ts';
import { measureScaling } from './simulated.ts';

const SIZES = [3, 6, 12, 25, 50, 100];

export const benchShards = new Command('shards')
  .description('the cost of shards; splits, moves, failover; 3 to 100 simulated nodes')
  .option(
    '--only <PATTERN>',
    'of the parts: cost, idle, transaction, across, pipelines, split, failover, scale',
    pattern,
    /./,
  )
  .option('--mib <N>', 'the size of the shard that is split and moved', atLeast(1), 1024)
  .option('--nodes <N>', 'the largest simulated cluster', atLeast(3), 100)
  .option('--plots <DIRECTORY>', 'write the plots there')
  .action(async ({ only, mib, nodes: nodesMax, plots }) => {
    const parts: Record<string, () => Promise<Row[]>> = {
      cost: measureCost,
      idle: measureIdle,
      transaction: measureTransaction,
      across: () => measureAcross(),
      pipelines: measurePipelines,
      split: () => measureSplitAndMove(mib),
      failover: measureFailover,
      scale: () =>
        scale(
          SIZES.filter((nodes) => nodes <= nodesMax),
          plots,
        ),
    };
    const rows: Row[] = [];
    for (const [name, measure] of Object.entries(parts)) {
      if (!only.test(name)) continue;
      process.stderr.write(`measuring: ${name}\n`);
      rows.push(...(await measure()));
    }
    process.stdout.write(formatTable([['', 'measured', 'aim'], ...rows]));
  });

async function scale(sizes: readonly number[], plots: string | undefined): Promise<Row[]> {
  const rates: number[] = [];
  const idle: string[] = [];
  measureScaling(sizes, (nodes, rate, shares) => {
    const [typical, most] = [median(shares), Math.max(...shares)].map((share) => (100 * share).toFixed(1));
    idle.push(`${typical} % idle load, ${most} % at most`);
    rates.push(rate);
    process.stderr.write(`${nodes} simulated nodes: ${Math.round(rate)} writes a second\n`);
  });
  const linear = sizes.map((nodes) => (rates[0] * nodes) / sizes[0]);
  if (plots !== undefined) {
    const title = 'Writes a simulated second, on modelled cores';
    await writePlot(join(plots, 'shards_nodes.svg'), {
      title,
      categories: sizes.map((nodes) => `${nodes} nodes`),
      series: { simulated: rates, linear },
    });
  }
  return sizes
    .slice(1)
    .map((nodes, at) => [
      `${nodes} simulated nodes against 3`,
      `${(rates[at + 1] / linear[at + 1]).toFixed(2)} of linear; ${idle[at + 1]}`,
      '0.85',
    ]);
}
