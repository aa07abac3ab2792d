/**
 * The keys that are there: a view of the store that leaves out what has expired and what was in a bucket when that was
 * dropped, although its bytes may not have been swept yet.
 *
 * Whether a key has expired is decided by the time of the state machine alone (`MachineState.nowMs`), never by a clock: it
 * is the latest time in the entries applied, the same on every replica, and never goes back, so a key that was gone
 * stays gone. A read hands in the group's time only to find out whether it meets a key that should be gone by
 * now (`metDue`); the leader then moves the time on by a log entry before it answers.
 */

import { EnvelopeError } from '../base/errors.ts';
import type { Index } from '../log/entry.ts';
import { expiryKey, lentStoreKey } from './key_space.ts';
import type { Cells } from './key_value_store.ts';
import type { Result } from './result.ts';
import { FAILURES, failure } from './result.ts';
import {
  decodeStored,
  encodeStoredRange,
  encodeWithHead,
  NEVER,
  PLAIN,
  type StoredValue,
} from './stored_value.ts';

/** What the state machine knows beside the keys. All of it is in the store as well. */
export interface MachineState {
  /** The latest time in the entries applied; 0 as long as none needed it. */
  nowMs: number;
  /** Buckets whose remains are being swept: what is not newer than this revision is gone. */
  readonly drops: Map<string, Index>;
  /** No key expires before this; for leaders only, to know when a tick is worth its while. */
  nextDueMs: number;
  catalogue: Catalogue;
}

/** Facts that every write needs. They are stored as one record and cached in memory. A kind may add fields by declaration merging. */
export interface Catalogue {
  /** The number of keys that hold a collection. */
  readonly sets: number;
}

export const WRONG_TYPE = FAILURES['wrong-type'][1];

/** A command for values has met a vector set, or the reverse. It has written nothing. */
export class WrongType extends EnvelopeError {
  constructor() {
    super('REFUSED', WRONG_TYPE);
  }
}

/** @throws the error, unless it is a `WrongType`. */
export function wrongTypeResult(error: unknown): Result {
  if (error instanceof WrongType) return failure('wrong-type');
  throw error;
}

const EMPTY = new Uint8Array(0);

export class LiveKeys {
  readonly cells: Cells;
  readonly state: MachineState;
  /** Of the entry being applied. */
  revision: Index = 0;
  /** The group's time for the read under way; 0: none. */
  asOfMs = 0;
  /** Bytes of the values met by `find` since it was set to 0: what an entry costs beside its own bytes. */
  touchedBytes = 0;
  /** The read has met a key that is there for the state machine and should have expired by `asOfMs`. */
  metDue = false;

  constructor(cells: Cells, state: MachineState) {
    this.cells = cells;
    this.state = state;
  }

  /** @throws CorruptionError, DiskError when it cannot be told. */
  find(bucket: string, key: Uint8Array): StoredValue | null {
    const bytes = this.cells.get(lentStoreKey(bucket, key, 0, key.length));
    if (bytes === null) return null;
    this.touchedBytes += bytes.length;
    return this.live(bucket, bytes);
  }

  /** As `find`, for a command that works on one kind only. @throws WrongType */
  findValue(bucket: string, key: Uint8Array, tag = PLAIN.tag): StoredValue | null {
    const found = this.find(bucket, key);
    if (found !== null && found.tag !== tag) throw new WrongType();
    return found;
  }

  /** What the store keeps for a key of `bucket`; null when the key is there no more. */
  live(bucket: string, bytes: Uint8Array): StoredValue | null {
    const stored = decodeStored(bytes);
    const { drops, nowMs } = this.state;
    if (drops.size > 0 && stored.revision <= (drops.get(bucket) ?? -1)) return null;
    if (stored.expiresAtMs !== NEVER) {
      if (stored.expiresAtMs <= nowMs) return null;
      if (stored.expiresAtMs <= this.asOfMs) this.metDue = true;
    }
    return stored;
  }

  /** @param expiresAtMs `NEVER` or a point in time. A time in the past deletes the key. */
  put(bucket: string, key: Uint8Array, value: Uint8Array, expiresAtMs: number, head = PLAIN): void {
    const name = lentStoreKey(bucket, key, 0, key.length);
    const stored = encodeWithHead(head, value, this.revision, expiresAtMs);
    if (expiresAtMs === NEVER) {
      this.cells.put(name, stored);
    } else if (expiresAtMs <= this.state.nowMs) {
      this.cells.delete(name);
    } else {
      this.cells.put(name, stored);
      this.remember(name, expiresAtMs);
    }
  }

  /** As `put` of a key and a value that never expires, which stand in `bytes`, of which `view` is a view. */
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
    this.cells.delete(lentStoreKey(bucket, key, 0, key.length));
  }

  /** Lets the sweep look at a store key then. What it finds there by that time decides what it does. */
  remember(name: Uint8Array, expiresAtMs: number): void {
    this.cells.put(expiryKey(expiresAtMs, name), EMPTY);
    if (expiresAtMs < this.state.nextDueMs) this.state.nextDueMs = expiresAtMs;
  }
}
