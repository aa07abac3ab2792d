/** Compiles the explorer's worker with instrumented sources. No file changes, so the built product has no instrumentation. */
import { readdirSync } from 'node:fs';
import { join, sep } from 'node:path';
import { readSource, type SourceChange } from '../../cli/compile.ts';
import { ROOT } from '../../root.ts';
import { hitGlobals, instrument, type Place } from './instrument.ts';
import { GATED_FOLDERS } from './reach.ts';

/** Their branches steer the search too, but have no gate. */
const OTHER_FOLDERS = ['access', 'client', 'log', 'lsm', 'protocol', 'raft', 'script'];

/** The places include those of files that the simulator never imports. */
export function instrumentSources(): { readonly places: Place[]; readonly counting: SourceChange } {
  const places: Place[] = [];
  const texts = new Map<string, string>();
  for (const [folders, detail] of [
    [GATED_FOLDERS, 'cases'],
    [OTHER_FOLDERS, 'branches'],
  ] as const)
    for (const file of folders.flatMap(sourcesIn))
      texts.set(file, instrument(file, readSource(file), places, detail));
  const change = (file: string, text: string): string => texts.get(file) ?? text;
  return { places, counting: { filter: /\.ts$/, change, before: hitGlobals(places.length) } };
}

/** Leaves out the admin port, which serves HTTP through Node and not through the simulated network. */
export function sourcesIn(folder: string): string[] {
  return readdirSync(join(ROOT, 'src', folder), { recursive: true, encoding: 'utf8' })
    .map((path) => `src/${folder}/${path.replaceAll(sep, '/')}`)
    .filter((file) => /(?<!\.d)\.ts$/.test(file) && !file.startsWith('src/server/admin/'))
    .sort();
}
