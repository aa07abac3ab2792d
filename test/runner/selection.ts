/**
 * Chooses the files of the periphery's suites for a run of CI: the suites whose paths have changed, the tests that have changed
 * or whose helpers have, and a rotating share of the rest. If those would take CI past its time, they take turns too.
 */
import { type Changes, WINDOW_HOURS } from './changes.ts';
import { PATHS_OF_ALL, TIERS, type Tier, tierOf } from './tiers.ts';

/**
 * The share follows the hour of the last commit. A day has no multiple of this, so daily runs get all shares too.
 * Larger shares would have several files that each build another language's packages, which takes minutes on a new machine.
 */
export const SHARES = 23;

/** The most recorded seconds of the suites' files that one run takes. */
export const SUITES_SECONDS_MAX = 500;
/** Two files run at a time, but not to the very end, and a new machine must first fetch and build what some of them need. */
const PARALLELISM = 1.4;

/**
 * The recorded seconds of files that fit into the time that is left.
 * @param slowness How many times as long as recorded the files have taken on this machine so far.
 */
export function secondsThatFit(secondsLeft: number, slowness: number): number {
  return Math.max(0, Math.floor((PARALLELISM * secondsLeft) / slowness));
}

export interface SelectionOptions {
  /** Null chooses every file. */
  readonly changes: Changes | null;
  readonly helpersOf: (test: string) => readonly string[];
  readonly secondsOf: (test: string) => number;
  /** What fits into the time that is left. */
  readonly secondsMax: number;
  /** The dearest files of the tiers that always run. They come before all suites, and wait only on a slow machine. */
  readonly dearest: readonly string[];
}

export interface Selection {
  readonly chosen: readonly string[];
  readonly leftOut: readonly string[];
  /** Lines that say what runs, what does not, and why. */
  readonly reasons: readonly string[];
}

/** @param files All files of the periphery's suites. */
export function select(files: readonly string[], options: SelectionOptions): Selection {
  const { chosen: wanted, reasons } = selectByChanges(files, options);
  const { dearest, secondsOf } = options;
  const first = fitting(dearest, options);
  const secondsLeft = first.reduce((left, file) => left - secondsOf(file), options.secondsMax);
  const secondsMax = Math.min(SUITES_SECONDS_MAX, secondsLeft);
  const chosen = [...first, ...fitting(wanted, { ...options, secondsMax })];
  const over = [...dearest, ...wanted].filter((file) => !chosen.includes(file));
  const why = `These wait for their turn, since the suites may take ${secondsMax} s. \`--all\` runs them:`;
  return {
    chosen,
    leftOut: [...dearest, ...files].filter((file) => !chosen.includes(file)),
    reasons: over.length === 0 ? reasons : [...reasons, why, ...over.map((file) => `    ${file}`)],
  };
}

/** Tests that have changed come first. The others follow share by share, from that of the hour on. */
function fitting(files: readonly string[], { changes, secondsOf, secondsMax }: SelectionOptions): string[] {
  const shares = deal(files, secondsOf);
  const first = (changes?.hour ?? 0) % SHARES;
  const inTurn = [...shares.slice(first), ...shares.slice(0, first)].flat();
  const changed = inTurn.filter((file) => changes?.paths.includes(file));
  const taken = new Set<string>();
  let seconds = 0;
  for (const file of new Set([...changed, ...inTurn])) {
    // A file that runs alone takes both cores.
    const cost = secondsOf(file) * (file.endsWith('.alone.test.ts') ? 2 : 1);
    if (seconds + cost > secondsMax) continue;
    seconds += cost;
    taken.add(file);
  }
  return files.filter((file) => taken.has(file));
}

function selectByChanges(
  files: readonly string[],
  { changes, helpersOf, secondsOf }: SelectionOptions,
): Omit<Selection, 'leftOut'> {
  const all = (reason: string) => ({ chosen: files, reasons: [`Every suite runs: ${reason}`] });
  if (changes === null) return all('the history cannot tell what has changed');
  const changedAmong = (starts: readonly string[] = []): string | undefined =>
    changes.paths.find((path) => starts.some((start) => path.startsWith(start)));
  const common = changedAmong(PATHS_OF_ALL);
  if (common !== undefined) return all(`${common} has changed`);

  const changed = new Set(changes.paths);
  const share = changes.hour % SHARES;
  const inTurn = deal(files, secondsOf)[share];
  const leftOut: string[] = [];
  const reasons = [
    `Changes of the ${WINDOW_HOURS} hours up to the last commit choose the suites, with share ${share + 1} of ${SHARES} of the rest:`,
  ];
  for (const name of [...new Set(files.map(tierOf))].sort()) {
    const suite = files.filter((file) => tierOf(file) === name);
    const cause = changedAmong((TIERS[name] as Tier).paths);
    if (cause !== undefined) {
      reasons.push(`  ${name}: all ${suite.length} files run, because ${cause} has changed`);
      continue;
    }
    const touched = suite.filter((file) => [file, ...helpersOf(file)].some((path) => changed.has(path)));
    const others = suite.filter((file) => !touched.includes(file));
    const left = others.filter((file) => !inTurn.includes(file));
    leftOut.push(...left);
    reasons.push(
      `  ${name}: ${left.length} of ${suite.length} files are left out, because its paths are unchanged`,
      ...touched.map((file) => `    ${file} runs, because it or a helper has changed`),
      ...others.filter((file) => inTurn.includes(file)).map((file) => `    ${file} runs in its turn`),
    );
  }
  return { chosen: files.filter((file) => !leftOut.includes(file)), reasons };
}

/** Deals the files into shares of about equal cost: the dearest first, each to the share that is cheapest so far. */
function deal(files: readonly string[], secondsOf: (test: string) => number): string[][] {
  const shares = Array.from({ length: SHARES }, () => ({ files: [] as string[], seconds: 0 }));
  for (const file of files.toSorted((a, b) => secondsOf(b) - secondsOf(a))) {
    const cheapest = shares.reduce((best, share) => (share.seconds < best.seconds ? share : best));
    cheapest.files.push(file);
    cheapest.seconds += secondsOf(file);
  }
  return shares.map((share) => share.files);
}
