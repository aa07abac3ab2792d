/**
 * Makes the keyspace events of a write from its record. They go into a journal, and none is stored.
 *
 * An encoded event is a byte with its channels, a byte with the length of its name, the name, and the store key.
 */

import { copyRange, equalBytes, fromUtf8 } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { KeyMap } from '../records/key_map.ts';
import { lentStoreKey, storeKey } from '../records/key_space.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { toWallMs } from '../records/wall_time.ts';
import { type OfKey, type PointWrite, SYSTEM_BUCKET } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { isWork, type ResultOrWork, recordCost } from '../slices.ts';
import type { Work } from '../work.ts';
import { type ChangedKey, ChangeRecord, presenceOf } from './change_record.ts';
import { sendsEvents } from './event_flags.ts';
import { type KeyEvent, type Manner, mannerOf, type Rule, ruleOf } from './event_names.ts';
import { type Recorder, recorderOf } from './recorder.ts';

export const Channels = { Keyspace: 1, Keyevent: 2 } as const;
/**
 * Beside the channels: this event is numbered apart from the others. An event must have the same id in every release,
 * or a proxy would pass some on twice.
 */
export const ADDED = 4;
/** A target's `EARLY` events are sent before its source's `OVERTAKEN` ones, but numbered after them. */
export const EARLY = 8;
export const OVERTAKEN = 16;

/** A write that names more keys pauses between their events. */
const NAMED_AT_ONCE = 16;
const EXPIRED: KeyEvent = ['x', 'expired'];
const NEW: KeyEvent = ['n', 'new'];

/** The recorder of these keys, if keyspace events are wanted of them. */
export function eventRecorderOf(keys: LiveKeys): Recorder | null {
  const recorder = sendsEvents(keys.state) ? recorderOf(keys) : null;
  return recorder?.readers.onEvent ? recorder : null;
}

let last = { flags: '', channels: new Uint8Array(128) };

/** The channels of each class of events, by the code of its letter. */
function channelsOf(flags: string): Uint8Array {
  if (flags !== last.flags) {
    last = { flags, channels: new Uint8Array(128) };
    const both =
      (flags.includes('K') ? Channels.Keyspace : 0) | (flags.includes('E') ? Channels.Keyevent : 0);
    for (const flag of flags) last.channels[flag.charCodeAt(0)] = both;
  }
  return last.channels;
}

/** Sends the event if the flags ask for it. @param key A store key. */
export function notify(keys: LiveKeys, [eventClass, name]: KeyEvent, key: Uint8Array, mark = 0): void {
  const channels = channelsOf(keys.state.catalogue.notified ?? '')[eventClass.charCodeAt(0)];
  if (channels === 0) return;
  const event = slabBytes(2 + name.length + key.length);
  event[0] = channels | mark;
  event[1] = name.length;
  for (let at = 0; at < name.length; at++) event[2 + at] = name.charCodeAt(at);
  copyRange(event, 2 + name.length, key, 0, key.length);
  recorderOf(keys)?.readers.onEvent?.(event);
}

/** Adds an event of streams to those of the running write, if that goes on to change the key. */
export function noteEvent(keys: LiveKeys, { bucket, key }: OfKey, name: string): void {
  const record = eventRecorderOf(keys)?.record;
  if (!record) return;
  record.noted ??= new KeyMap();
  record.noted.set({ key: storeKey(bucket, key), name });
}

/** The key is a view. */
export function decodeEvent(bytes: Uint8Array): { channels: number; name: string; key: Uint8Array } {
  const end = 2 + bytes[1];
  return { channels: bytes[0], name: fromUtf8(bytes.subarray(2, end)), key: bytes.subarray(end) };
}

/** Runs the write, and sends the events of those of its keys that it changes. A write that follows it up has its own record. */
export function runWithEvents<Written extends PointWrite>(
  recorder: Recorder,
  keys: LiveKeys,
  write: Written,
  named: readonly OfKey[],
  run: (keys: LiveKeys, write: Written) => ResultOrWork,
): ResultOrWork {
  const rule = write.bucket === SYSTEM_BUCKET ? undefined : ruleOf(write);
  const [outer, record] = [recorder.record, rule === undefined ? null : new ChangeRecord(keys)];
  const events = rule && record && new WriteEvents(keys, write, named, rule, record);
  let started: ResultOrWork;
  recorder.record = record;
  try {
    started = run(keys, write);
  } catch (error) {
    recorder.record = outer;
    throw error;
  }
  if (isWork(started) || named.length > NAMED_AT_ONCE)
    return finishWithEvents(recorder, outer, started, events);
  recorder.record = outer;
  for (let turn = 0; turn < named.length; turn++) events?.sendOfKey(turn, started);
  events?.end();
  return started;
}

function* finishWithEvents(
  recorder: Recorder,
  outer: ChangeRecord | null,
  started: ResultOrWork,
  events: WriteEvents | null | undefined,
): Work<Result> {
  let result: Result;
  try {
    result = isWork(started) ? yield* started : started;
  } finally {
    recorder.record = outer;
  }
  if (!events) return result;
  for (let turn = 0; turn < events.named.length; turn++) {
    events.sendOfKey(turn, result);
    yield 2 * recordCost(events.named[turn].key.length, 0);
  }
  events.end();
  return result;
}

class WriteEvents {
  readonly named: readonly OfKey[];
  readonly #keys: LiveKeys;
  readonly #write: PointWrite;
  readonly #rule: Rule<PointWrite>;
  readonly #record: ChangeRecord;
  readonly #manner: Manner | undefined;
  /** Null if the write names one key. */
  readonly #announced: Set<ChangedKey> | null;
  #afterNew: [KeyEvent, Uint8Array, mark: number][] | null = null;

  constructor(
    keys: LiveKeys,
    write: PointWrite,
    named: readonly OfKey[],
    rule: Rule<PointWrite>,
    record: ChangeRecord,
  ) {
    this.named = named;
    this.#keys = keys;
    this.#write = write;
    this.#rule = rule;
    this.#record = record;
    this.#manner = mannerOf(write);
    this.#announced = named.length > 1 ? new Set() : null;
  }

  /** Call it for each named key, counting from 0. */
  sendOfKey(turn: number, { type }: Result): void {
    const [keys, manner] = [this.#keys, this.#manner];
    const at = manner === 'target-first' ? this.named.length - 1 - turn : turn;
    const changed = this.#changedOf(this.#lentKey(at));
    if (changed === undefined || (this.#announced?.has(changed) && manner !== 'target-first')) {
      const hasSucceeded = type !== 'error' && type !== 'script-error';
      const counts = changed
        ? manner === 'each-mention'
        : manner === 'even-unchanged' && at === 0 && hasSucceeded;
      if (counts && presenceOf(keys, this.#lentKey(at)) === 'live')
        for (const event of this.#eventsOf(at, false)) notify(keys, event, this.#lentKey(at), ADDED);
      return;
    }
    this.#announced?.add(changed);
    const { key, before } = changed;
    const mark = this.#orderOf(at);
    // The sweep will not find the record any more.
    if (before === 'expired') notify(keys, EXPIRED, key, mark);
    const isGone = presenceOf(keys, key) !== 'live';
    if (before !== 'live' && isGone) return;
    if (before !== 'live') notify(keys, NEW, key, mark);
    else if (manner === 'recreates' && !isGone) notify(keys, NEW, key, ADDED);
    const events = this.#eventsOf(at, isGone);
    for (const event of events) {
      if (manner !== 'recreates') notify(keys, event, key, mark);
      else this.#afterNew = [...(this.#afterNew ?? []), [event, key, mark & OVERTAKEN]];
    }
    const noted = this.#record.noted?.get(key)?.name;
    if (noted !== undefined && noted !== events[0]?.[1]) notify(keys, ['t', noted], key, ADDED);
  }

  end(): void {
    if (this.#afterNew !== null)
      for (const [event, key, mark] of this.#afterNew) notify(this.#keys, event, key, mark);
  }

  /** Most writes change one key, which is found without a hash. */
  #changedOf(key: Uint8Array): ChangedKey | undefined {
    const { keys } = this.#record;
    return keys.items.length === 1 && equalBytes(keys.items[0].key, key) ? keys.items[0] : keys.get(key);
  }

  #lentKey(at: number): Uint8Array {
    const { bucket, key } = this.named[at];
    return lentStoreKey(bucket, key, 0, key.length);
  }

  #eventsOf(at: number, isGone: boolean): readonly KeyEvent[] {
    const { state } = this.#keys;
    return this.#rule(this.#write, { at, isGone, wallMs: toWallMs(state, state.nowMs) });
  }

  #orderOf(at: number): number {
    const overtakes =
      this.#manner === 'target-first' ||
      (this.#manner === 'recreates' && this.named.length > 1 && this.#wasMissing(1));
    if (!overtakes) return 0;
    return at === 0 ? OVERTAKEN : EARLY;
  }

  #wasMissing(at: number): boolean {
    const key = this.#lentKey(at);
    return (this.#record.keys.get(key)?.before ?? presenceOf(this.#keys, key)) !== 'live';
  }
}
