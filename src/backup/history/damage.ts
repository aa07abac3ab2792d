/** Finds in an outline the log objects and the bases that the store has lost. What a deletion has left over does not count. */
import type { Steps } from '../../io/steps.ts';
import type { BaseObject, LogObject } from './contents.ts';
import type { HistoryStore } from './history_store.ts';
import { type BaseName, baseName, FOLDERS, type LogName, logName } from './names.ts';
import { type Outline, type OutlineOptions, readOutline, type Span, spansOf } from './outline.ts';

/** Two writers' chains of the same time begin and end within this of each other. */
const OVERLAP_MS = 5000;
/** Where a base does not say whether it is its chain's first, one that begins later is taken for another. */
const FIRST_BASE_SEQUENCE_MAX = 3;

const LISTINGS_MAX = 4;

/**
 * Lists again until an earlier listing has confirmed each hole. With two writers, a listing may pass the place of an object that is
 * stored a moment later, and still meet the next one.
 */
export function* readConfirmedOutline(store: HistoryStore, options?: OutlineOptions): Steps<Outline> {
  const seen = new Set<string>();
  for (let listings = 1; ; listings++) {
    const outline = yield* readOutline(store, options);
    const holes = holesOf(outline).map(logName);
    if (listings === LISTINGS_MAX || holes.every((name) => seen.has(name))) return outline;
    for (const name of holes) seen.add(name);
  }
}

/** The objects whose predecessor is gone, though pruning would not have deleted it. */
export function holesOf(outline: Outline): LogName[] {
  const { bases, stretches, deletingBeforeMs } = outline;
  const starts = new Set(
    stretches.flatMap(({ base, oldest }) => (base?.firstSequence === oldest.sequence ? oldest : [])),
  );
  // A later base whose log is whole needs no older object, though its numbers are lower if it belongs to a later chain.
  const isAfterBase = ({ history, sequence, timeMs }: LogName): boolean =>
    bases.some(
      (base) =>
        base.history === history &&
        base.firstSequence < sequence &&
        (outline.stretchOf(base)?.base === base ? base.timeMs < timeMs && timeMs >= deletingBeforeMs : true),
    );
  return stretches
    .flatMap(({ previous, first }) => (previous === null ? first : []))
    .filter((log) => log.sequence > 1 && !starts.has(log) && isAfterBase(log));
}

/** The name of the object's missing predecessor. */
export function* nameBefore(store: HistoryStore, log: LogName): Steps<string> {
  const pattern = `${FOLDERS.log}*-${log.history}-${log.previousWriter}-${log.sequence - 1}-*`;
  return (yield* store.readIfWhole<LogObject>(logName(log)))?.previous ?? pattern;
}

/** The beginnings of chains that have no base: it is missing, still on its way, or was given up after another gap. */
export function* unbasedOf(store: HistoryStore, outline: Outline): Steps<Span[]> {
  const holes = new Set(holesOf(outline));
  const chains = new Map<LogName, { toMs: number; base: BaseName | null }>();
  for (const { oldest, base, last } of outline.stretches) {
    const chain = chains.get(oldest) ?? { toMs: 0, base };
    if (base === null) chain.toMs = Math.max(chain.toMs, last.timeMs);
    else if (chain.base === null || base.firstSequence < chain.base.firstSequence) chain.base = base;
    chains.set(oldest, chain);
  }
  const spans: Span[] = [];
  for (const [oldest, { toMs, base }] of chains) {
    const { history, timeMs: fromMs, sequence } = oldest;
    if (holes.has(oldest) || fromMs < outline.deletingBeforeMs || base?.firstSequence === sequence) continue;
    if (base !== null && sequence === 1) {
      // A chain's first base may begin well after the chain, if its first attempts have failed.
      const content = yield* store.readIfWhole<BaseObject>(baseName(base));
      if (!(content?.hasEarlier ?? base.firstSequence > FIRST_BASE_SEQUENCE_MAX)) continue;
    }
    // What another writer has covered is not lost.
    const others = outline.stretches.filter(
      (other) => other.first.history === history && other.oldest !== oldest,
    );
    const covered = spansOf(new Map(others.map((other) => [other, other.last.sequence])));
    if (!covered.some((span) => span.fromMs <= fromMs + OVERLAP_MS && toMs <= span.toMs + OVERLAP_MS))
      spans.push({ history, fromMs, toMs });
  }
  return spans;
}

export function describeUnbased(
  address: string,
  { fromMs, toMs }: Span,
  formatTime: (timeMs: number) => string,
): string {
  const log = `the log from ${formatTime(fromMs)} to ${formatTime(toMs)}`;
  return `${address} has no base in ${FOLDERS.bases} for ${log}: it is missing, or its upload has not finished`;
}
