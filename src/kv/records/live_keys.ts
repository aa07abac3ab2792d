/**
 * A view of the store that hides expired keys and the keys of dropped buckets, even before they are swept.
 *
 * Only the state machine's time (`MachineState.nowMs`) decides expiry, never a clock. That time is the same on every replica
 * and never goes back, so an expired key stays expired. A read passes the group's time only to detect a key that is overdue
 * (`metDue`). The leader then advances the time with a log entry before it answers.
 */

import { EnvelopeError } from '../../base/errors.ts';
import type { Retirement } from '../../base/retirement.ts';
import type { Index } from '../../log/entry.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import type { Listing } from '../requests/listing.ts';
import type { OfKey, PointRead, PointWrite } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { errorResult, FAILURES, failure } from '../requests/result.ts';
import {
  currentStamp,
  decodeStamp,
  fixedStamp,
  isFixedStamp,
  type Jumps,
  owedTo,
  pointOf,
} from './deadline_stamp.ts';
import { noteDeletion, type RunningUndo } from './deletion_notes.ts';
import { loadFixedOffset, saveFixedOffset } from './fixed_deadlines.ts';
import { expiryKey, lentStoreKey } from './key_space.ts';
import type { Cells } from './key_value_store.ts';
import { hasEnded, memberTimesIn, memberTimesOf, TIMED_TAG } from './member_times.ts';
import type { ShardState } from './shard_state.ts';
import {
  type DecodedValue,
  decodeStored,
  encodeStoredRange,
  encodeWithExpiry,
  encodeWithHead,
  type Head,
  KNOWN_TAGS,
  NEVER,
  PLAIN,
  type StoredValue,
  unknownKind,
} from './stored_value.ts';
import type { MachineTime } from './wall_time.ts';

/** The state machine's in-memory state. All of it can be loaded from the store. */
export interface MachineState extends MachineTime {
  /** Dropped buckets that are still being swept. Keys up to the given revision count as deleted. */
  readonly drops: Map<string, Index>;
  /** No key expires before this time. The leader uses it to decide when to tick. */
  nextDueMs: number;
  catalogue: Catalogue;
  /** Null unless the cluster was split. */
  shard: ShardState | null;
  /** Set once the group takes no more writes: see `retire.ts`. */
  retirement?: Retirement | undefined;
}

/** Whether a drop or a split has left keys to sweep. */
export function hasRemains({ drops, shard }: MachineState): boolean {
  return drops.size > 0 || (shard !== null && shard.sweepFrom !== null);
}

/** Facts that every write needs. They are stored as one record and cached in memory. A kind may add fields by declaration merging. */
export interface Catalogue {
  /** The number of keys that hold a collection. */
  readonly sets: number;
  /** Absent until the time has jumped while a key had a deadline. */
  readonly jumps?: Jumps;
  /** Set from the end of the entry that wrote the first: see `fixed_deadlines.ts`. */
  readonly hasFixedDeadlines?: boolean;
  /** Oldest first: see `deletion_notes.ts`. */
  readonly undos?: readonly RunningUndo[];
}

export const WRONG_TYPE = FAILURES['wrong-type'][1];

/** Thrown when a command finds a value of the wrong data type, before it has written anything. */
export class WrongType extends EnvelopeError {
  constructor() {
    super('REFUSED', WRONG_TYPE);
  }
}

/** Thrown when a command cannot go on, before it has written anything. The command answers `result`. */
export class Refused {
  readonly result: Result;

  constructor(why: string | Result) {
    this.result = typeof why === 'string' ? errorResult('invalid', why) : why;
  }
}

/** @throws the error, unless it is a `WrongType` or `Refused`. */
export function wrongTypeResult(error: unknown): Result {
  if (error instanceof Refused) return error.result;
  if (error instanceof WrongType) return failure('wrong-type');
  throw error;
}

const EMPTY = new Uint8Array(0);

/** By tag: reads a string that is stored in another form as a plain one. `kind.ts` adds to it. */
export const STRING_FORMS = new Map<number, (keys: LiveKeys, found: StoredValue) => StoredValue>();

export class LiveKeys {
  readonly cells: Cells;
  /** The store as it is now, if `cells` is a snapshot. A long read offers it what it has decoded. */
  latest: Pick<Cells, 'peek' | 'keep'> | null = null;
  readonly state: MachineState;
  /** The index of the entry being applied. */
  revision: Index = 0;
  /** The leader's time for the current read, used to detect overdue keys. 0 if the read has none. */
  asOfMs = 0;
  /** Bytes of the values that `find` has read since the last reset. They count towards an entry's cost. */
  touchedBytes = 0;
  /** The touched bytes that a read has found parsed. They differ between replicas, so no limit may use them. */
  sparedBytes = 0;
  /** The cost of the commands that have ended without yielding it. A later one does. */
  unreportedCost = 0;
  /** The read has met a key that is still live, but should have expired by `asOfMs`. */
  metDue = false;
  /** Set while a read answers in pieces. */
  listing: Listing | null = null;
  /** The writes that follow the running one: see `transactions/reach.ts`. */
  followUps: PointWrite[] | null = null;
  /** Set while a command runs apart: what it knows of other keys, and the reads that it lacks. */
  apart: {
    readonly consulted: readonly Uint8Array[];
    readonly answers: readonly Result[];
    needed: readonly PointRead[];
  } | null = null;

  constructor(cells: Cells, state: MachineState) {
    this.cells = cells;
    this.state = state;
  }

  takeCost(): number {
    const cost = this.unreportedCost;
    this.unreportedCost = 0;
    return cost;
  }

  /** @throws CorruptionError, DiskError */
  find(bucket: string, key: Uint8Array): StoredValue | null {
    const bytes = this.cells.peek(lentStoreKey(bucket, key, 0, key.length));
    if (bytes === null) return null;
    this.touchedBytes += bytes.length;
    return this.live(bucket, bytes);
  }

  /** As `find`, for a command that works on one kind only. @throws WrongType, and as `asString` */
  findValue(bucket: string, key: Uint8Array, tag = PLAIN.tag): StoredValue | null {
    const found = this.find(bucket, key);
    if (found !== null && found.tag !== tag) return this.#converted(found, tag);
    return found;
  }

  #converted(found: StoredValue, tag: number): StoredValue {
    const string = tag === PLAIN.tag ? this.asString(found) : null;
    if (string === null) throw new WrongType();
    return string;
  }

  /** A string of any form as a plain one. Null for other kinds. @throws Refused if the string is longer than a value may be. */
  asString(found: StoredValue): StoredValue | null {
    return found.tag === PLAIN.tag ? found : (STRING_FORMS.get(found.tag)?.(this, found) ?? null);
  }

  /** Decodes the record of a key of `bucket`; null if the key has expired or was dropped. */
  live(bucket: string, bytes: AnyValue): StoredValue | null {
    const stored = decodeStored(bytes);
    if (stored.tag !== 0 && !this.#hasMembers(stored)) return null;
    const { drops, nowMs } = this.state;
    if (drops.size > 0 && stored.revision <= (drops.get(bucket) ?? -1)) return null;
    if (stored.expiresAtMs !== NEVER) {
      if (stored.expiresAtMs <= nowMs) return null;
      if (stored.expiresAtMs <= this.asOfMs) this.metDue = true;
    }
    return stored;
  }

  /** False if all members of the value have expired. */
  #hasMembers(stored: StoredValue): boolean {
    if (!KNOWN_TAGS.has(stored.tag)) throw unknownKind(stored.tag);
    if (stored.tag !== TIMED_TAG) return true;
    const times = memberTimesOf(stored);
    if (hasEnded(times, this.state.nowMs)) return false;
    // The first member may have expired already. Only the kind knows when the next one does.
    if (times.dueAtMs <= this.asOfMs && this.state.nowMs < Math.floor(this.asOfMs)) this.metDue = true;
    return true;
  }

  /** @param expiresAtMs `NEVER` or a point in time. A time in the past deletes the key. */
  put(bucket: string, key: Uint8Array, value: Uint8Array, expiresAtMs: number, head = PLAIN): void {
    this.#put(bucket, key, encodeWithHead(head, value, this.revision, expiresAtMs), expiresAtMs);
    if (head.tag === TIMED_TAG)
      this.remember(lentStoreKey(bucket, key, 0, key.length), memberTimesIn(value).dueAtMs);
  }

  /** Like `put`, for a value that has its deadline from the key `source`. */
  putFrom(source: OfKey, target: OfKey, value: Uint8Array, expiresAtMs: number, head: Head): void {
    this.put(target.bucket, target.key, value, expiresAtMs, head);
    this.setStamp(target, expiresAtMs, this.stampOf(source, expiresAtMs));
  }

  /** Like `put` of a plain string, for a caller that has looked the key up. That saves a lookup. */
  replace(
    bucket: string,
    key: Uint8Array,
    before: StoredValue | null,
    value: Uint8Array,
    expiresAtMs: number,
  ): void {
    const stored = encodeWithHead(PLAIN, value, this.revision, expiresAtMs);
    this.#put(bucket, key, stored, expiresAtMs, before?.expiresAtMs ?? NEVER);
  }

  putDecoded(bucket: string, key: Uint8Array, value: DecodedValue): void {
    this.#put(bucket, key, value, value.expiresAtMs);
  }

  /** Offers the store the decoded form of a value that `find` has just returned. */
  keep(bucket: string, key: Uint8Array, value: DecodedValue): void {
    this.cells.keep?.(lentStoreKey(bucket, key, 0, key.length), value);
  }

  /** Like `put` of the key's current value, `found`. It does not read a large value. */
  setExpiry(bucket: string, key: Uint8Array, found: StoredValue, expiresAtMs: number): void {
    this.#put(
      bucket,
      key,
      encodeWithExpiry(found, this.revision, expiresAtMs),
      expiresAtMs,
      found.expiresAtMs,
    );
  }

  /** The stamp of a key's deadline (`deadline_stamp.ts`). */
  stampOf({ bucket, key }: OfKey, expiresAtMs: number): Uint8Array {
    if (expiresAtMs === NEVER || !this.#hasStamps) return EMPTY;
    const stamp = this.cells.get(expiryKey(expiresAtMs, lentStoreKey(bucket, key, 0, key.length)));
    return new Uint8Array(stamp ?? EMPTY);
  }

  /** A key's deadline as clients see it. */
  pointOf(key: OfKey, expiresAtMs: number): number {
    const stamp = this.state.catalogue.hasFixedDeadlines ? this.stampOf(key, expiresAtMs) : null;
    return pointOf(expiresAtMs, stamp, this.state);
  }

  /** Call it after `put`, if the key has taken its deadline from another key. */
  setStamp({ bucket, key }: OfKey, expiresAtMs: number, stamp: Uint8Array): void {
    if (expiresAtMs <= this.state.nowMs || (stamp.length === 0 && !this.#hasStamps)) return;
    this.#index(lentStoreKey(bucket, key, 0, key.length), expiresAtMs, stamp);
    this.noteStamp(expiresAtMs, stamp);
  }

  /** Call it after `put`, if a client has given the key's deadline as a point in time. */
  fixDeadline(key: OfKey, expiresAtMs: number): void {
    this.setStamp(key, expiresAtMs, fixedStamp(this.state));
  }

  /** Call it for each stamp that a key or a member gets, unless that is the `currentStamp`. */
  noteStamp(atMs: number, stamp: Uint8Array): void {
    if (!isFixedStamp(stamp)) return;
    const { wallOffsetMs } = owedTo(atMs, stamp, this.state) === null ? this.state : decodeStamp(stamp);
    saveFixedOffset(this.cells, wallOffsetMs);
  }

  /** False until the time was corrected or a deadline fixed. Up to then a write that keeps a deadline puts its entry again. */
  get #hasStamps(): boolean {
    const { catalogue, wallOffsetMs } = this.state;
    if (catalogue.jumps !== undefined || wallOffsetMs !== 0 || catalogue.hasFixedDeadlines) return true;
    // The running entry may have fixed the first one.
    return loadFixedOffset(this.cells) !== null;
  }

  /** @param beforeMs The key's expiry so far, if the caller knows it. */
  #put(bucket: string, key: Uint8Array, stored: AnyValue, expiresAtMs: number, beforeMs?: number): void {
    const name = lentStoreKey(bucket, key, 0, key.length);
    if (expiresAtMs === NEVER) {
      this.cells.put(name, stored);
    } else if (expiresAtMs <= this.state.nowMs) {
      this.#delete(name);
    } else {
      // A deadline that the write keeps has its entry, and keeps its stamp.
      const isKept =
        (beforeMs ?? expiresAtMs) === expiresAtMs &&
        this.#hasStamps &&
        (beforeMs ?? this.#storedExpiry(name)) === expiresAtMs;
      this.cells.put(name, stored);
      if (!isKept) this.#index(name, expiresAtMs, currentStamp(this.state));
    }
  }

  #storedExpiry(name: Uint8Array): number {
    const record = this.cells.peek(name);
    return record === null ? NEVER : decodeStored(record).expiresAtMs;
  }

  /** Like `put` without expiry, for a key and a value that are ranges of `bytes`. `view` is a view of `bytes`. */
  putLasting(
    bucket: string,
    bytes: Uint8Array,
    view: DataView,
    keyStart: number,
    keyEnd: number,
    valueStart: number,
    valueEnd: number,
  ): void {
    const name = lentStoreKey(bucket, bytes, keyStart, keyEnd);
    this.cells.put(name, encodeStoredRange(bytes, valueStart, valueEnd, this.revision, NEVER, view));
  }

  delete(bucket: string, key: Uint8Array): void {
    this.#delete(lentStoreKey(bucket, key, 0, key.length));
  }

  #delete(name: Uint8Array): void {
    noteDeletion(this.cells, this.state, name, this.revision);
    this.cells.delete(name);
  }

  /** Schedules the sweep to check a store key at that time. The sweep deletes it only if it has expired by then. */
  remember(name: Uint8Array, expiresAtMs: number): void {
    // The key's own deadline may have the same entry, with its stamp.
    const stamp = this.#hasStamps ? this.cells.get(expiryKey(expiresAtMs, name)) : null;
    this.#index(name, expiresAtMs, stamp === null ? EMPTY : new Uint8Array(stamp));
  }

  #index(name: Uint8Array, expiresAtMs: number, stamp: Uint8Array): void {
    this.cells.put(expiryKey(expiresAtMs, name), stamp);
    if (expiresAtMs < this.state.nextDueMs) this.state.nextDueMs = expiresAtMs;
  }
}
