/**
 * Sorts a store's moments into **lines** of writes. Users see each line as a history of its own.
 *
 * A history is usually one line, also with gaps and with two writers. But a copied data directory has the name of its
 * original's history, and both backups may continue the same log object. So the tips of a history are compared: two belong to
 * one line if the log of the one has the last entries of the other, or may have had them before a gap.
 * In doubt they are two lines, since that only makes a restore ask, and pruning keep more.
 */
import { crc32 } from '../../codec/crc32.ts';
import type { Steps } from '../../io/steps.ts';
import { unpackEntries } from '../../wire/backup/history_transfer.ts';
import { CLOCK_DIFFERENCE_MS_MAX } from '../cluster/cut_taker.ts';
import type { LogObject, Position } from './contents.ts';
import { type HistoryStore, hasCode } from './history_store.ts';
import { type LogName, logName } from './names.ts';
import { isSame, namesOf, type Outline, pathTo, type Stretch, spansOf, type Tip } from './outline.ts';

const ORIGIN_DIGITS = 8;

export interface Line {
  /** The history's name, and if that has several lines, a writer's too. */
  readonly name: string;
  readonly tips: readonly Tip[];
  /** The tip that has the most writes. */
  readonly end: Tip;
}

interface Growing {
  readonly tips: Tip[];
  end: Tip;
  /** No chain after a gap continues it. */
  isClosed: boolean;
}

/** `gap`: the later chain begins after the earlier one has ended, and nothing contradicts it. */
type Kinship = 'same' | 'gap' | 'other';

/** Has only what can be restored, in the order of the last moments. */
export function* linesOf(store: HistoryStore, outline: Outline): Steps<Line[]> {
  const tips = outline.tips().filter(({ base }) => base !== null);
  const all: Line[] = [];
  for (const history of new Set(tips.map(({ first }) => first.history))) {
    const lines = yield* sortTips(
      store,
      outline,
      tips.filter(({ first }) => first.history === history),
    );
    for (const { tips: own, end } of lines)
      all.push({ name: lines.length === 1 ? history : `${history}-${end.first.writer}`, tips: own, end });
  }
  return all.sort((a, b) => a.end.lastMoment.timeMs - b.end.lastMoment.timeMs);
}

/** The line's stretches, each with the last sequence number that belongs to it. */
export function partsOf({ tips }: Pick<Line, 'tips'>): Map<Stretch, number> {
  const parts = new Map<Stretch, number>();
  for (const tip of tips)
    for (const { stretch, to } of pathTo(tip, tip.last.sequence))
      parts.set(stretch, Math.max(to, parts.get(stretch) ?? 0));
  return parts;
}

/** The time of its first restorable moment. */
export function firstMsOf(line: Line): number {
  return spansOf(partsOf(line))[0].fromMs;
}

/** The lines that a user may mean. An earlier writer does not name a line: its own line may have parted from it, and be deleted. */
export function linesNamed(lines: readonly Line[], name: string): Line[] {
  return lines.filter(
    ({ end: { first } }) => name === first.history || name === `${first.history}-${first.writer}`,
  );
}

/** Rises with each entry. It is no count, since a restore skips indices, and it may then be above 2^53. */
export function sumOfIndices(positions: readonly Pick<Position, 'index'>[]): bigint {
  return positions.reduce((sum, { index }) => sum + BigInt(index), 0n);
}

/** The history of a cluster that was restored from this state has a name that begins with these digits. */
export function originOf(store: HistoryStore, history: string, positions: readonly Position[]): string {
  const ends = positions.map(({ group, index, term }) => `${group} ${index} ${term}`).sort();
  return store.objects.fingerprint(`${history} ${ends}`).slice(0, ORIGIN_DIGITS);
}

function* sortTips(store: HistoryStore, { ends }: Outline, tips: readonly Tip[]): Steps<Growing[]> {
  const lines: Growing[] = [];
  /** For the oldest object of each chain, the tips that it follows after a gap. A chain may fork into two lines. */
  const inherited = new Map<LogName, readonly Tip[]>();
  const isNoted = ({ lastMoment }: Tip): boolean => ends.some((end) => isSame(end, lastMoment));
  for (const tip of tips) {
    const found: Record<Kinship, { line: Growing; end: Tip }[]> = { same: [], gap: [], other: [] };
    for (const line of isNoted(tip) ? [] : lines.filter(({ end }) => !isNoted(end))) {
      const [kinship, end] = yield* compare(store, line.end, tip);
      if (kinship !== 'gap' || !line.isClosed) found[kinship].push({ line, end });
    }
    // Pruning leaves nothing before a chain that it has shortened, except the end of another line.
    const isSure = found.gap.length === 1 && tip.oldest.sequence === 1;
    if (!isSure) for (const { line } of found.gap) line.isClosed = true;
    const [joined] = found.same.length > 0 || !isSure ? found.same : found.gap;
    if (joined === undefined)
      lines.push({ tips: [...(inherited.get(tip.oldest) ?? []), tip], end: tip, isClosed: false });
    else {
      if (found.same.length === 0 && tips.some((other) => other !== tip && other.oldest === tip.oldest))
        inherited.set(tip.oldest, [...joined.line.tips]);
      joined.line.tips.push(tip);
      joined.line.end = joined.end;
    }
  }
  return lines;
}

/** Also returns the tip that has more writes. */
function* compare(store: HistoryStore, earlier: Tip, later: Tip): Steps<[Kinship, Tip]> {
  try {
    const [early, late] = [
      yield* positionsOf(store, earlier.lastMoment),
      yield* positionsOf(store, later.lastMoment),
    ];
    const isInOrder = sumOfIndices(early) <= sumOfIndices(late);
    const [lower, upper] = isInOrder ? [early, late] : [late, early];
    const [short, long] = isInOrder ? [earlier, later] : [later, earlier];
    const start = yield* positionsOf(store, long.oldest);
    let kinship: Kinship = lower.length === 0 ? 'gap' : 'same';
    for (const position of lower) {
      const [first, last] = [start, upper].map((all) => all.find(({ group }) => group === position.group));
      if (last === undefined || last.index < position.index || last.term < position.term)
        return ['other', later];
      if (first !== undefined && first.index > position.index) {
        // A cluster's log does not get shorter, so the longer one must not have been there first.
        const isTooLate = short.lastMoment.timeMs > long.oldest.timeMs + 2 * CLOCK_DIFFERENCE_MS_MAX;
        if (isTooLate || first.term < position.term) return ['other', later];
        kinship = 'gap';
      } else {
        const known = [first, last].find((one) => one?.index === position.index);
        if (!agree(position, known ?? (yield* findEntry(store, long, position)))) return ['other', later];
      }
    }
    return [kinship, long];
  } catch (error) {
    if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
    return ['other', later];
  }
}

export function agree(a: Position, b: Position | null): boolean {
  return a.term === b?.term && (a.checksum === null || b.checksum === null || a.checksum === b.checksum);
}

/** Finds the entry of that group and index in the chain that leads to the tip, by bisection. */
function* findEntry(store: HistoryStore, tip: Tip, { group, index }: Position): Steps<Position | null> {
  function* firstWithEntry(logs: readonly LogName[]): Steps<number> {
    let [low, high] = [0, logs.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      const positions = yield* positionsOf(store, logs[middle]);
      if (positions.some((one) => one.group === group && one.index >= index)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
  const path = pathTo(tip, tip.lastMoment.sequence);
  const next = yield* firstWithEntry(path.map(({ stretch }) => stretch.first));
  const logs = next === 0 ? [] : yield* namesOf(store, path[next - 1]);
  const log = logs[yield* firstWithEntry(logs)] ?? path[next].stretch.first;
  for (const run of (yield* store.read<LogObject>(logName(log))).runs) {
    const entry =
      run.group === group ? unpackEntries(run.entries, run.firstIndex)[index - run.firstIndex] : undefined;
    if (entry !== undefined) return { group, index, term: entry.term, checksum: crc32(entry.payload) };
  }
  return null;
}

function* positionsOf(store: HistoryStore, log: LogName): Steps<readonly Position[]> {
  return (yield* store.read<LogObject>(logName(log))).positions;
}
