/**
 * `npm run bench -- costs`: finds cliffs. It runs a shape of every command on one server and on a Redis that syncs always, at two
 * sizes, and ranks them by the ratio of processor time.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { ProgressLine } from '../../sim/cli/progress_line.ts';
import { ProcessCluster } from '../../test/process/cluster.ts';
import { atLeast, listOf, pattern } from '../options.ts';
import { isInstalled, type Server, startRedis } from '../servers.ts';
import { dataOf } from './data.ts';
import { LOADS } from './loads.ts';
import type { Cost } from './meter.ts';
import { type Comparison, isNearCliff, plotCosts, reportCosts } from './report.ts';
import { ShapeRunner } from './shape_runner.ts';
import { SHAPES, type Shape } from './shapes.ts';
import { sketchesOf } from './sketch_shapes.ts';

/** A short run includes the time of V8's compiler. So a dear shape is measured again this many times as long, and that counts. */
const LONGER = 3;

export const benchCosts = new Command('costs')
  .description('the processor time of every command and of some loads, against Redis')
  .option('--only <PATTERN>', 'the shapes and loads whose names match it', pattern, /./)
  .option(
    '--sizes <S,L>',
    'the members of a collection; there are 11 times as many strings',
    listOf(atLeast(100)),
    [100, 10_000],
  )
  .option('--shards <N>', 'split the server first', atLeast(1), 1)
  .option('--ms <MS>', 'of each shape, after as much warm-up', atLeast(1), 400)
  .option(
    '--modules <FILE,...>',
    "RedisBloom and RedisTimeSeries for Redis; without them, their commands are compared with Redis' SETBIT and XADD",
    listOf((file) => resolve(file)),
    [],
  )
  .option('--against <DIRECTORY>', 'run the program of this built checkout instead')
  .option('--json <FILE>', 'also write all figures there')
  .option('--plots <DIRECTORY>', 'write costs.svg there')
  .addHelpText('after', '\nNeeds Linux. Without redis-server on the PATH it prints no ratios.')
  .action(async ({ only, sizes, shards, ms, modules, ...values }) => {
    if (values.against !== undefined) ProcessCluster.program = [join(values.against, 'dist/src/cli/main.js')];
    const [shapes, loads] = [
      SHAPES.filter(({ name }) => only.test(name)),
      LOADS.filter(({ name }) => only.test(name)),
    ];
    const redisFlags = isInstalled('redis-server') ? modules.flatMap((file) => ['--loadmodule', file]) : null;
    const inRedis = (shape: Shape): Shape => {
      const { standIn, commands } = shape;
      return standIn === undefined || modules.length > 0
        ? shape
        : { ...shape, commands: commands.map(() => standIn) };
    };
    const progress = new ProgressLine();
    const rows: Comparison[] = [];
    const compare = async (
      name: string,
      size: number | null,
      runs: (() => Promise<Cost>)[],
    ): Promise<Comparison> => {
      progress.show(() => `${rows.length + 1} of ${sizes.length * shapes.length + loads.length}: ${name}`);
      const outcomes: (Cost | string)[] = [];
      for (const run of runs) outcomes.push(await run().catch((error: Error) => error.message));
      return { name, size, ours: outcomes[0], redis: outcomes[1] ?? 'not installed' };
    };
    for (const size of shapes.length > 0 ? sizes : [])
      await withServers(shards, redisFlags, async (servers) => {
        const data = [
          ...(shapes.some(({ standIn }) => standIn === undefined) ? dataOf(size) : []),
          ...(shapes.some(({ standIn }) => standIn !== undefined) ? sketchesOf(size) : []),
        ];
        const runners = await Promise.all(servers.map((server) => ShapeRunner.start(server, size, data)));
        for (const shape of shapes) {
          // Redis has no compiler to wait for, and takes a fraction of the time.
          const measure = (ms: number) =>
            compare(
              shape.name,
              size,
              runners.map(
                (runner, at) => () => (at === 0 ? runner.run(shape, ms) : runner.run(inRedis(shape), ms / 4)),
              ),
            );
          const first = await measure(ms);
          rows.push(isNearCliff(first) ? await measure(LONGER * ms) : first);
        }
      });
    for (const { name, run } of loads)
      await withServers(shards, redisFlags, async (servers) => {
        rows.push(
          await compare(
            name,
            null,
            servers.map((server) => () => run(server)),
          ),
        );
      });
    progress.end();
    process.stdout.write(reportCosts(rows));
    if (values.json !== undefined) writeFileSync(values.json, JSON.stringify(rows));
    if (values.plots !== undefined) await plotCosts(join(values.plots, 'costs.svg'), rows);
  });

/** Ours comes first. @param redisFlags Null leaves Redis out. */
async function withServers(
  shards: number,
  redisFlags: readonly string[] | null,
  use: (servers: readonly Server[]) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-'));
  const cluster = await ProcessCluster.prepare([], 1);
  const { ports } = cluster;
  cluster.start(ports[0]);
  const servers: Server[] = [{ ports, pids: [cluster.pidOf(ports[0])], stop: () => cluster.stop() }];
  try {
    await cluster.allAnswer();
    if (shards > 1) await cluster.split(shards);
    if (redisFlags !== null) servers.push(await startRedis(directory, redisFlags));
    await use(servers);
    if (!cluster.isRunning(ports[0])) throw new Error(`the server has ended:\n${cluster.log}`);
  } finally {
    for (const server of servers) await server.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}
