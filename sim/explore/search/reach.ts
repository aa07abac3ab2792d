/** The share of each folder's branches that has run, and the places that have not. */
import { addTo } from '../../../src/base/add_to.ts';
import type { Place } from './instrument.ts';

export const GATED_FOLDERS = ['kv', 'kinds', 'replica', 'proxy', 'server'] as const;

export interface Reach {
  readonly folder: string;
  readonly branches: number;
  readonly percent: number;
  readonly unreached: readonly Place[];
}

export function isGated({ file, kind }: Place): boolean {
  return kind !== 'border' && GATED_FOLDERS.some((folder) => file.startsWith(`src/${folder}/`));
}

export function reachOf(places: readonly Place[], hasRun: (place: number) => boolean): Reach[] {
  return GATED_FOLDERS.map((folder) => {
    const own = [...places.entries()].filter(
      ([, { file, kind }]) => kind !== 'border' && file.startsWith(`src/${folder}/`),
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
