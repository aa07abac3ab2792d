/**
 * Follows a history. It lists the log objects after its last one, and reads those that continue that chain.
 *
 * The chain may end while the history goes on, as when one of two backups stops. The follower's place in another chain is then
 * found by the entries that it has, and so is that of a follower that comes from the cluster itself.
 *
 * After a promotion the history ends, and the follower goes on from the oldest base of its successor.
 */

import { addTo } from '../../base/add_to.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { assertKnownMark } from '../../base/peer_revision.ts';
import { sometimes } from '../../base/rare.ts';
import type { Clock } from '../../io/clock.ts';
import type { Steps } from '../../io/steps.ts';
import { chooseMoment, type Formats, whyEmpty } from '../history/choose_moment.ts';
import type { BaseObject, LogObject, Position } from '../history/contents.ts';
import { describeUnbased, readConfirmedOutline, unbasedOf } from '../history/damage.ts';
import { HistoryStore, hasCode, type NamingStore } from '../history/history_store.ts';
import { type Line, linesNamed, linesOf, partsOf } from '../history/lines.ts';
import {
  baseName,
  clusterOf,
  FOLDERS,
  type LogName,
  logName,
  parseLogName,
  type Switch,
  timeInName,
} from '../history/names.ts';
import {
  basesOf,
  type Moment,
  namesOf,
  Outline,
  type Part,
  pathTo,
  readOutline,
  SPAN_BREAK_MS,
} from '../history/outline.ts';
import { clusterOfLine, descendsFrom, nearestOf } from '../history/switches.ts';
import { CHECKED_TABLE_BYTES_MAX, checkTableFile } from '../history/table_check.ts';
import { downloadBase, LOGS_AHEAD } from '../restore/restore_moment.ts';
import { Waits } from '../waits.ts';
import { covers } from './moment_log.ts';
import { type Base, type Gap, type Intake, otherHistory, type Source } from './source.ts';

/** A backup stores an object each second, and S3 charges for each listing. */
const POLL_MS = 500;
/** Another chain is looked for once the followed one has been silent for this many listings, and then at most that often. */
const SEEK_AFTER_POLLS = 6;
/** The store keeps the log, so little is fetched ahead. */
const UNAPPLIED_BYTES_MAX = 32 * 1024 * 1024;
const FORMATS: Formats = { formatTime: (timeMs) => `${timeMs}`, formatBytes: (bytes) => `${bytes} bytes` };

export interface HistorySourceOptions extends Partial<Formats> {
  readonly objects: NamingStore;
  readonly clock: Clock;
  /** Null unless the user has named one. */
  readonly history: string | null;
  /** The option that names one. */
  readonly historyOption?: string;
  /** A follower without a copy begins with the newest moment at or before this time. Infinite for the newest of all. */
  readonly startMs: number;
  /** It stays with its history after a promotion. */
  readonly ignoresSuccessor?: boolean;
  /** The time between two listings. */
  readonly intervalMs?: number;
}

export class HistorySource implements Source {
  readonly address: string;
  readonly #options: HistorySourceOptions & Formats & { readonly historyOption: string };
  readonly #waits: Waits;
  readonly #store: HistoryStore;
  /** The objects to read before the store is asked for more, the last first. */
  #planned: Part[] = [];
  /** The object whose entries the log has last taken. */
  #last: LogName | null = null;
  /** The intake that those two are about. */
  #intake: Intake | 'of-new-base' | null = null;
  /** Both are on the monotonic clock. By the second, a backup that runs has stored another moment. */
  #seekAtMs = 0;
  #silentAtMs = 0;
  #awaited: { readonly timeMs: number; readonly sinceMs: number } | null = null;
  /** The other clusters that have log objects after `#last`, and whether each may be a successor. */
  readonly #others = new Map<string, boolean>();

  constructor(options: HistorySourceOptions) {
    this.address = options.objects.address;
    this.#options = { ...FORMATS, historyOption: '--history', ...options };
    this.#waits = new Waits(options.clock);
    this.#store = new HistoryStore(options.objects, this.#waits);
  }

  wallMs(): number {
    return this.#options.clock.wallMs();
  }

  *openBase(history: string | null): Steps<Base> {
    const store = this.#store;
    const { log, stretch } = yield* this.#chooseStart(history);
    const [name] = basesOf(stretch);
    const base = yield* store.read<BaseObject>(baseName(name));
    if (base.groups.length === 0)
      throw new EnvelopeError('USAGE', `${this.address} is a backup of a stopped store, which has no log`);
    this.#planned = pathTo(stretch, log.sequence, name.firstSequence).reverse();
    this.#intake = 'of-new-base';
    return {
      history: clusterOf(log.history),
      groups: base.groups,
      completeAtMs: log.timeMs,
      *download({ disk, compressions }, scratch, onProgress) {
        const directory = yield* downloadBase(base, {
          store,
          disk,
          scratch,
          onProgress: (_what, bytes, of) => onProgress(bytes, of),
        });
        // The backup has checked the smaller ones.
        for (const { path, bytes } of base.files)
          if (bytes > CHECKED_TABLE_BYTES_MAX)
            yield* checkTableFile(disk, `${directory}/${path}`, Number(/\d+$/.exec(path)), compressions);
        return directory;
      },
    };
  }

  *follow(intake: Intake): Steps<Gap> {
    const { clock, history, intervalMs = POLL_MS } = this.#options;
    const { log } = intake;
    if (this.#intake !== intake) {
      if (this.#intake !== 'of-new-base' || log.last.index > 0) this.#planned = [];
      const last = parseLogName(log.last.logObject ?? '');
      this.#last =
        history === null || (last !== null && history.split('-')[0] === last.history) ? last : null;
      this.#intake = intake;
      this.#others.clear();
      this.#seekAtMs = 0;
      this.#silentAtMs = clock.monotonicMs() + SPAN_BREAK_MS;
    }
    for (;;) {
      while (this.#planned.length > 0) yield* this.#readPlanned(intake);
      const last = this.#last;
      const beganAtMs = clock.monotonicMs();
      const later = last === null ? [] : yield* this.#listAfter(last);
      const listingMs = clock.monotonicMs() - beganAtMs;
      const chain =
        last === null ? [] : chainFrom(last, later, history?.includes('-') ? 'same-writer' : 'any');
      const whole = chain.slice(0, 1 + chain.findLastIndex(({ isMoment }) => isMoment));
      if (whole.length > 0) {
        yield* this.#read(whole, intake);
        this.#seekAtMs = clock.monotonicMs() + SEEK_AFTER_POLLS * intervalMs;
        this.#silentAtMs = clock.monotonicMs() + SPAN_BREAK_MS;
      } else if (last !== null && beganAtMs >= this.#silentAtMs) {
        // After the backup's clock was set back, its next chain has earlier names, which no listing from the last object shows.
        const gap = yield* this.#search('ahead', intake);
        if (gap !== null && gap !== 'nothing') return gap;
        const nowMs = clock.monotonicMs();
        this.#silentAtMs = nowMs + Math.max(SPAN_BREAK_MS, SEEK_AFTER_POLLS * (nowMs - beganAtMs));
      } else if (last !== null && later.length === chain.length) intake.onDrained();
      else if (clock.monotonicMs() >= this.#seekAtMs) {
        try {
          const gap = yield* this.#leaveChain(
            chain.at(-1) ?? last,
            later.filter((one) => !chain.includes(one)),
            intake,
          );
          if (gap !== null) return gap;
        } finally {
          const nowMs = clock.monotonicMs();
          this.#seekAtMs = nowMs + SEEK_AFTER_POLLS * Math.max(intervalMs, nowMs - beganAtMs);
        }
      }
      if (this.#planned.length === 0 && (yield* this.#hasSuccessor(log.history))) {
        const gap = yield* this.#search('ahead', intake);
        if (gap !== null && gap !== 'nothing') return gap;
      }
      // Listing a folder takes as long as all its names do.
      if (this.#planned.length === 0)
        yield* this.#waits.pause(beganAtMs + Math.max(intervalMs, 2 * listingMs) - clock.monotonicMs());
    }
  }

  interrupt(): void {
    this.#waits.wake();
  }

  *#chooseStart(history: string | null): Steps<Moment> {
    const outline = yield* readConfirmedOutline(this.#store);
    if (history !== null) {
      const next = this.#successorOf(outline, yield* linesOf(this.#store, outline), history);
      if (next !== null) return oldestOf(next.line);
      const { end } = yield* this.#lineOf(outline, history);
      return { log: end.lastMoment, stretch: end };
    }
    if (outline.bases.length === 0 && outline.logObjects > 0)
      throw new EnvelopeError('STORE_UNAVAILABLE', whyEmpty(this.address, outline, null));
    const { startMs, formatTime } = this.#options;
    try {
      return yield* chooseMoment(this.#store, outline, { ...this.#options, timeMs: startMs });
    } catch (error) {
      if (Number.isFinite(startMs) || !hasCode(error, 'DAMAGED_OBJECT')) throw error;
      const unbased = (yield* unbasedOf(this.#store, outline)).at(-1);
      if (unbased === undefined) throw error;
      // The base after a gap is on its way while its backup runs. Otherwise the lag and the trouble show what is missing.
      if (this.#silentMs(unbased.toMs) < SPAN_BREAK_MS)
        throw new EnvelopeError('STORE_UNAVAILABLE', describeUnbased(this.address, unbased, formatTime));
      const lines = yield* linesOf(this.#store, outline);
      const { history: name } = this.#options;
      const last = (name === null ? lines : linesNamed(lines, name)).at(-1)?.end.lastMoment;
      if (last === undefined || last.timeMs > unbased.fromMs) throw error;
      return yield* chooseMoment(this.#store, outline, { ...this.#options, timeMs: last.timeMs });
    }
  }

  /** For how long no object has followed the one of that time. This machine's clock may be behind the backup's. */
  #silentMs(timeMs: number): number {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#awaited?.timeMs !== timeMs) this.#awaited = { timeMs, sinceMs: nowMs };
    return Math.max(this.wallMs() - timeMs, nowMs - this.#awaited.sinceMs);
  }

  /** After an error the plan is read again from the first object that the log lacks. */
  *#readPlanned(intake: Intake): Steps<void> {
    const part = this.#planned[this.#planned.length - 1];
    const last = this.#last;
    const isBegun = last?.writer === part.stretch.first.writer && last.sequence >= part.from;
    const from = isBegun ? last.sequence + 1 : part.from;
    try {
      if (from <= part.to) yield* this.#read(yield* namesOf(this.#store, { ...part, from }), intake);
    } catch (error) {
      // Pruning may have deleted the objects meanwhile, which the next search tells.
      if (hasCode(error, 'DAMAGED_OBJECT')) this.#planned = [];
      throw error;
    }
    this.#planned.pop();
  }

  *#read(logs: readonly LogName[], intake: Intake): Steps<void> {
    const store = this.#store;
    const { log } = intake;
    let at = 0;
    intake.onBehind();
    for (const [name, getting] of store.readAhead(logs.map(logName), LOGS_AHEAD)) {
      const { timeMs, isMoment } = logs[at];
      const { runs, positions, mark } = yield* store.read<LogObject>(name, getting);
      assertKnownMark(this.address, mark);
      yield* intake.awaitApplied(UNAPPLIED_BYTES_MAX);
      for (const run of runs) yield* log.addRun(run, this.address);
      const moment = { history: log.history, timeMs, mark, positions, logObject: name };
      if (isMoment) yield* log.addMoment(moment, this.address);
      this.#last = logs[at++];
      intake.onFetched();
    }
  }

  /** The objects of the same cluster that are not older than that one. */
  *#listAfter(last: LogName): Steps<LogName[]> {
    const [own, cluster] = [logName(last), clusterOf(last.history)];
    const parse = (name: string): LogName | null => {
      const log = name === own ? null : parseLogName(name);
      const found = log && clusterOf(log.history);
      if (found !== null && found !== cluster && !this.#others.has(found)) this.#others.set(found, true);
      return found === cluster ? log : null;
    };
    return yield* this.#store.list(FOLDERS.log, parse, FOLDERS.log + timeInName(last.timeMs));
  }

  /** Whether a successor has a base. A switch is noted before the successor's first log object, so one look rules out a cluster. */
  *#hasSuccessor(cluster: string): Steps<boolean> {
    const others = this.#others;
    if (this.#options.ignoresSuccessor || !others.values().some((isPossible) => isPossible)) return false;
    const outline = new Outline(yield* this.#store.list(FOLDERS.bases, (name) => name));
    for (const other of others.keys()) others.set(other, descendsFrom(outline, other, cluster));
    return outline.bases.some(({ history }) => others.get(clusterOf(history)));
  }

  /** The nearest descendant of the cluster that can be restored. @throws EnvelopeError `USAGE` if there are two. */
  #successorOf(
    outline: Outline,
    lines: readonly Line[],
    cluster: string,
  ): (Switch & { readonly line: Line }) | null {
    if (this.#options.ignoresSuccessor) return null;
    const { history } = this.#options;
    const linesOfSwitch = ({ successor }: Switch): Line[] =>
      lines.filter((line) => clusterOfLine(line) === successor);
    const switches = outline.switches.filter(
      (one) => one.ancestor === cluster && linesOfSwitch(one).length > 0,
    );
    const found = nearestOf(outline, switches).flatMap((one) =>
      linesOfSwitch(one).map((line) => ({ ...one, line })),
    );
    if (found.length <= 1) return found[0] ?? null;
    const named = found.filter(({ line }) => linesNamed([line], history ?? '').length > 0);
    if (named.length === 1) return named[0];
    throw this.#ambiguous(found.map(({ line }) => line));
  }

  /** Plans the rest of the copy's own history, as far as the successor has taken it over. Otherwise it is time for that one's base. */
  *#switchTo(next: Switch, own: readonly Line[], intake: Intake): Steps<Gap | null> {
    const isWanted = own.length === 1 && (next.isPlanned || (intake.log.last.timeMs ?? 0) < next.timeMs);
    const outcome = isWanted ? yield* this.#planAlong(own[0], 'ahead', intake) : 'nothing';
    if (outcome !== 'nothing') return outcome;
    if (own.length === 0) return { gap: `${this.address} lacks the log that follows this copy` };
    return { gap: `history ${next.successor} in ${this.address} has taken over`, isSwitch: true };
  }

  /**
   * Plans the way along another chain, if one has more entries.
   * @param end Of the followed chain, or null if there is none.
   * @param others The later objects that do not continue it.
   */
  *#leaveChain(end: LogName | null, others: readonly LogName[], intake: Intake): Steps<Gap | null> {
    const { log } = intake;
    const own = log.last.positions;
    const hasHole = others.some(({ writer }) => writer === end?.writer);
    const moments = others.filter(({ isMoment, history }) => isMoment && history === end?.history);
    const newest = moments.at(-1);
    const newestPositions = newest === undefined ? [] : yield* this.#positionsOf(newest);
    let hasMore = !covers(own, newestPositions);
    // The latest name may be that of a writer whose clock was ahead.
    for (const tip of new Map(moments.map((one) => [one.writer, one])).values())
      hasMore ||= tip !== newest && !covers(own, yield* this.#positionsOf(tip));
    if (end !== null && !hasHole && !hasMore) {
      if (newest === undefined) this.#assertNotEnded(end, others);
      intake.onDrained(covers(newestPositions, own) ? newest?.timeMs : undefined);
      return null;
    }
    intake.onBehind();
    const outcome = yield* this.#search(end === null ? 'any' : 'ahead', intake);
    if (outcome !== 'nothing') return outcome;
    if (end !== null && hasHole)
      throw this.#store.missing(`${FOLDERS.log}*-${end.history}-${end.writer}-${end.sequence + 1}-*`);
    throw new EnvelopeError('STORE_UNAVAILABLE', `${this.address} has a gap, and no base after it yet`);
  }

  /** Like `#planAlong`, in the whole history. @throws EnvelopeError `USAGE` if only another line has more entries. */
  *#search(tips: 'ahead' | 'any', intake: Intake): Steps<Gap | 'nothing' | null> {
    const { log } = intake;
    const outline = yield* readOutline(this.#store);
    const all = outline.switches.length === 0 ? [] : yield* linesOf(this.#store, outline);
    const next = this.#successorOf(outline, all, log.history);
    if (next !== null)
      return yield* this.#switchTo(
        next,
        all.filter((one) => clusterOfLine(one) === log.history),
        intake,
      );
    const line = yield* this.#lineOf(outline, log.history);
    const outcome = yield* this.#planAlong(line, tips, intake);
    if (outcome !== 'nothing') return outcome;
    const lines = yield* this.#linesOf(outline, log.history);
    for (const { end } of lines)
      if (!covers(log.last.positions, yield* this.#positionsOf(end.lastMoment))) throw this.#ambiguous(lines);
    return 'nothing';
  }

  /** @param tips Whether a chain must have more entries than the copy. @returns null if there is a plan. */
  *#planAlong(line: Line, tips: 'ahead' | 'any', { log }: Intake): Steps<Gap | 'nothing' | null> {
    const own = log.last.positions;
    let isBehind = false;
    for (const tip of new Set([line.end, ...line.tips.toReversed()])) {
      const isAhead = !covers(own, yield* this.#positionsOf(tip.lastMoment));
      if (!isAhead && tips === 'ahead') continue;
      isBehind ||= isAhead;
      const plan = yield* this.#planFrom(own, pathTo(tip, tip.lastMoment.sequence));
      if (plan === null) continue;
      sometimes('a follower finds its place in a chain');
      [this.#planned, this.#last] = [plan.reverse(), null];
      log.rewind();
      return null;
    }
    return isBehind ? { gap: `${this.address} lacks the log that follows this copy` } : 'nothing';
  }

  /** The cluster's nodes may have gone back to earlier directories, or a copy of them may have taken its place. */
  #assertNotEnded(end: LogName, others: readonly LogName[]): void {
    const other = others.findLast(({ history }) => history !== end.history);
    if (other === undefined || other.timeMs < end.timeMs + SPAN_BREAK_MS) return;
    const { formatTime, historyOption } = this.#options;
    throw new EnvelopeError(
      'DIVERGED',
      `history ${end.history} in ${this.address} has ended at ${formatTime(end.timeMs)}, and ${other.history} has other writes. To follow that one, name it with ${historyOption}, and begin in an empty directory`,
    );
  }

  /** The rest of the path, from the last object whose entries the copy has. Null if it lacks some of the first. */
  *#planFrom(own: readonly Position[], path: readonly Part[]): Steps<Part[] | null> {
    const firsts = path.map(({ stretch }) => stretch.first);
    const at = (yield* this.#countCovered(own, firsts)) - 1;
    if (at < 0) return null;
    const count = yield* this.#countCovered(own, yield* namesOf(this.#store, path[at]));
    return [{ ...path[at], from: path[at].from + count - 1 }, ...path.slice(at + 1)];
  }

  *#countCovered(own: readonly Position[], logs: readonly LogName[]): Steps<number> {
    let [low, high] = [0, logs.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (covers(own, yield* this.#positionsOf(logs[middle]))) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** A copied data directory has the name of its original, so one cluster's name may stand for several lines. */
  *#lineOf(outline: Outline, cluster: string): Steps<Line> {
    const lines = yield* this.#linesOf(outline, cluster);
    const followed = this.#last && outline.stretchOf(this.#last);
    const own = lines.filter((line) => followed && partsOf(line).has(followed));
    if (lines.length === 1 || own.length === 1) return own[0] ?? lines[0];
    throw this.#ambiguous(lines);
  }

  /** There is at least one. */
  *#linesOf(outline: Outline, cluster: string): Steps<Line[]> {
    // The user's settings may still name an ancestor.
    const given = this.#options.history;
    const history = descendsFrom(outline, cluster, clusterOf(given?.split('-')[0] ?? '')) ? null : given;
    const all = yield* linesOf(this.#store, outline);
    const named = history === null ? all : linesNamed(all, history);
    const lines = named.filter(({ end }) => clusterOf(end.first.history) === cluster);
    if (lines.length === 0) {
      const hasLog = outline.stretches.some(({ first }) => clusterOf(first.history) === cluster);
      if (named.length > 0 && (!hasLog || history !== null))
        throw otherHistory(this.address, cluster, named.map(({ name }) => name).join(' or '));
      throw new EnvelopeError(
        hasLog ? 'STORE_UNAVAILABLE' : 'USAGE',
        whyEmpty(this.address, outline, history),
      );
    }
    return lines;
  }

  #ambiguous(lines: readonly Line[]): Error {
    const names = lines.map(({ name }) => name).join(', ');
    return new EnvelopeError(
      'USAGE',
      `${this.address} holds several histories of this cluster: choose one of ${names} with ${this.#options.historyOption}`,
    );
  }

  *#positionsOf(log: LogName): Steps<readonly Position[]> {
    return (yield* this.#store.read<LogObject>(logName(log))).positions;
  }
}

/** The line's first restorable moment. */
function oldestOf(line: Line): Moment {
  const moments = [...partsOf(line).keys()].flatMap((stretch) =>
    stretch.base !== null && stretch.firstMoment !== null ? { log: stretch.firstMoment, stretch } : [],
  );
  return moments.reduce((oldest, one) => (one.log.timeMs < oldest.log.timeMs ? one : oldest));
}

/** The objects that continue `last`. It stays with a writer, and ends at a fork of others, since those may be two lines. */
function chainFrom(last: LogName, later: readonly LogName[], writers: 'any' | 'same-writer'): LogName[] {
  const children = new Map<string, LogName[]>();
  for (const log of later) addTo(children, `${log.history} ${log.previousWriter} ${log.sequence - 1}`, log);
  const chain: LogName[] = [];
  for (let parent = last; ;) {
    const { history, writer, sequence } = parent;
    const found = children.get(`${history} ${writer} ${sequence}`) ?? [];
    const only = writers === 'any' && found.length === 1 ? found[0] : undefined;
    const child = found.find((one) => one.writer === writer) ?? only;
    if (child === undefined) return chain;
    chain.push(child);
    parent = child;
  }
}
