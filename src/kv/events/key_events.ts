/**
 * Finds the keyspace events of a write. An event takes the way of the records: a draft keeps it until it commits, and the state
 * machine adds it to a journal. So a write that is rolled back sends none, and no event is stored.
 *
 * An encoded event is a byte with its channels, a byte with the length of its name, the name, and the store key.
 */

import { CorruptionError } from '../../base/errors.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { nameOf } from '../records/key_name.ts';
import { storeKey } from '../records/key_space.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { decodeStored } from '../records/stored_value.ts';
import { toWallMs } from '../records/wall_time.ts';
import { type OfKey, type PointWrite, SYSTEM_BUCKET } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { isWork, type ResultOrWork, recordCost } from '../slices.ts';
import type { Work } from '../work.ts';
import { type KeyEvent, type Manner, mannerOf, ruleOf } from './event_names.ts';

export const Channels = { Keyspace: 1, Keyevent: 2 } as const;
/**
 * Beside the channels: this event is numbered apart from the others. An event must have the same id in every release,
 * or a proxy would pass some on twice.
 */
export const ADDED = 4;
/** A target's `EARLY` events are sent before its source's `OVERTAKEN` ones, but numbered after them. */
export const EARLY = 8;
export const OVERTAKEN = 16;

type Presence = 'live' | 'expired' | 'missing';

/** Sends the event if the flags ask for it. @param key A store key. */
export function notify(
  { cells, state }: LiveKeys,
  [eventClass, name]: KeyEvent,
  key: Uint8Array,
  mark = 0,
): void {
  const flags = state.catalogue.notified;
  if (flags === undefined || !flags.includes(eventClass)) return;
  const channels =
    (flags.includes('K') ? Channels.Keyspace : 0) | (flags.includes('E') ? Channels.Keyevent : 0);
  if (channels === 0) return;
  const event = new Uint8Array(2 + name.length + key.length);
  event[0] = channels | mark;
  event[1] = name.length;
  for (let at = 0; at < name.length; at++) event[2 + at] = name.charCodeAt(at);
  event.set(key, 2 + name.length);
  cells.notify?.(event);
}

/** Adds an event to those of the running write, if that goes on to change the key. */
export function noteEvent(keys: LiveKeys, { bucket, key }: OfKey, event: readonly ['t', string]): void {
  keys.sideEvents?.set(nameOf(storeKey(bucket, key)), event);
}

/** The key is a view. */
export function decodeEvent(bytes: Uint8Array): { channels: number; name: string; key: Uint8Array } {
  const end = 2 + bytes[1];
  return { channels: bytes[0], name: fromUtf8(bytes.subarray(2, end)), key: bytes.subarray(end) };
}

/** Runs the write, and sends the events of those of its keys that it changes. */
export function* runWithEvents(
  keys: LiveKeys,
  write: PointWrite,
  named: readonly OfKey[],
  run: () => ResultOrWork,
): Work<Result> {
  const rule = write.bucket === SYSTEM_BUCKET ? undefined : ruleOf(write);
  const watched: { readonly bucket: string; readonly key: Uint8Array; readonly before: Presence }[] = [];
  for (const { bucket, key } of rule === undefined ? [] : named) {
    const stored = storeKey(bucket, key);
    watched.push({ bucket, key: stored, before: presenceOf(keys, bucket, stored) });
    yield recordCost(key.length, 0);
  }
  const written = new Set<string>();
  const sideEvents: LiveKeys['sideEvents'] = new Map();
  keys.written = written;
  keys.sideEvents = sideEvents;
  let result: Result;
  try {
    const started = run();
    result = isWork(started) ? yield* started : started;
  } finally {
    keys.written = null;
    keys.sideEvents = null;
  }
  const manner = mannerOf(write);
  const hasSucceeded = result.type !== 'error' && result.type !== 'script-error';
  const announced = new Set<string>();
  const afterNew: [KeyEvent, Uint8Array, mark: number][] = [];
  for (let turn = 0; turn < watched.length; turn++) {
    const at = manner === 'target-first' ? watched.length - 1 - turn : turn;
    const { bucket, key, before } = watched[at];
    const name = nameOf(key);
    const wallMs = toWallMs(keys.state, keys.state.nowMs);
    const eventsOf = (isGone: boolean) => rule?.(write, { at, isGone, wallMs }) ?? [];
    yield 2 * recordCost(key.length, 0);
    if (!written.has(name) || (announced.has(name) && manner !== 'target-first')) {
      const counts = written.has(name)
        ? manner === 'each-mention' && presenceOf(keys, bucket, key) === 'live'
        : manner === 'even-unchanged' && at === 0 && before === 'live' && hasSucceeded;
      if (counts) for (const event of eventsOf(false)) notify(keys, event, key, ADDED);
      continue;
    }
    announced.add(name);
    const mark = orderOf(manner, at, watched);
    // The sweep will not find the record any more.
    if (before === 'expired') notify(keys, ['x', 'expired'], key, mark);
    const isGone = presenceOf(keys, bucket, key) !== 'live';
    if (before !== 'live' && isGone) continue;
    if (before !== 'live') notify(keys, ['n', 'new'], key, mark);
    else if (manner === 'recreates' && !isGone) notify(keys, ['n', 'new'], key, ADDED);
    const [events, side] = [eventsOf(isGone), sideEvents.get(name)];
    for (const event of events)
      if (manner === 'recreates') afterNew.push([event, key, mark & OVERTAKEN]);
      else notify(keys, event, key, mark);
    if (side !== undefined && side[1] !== events[0]?.[1]) notify(keys, side, key, ADDED);
  }
  for (const [event, key, mark] of afterNew) notify(keys, event, key, mark);
  return result;
}

function orderOf(
  manner: Manner | undefined,
  at: number,
  watched: readonly { readonly before: Presence }[],
): number {
  const overtakes =
    manner === 'target-first' ||
    (manner === 'recreates' && watched.length > 1 && watched[1].before !== 'live');
  if (!overtakes) return 0;
  return at === 0 ? OVERTAKEN : EARLY;
}

function presenceOf(keys: LiveKeys, bucket: string, key: Uint8Array): Presence {
  try {
    const record = keys.cells.peek(key);
    if (record === null) return 'missing';
    if (keys.live(bucket, record) !== null) return 'live';
    return decodeStored(record).revision <= (keys.state.drops.get(bucket) ?? -1) ? 'missing' : 'expired';
  } catch (error) {
    // SET and DEL must work on a damaged key.
    if (error instanceof CorruptionError) return 'live';
    throw error;
  }
}
