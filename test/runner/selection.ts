/** Chooses the suites' files for a run of CI: the smoke tests of every suite, and all of a suite whose paths have changed. */
import { PATHS_OF_ALL, SUITE_NAMES, SUITES } from './suites.ts';
import { groupOf, tierOf } from './tiers.ts';

export interface Selection {
  readonly chosen: readonly string[];
  readonly leftOut: readonly string[];
  /** A line for each suite, which says what runs and why. */
  readonly reasons: readonly string[];
}

/**
 * @param files All test files.
 * @param changes The paths that have changed. Null chooses every suite.
 */
export function select(
  files: readonly string[],
  changes: readonly string[] | null,
  helpersOf: (test: string) => readonly string[],
): Selection {
  const [chosen, leftOut, reasons]: string[][] = [[], [], []];
  const suites = Map.groupBy(
    files.filter((file) => tierOf(file) === 'ci'),
    groupOf,
  );
  for (const name of SUITE_NAMES) {
    const { paths, smoke } = SUITES[name];
    const suite = suites.get(name) ?? [];
    const starts = [...paths, ...suite, ...suite.flatMap(helpersOf), ...PATHS_OF_ALL];
    const cause = changes?.find((path) => starts.some((start) => path.startsWith(start)));
    const isWhole = changes === null || cause !== undefined;
    const own = suite.filter((file) => isWhole || smoke.includes(file));
    chosen.push(...own);
    leftOut.push(...suite.filter((file) => !own.includes(file)));
    const why = isWhole ? `${cause} has changed` : 'its paths are unchanged';
    reasons.push(
      `${name}: ${own.length} of ${suite.length} files${changes === null ? '' : `, since ${why}`}`,
    );
  }
  return { chosen, leftOut, reasons };
}
