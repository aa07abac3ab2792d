/**
 * Finds the keyspace events of a write. An event takes the way of the records: a draft keeps it until it commits, and the state
 * machine adds it to a journal. So a write that is rolled back sends none, and no event is stored.
 *
 * An encoded event is a byte with its channels, a byte with the length of its name, the name, and the store key.
 */

import { CorruptionError } from '../../base/errors.ts';
import { concatBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { nameOf } from '../records/key_name.ts';
import { storeKey } from '../records/key_space.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { decodeStored } from '../records/stored_value.ts';
import { type OfKey, type PointWrite, SYSTEM_BUCKET } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { isWork, type ResultOrWork, recordCost } from '../slices.ts';
import type { Work } from '../work.ts';
import { hasTwoRoles, type KeyEvent, ruleOf } from './event_names.ts';

export const Channels = { Keyspace: 1, Keyevent: 2 } as const;

type Presence = 'live' | 'expired' | 'missing';

/** Sends the event if the flags ask for it. @param key A store key. */
export function notify({ cells, state }: LiveKeys, [eventClass, name]: KeyEvent, key: Uint8Array): void {
  const flags = state.catalogue.notified;
  if (flags === undefined || !flags.includes(eventClass)) return;
  const channels =
    (flags.includes('K') ? Channels.Keyspace : 0) | (flags.includes('E') ? Channels.Keyevent : 0);
  if (channels !== 0) cells.notify?.(concatBytes([Uint8Array.of(channels, name.length), utf8(name), key]));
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
  keys.written = written;
  let result: Result;
  try {
    const started = run();
    result = isWork(started) ? yield* started : started;
  } finally {
    keys.written = null;
  }
  for (const [at, { bucket, key, before }] of watched.entries()) {
    if (!(hasTwoRoles(write) ? written.has(nameOf(key)) : written.delete(nameOf(key)))) continue;
    // The sweep will not find the record any more.
    if (before === 'expired') notify(keys, ['x', 'expired'], key);
    const isGone = presenceOf(keys, bucket, key) !== 'live';
    if (before !== 'live' && isGone) continue;
    if (before !== 'live') notify(keys, ['n', 'new'], key);
    for (const event of rule?.(write, { at, isGone, nowMs: keys.state.nowMs }) ?? [])
      notify(keys, event, key);
    yield 2 * recordCost(key.length, 0);
  }
  return result;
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
