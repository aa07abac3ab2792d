/**
 * A promoted cluster has a history of its own, which continues those of its **ancestors**. Its backup stores one note for each
 * of them before its first log object, so the names alone tell which history a database had at any time. Since each history
 * names all its ancestors, deleting one in the middle leaves the others linked.
 */
import type { Steps } from '../../io/steps.ts';
import { encodeContent } from './contents.ts';
import type { HistoryStore } from './history_store.ts';
import type { Line } from './lines.ts';
import { clusterOf, FOLDERS, parseSwitchName, type Switch, switchName } from './names.ts';
import type { Outline } from './outline.ts';

export function* noteSwitches(store: HistoryStore, switches: readonly Switch[]): Steps<void> {
  if (switches.length === 0) return;
  const stored = (yield* store.list(FOLDERS.bases, parseSwitchName)).map(switchName);
  for (const name of switches.map(switchName))
    if (!stored.includes(name)) yield* store.put(name, encodeContent({}));
}

export function clusterOfLine({ end }: Line): string {
  return clusterOf(end.first.history);
}

/** Both are names of clusters. */
export function descendsFrom({ switches }: Outline, cluster: string, ancestor: string): boolean {
  return switches.some((one) => one.successor === cluster && one.ancestor === ancestor);
}

/**
 * The switches to all clusters that descend from the line. A note names only a cluster, so if that has several lines, as after a
 * copy of its directories, none of them counts as continued.
 */
export function switchesFrom({ switches }: Outline, lines: readonly Line[], line: Line): Switch[] {
  const cluster = clusterOfLine(line);
  if (lines.some((other) => other !== line && clusterOfLine(other) === cluster)) return [];
  return switches.filter(({ ancestor }) => ancestor === cluster);
}

/** Of some switches from one cluster, those that pass over no other of them. There is one, unless two standbys were promoted. */
export function nearestOf(outline: Outline, switches: readonly Switch[]): Switch[] {
  return switches.filter(
    ({ successor }) => !switches.some((other) => descendsFrom(outline, successor, other.successor)),
  );
}

/** The line's moments after this time may have writes that its successors lack. Infinite if none has. */
export function takenUntilMs(switches: readonly Switch[]): number {
  if (switches.length === 0 || switches.some(({ isPlanned }) => isPlanned)) return Number.POSITIVE_INFINITY;
  return Math.max(...switches.map(({ timeMs }) => timeMs));
}
