/**
 * Finds the log object that a backup goes on from. A copied data directory reports the history of its original, so the store
 * may have several lines of writes for one name. A backup that finds its cluster on a line of its own appends digits to the name.
 */
import { crc32 } from '../../codec/crc32.ts';
import type { Random } from '../../io/random.ts';
import type { Steps } from '../../io/steps.ts';
import { type LogPiece, unpackEntries } from '../../wire/backup/history_transfer.ts';
import { again, type CutTaker } from '../cluster/cut_taker.ts';
import type { NodeLinks } from '../cluster/node_links.ts';
import type { LogObject, Position } from '../history/contents.ts';
import type { HistoryStore } from '../history/history_store.ts';
import { agree, linesOf } from '../history/lines.ts';
import {
  type BaseName,
  drawWriter,
  FOLDERS,
  LINE_DIGITS,
  type LogName,
  logName,
  parseBaseName,
} from '../history/names.ts';
import { namesOf, type Outline, readOutline, type Stretch } from '../history/outline.ts';

/** The log objects that a base needs are usually no older than this. */
const BEFORE_BASE_MS = 10 * 60_000;

export interface ResumeParts {
  readonly store: HistoryStore;
  readonly cuts: CutTaker;
  readonly links: NodeLinks;
  readonly random: Random;
  /** A single backup extends no chain. */
  readonly isFollowing: boolean;
}

export interface ResumePoint {
  /** For the objects of a new chain. */
  readonly name: string;
  /** Null if there is nothing to continue. */
  readonly from: { readonly log: LogName; readonly base: BaseName | null } | null;
}

/** Whether the nodes' log has a moment's last entries. */
type Verdict = 'has' | 'lacks' | 'unknown';

export function drawLineName(history: string, random: Random): string {
  return history + drawWriter(random).slice(0, LINE_DIGITS);
}

/** @param history As the cluster reports it. @param untilMs Later moments are named by a wrong clock. */
export function* findResumePoint(parts: ResumeParts, history: string, untilMs: number): Steps<ResumePoint> {
  const { store, random } = parts;
  const isOwn = (name: string): boolean => name.startsWith(history);
  const bases = (yield* store.list(FOLDERS.bases, parseBaseName)).filter((base) => isOwn(base.history));
  // Of each name, the part since its newest base is enough.
  const newest = new Map(bases.filter(({ timeMs }) => timeMs <= untilMs).map((base) => [base.history, base]));
  const outline = yield* outlineSince(store, [...newest.values()]);
  const own = outline.stretches.filter(({ first }) => isOwn(first.history));
  const lines = (yield* linesOf(store, outline)).filter(
    ({ end }) => isOwn(end.first.history) && end.lastMoment.timeMs <= untilMs,
  );
  const last = yield* newestMoment(store, own, untilMs);
  if (last === null) return { name: history, from: null };
  const names = new Set(own.map(({ first }) => first.history));
  // With one line, the first attempt to extend it tells all.
  if (parts.isFollowing && names.size === 1 && lines.length <= 1)
    return { name: last.log.history, from: last };
  const ends = lines.map(({ end }) => ({ log: end.lastMoment, base: end.base })).reverse();
  const possible: (typeof last)[] = [];
  for (const from of last.base === null ? [last, ...ends] : ends) {
    const verdict = yield* ask(parts, history, from.log);
    if (verdict === 'has') return { name: from.log.history, from };
    if (verdict === 'unknown') possible.push(from);
  }
  const name = possible[0]?.log.history;
  const isSure =
    possible.every(({ log }) => log.history === name) &&
    ends.filter(({ log }) => log.history === name).length <= 1;
  return name !== undefined && isSure
    ? { name, from: possible[0] }
    : { name: drawLineName(history, random), from: null };
}

/** The outline from a little before the oldest of these bases, or all of it if their log begins earlier. */
export function* outlineSince(store: HistoryStore, bases: readonly BaseName[]): Steps<Outline> {
  if (bases.length > 0) {
    const recent = yield* readOutline(store, {
      fromMs: Math.min(...bases.map(({ timeMs }) => timeMs)) - BEFORE_BASE_MS,
    });
    // After a pause of the backup, a base's replay may begin with a much older object.
    if (bases.every((base) => recent.stretchOf(base)?.base?.timeMs === base.timeMs)) return recent;
  }
  return yield* readOutline(store);
}

function* newestMoment(
  store: HistoryStore,
  stretches: readonly Stretch[],
  untilMs: number,
): Steps<ResumePoint['from']> {
  let newest: ResumePoint['from'] = null;
  for (const stretch of stretches) {
    const { first, lastMoment, base } = stretch;
    if (lastMoment === null || first.timeMs > untilMs) continue;
    const part = { stretch, from: first.sequence, to: lastMoment.sequence };
    const logs = lastMoment.timeMs <= untilMs ? [lastMoment] : yield* namesOf(store, part);
    const log = logs.findLast(({ isMoment, timeMs }) => isMoment && timeMs <= untilMs);
    if (log !== undefined && log.timeMs >= (newest?.log.timeMs ?? 0)) newest = { log, base };
  }
  return newest;
}

function* ask({ store, cuts, links }: ResumeParts, history: string, log: LogName): Steps<Verdict> {
  function* askFor(position: Position): Steps<Verdict> {
    const { group, index } = position;
    if (cuts.history !== history) return 'unknown';
    const replicas = cuts.replicasOf(group);
    const leader = replicas.find(({ leads }) => leads);
    // A copy from before a split does not have the shard.
    if (replicas.length === 0) return 'lacks';
    if (leader === undefined) throw again('a group has no leader');
    const piece = yield* links.to(leader.address).ask<LogPiece>('LOG', history, group, index, index);
    if (piece.status !== 'entries') return piece.status === 'gone' ? 'unknown' : 'lacks';
    const [{ term, payload }] = unpackEntries(piece.entries, index);
    return agree(position, { group, index, term, checksum: crc32(payload) }) ? 'has' : 'lacks';
  }
  const positions = (yield* store.readIfWhole<LogObject>(logName(log)))?.positions;
  let verdict: Verdict = positions === undefined ? 'unknown' : 'has';
  for (const position of positions ?? []) {
    const own = yield* askFor(position);
    if (own === 'lacks') return own;
    if (own === 'unknown') verdict = own;
  }
  return verdict;
}
