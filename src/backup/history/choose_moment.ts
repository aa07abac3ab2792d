/**
 * Chooses the moment that a restore makes: the newest at or before a time. It never passes over a missing object in silence,
 * and never chooses between two lines of writes, unless one was promoted from the other, or restored from all of it after its end.
 * Writes that a promotion has lost are chosen only by the name of their history.
 */
import { EnvelopeError } from '../../base/errors.ts';
import type { Steps } from '../../io/steps.ts';
import type { BaseObject, LogObject } from './contents.ts';
import { describeUnbased, holesOf, nameBefore, unbasedOf } from './damage.ts';
import type { HistoryStore } from './history_store.ts';
import { firstMsOf, type Line, linesNamed, linesOf, originOf, partsOf } from './lines.ts';
import { baseName, clusterOf, FOLDERS, logName, parseStamp, type Switch } from './names.ts';
import { basesOf, type Moment, namesOf, type Outline } from './outline.ts';
import { clusterOfLine, descendsFrom, switchesFrom, takenUntilMs } from './switches.ts';

export interface Formats {
  readonly formatTime: (timeMs: number) => string;
  readonly formatBytes: (bytes: number) => string;
}

export interface MomentQuery extends Formats {
  /** Infinite for the newest. */
  readonly timeMs: number;
  /** Null unless the user has named one. */
  readonly history: string | null;
  /** The option that names one. */
  readonly historyOption: string;
  /** Unless a history is named, only this cluster and its ancestors count. */
  readonly cluster?: string;
}

export interface Choice extends Moment {
  readonly line: Line;
  /** To the clusters that descend from it. */
  readonly switches: readonly Switch[];
}

/** @throws EnvelopeError `USAGE`, `DAMAGED_OBJECT` */
export function* chooseMoment(store: HistoryStore, outline: Outline, query: MomentQuery): Steps<Choice> {
  const { timeMs, history, cluster, formatTime } = query;
  const { address } = store.objects;
  const all = yield* linesOf(store, outline);
  const isRelated = (line: Line): boolean =>
    cluster === undefined ||
    cluster === clusterOfLine(line) ||
    descendsFrom(outline, cluster, clusterOfLine(line));
  const lines = history === null ? all.filter(isRelated) : linesNamed(all, history);
  const choices: Choice[] = [];
  for (const line of lines) {
    const switches = switchesFrom(outline, all, line);
    const untilMs = history === null ? Math.min(timeMs, takenUntilMs(switches)) : timeMs;
    const moment = yield* newestOf(store, line, untilMs);
    // Two lines have the same moments before they part.
    if (moment !== null && !choices.some(({ log }) => logName(log) === logName(moment.log)))
      choices.push({ ...moment, line, switches });
  }
  if (choices.length === 0) {
    const hole = holesOf(outline).find(
      (log) => log.timeMs <= timeMs && (history ?? log.history) === log.history,
    );
    if (hole !== undefined) throw store.missing(yield* nameBefore(store, hole));
    if (lines.length === 0) throw new EnvelopeError('USAGE', whyEmpty(address, outline, history));
    const lost = lines.find((line) => firstMsOf(line) <= timeMs);
    if (lost !== undefined)
      throw new EnvelopeError(
        'USAGE',
        `${address} has only moments of that time whose writes a promotion may have lost: restore one with ${query.historyOption} ${lost.name}`,
      );
    const why = `${address} reaches back to ${formatTime(Math.min(...lines.map(firstMsOf)))}, not to ${formatTime(timeMs)}`;
    throw new EnvelopeError('USAGE', why);
  }
  const open: Choice[] = [];
  for (const choice of choices) if (!(yield* isContinued(store, choice, choices))) open.push(choice);
  // A line that had ended by then must not stand in for one whose moments of that time are pruned.
  const pruned = lines.filter((line) => firstMsOf(line) > timeMs && line.tips[0].oldest.sequence > 1);
  if (open.length + pruned.length > 1) {
    const described = yield* describeLines(store, [...open.map(({ line }) => line), ...pruned], query);
    const question = `${address} holds several histories, and none continues the others: choose one with ${query.historyOption}`;
    throw new EnvelopeError('USAGE', `${question}\n${described}`);
  }
  if (timeMs !== open[0].log.timeMs) yield* assertNoneLost(store, outline, open[0], query);
  return open[0];
}

/** Finds the moment whose stamp has that text, or returns null. */
export function* momentNamed(store: HistoryStore, outline: Outline, text: string): Steps<Moment | null> {
  const stamp = parseStamp(text);
  const stretch = stamp && outline.stretchOf(stamp);
  if (!stamp || !stretch?.base) return null;
  const [log] = yield* namesOf(store, { stretch, from: stamp.sequence, to: stamp.sequence });
  return log.isMoment ? { log, stretch } : null;
}

/** One row for each, with its times and its size. */
export function* describeLines(store: HistoryStore, lines: readonly Line[], formats: Formats): Steps<string> {
  const { formatTime, formatBytes } = formats;
  const rows: string[] = [];
  for (const line of lines) {
    const { lastMoment } = line.end;
    const base = yield* store.readIfWhole<BaseObject>(baseName(basesOf(line.end)[0]));
    const last = yield* store.readIfWhole<LogObject>(logName(lastMoment));
    const size = [
      base
        ? `a base of ${formatBytes(base.files.reduce((sum, { bytes }) => sum + bytes, 0))}`
        : 'a damaged base',
      ...(last?.positions.length
        ? [`revisions up to ${Math.max(...last.positions.map(({ index }) => index))}`]
        : []),
    ];
    rows.push(
      `  ${line.name}  ${formatTime(firstMsOf(line))} to ${formatTime(lastMoment.timeMs)}, ${size.join(', ')}`,
    );
  }
  return rows.join('\n');
}

export function whyEmpty(address: string, { bases, stretches }: Outline, history: string | null): string {
  if (bases.length + stretches.length === 0)
    return `${address} holds no backup: give the whole address that the backup had, with its prefix`;
  if (history !== null) return `${address} has no moment of history ${history}: see envelopedb inspect`;
  if (bases.length > 0) return `${address} has a base, but its log is missing from ${FOLDERS.log}`;
  return `${address} has no base in ${FOLDERS.bases}: the first is still being uploaded, or is missing`;
}

function* newestOf(store: HistoryStore, line: Line, timeMs: number): Steps<Moment | null> {
  if (!Number.isFinite(timeMs)) return { log: line.end.lastMoment, stretch: line.end };
  let newest: Moment | null = null;
  for (const [stretch, to] of [...partsOf(line)].sort(([a], [b]) => b.last.timeMs - a.last.timeMs)) {
    const { base, first, lastMoment } = stretch;
    const newestMs: number = newest?.log.timeMs ?? -1;
    if (base === null || lastMoment === null || first.timeMs > timeMs || lastMoment.timeMs <= newestMs)
      continue;
    const isWhole = lastMoment.timeMs <= timeMs && lastMoment.sequence <= to;
    const logs = isWhole ? [lastMoment] : yield* namesOf(store, { stretch, from: first.sequence, to });
    const log = logs.findLast((one) => one.isMoment && one.timeMs <= timeMs && one.timeMs > newestMs);
    if (log !== undefined) newest = { log, stretch };
  }
  return newest;
}

/** Whether another line was promoted from this one, or was restored from its last state and began only after its end. */
function* isContinued(
  store: HistoryStore,
  { line: own, switches }: Choice,
  choices: readonly Choice[],
): Steps<boolean> {
  if (choices.some(({ line }) => switches.some(({ successor }) => successor === clusterOfLine(line))))
    return true;
  const { lastMoment } = own.end;
  const later = choices.filter(({ line }) => firstMsOf(line) > lastMoment.timeMs);
  const last = later.length === 0 ? null : yield* store.readIfWhole<LogObject>(logName(lastMoment));
  return (
    last !== null &&
    later.some(({ log }) => log.history.startsWith(originOf(store, lastMoment.history, last.positions)))
  );
}

/** Refuses the moment if a later one would fit the query, and lacks an object. */
function* assertNoneLost(
  store: HistoryStore,
  outline: Outline,
  { log, stretch, switches }: Choice,
  query: MomentQuery,
): Steps<void> {
  const { timeMs, formatTime } = query;
  const successors = query.history === null ? switches.map(({ successor }) => successor) : [];
  const isLater = (history: string, fromMs: number): boolean =>
    (history === log.history && fromMs > log.timeMs) || successors.includes(clusterOf(history));
  const next = outline.stretches.find(
    ({ first }) => first.history === log.history && first.timeMs > log.timeMs,
  )?.first;
  const isLast = stretch.lastMoment?.sequence === log.sequence;
  // The missing object is older than the one that names it, so it may be the wanted moment.
  const hole = holesOf(outline).find(
    (one) => isLater(one.history, one.timeMs) && ((isLast && one === next) || one.timeMs <= timeMs),
  );
  const unbased = (yield* unbasedOf(store, outline)).find(
    ({ history, fromMs }) => isLater(history, fromMs) && fromMs <= timeMs,
  );
  let message = unbased && describeUnbased(store.objects.address, unbased, formatTime);
  if (hole !== undefined) message = store.missing(yield* nameBefore(store, hole)).message;
  if (message === undefined) return;
  throw new EnvelopeError(
    'DAMAGED_OBJECT',
    `${message}. The newest moment before it is restored by --at ${formatTime(log.timeMs)}`,
  );
}
