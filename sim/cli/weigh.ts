/** `npm run sim -- weigh`: writes the figures by which seeds share their time (`database/seeds/shares.ts`). */

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { named, playSeed } from '../database/seeds/play_seed.ts';
import { linesOf, seamSources } from '../database/seeds/seam_sources.ts';
import { runsOf, WEIGHTS, type Weights } from '../database/seeds/shares.ts';
import { WORLDS } from '../database/seeds/worlds.ts';
import { ROOT } from '../root.ts';
import { commandLine, countOption } from './command_line.ts';
import { processorMs } from './processor_time.ts';
import { WORLD_STORM_MS } from './subject.ts';

const FILE = 'sim/database/seeds/weights.json';
const ABOUT = `Counts the lines of each feature, times some worlds, and writes ${FILE}. Seeds then draw other worlds.`;

export function weighCommand(args: readonly string[]): number {
  const line = commandLine('weigh', ABOUT)
    .argument('[world...]', 'the worlds to time, besides those that have no time yet')
    .requiredOption('--since <commit>', 'the last release. Lines that have changed since get more time')
    .addOption(countOption('--seconds <n>', 'for each world', { fallback: 5, min: 1 }))
    .parse(args, { from: 'user' });
  const { since, seconds } = line.opts<{ since: string; seconds: number }>();
  const timed = line.args.map((name) => named(`1/${name}`).name);
  const weights: Weights = {
    features: Object.fromEntries(
      seamSources()
        .entries()
        .map(([name, files]) => [name, { lines: linesOf(files), newLines: linesAdded(files, since) }]),
    ),
    worldMs: Object.fromEntries(
      WORLDS.keys().map((name) => [
        name,
        (!timed.includes(name) && WEIGHTS.worldMs[name]) || meanMs(name, seconds),
      ]),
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

/** The first seed only warms the code up. */
function meanMs(world: string, seconds: number): number {
  const play = (seed: number) => playSeed(`${seed}/${world}`, { stormMs: WORLD_STORM_MS });
  play(0);
  const startMs = processorMs();
  let seeds = 0;
  while (processorMs() - startMs < 1000 * seconds) play(++seeds);
  const ms = Number(((processorMs() - startMs) / seeds / runsOf(world)).toPrecision(2));
  process.stdout.write(`${world}: ${ms} ms\n`);
  return ms;
}
