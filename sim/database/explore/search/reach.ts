/** The share of each folder's branches that has run, and the places that have not. */
import { addTo } from '../../../../src/base/add_to.ts';
import { CASES_OF_A_PLACE, FORM_PLACES, FORM_TABLES, isBranch, type Place } from './instrument.ts';

export const GATED_FOLDERS = ['kv', 'kinds', 'replica', 'proxy', 'server'] as const;

export interface Reach {
  readonly folder: string;
  readonly branches: number;
  readonly percent: number;
  readonly unreached: readonly Place[];
}

/** What the corpus may spend on a case, in thousands of function calls. */
const WORTH = {
  gatedBranch: 2000,
  border: 60,
  otherBranch: 60,
  checkBranch: 200,
  commandForm: 30,
  talkForm: 200,
  other: 12,
};

/** By the number of each case. */
export function worthsOf(places: readonly Place[]): Uint16Array {
  const caseAt = (table: number): number => CASES_OF_A_PLACE * (places.length + table * FORM_PLACES);
  const worths = new Uint16Array(caseAt(FORM_TABLES.length)).fill(WORTH.other);
  for (const [at, table] of FORM_TABLES.entries()) worths.fill(WORTH[table], caseAt(at));
  for (const [at, place] of places.entries()) {
    const isGated = GATED_FOLDERS.some((folder) => place.file.startsWith(`src/${folder}/`));
    if (place.file.startsWith('sim/') && isBranch(place)) worths[CASES_OF_A_PLACE * at] = WORTH.checkBranch;
    else if (isBranch(place)) worths[CASES_OF_A_PLACE * at] = isGated ? WORTH.gatedBranch : WORTH.otherBranch;
    else if (isGated && place.kind === 'border') worths[CASES_OF_A_PLACE * at] = WORTH.border;
  }
  return worths;
}

export function reachOf(places: readonly Place[], hasRun: (place: number) => boolean): Reach[] {
  return GATED_FOLDERS.map((folder) => {
    const own = [...places.entries()].filter(
      ([, place]) => isBranch(place) && place.file.startsWith(`src/${folder}/`),
    );
    const unreached = own.flatMap(([at, place]) => (hasRun(at) ? [] : place));
    return { folder, branches: own.length, percent: 100 - (100 * unreached.length) / own.length, unreached };
  });
}

/** Rounds down, so that a share below a gate never looks like the gate. */
export function describeShares(all: readonly Reach[]): string {
  return all
    .map(({ folder, percent }) => `${folder} ${(Math.floor(10 * percent) / 10).toFixed(1)} %`)
    .join(', ');
}

/** One line for each file, beginning with the one that has the most places. */
export function describePlaces(places: readonly Place[]): string {
  const lines = new Map<string, number[]>();
  for (const { file, line } of places) addTo(lines, file, line);
  return [...lines]
    .sort(([, one], [, other]) => other.length - one.length)
    .map(
      ([file, own]) =>
        `${file}: ${own.length} at lines ${[...new Set(own)].sort((a, b) => a - b).join(' ')}\n`,
    )
    .join('');
}
