/**
 * Finds a state that explains the answer of a call that wrote nothing, and judges WATCH. The states between a call and its
 * answer are known, so nothing is searched but that range.
 */

import { isStringOfJson } from '../../model/commands/search_scan.ts';
import {
  CATALOGUE,
  Draft,
  type Moment,
  nameOf,
  type Records,
  type Stored,
  TIMELESS,
  visibleAt,
  writeOf,
} from '../../model/database.ts';
import { ANY_ERROR, DENIED, execute, isAllowed } from '../../model/execute.ts';
import { type Expected, matches, type Refusal, type Reply } from '../../model/reply.ts';
import { commandsIn, isWords } from '../../model/request.ts';
import { Rights } from '../../model/rights.ts';
import type { Call, Placement } from './call.ts';
import { liveIn, shardAt, slotOfKey, type Timeline, timeIn, wallOffsetIn } from './timeline.ts';

/** A read of several shards is left unchecked if their states can be combined in more ways than this. */
const COMBINATIONS_MAX = 2000;
const ONE_INSTANT =
  /^(KEYS|DBSIZE|RANGE|RANDOMKEY|LIST|VSEARCH|TS\.(QUERYINDEX|MGET|M(REV)?RANGE)|FT\.(SEARCH|AGGREGATE|HYBRID|TAGVALS|_LIST))$/;
/** The revision of what a script has written before it failed. It is above all others. */
const UNLOGGED = Number.MAX_SAFE_INTEGER;

export type Explanation =
  | { readonly position: number }
  | 'unchecked'
  /** What the model answers instead. */
  | { readonly answers: readonly Expected[] };

/** The error with which the call's own node must answer it, whatever the state. Null if the call reaches a group. */
export function refusalOf({ watches, request }: Call): Refusal | null {
  if (watches.some(({ hasFailed }) => hasFailed)) return ANY_ERROR;
  return isAllowed(request.action, Rights.of(request.rules)) ? null : DENIED;
}

export function executeAt(call: Call, timeline: Timeline, draft: Draft): Expected {
  draft.findsStrings = call.indexedStrings === 'all';
  return execute(call.request, draft, timeline.shardsOf(call.keys).length > 1 ? 'several' : 'one');
}

/** @param floors For each shard of the call, the earliest position that it may have seen. */
export function explain(
  call: Call,
  reply: Reply,
  timeline: Timeline,
  floors: ReadonlyMap<number, number>,
): Explanation {
  const floor = Math.max(call.isStale ? 0 : call.start, ...floors.values());
  if (Math.min(floor, ...floors.values()) < timeline.oldest) return 'unchecked';
  const answers: Expected[] = [];
  const fits = (records: Records, moment: Moment): boolean => {
    const draft = new Draft(records, moment);
    const answer = executeAt(call, timeline, draft);
    answers.push(draft.changes.size === 0 ? answer : ['after a write that is in no log', answer]);
    return draft.changes.size === 0 && matches(answer, reply);
  };
  // SCAN and stale reads take no locks, so each shard shows its own moment. Any of those may be as early as its floor.
  const isPerShard = floors.size > 1 && isWords(call.request.action) && (call.keys === null || call.isStale);
  const earliest = { position: Math.min(...floors.values()) };
  for (const placement of placementsOf(call, timeline, floor)) {
    const { position, moment } = placement;
    if (fits(timeline.at(position).records, moment) && changedWatch(call, timeline, placement) === null)
      return isPerShard ? earliest : { position };
  }
  if (isPerShard && showsOneInstant(call)) {
    for (let position = call.start; position <= timeline.position; position++) {
      const views = [...floors.keys(), CATALOGUE].map((first) =>
        viewsOf(call, timeline, first, call.start, position),
      );
      if (views.reduce((product, { length }) => product * length, 1) > COMBINATIONS_MAX) return 'unchecked';
      for (const records of combine(views)) if (fits(records, TIMELESS)) return earliest;
    }
  } else if (isPerShard) {
    const views = [...floors].map(([first, from]) => viewsOf(call, timeline, first, from));
    const definitions = viewsOf(call, timeline, CATALOGUE, earliest.position);
    views.push(definitions);
    if (views.reduce((product, { length }) => product * length, 1) > COMBINATIONS_MAX) return 'unchecked';
    for (const records of combine(views)) if (fits(records, TIMELESS)) return earliest;
    // Each shard then looks up a search index at its own moment, so they may have searched different ones.
    const mayMix = (call.isStale || call.isBeforeUpgrade) && definitions.length > 1;
    if (mayMix && commandsIn(call.request.action)[0][0].startsWith('FT.')) return 'unchecked';
  }
  return mayFindSomeStrings(call, timeline, earliest.position) ? 'unchecked' : { answers };
}

/** While ticks remove the strings from the indexes, the oracle does not know how far they have come. */
export function mayFindSomeStrings(
  { request, indexedStrings }: Call,
  timeline: Timeline,
  from: number,
): boolean {
  if (indexedStrings !== 'some' || !commandsIn(request.action)[0]?.[0].startsWith('FT.')) return false;
  return timeline.someSince(from, ({ records }) =>
    records.values().some((stored) => stored.database === request.database && isStringOfJson(stored)),
  );
}

/** Such a scan shows the writes of one position, though each shard has its own time. */
function showsOneInstant({ request, isStale, isBeforeUpgrade }: Call): boolean {
  const [[verb]] = commandsIn(request.action);
  return !isStale && !isBeforeUpgrade && ONE_INSTANT.test(verb);
}

function* placementsOf(call: Call, timeline: Timeline, floor: number): Iterable<Placement> {
  yield* call.placements.filter(({ position }) => position >= floor);
  // The proxy repeats a read whose answer was lost, and the repeat may need no entry.
  const isPlaced = call.placements.length > 0 && call.connection?.isToProxy !== true;
  if (isPlaced && !call.wasMerged && call.shardTimes.length === 0) return;
  const { latest } = timeline;
  const timesMs = call.timesMs.length > 0 ? [...new Set(call.timesMs)] : [0];
  const readings = [...call.shardTimes, ...timesMs.map((nowMs) => [{ first: 0, nowMs }])];
  for (let position = floor; position <= timeline.position; position++) {
    const state = timeline.at(position);
    const shard = (key: string): number => shardAt(state.shards, slotOfKey(key)).first;
    const wallOffsetMs = (key: string): number => wallOffsetIn(state, key);
    const earlierOffsetsMs = (key: string) => shardAt(state.shards, slotOfKey(key)).earlierOffsetsMs;
    for (const times of readings) {
      const nowMs = (key: string): number =>
        Math.max(timeIn(state, key), shardAt(times, slotOfKey(key)).nowMs);
      // A key may be shown as expired only once an entry has that time. Otherwise it could come back.
      const expiredThroughMs = (key: string): number => Math.min(nowMs(key), timeIn(latest, key));
      yield {
        position,
        moment: {
          ...TIMELESS,
          nowMs,
          expiredThroughMs,
          wallOffsetMs,
          earlierOffsetsMs,
          shard,
          revision: () => UNLOGGED,
        },
      };
    }
  }
}

/**
 * The distinct contents that one shard, or the `CATALOGUE`, has had for the call, from that position on.
 * @param writtenAt If given, the records are those of that position, and only the time passes.
 */
function viewsOf(
  { keys }: Call,
  timeline: Timeline,
  first: number,
  from: number,
  writtenAt?: number,
): Stored[][] {
  const views: Stored[][] = [];
  let last: Stored[] | undefined;
  for (let position = from; position <= timeline.position; position++) {
    const state = { ...timeline.at(position), records: timeline.at(writtenAt ?? position).records };
    const view = [...state.records].flatMap(([name, { database, key }]) => {
      const home = database === CATALOGUE ? CATALOGUE : shardAt(timeline.borders, slotOfKey(key)).first;
      const isRead = (keys?.includes(key) ?? true) && home === first;
      return (isRead && liveIn(state, name)) || [];
    });
    const visible = view.map((stored) => visibleAt(stored, timeIn(state, stored.key)));
    const isSame = (stored: Stored, at: number): boolean =>
      stored === last?.[at] && fieldsIn(visible[at]) === fieldsIn(views[views.length - 1][at]);
    if (last?.length !== view.length || !view.every(isSame)) views.push(visible);
    last = view;
  }
  return views;
}

function fieldsIn(stored: Stored | undefined): number {
  return stored?.type === 'hash' ? stored.content.size : 0;
}

function* combine(
  [own, ...others]: readonly Stored[][][],
  before: readonly Stored[] = [],
): Iterable<Records> {
  if (own === undefined) yield new Map(before.map((stored) => [nameOf(stored.database, stored.key), stored]));
  else for (const view of own) yield* combine(others, [...before, ...view]);
}

/** Names a watched key that has certainly changed between its WATCH and this placement, or returns null. */
export function changedWatch(call: Call, timeline: Timeline, { position, moment }: Placement): string | null {
  for (const { request, keys, end, isBeforeUpgrade } of call.watches) {
    for (const key of keys ?? []) {
      const name = nameOf(request.database, key);
      const draft = new Draft(timeline.at(position).records, moment);
      const last = draft.written(name);
      for (let at = Math.max(timeline.oldest, end ?? position); at < position; at++) {
        const state = timeline.at(at);
        // A transaction across shards has locked the key at an earlier time than that of the state.
        const timeMs = Math.min(timeIn(state, key), moment.expiredThroughMs(key));
        const earlier = new Draft(state.records, { ...TIMELESS, expiredThroughMs: () => timeMs });
        if (writeOf(earlier.written(name)) !== writeOf(last)) return key;
        if (!isBeforeUpgrade && fieldsIn(earlier.find(name)) !== fieldsIn(draft.find(name))) return key;
      }
    }
  }
  return null;
}

/** Whether EXEC may answer null. A leader may fail to tell whether a missing key has changed. */
export function mayAbort({ watches }: Call, timeline: Timeline): boolean {
  return watches.some(({ request, keys, start }) =>
    keys?.some((key) => {
      const name = nameOf(request.database, key);
      const last = liveIn(timeline.latest, name);
      if (start < timeline.oldest || last === undefined) return true;
      if (writeOf(liveIn(timeline.at(start), name)) !== writeOf(last)) return true;
      const [before, after] = [timeline.at(start), timeline.latest].map((state) =>
        visibleAt(last, timeIn(state, key)),
      );
      return fieldsIn(before) !== fieldsIn(after);
    }),
  );
}
