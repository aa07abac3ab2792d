/** Compiles the explorer's worker with instrumented sources. No file changes, so the built product has no instrumentation. */
import { readdirSync } from 'node:fs';
import { join, sep } from 'node:path';
import { readSource, type SourceChange } from '../../../cli/compile.ts';
import { ROOT } from '../../../root.ts';
import { FORM_PLACES, FORM_TABLES, hitGlobals, instrument, type Place } from './instrument.ts';
import { GATED_FOLDERS } from './reach.ts';

/** Their branches steer the search too, but have no gate. */
const OTHER_FOLDERS = ['access', 'client', 'log', 'lsm', 'protocol', 'raft', 'script'];

/** A scenario that reaches code but skips its check must not replace one that checks it. */
const CHECK_FOLDERS = ['sim/database/explore/talks', 'sim/database/explore/checks'];

/** The places include those of files that the simulator never imports. */
export function instrumentSources(): { readonly places: Place[]; readonly counting: SourceChange } {
  const places: Place[] = [];
  const texts = new Map<string, string>();
  for (const [files, detail] of [
    [GATED_FOLDERS.flatMap(sourcesIn), 'cases'],
    [OTHER_FOLDERS.flatMap(sourcesIn), 'branches'],
    [CHECK_FOLDERS.flatMap(filesIn), 'branches'],
  ] as const)
    for (const file of files) texts.set(file, instrument(file, readSource(file), places, detail));
  const change = (file: string, text: string): string => texts.get(file) ?? text;
  return {
    places,
    counting: {
      filter: /\.ts$/,
      change,
      before: hitGlobals(places.length + FORM_TABLES.length * FORM_PLACES),
    },
  };
}

/** Leaves out the admin port, which serves HTTP through Node and not through the simulated network. */
export function sourcesIn(folder: string): string[] {
  return filesIn(`src/${folder}`).filter((file) => !file.startsWith('src/server/admin/'));
}

function filesIn(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .map((path) => `${folder}/${path.replaceAll(sep, '/')}`)
    .filter((file) => /(?<!\.d)\.ts$/.test(file))
    .sort();
}
