/**
 * Moves deadlines after a correction of the clocks. A fixed one (`records/fixed_deadlines.ts`) gets its point in time again, in
 * either direction. Any other gets back the time that a start with wrong clocks has taken from it.
 *
 * Clocks that are ahead at a start look like a long stop, so the time jumps. When they are corrected, the offset grows, and each
 * deadline keeps its remaining time. For a deadline that was given before the jump, that is too little. So ticks then walk the
 * expiry index, earliest deadline first, and put off each by what its stamp says (`records/deadline_stamp.ts`). The new stamp is
 * owed nothing, so the walk may meet a deadline twice, or start again.
 *
 * A stop cannot be told from a wrong clock even then, so a deadline may get back a real stop too, and is late. A key that has
 * expired stays expired. A key keeps its revision, since no client has written it.
 */
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { ChangeKind } from '../changes/journal.ts';
import { recorderOf } from '../changes/recorder.ts';
import { restoredTime } from '../operations/conditions.ts';
import type { ApplyContext } from '../operations/operation.ts';
import { keyAfter, keysIn } from '../records/collections.ts';
import { type Jumps, owedTo, type RestoreCursor } from '../records/deadline_stamp.ts';
import { nameOf } from '../records/key_name.ts';
import { expiryKey, expiryRange, isUserKey, parseExpiryKey, userKeyOf } from '../records/key_space.ts';
import { kindOfValue, type MemberWalk } from '../records/kind.ts';
import { LiveKeys, type MachineState } from '../records/live_keys.ts';
import { memberTimesOf, TIMED_TAG } from '../records/member_times.ts';
import { isLocked } from '../records/shard_state.ts';
import { encodeWithExpiry } from '../records/stored_value.ts';
import type { Result } from '../requests/result.ts';
import { SWEPT_BYTES_PER_KEY } from './sweep.ts';

/** Clocks that are set back more than 30 days after the last start do not correct that start. */
const JUMP_MEMORY_MS = 30 * 86_400_000;
/** One tick examines this many deadlines. It decides what a tick writes, so all replicas must have the same value. */
const RESTORED_DEADLINES = size('restored-deadlines', 512, 2);

type State = Pick<MachineState, 'nowMs' | 'catalogue'>;

export function isRestoring({ catalogue }: Pick<State, 'catalogue'>): boolean {
  return (catalogue.jumps?.cursor ?? null) !== null;
}

/** Whether a correction of the clocks would now restore deadlines. */
export function remembersJump({ catalogue: { jumps }, nowMs }: State): boolean {
  return jumps !== undefined && nowMs < jumps.lastAtMs + JUMP_MEMORY_MS;
}

/** @param totalMs A new leader may report the same jump again. */
export function noteJumps({ store, keys: { state } }: ApplyContext, totalMs: number): void {
  const { jumps } = state.catalogue;
  if (totalMs > (jumps?.totalMs ?? 0))
    store.updateCatalogue({
      jumps: { ...jumps, totalMs, lastAtMs: state.nowMs, cursor: jumps?.cursor ?? null },
    });
}

/** Call it when the offset has grown. */
export function startRestoring(applying: ApplyContext): void {
  if (remembersJump(applying.keys.state)) beginWalk(applying, {});
}

/** Does a bounded part of the walk. Answers three items for each moved deadline: store key, member or nil, and by how much. */
export function restoreDeadlines(applying: ApplyContext): Result {
  const { store, keys } = applying;
  store.alignFixedDeadlines('at-once');
  const cursor = keys.state.catalogue.jumps?.cursor ?? null;
  const slice: Slice = { left: RESTORED_DEADLINES.value, items: [] };
  if (cursor === null) return { type: 'list', items: slice.items };
  // The sweep may have taken the entry of a key that was begun.
  const begun = cursor.member === null ? [] : [cursor.entry];
  const gte = cursor.member === null ? cursor.entry : keyAfter(cursor.entry);
  const entries = [...begun, ...keysIn(store, { gte, lt: expiryRange.lt }, slice.left)];
  let next: RestoreCursor | null = null;
  for (const entry of entries) {
    if (slice.left <= 0) break;
    const at = { entry, member: entry === begun[0] ? cursor.member : null };
    const unfinished = restoreKey(applying, at, slice);
    next = unfinished ?? { entry: keyAfter(entry), member: null };
    // The unchanged catalogue tells the leader to pause.
    if (unfinished === at && entry === entries[0]) return { type: 'list', items: slice.items };
    if (unfinished !== null) break;
  }
  saveCursor(applying, next);
  return { type: 'list', items: slice.items };
}

interface Slice {
  left: number;
  readonly items: Result[];
}

/** Returns where to continue if it has not finished with the entry: `cursor` itself if the key is locked. */
function restoreKey(applying: ApplyContext, cursor: RestoreCursor, slice: Slice): RestoreCursor | null {
  const { store } = applying;
  const { state, revision } = applying.keys;
  const { key: name, expiresAtMs } = parseExpiryKey(cursor.entry);
  slice.left--;
  if (!isUserKey(name)) return null;
  // A feed would report a journaled write under the key's revision, which it has passed.
  const keys = new LiveKeys(store, state);
  keys.revision = revision;
  const key = userKeyOf(name);
  const found = keys.find(key.bucket, key.key);
  if (found === null) return null;
  slice.left -= Math.floor(found.length / SWEPT_BYTES_PER_KEY);
  applying.keys.touchedBytes += found.length;
  const owed = found.expiresAtMs === expiresAtMs ? owedTo(expiresAtMs, store.get(cursor.entry), state) : null;
  const hasMembers =
    found.tag === TIMED_TAG && (cursor.member !== null || memberTimesOf(found).dueAtMs <= expiresAtMs);
  if (owed === null && !hasMembers) return null;
  // A prepared transaction must find its keys as it has read them.
  if (state.shard !== null && isLocked(state.shard, nameOf(name))) return cursor;

  const itemsBefore = slice.items.length;
  const onRestored = (member: Uint8Array | null, count: number): void => {
    slice.items.push(
      { type: 'value', value: name },
      { type: 'value', value: member },
      { type: 'count', count },
    );
  };
  if (owed !== null) {
    sometimes('a deadline is restored after a wrong start');
    const atMs = restoredTime(expiresAtMs, owed, state);
    state.nextDueMs = Math.min(state.nextDueMs, atMs);
    store.put(name, encodeWithExpiry(found, found.revision, atMs));
    // The entry may also stand for members.
    if (found.tag !== TIMED_TAG) store.delete(cursor.entry);
    store.put(expiryKey(atMs, name), owed.stamp);
    onRestored(null, atMs - expiresAtMs);
  }
  const walk: MemberWalk = { from: cursor.member, budget: slice, onRestored };
  const hash = hasMembers ? keys.find(key.bucket, key.key) : null;
  const member = hash && (kindOfValue(hash).restoreMembers?.(keys, key, hash, walk) ?? null);
  if (slice.items.length > itemsBefore) recorderOf(applying.keys)?.note(name, ChangeKind.Sweep);
  return member === null ? null : { entry: cursor.entry, member };
}

function saveCursor(applying: ApplyContext, cursor: RestoreCursor | null): void {
  const { jumps } = applying.keys.state.catalogue;
  if (cursor === null && jumps?.isRepeated) beginWalk(applying, { isOnlyFixed: true });
  else if (jumps !== undefined) applying.store.updateCatalogue({ jumps: { ...jumps, cursor } });
}

function beginWalk({ store, keys }: ApplyContext, kind: Pick<Jumps, 'isOnlyFixed'>): void {
  const { totalMs = 0, lastAtMs = 0 } = keys.state.catalogue.jumps ?? {};
  const cursor = { entry: expiryRange.gte, member: null };
  store.updateCatalogue({ jumps: { totalMs, lastAtMs, cursor, ...kind } });
}
