/** Runs the labs that the manual shows, on the sources. */
import { dirname, join } from 'node:path';
import type { Lab } from '../../../sim/lab/lab.ts';
import { loadLab } from '../../../sim/lab/load.ts';
import { play } from '../../../sim/lab/play.ts';
import { blocksOf } from '../../package/blocks_of.ts';
import { written } from './programs.ts';

/** Writes the page's blocks that begin with a file's name into a new folder, and returns it. */
export function filesOfPage(page: string, source: string, change = (text: string) => text): string {
  const url = new URL(`../../../${source}`, import.meta.url);
  const files = blocksOf(page).flatMap((block) => {
    const name = /^\/\/ (\S+)\n/.exec(block)?.[1];
    return name === undefined ? [] : [[name, change(block).replace("'envelopedb'", `'${url}'`)]];
  });
  return dirname(written(Object.fromEntries(files)));
}

export async function labIn(folder: string, name: string): Promise<Lab> {
  return (await loadLab(join(folder, name))) as Lab;
}

/** Plays the seeds from 1 on, and returns the first failure's message, or null. */
export async function firstFailure(lab: Lab, seeds: number): Promise<string | null> {
  for (let seed = 1; seed <= seeds; seed++) {
    const { failure } = (await play(lab, `${seed}`)).result;
    if (failure !== null) return failure.message;
  }
  return null;
}
