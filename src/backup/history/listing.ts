/** What a store can restore, for a person who must choose a time: its spans and gaps, its bases, its switches, the drops of buckets, and bursts. */
import type { Steps } from '../../io/steps.ts';
import type { Burst, BurstsObject, Drop, DropsObject, WriteBurst } from './contents.ts';
import { holesOf, nameBefore, unbasedOf } from './damage.ts';
import { type HistoryStore, hasCode } from './history_store.ts';
import { linesOf, partsOf } from './lines.ts';
import {
  burstsName,
  dropsName,
  FOLDERS,
  parseBurstsName,
  parseDropsName,
  type Stamp,
  timeInName,
} from './names.ts';
import { type Moment, type Outline, type Span, spansOf } from './outline.ts';
import { nearestOf, switchesFrom } from './switches.ts';

const AHEAD = 16;
const RECENT_MS = 24 * 60 * 60_000;

/** `history` is the name of a line. */
export type Listed = { readonly history: string; readonly timeMs: number } & (
  | { readonly type: 'span' | 'gap' | 'no-base'; readonly toMs: number }
  | { readonly type: 'base' }
  /** That history has taken over the moment `timeMs`. With `hasLostMoments`, this one has later ones, whose writes it may lack. */
  | {
      readonly type: 'switch';
      readonly successor: string;
      readonly isPlanned: boolean;
      readonly hasLostMoments: boolean;
    }
  /** It happened after `timeMs`, by `toMs`. */
  | {
      readonly type: 'drop';
      readonly bucket: string | null;
      readonly toMs: number;
      readonly isRestorable: boolean;
      readonly lacksWrites: boolean;
    }
  /** `timeMs` is the moment before it. */
  | ({ readonly type: 'burst'; readonly isRestorable: boolean } & Omit<Burst, 'id' | 'beforeMs'>)
  | ({ readonly type: 'write-burst'; readonly isRestorable: boolean } & Omit<WriteBurst, 'id' | 'beforeMs'>)
  | { readonly type: 'missing'; readonly address: string }
);

export interface Listing {
  /** In the order of their times. */
  readonly items: readonly Listed[];
  /** How many older objects of drops and bursts were not read. */
  readonly unreadDrops: number;
}

/** @param dropsMax The most objects of drops to read, and of bursts, the newest first. */
export function* listHistory(store: HistoryStore, outline: Outline, dropsMax: number): Steps<Listing> {
  const items: Listed[] = [];
  const spans: Span[] = [];
  const lines = (yield* linesOf(store, outline)).map((line) => ({ ...line, parts: partsOf(line) }));
  /** The lines that have the object. */
  const namesAt = (stamp: Stamp): string[] => {
    const stretch = outline.stretchOf(stamp);
    const names = lines.filter(
      ({ parts }) => stretch !== null && stamp.sequence <= (parts.get(stretch) ?? 0),
    );
    return names.length === 0 ? [stamp.history] : names.map(({ name }) => name);
  };
  for (const { name: history, parts } of lines) {
    let endMs: number | null = null;
    for (const { fromMs, toMs } of spansOf(parts)) {
      if (endMs !== null) items.push({ type: 'gap', history, timeMs: endMs, toMs: fromMs });
      items.push({ type: 'span', history, timeMs: fromMs, toMs });
      spans.push({ history, fromMs, toMs });
      endMs = toMs;
    }
  }
  for (const line of lines)
    for (const { timeMs, successor, isPlanned } of nearestOf(outline, switchesFrom(outline, lines, line))) {
      const hasLostMoments = !isPlanned && line.end.lastMoment.timeMs > timeMs;
      items.push({ type: 'switch', history: line.name, timeMs, successor, isPlanned, hasLostMoments });
    }
  for (const base of outline.bases)
    for (const history of namesAt(base)) items.push({ type: 'base', history, timeMs: base.timeMs });
  for (const { history, fromMs, toMs } of yield* unbasedOf(store, outline))
    items.push({ type: 'no-base', history, timeMs: fromMs, toMs });
  for (const hole of holesOf(outline)) {
    const address = store.addressOf(yield* nameBefore(store, hole));
    items.push({ type: 'missing', history: hole.history, timeMs: hole.timeMs, address });
  }
  const isKept = (history: string, timeMs: number): boolean =>
    spans.some((span) => span.history === history && span.fromMs <= timeMs && timeMs <= span.toMs);
  const ofBursts = yield* newestIn(store, FOLDERS.bursts, parseBurstsName, dropsMax);
  for (const { id: _id, stamp, beforeMs, ...burst } of yield* readBursts(store, ofBursts.newest)) {
    const [history] = namesAt(stamp);
    const [place, isRestorable] = [{ history, timeMs: beforeMs }, isKept(history, beforeMs)];
    if ('deletions' in burst) items.push({ type: 'burst', ...place, ...burst, isRestorable });
    else items.push({ type: 'write-burst', ...place, ...burst, isRestorable });
  }
  const ofDrops = yield* newestIn(store, FOLDERS.drops, parseDropsName, dropsMax);
  const stamps = new Map(ofDrops.newest.map((stamp) => [dropsName(stamp), stamp]));
  // A drop over shards may be in several objects, and each writer has its own. The earliest moment before it is safe.
  const drops = new Map<string, Listed>();
  for (const [name, getting] of store.readAhead([...stamps.keys()], AHEAD)) {
    const stamp = stamps.get(name) as Stamp;
    const [[history], toMs] = [namesAt(stamp), stamp.timeMs];
    for (const { id, bucket, beforeMs, lacksWrites = false } of (yield* store.read<DropsObject>(
      name,
      getting,
    )).drops) {
      const isRestorable = isKept(history, beforeMs);
      if (beforeMs < (drops.get(`${history} ${id}`)?.timeMs ?? Number.POSITIVE_INFINITY))
        drops.set(`${history} ${id}`, {
          type: 'drop',
          history,
          timeMs: beforeMs,
          toMs,
          bucket,
          isRestorable,
          lacksWrites,
        });
    }
  }
  return {
    items: [...items, ...drops.values()].sort((a, b) => a.timeMs - b.timeMs),
    unreadDrops: ofDrops.older + ofBursts.older,
  };
}

function* newestIn(
  store: HistoryStore,
  folder: string,
  parse: (name: string) => Stamp | null,
  countMax: number,
): Steps<{ readonly newest: readonly Stamp[]; readonly older: number }> {
  let newest: Stamp[] = [];
  let count = 0;
  yield* store.scan(folder, {}, function* (names) {
    const found = names.flatMap((name) => parse(name) ?? []);
    count += found.length;
    newest = [...newest, ...found].slice(-countMax);
    yield null;
  });
  return { newest, older: count - newest.length };
}

/** The last report of each burst in these objects, which are in the order of their times. */
export function* readBursts(
  store: HistoryStore,
  stamps: readonly Stamp[],
): Steps<((Burst | WriteBurst) & { readonly stamp: Stamp })[]> {
  const bursts = new Map<string, (Burst | WriteBurst) & { readonly stamp: Stamp }>();
  let at = 0;
  for (const [name, getting] of store.readAhead(stamps.map(burstsName), AHEAD)) {
    const stamp = stamps[at++];
    const { bursts: ofDeletions, writeBursts = [] } = yield* store.read<BurstsObject>(name, getting);
    for (const burst of [...ofDeletions, ...writeBursts])
      bursts.set(`${stamp.history} ${'deletions' in burst} ${burst.id}`, { ...burst, stamp });
  }
  return [...bursts.values()];
}

/**
 * The history's last drops, if they came shortly before the moment. Whoever restores it may have meant to undo them. A moment
 * before a later drop undoes that one, and going back further would only lose more.
 */
export function* recentDrops(store: HistoryStore, { log }: Moment): Steps<readonly Drop[]> {
  const stamps = yield* store.list(
    FOLDERS.drops,
    parseDropsName,
    FOLDERS.drops + timeInName(log.timeMs - RECENT_MS),
  );
  const last = stamps.findLast(({ history }) => history === log.history);
  if (last === undefined || last.timeMs > log.timeMs) return [];
  try {
    return (yield* store.read<DropsObject>(dropsName(last))).drops;
  } catch (error) {
    // A restore does not need this object.
    if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
    return [];
  }
}
