/** The files of `src` that run on the seams: those of a feature that use neither Node's modules nor promises. */

import { globSync } from 'node:fs';
import { readSource } from '../../cli/compile.ts';
import { ROOT } from '../../root.ts';
import { featureOf } from './features.ts';

const OUTSIDE = /from 'node:|\basync [\w#*(]|\bnew Promise\b/;

/** Their paths from the root of the project, by feature. */
export function seamSources(): Map<string, string[]> {
  const files = globSync('src/**/*.ts', { cwd: ROOT }).map((file) => file.replaceAll('\\', '/'));
  const own = files.sort().filter((file) => featureOf(file) !== null && !OUTSIDE.test(readSource(file)));
  return Map.groupBy(own, (file) => featureOf(file) ?? '');
}

export function linesOf(files: readonly string[]): number {
  return files.reduce((sum, file) => sum + readSource(file).split('\n').length - 1, 0);
}
