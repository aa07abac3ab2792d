/** `npm run sim -- weigh`: writes the figures by which seeds share their time (`database/seeds/shares.ts`). */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { linesOf, seamSources } from '../database/seeds/seam_sources.ts';
import { seedMsOf, WEIGHTS, type Weights } from '../database/seeds/shares.ts';
import { runsOf, WORLDS } from '../database/seeds/worlds.ts';
import { ROOT } from '../root.ts';
import { Campaign } from './campaign.ts';
import { commandLine, countOption } from './command_line.ts';
import { WORLD_STORM_MS } from './subject.ts';

const FILE = 'sim/database/seeds/weights.json';
const ABOUT = `Counts the lines of each feature, times some worlds, and writes ${FILE}. Seeds then draw other worlds.`;

export async function weighCommand(args: readonly string[]): Promise<number> {
  const line = commandLine('weigh', ABOUT)
    .argument('[world...]', 'the worlds to time, or all. Those without a time are always timed')
    .requiredOption('--since <commit>', 'the last release. Lines that have changed since get more time')
    .addOption(countOption('--seconds <n>', 'for each world', { fallback: 10, min: 1 }))
    .parse(args, { from: 'user' });
  const { since, seconds } = line.opts<{ since: string; seconds: number }>();
  const asked = line.args.includes('all') ? WORLDS.keys() : line.args;
  const untimed = WORLDS.keys().filter((world) => !Object.hasOwn(WEIGHTS.worldMs, world));
  const times = await timesOf([...new Set([...asked, ...untimed])], seconds);
  const weights: Weights = {
    features: Object.fromEntries(
      seamSources()
        .entries()
        .map(([name, files]) => [name, { lines: linesOf(files), newLines: linesAdded(files, since) }]),
    ),
    worldMs: Object.fromEntries(
      WORLDS.keys().map((world) => [world, times[world] ?? WEIGHTS.worldMs[world]]),
    ),
  };
  writeFileSync(join(ROOT, FILE), `${JSON.stringify(weights, null, 2)}\n`);
  return 0;
}

function linesAdded(files: readonly string[], since: string): number {
  const diff = execFileSync('git', ['diff', '--numstat', '-z', '-M', since, '--', 'src'], { cwd: ROOT });
  // A renamed file has its two paths in fields of their own.
  const rows = String(diff).matchAll(/(\d+)\t\d+\t(?:\0[^\0]*\0)?([^\0]+)\0/g);
  return rows.reduce((sum, [, added, file]) => sum + (files.includes(file) ? Number(added) : 0), 0);
}

/** The mean time of each world's runs in a campaign that gives each about `seconds`. */
async function timesOf(worlds: readonly string[], seconds: number): Promise<Record<string, number>> {
  const seedsOf = (world: string): number => Math.ceil((1000 * seconds) / seedMsOf(world));
  // In this order, each world has about the same share of the cold start.
  const turns = worlds
    .flatMap((world) =>
      Array.from({ length: seedsOf(world) }, (_none, at) => ({ world, at: (at + 0.5) / seedsOf(world) })),
    )
    .sort((one, other) => one.at - other.at)
    .map(({ world }) => world);
  const { times = {} } = await new Campaign({
    worlds: turns,
    first: 0,
    seeds: turns.length,
    seconds: null,
    stormMs: WORLD_STORM_MS,
    jobs: null,
    untilFailure: false,
    failures: null,
    requireMarks: false,
  }).run();
  return Object.fromEntries(
    Object.entries(times).map(([world, time]) => [
      world,
      Number(((1000 * time.seconds) / time.seeds / runsOf(world)).toPrecision(2)),
    ]),
  );
}
