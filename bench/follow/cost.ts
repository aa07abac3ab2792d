/** What a standby costs its primary, against a continuous backup. They take turns on one cluster under a steady load. */

import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { percentile } from '../../sim/percentile.ts';
import type { RunningTool } from '../../test/process/running_tool.ts';
import { PacedWrites } from '../paced_writes.ts';
import { processorUs } from '../servers.ts';
import { type Row, Site, type Sizes } from './site.ts';

/** In this order, a steady drift of the machine counts the same for each. */
const TURNS = ['alone', 'backup', 'standby', 'standby', 'backup', 'alone'] as const;
const SHARDS = [1, 4];
const WARM_UP_MS = 10_000;
const SETTLE_MS = 1000;

export async function* measureCost(sizes: Sizes): AsyncIterable<Row> {
  for (const shards of SHARDS) yield* await costWith(sizes, shards);
}

function costWith({ rate, seconds }: Sizes, shards: number): Promise<Row[]> {
  return Site.with(async (site): Promise<Row[]> => {
    const primary = await site.primary(3, shards);
    const load = await PacedWrites.start(primary.ports[0], rate);
    site.onEnd(() => load.stop());
    await pause(WARM_UP_MS);
    const sum = () => ({ nodesUs: 0, ownUs: 0, latenciesMs: [] as number[] });
    const sums = { alone: sum(), backup: sum(), standby: sum() };
    for (const [at, turn] of TURNS.entries()) {
      let tool: RunningTool | null = null;
      if (turn === 'backup') tool = await site.backup(primary, join(site.directory, `history-${at}`));
      if (turn === 'standby') [tool] = (await site.standby(primary)).tools;
      const add = (sign: number): void => {
        for (const pid of primary.pids) sums[turn].nodesUs += sign * processorUs(pid);
        sums[turn].ownUs += tool === null ? 0 : sign * processorUs(tool.pid);
      };
      await pause(SETTLE_MS);
      add(-1);
      const first = load.latenciesMs.length;
      await pause((1000 * seconds) / 2);
      add(1);
      sums[turn].latenciesMs = sums[turn].latenciesMs.concat(load.latenciesMs.slice(first));
      if (tool !== null) await site.stop(tool);
    }
    const { alone, backup, standby } = sums;
    const each = (field: 'nodesUs' | 'ownUs', ...turns: (typeof alone)[]): string =>
      turns.map((turn) => `${(turn[field] / turn.latenciesMs.length).toFixed(0)} µs`).join(', ');
    return [
      [
        `the nodes' processor time for a write${shards > 1 ? `, ${shards} shards` : ''}: with a standby, with a backup, alone`,
        each('nodesUs', standby, backup, alone),
        'as with a backup',
        '',
      ],
      [
        "a write's 99th percentile, the same",
        [standby, backup, alone]
          .map(({ latenciesMs }) => `${percentile(latenciesMs, 0.99).toFixed(1)} ms`)
          .join(', '),
        '',
        '',
      ],
      ["the standby's own, and the backup's", each('ownUs', standby, backup), '', ''],
    ];
  });
}
