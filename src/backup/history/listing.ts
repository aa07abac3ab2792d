/** What a store can restore, for a person who must choose a time: its spans and gaps, its bases, and the drops of buckets. */
import type { Steps } from '../../io/steps.ts';
import type { Drop, DropsObject } from './contents.ts';
import { holesOf, nameBefore, unbasedOf } from './damage.ts';
import { type HistoryStore, hasCode } from './history_store.ts';
import { linesOf, partsOf } from './lines.ts';
import { dropsName, FOLDERS, parseDropsName, type Stamp, timeInName } from './names.ts';
import { type Moment, type Outline, type Span, spansOf } from './outline.ts';

const AHEAD = 16;
const RECENT_MS = 24 * 60 * 60_000;

/** `history` is the name of a line. */
export type Listed = { readonly history: string; readonly timeMs: number } & (
  | { readonly type: 'span' | 'gap' | 'no-base'; readonly toMs: number }
  | { readonly type: 'base' }
  /** It happened after `timeMs`, by `toMs`. */
  | {
      readonly type: 'drop';
      readonly bucket: string | null;
      readonly toMs: number;
      readonly isRestorable: boolean;
      readonly lacksWrites: boolean;
    }
  | { readonly type: 'missing'; readonly address: string }
);

export interface Listing {
  /** In the order of their times. */
  readonly items: readonly Listed[];
  /** How many older objects of drops were not read. */
  readonly unreadDrops: number;
}

/** @param dropsMax The most objects of drops to read, the newest first. */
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
  for (const base of outline.bases)
    for (const history of namesAt(base)) items.push({ type: 'base', history, timeMs: base.timeMs });
  for (const { history, fromMs, toMs } of yield* unbasedOf(store, outline))
    items.push({ type: 'no-base', history, timeMs: fromMs, toMs });
  for (const hole of holesOf(outline)) {
    const address = store.addressOf(yield* nameBefore(store, hole));
    items.push({ type: 'missing', history: hole.history, timeMs: hole.timeMs, address });
  }
  let newest: Stamp[] = [];
  let count = 0;
  yield* store.scan(FOLDERS.drops, {}, function* (names) {
    const found = names.flatMap((name) => parseDropsName(name) ?? []);
    count += found.length;
    newest = [...newest, ...found].slice(-dropsMax);
    yield null;
  });
  const stamps = new Map(newest.map((stamp) => [dropsName(stamp), stamp]));
  // A drop over shards may be in several objects, and each writer has its own. The earliest moment before it is safe.
  const drops = new Map<string, Listed>();
  for (const [name, getting] of store.readAhead([...stamps.keys()], AHEAD)) {
    const stamp = stamps.get(name) as Stamp;
    const [[history], toMs] = [namesAt(stamp), stamp.timeMs];
    for (const { id, bucket, beforeMs, lacksWrites = false } of (yield* store.read<DropsObject>(
      name,
      getting,
    )).drops) {
      const isRestorable = spans.some(
        (span) => span.history === history && span.fromMs <= beforeMs && beforeMs <= span.toMs,
      );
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
    unreadDrops: count - stamps.size,
  };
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
