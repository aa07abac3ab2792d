/**
 * Extends a chain of log objects from one cut to the next. It fetches each group's entries from any replica that has them, and
 * checks that they continue those that it has. If they are gone, a new chain begins, and needs a new base.
 */

import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { crc32 } from '../../codec/crc32.ts';
import type { Steps } from '../../io/steps.ts';
import type { Entry, GroupId } from '../../log/entry.ts';
import {
  type EntryRun,
  type LogPiece,
  type MarkedEntry,
  packEntries,
  unpackEntries,
} from '../../wire/backup/history_transfer.ts';
import type { Cut } from '../cluster/cut_taker.ts';
import { readLog } from '../cluster/log_reader.ts';
import {
  type BurstsObject,
  type Drop,
  encodeContent,
  type LogObject,
  type Position,
} from '../history/contents.ts';
import { hasCode } from '../history/history_store.ts';
import {
  type BaseName,
  burstsName,
  drawWriter,
  dropsName,
  type LogName,
  logName,
  NO_WRITER,
} from '../history/names.ts';
import { lackOf } from '../history/pieces.ts';
import { BurstFinder } from './burst_finder.ts';
import type { Ends } from './log_order.ts';
import {
  drawLineName,
  findResumePoint,
  outlineSince,
  type ResumeParts,
  type ResumePoint,
} from './resume_point.ts';
import { type PreparedDrops, type ReadLog, UndoPlanner } from './undo_planner.ts';

/** A log object ends once it has this many bytes of entries. */
const OBJECT_BYTES = size('history-log-object-bytes', 8 * 1024 * 1024, 600);

/** The log up to a cut is searched for drops before it is stored. This much of it stays in memory meanwhile. */
const KEPT_BYTES = size('history-kept-log-bytes', 64 * 1024 * 1024, 2000);
const UNDOS_MAX = 100;
/** A chain whose last name is this far in the future is not continued, since all later moments would be named after it. */
export const FUTURE_MS = 60_000;

export interface Chain {
  /** This process's name in the chain. */
  readonly writer: string;
  /** The last stored object, and the positions after it. */
  last: LogName;
  positions: ReadonlyMap<GroupId, Position>;
  /** The time of the last object that ended in a cut. */
  momentMs: number;
  base: BaseName | null;
  /** The bytes of the entries that this process has stored since that base. */
  logBytes: number;
  /** Why it must not be continued, or null. */
  defect: string | null;
  readonly planner: UndoPlanner;
  readonly bursts: BurstFinder;
  /** Of the latest drops, by id. More shards may still get those. */
  readonly undos: Map<string, Omit<Drop, 'id' | 'bucket'>>;
}

export interface ShipperParts extends ResumeParts {
  /** Repeats the task until it succeeds. */
  readonly retry: <Value>(task: () => Steps<Value>) => Steps<Value>;
  readonly onStored: (chain: Chain) => void;
}

/** The entries that the next log object will hold. */
interface Draft {
  readonly positions: Map<GroupId, Position>;
  readonly runs: EntryRun[];
  readonly drops: Drop[];
  bursts: Required<BurstsObject>;
  bytes: number;
  prepared: PreparedDrops;
}

/** The log up to one cut, and the pieces of it that are in memory. */
interface Reading {
  readonly cut: Cut;
  readonly pieces: Map<string, LogPiece>;
  bytes: number;
}

export class LogShipper {
  chain: Chain | null = null;
  readonly #parts: ShipperParts;
  /** The history that a new chain belongs to. See `resume_point.ts`. */
  #name = '';

  constructor(parts: ShipperParts) {
    this.#parts = parts;
  }

  /** Finds the cluster's line of writes in the store. Returns its last moment, if it has one. */
  *chooseName(history: string): Steps<ResumePoint['from']> {
    const { name, from } = yield* findResumePoint(
      this.#parts,
      history,
      this.#parts.cuts.wallMs() + FUTURE_MS,
    );
    this.#name = name;
    return from;
  }

  /** Ends the chain. Writes that do not continue it become a history of their own. */
  abandon(history: string, why: string): void {
    this.chain = null;
    if (why === LOG_DIVERGED) this.#name = drawLineName(history, this.#parts.random);
  }

  /** Takes up the newest chain of the history, if it has one. Only cuts that are taken afterwards can extend it. */
  *resume(history: string): Steps<void> {
    const { store } = this.#parts;
    this.chain = null;
    const link = yield* this.chooseName(history);
    if (link === null) return;
    try {
      const { positions, prepared = [] } = yield* store.read<LogObject>(logName(link.log));
      const base = link.base !== null && (yield* lackOf(store, link.base)) === null ? link.base : null;
      this.chain = { ...this.#newChain(link.log, positions), base, planner: new UndoPlanner(prepared) };
      sometimes('a backup resumes its chain');
    } catch (error) {
      if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
    }
  }

  /** Notes a defect if the store has lost an object that a restore of the chain's last one needs. */
  *check(chain: Chain): Steps<void> {
    const { last, base } = chain;
    if (base === null) return;
    const stored = (yield* outlineSince(this.#parts.store, [base])).stretchOf(last);
    const defect = stored?.base
      ? yield* lackOf(this.#parts.store, stored.base)
      : 'objects are missing from the store';
    // Another writer may have pruned the base that this one has just replaced.
    if (chain.base === base) chain.defect ??= defect;
  }

  /** Begins a chain at the cut. Its first object has no entries. Returns the name of its history. */
  *begin({ timeMs, mark, entries }: Cut): Steps<string> {
    const { store, retry, onStored } = this.#parts;
    const positions = entries.map(({ group, index, term }) => ({ group, index, term, checksum: null }));
    const stamp = {
      timeMs,
      history: this.#name,
      writer: '',
      sequence: 1,
      previousWriter: NO_WRITER,
      isMoment: true,
    };
    const chain = this.#newChain(stamp, positions);
    chain.last = { ...stamp, writer: chain.writer };
    const bytes = encodeContent({ previous: null, mark, positions, runs: [] });
    yield* retry(() => store.put(logName(chain.last), bytes));
    this.chain = chain;
    onStored(chain);
    return stamp.history;
  }

  /** Stores the entries up to the cut, and a moment before each drop. Returns why the chain cannot reach it, or null. */
  *extend(chain: Chain, cut: Cut): Steps<string | null> {
    const draft: Draft = {
      positions: new Map(chain.positions),
      runs: [],
      drops: [],
      bursts: { bursts: [], writeBursts: [] },
      bytes: 0,
      prepared: [],
    };
    if (chain.defect !== null) return chain.defect;
    if (chain.last.timeMs > cut.timeMs + FUTURE_MS) return 'the clock has been set back';
    if ([...chain.positions.keys()].some((id) => !cut.entries.some(({ group }) => group === id)))
      return LOG_DIVERGED;
    const reading: Reading = { cut, pieces: new Map(), bytes: 0 };
    const { momentMs: beforeMs, bursts } = chain;
    const read: ReadLog = (use) => this.#scan(reading, chain.positions, use);
    const drops = yield* chain.planner.plan(cut, read, (group, entry) => bursts.add(group, entry));
    if (typeof drops === 'string') return drops;
    for (const { id, buckets, moment } of drops) {
      if (typeof moment === 'object') {
        const why = yield* this.#advance(chain, draft, reading, moment.ends);
        if (why !== null) return why;
        draft.prepared = moment.prepared;
        if (!chain.last.isMoment || draft.runs.length > 0)
          yield* this.#store(chain, draft, cut.mark, moment.timeMs);
      }
      const undo = chain.undos.get(id) ?? {
        beforeMs: chain.momentMs,
        ...(moment === 'none' && { lacksWrites: true }),
      };
      chain.undos.set(id, undo);
      if (chain.undos.size > UNDOS_MAX) chain.undos.delete([...chain.undos.keys()][0]);
      for (const bucket of buckets) draft.drops.push({ id: `${id} ${bucket ?? ''}`, bucket, ...undo });
    }
    const ends = new Map(cut.entries.map(({ group, index }) => [group, index]));
    const why = yield* this.#advance(chain, draft, reading, ends);
    if (why !== null) return why;
    draft.prepared = chain.planner.prepared;
    draft.bursts = bursts.endSample(cut, beforeMs, timeOfNext(chain, cut.timeMs));
    yield* this.#store(chain, draft, cut.mark, cut.timeMs);
    return null;
  }

  /** Passes on each entry up to the cut, and checks that they lead there. */
  *#scan(reading: Reading, positions: Chain['positions'], use: Parameters<ReadLog>[0]): Steps<string | null> {
    for (const target of reading.cut.entries) {
      const { group } = target;
      let reached = positions.get(group);
      while ((reached?.index ?? 0) < target.index) {
        const piece = yield* this.#read(reading, target, reached);
        if (typeof piece === 'string') return piece;
        const entries = unpackEntries(piece.entries, piece.firstIndex);
        for (const entry of entries) use(group, entry);
        reached = positionOf(group, entries[entries.length - 1]);
      }
      if (reached?.index !== target.index || reached.term !== target.term) return LOG_DIVERGED;
    }
    return null;
  }

  /** Adds the entries up to those ends to the draft, and stores it whenever it is full. */
  *#advance(chain: Chain, draft: Draft, reading: Reading, ends: Ends): Steps<string | null> {
    for (const target of reading.cut.entries) {
      const { group } = target;
      const end = ends.get(group) ?? 0;
      while ((draft.positions.get(group)?.index ?? 0) < end) {
        const piece = yield* this.#read(reading, target, draft.positions.get(group));
        if (typeof piece === 'string') return piece;
        const all = unpackEntries(piece.entries, piece.firstIndex);
        const entries = all.slice(0, end + 1 - piece.firstIndex);
        add(draft, group, entries, entries.length === all.length ? piece.entries : packEntries(entries));
        if (draft.bytes >= OBJECT_BYTES.value) yield* this.#store(chain, draft, reading.cut.mark, null);
      }
    }
    return null;
  }

  /**
   * Tries until it succeeds, and fetches only a long log more than once.
   * @param after Undefined for a new shard.
   * @returns some entries, or why the chain cannot go on.
   */
  *#read(reading: Reading, target: MarkedEntry, after: Position | undefined): Steps<LogPiece | string> {
    const name = `${target.group} ${after?.index}`;
    const kept = reading.pieces.get(name);
    if (kept !== undefined) {
      yield null;
      return kept;
    }
    let attempts = 0;
    const from = after === undefined ? 0 : after.index + 1;
    const range = { history: reading.cut.history, group: target.group, from, to: target.index };
    const piece = yield* this.#parts.retry(() => readLog(this.#parts, range, ++attempts));
    if (typeof piece === 'string') return piece;
    if (after !== undefined && !continues(piece, after)) return LOG_DIVERGED;
    if (reading.bytes < KEPT_BYTES.value) {
      reading.pieces.set(name, piece);
      reading.bytes += piece.entries.length;
    }
    return piece;
  }

  /** Empties the draft into the chain's next object. @param momentMs Null unless the draft ends in a cut. */
  *#store(chain: Chain, draft: Draft, mark: number, momentMs: number | null): Steps<void> {
    const { store, retry, onStored } = this.#parts;
    const { last, writer } = chain;
    const next: LogName = {
      timeMs: timeOfNext(chain, momentMs ?? 0),
      history: last.history,
      writer,
      sequence: last.sequence + 1,
      previousWriter: last.writer,
      isMoment: momentMs !== null,
    };
    const drops = draft.drops.splice(0);
    // The drops come first, so that no restorable moment has one that the listing lacks.
    if (drops.length > 0) yield* retry(() => store.put(dropsName(next), encodeContent({ drops })));
    const { bursts } = draft;
    if (bursts.bursts.length + bursts.writeBursts.length > 0)
      yield* retry(() => store.put(burstsName(next), encodeContent(bursts)));
    const positions = [...draft.positions.values()];
    const content = { previous: logName(last), mark, positions, runs: draft.runs.splice(0) };
    const { prepared } = draft;
    const bytes = encodeContent({ ...content, ...(prepared.length > 0 && { prepared }) });
    yield* retry(() => store.put(logName(next), bytes));
    chain.last = next;
    chain.positions = new Map(draft.positions);
    chain.momentMs = next.isMoment ? next.timeMs : chain.momentMs;
    chain.logBytes += draft.bytes;
    draft.bytes = 0;
    onStored(chain);
  }

  #newChain(last: LogName, positions: readonly Position[]): Chain {
    const writer = drawWriter(this.#parts.random);
    const byGroup = new Map(positions.map((position) => [position.group, position]));
    const drops = { planner: new UndoPlanner([]), bursts: new BurstFinder(), undos: new Map() };
    return {
      writer,
      last,
      positions: byGroup,
      momentMs: last.timeMs,
      base: null,
      logBytes: 0,
      defect: null,
      ...drops,
    };
  }
}

/** As after all data directories were replaced by earlier copies. */
export const LOG_DIVERGED = 'the log of the nodes does not continue that of the backup';

/** The times in a chain's names rise. */
function timeOfNext({ last }: Chain, wantedMs: number): number {
  return Math.max(last.timeMs + 1, wantedMs);
}

function continues({ termBefore, checksumBefore }: LogPiece, { term, checksum }: Position): boolean {
  return termBefore === term && (checksum === null || checksumBefore === null || checksum === checksumBefore);
}

function positionOf(group: GroupId, { index, term, payload }: Entry): Position {
  return { group, index, term, checksum: crc32(payload) };
}

function add(draft: Draft, group: GroupId, entries: readonly Entry[], packed: Uint8Array): void {
  draft.runs.push({ group, firstIndex: entries[0].index, entries: packed });
  draft.bytes += packed.length;
  draft.positions.set(group, positionOf(group, entries[entries.length - 1]));
}
