/**
 * How a hash lies in its collection. A tree key is the hashed field. A tree value is a varint, the field's ordinal, and then the
 * field's value. Ordinals count the fields as they are added, so that a small hash can answer in that order. `extra` holds the next.
 *
 * While some field has an expiry, the hash has another tag and two more trees (`field_expiries.ts`). An expired field stays in all
 * three until a tick sweeps it, and no command sees it meanwhile.
 */

import { concatBytes, copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { VARINT_BYTES_MAX, varintSize, writeVarint } from '../../codec/varint.ts';
import { isFixed, restoredTime, shiftTime } from '../../kv/operations/conditions.ts';
import { keyAfter, leadingVarint } from '../../kv/records/collections.ts';
import { currentStamp, fixedStamp, movedStamp, owedTo, pointOf } from '../../kv/records/deadline_stamp.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import type { MemberWalk } from '../../kv/records/kind.ts';
import { type LiveKeys, WrongType } from '../../kv/records/live_keys.ts';
import { encodeMemberTimes, memberTimesIn } from '../../kv/records/member_times.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import type { Expiry, OfKey } from '../../kv/requests/request.ts';
import { finish, type Work } from '../../kv/work.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { extraOf } from '../collection/collection_head.ts';
import { hashedKey, memberOf } from '../collection/hashed_members.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';
import { FieldExpiries } from './field_expiries.ts';

export const READS = readsKey('hashes', 'hash');
export const WRITES = writesKey('hashes', 'hash');

const EMPTY = new Uint8Array(0);
const scratch = new Uint8Array(VARINT_BYTES_MAX);
/** A tick ends its sweep of a hash after this many bytes of names. It decides what a tick writes, so it must never change. */
const SWEPT_BYTES_MAX = 1024 * 1024;

/** A hash, opened for one command. */
export class Hash {
  /** It has the expired fields too. */
  readonly members: Tree;
  readonly #stored: StoredCollection;
  readonly #keys: LiveKeys;
  readonly #key: OfKey;
  /** Null while no field has an expiry. */
  #expiries: FieldExpiries | null;
  /** The first expiry as it was stored. The expiry index has an entry for it. */
  #dueAtMs: number;
  /** Null until a field is added. */
  #nextOrdinal: number | null = null;
  #lastName: Uint8Array | null = null;
  #lastKey: Uint8Array = EMPTY;

  /** A missing key is an empty hash. @throws WrongType */
  constructor(keys: LiveKeys, key: OfKey, found: StoredValue | null = keys.find(key.bucket, key.key)) {
    const isTimed = found?.tag === LAYOUTS.timedHash.tag;
    if (found !== null && !isTimed && found.tag !== LAYOUTS.hash.tag) throw new WrongType();
    const stored = new StoredCollection(keys, key, isTimed ? LAYOUTS.timedHash : LAYOUTS.hash, found);
    this.members = stored.members;
    this.#stored = stored;
    this.#keys = keys;
    this.#key = key;
    this.#expiries = isTimed ? new FieldExpiries(stored.trees) : null;
    this.#dueAtMs = isTimed ? memberTimesIn(stored.extra).dueAtMs : NEVER;
  }

  /** The number of fields that have not expired. */
  get size(): number {
    return this.members.size - (this.#expiries?.countUpTo(this.#keys.state.nowMs) ?? 0);
  }

  /** When the next field expires, or `NEVER`. */
  get nextExpiryMs(): number {
    return this.#expiries?.firstAfter(this.#keys.state.nowMs) ?? NEVER;
  }

  /** @param key A key of `members`. */
  isExpired(key: Uint8Array): boolean {
    const atMs = this.#expiries?.of(key) ?? NEVER;
    return atMs !== NEVER && atMs <= this.#keys.state.nowMs;
  }

  has(name: Uint8Array): boolean {
    const key = this.#keyOf(name);
    return this.members.has(key) && !this.isExpired(key);
  }

  read(name: Uint8Array): Uint8Array | null {
    const key = this.#keyOf(name);
    const stored = this.members.get(key);
    return stored === null || this.isExpired(key) ? null : withoutOrdinal(stored);
  }

  /** Returns whether the field is new. A field that exists keeps its ordinal. */
  write(name: Uint8Array, value: Uint8Array, expiry: 'removed' | 'kept'): boolean {
    const key = this.#keyOf(name);
    if (this.#expiries !== null) {
      if (this.isExpired(key)) this.#remove(key);
      else if (expiry === 'removed') this.#expiries.set(key, NEVER);
    }
    const before = this.members.get(key, VARINT_BYTES_MAX);
    const ordinal =
      before === null ? (this.#nextOrdinal ?? ordinalOf(this.#stored.extra)) : ordinalOf(before);
    if (before === null) this.#nextOrdinal = ordinal + 1;
    return this.members.set(key, withOrdinal(ordinal, value));
  }

  /** Returns whether the field was there. */
  delete(name: Uint8Array): boolean {
    const key = this.#keyOf(name);
    return !this.isExpired(key) && this.#remove(key);
  }

  /** `NEVER` or a point in time. Null if the field is missing. */
  expiryOf(name: Uint8Array): number | null {
    return this.has(name) ? (this.#expiries?.of(this.#keyOf(name)) ?? NEVER) : null;
  }

  /** The deadline of a field that has one, as clients see it. */
  pointOf(name: Uint8Array, atMs: number): number {
    return pointOf(atMs, this.#expiries?.stampOf(this.#keyOf(name)) ?? null, this.#keys.state);
  }

  /** The field must exist. A time in the past deletes it. */
  setExpiry(name: Uint8Array, atMs: number, given: Expiry): void {
    const key = this.#keyOf(name);
    if (atMs === NEVER) this.#expiries?.set(key, NEVER);
    else if (atMs <= this.#keys.state.nowMs) this.#remove(key);
    else {
      this.#expiries ??= new FieldExpiries(this.#stored.changeLayout(LAYOUTS.timedHash));
      const stamp = (isFixed(given) ? fixedStamp : currentStamp)(this.#keys.state);
      this.#expiries.set(key, atMs, stamp);
      if (isFixed(given)) this.#keys.noteStamp(atMs, stamp);
    }
  }

  /** See `ValueKind.shiftTimes`. It saves the hash. */
  *shiftExpiries(byMs: number, jumpedMs: number): Work<void> {
    const expiries = this.#expiries;
    if (expiries === null) return;
    for (let rank = 0; rank < expiries.size; rank++) {
      const key = expiries.keyAt(rank);
      const stamp = movedStamp(expiries.stampOf(key), { jumpedMs, wallOffsetMs: byMs });
      const atMs = shiftTime(expiries.of(key), byMs);
      expiries.set(key, atMs, stamp);
      this.#keys.noteStamp(atMs, stamp);
      yield this.members.takeCost();
    }
    yield* this.save();
  }

  /** See `ValueKind.restoreMembers`. It saves the hash under that revision. */
  restoreExpiries({ from, budget, onRestored }: MemberWalk, revision: number): Uint8Array | null {
    const expiries = this.#expiries;
    if (expiries === null) return null;
    const { state } = this.#keys;
    let isChanged = false;
    let next = expiries.from(from ?? EMPTY);
    while (next !== null) {
      const { position, key, atMs, stamp } = next;
      const owed = atMs > state.nowMs ? owedTo(atMs, stamp, state) : null;
      if (owed !== null) {
        const restoredMs = restoredTime(atMs, owed, state);
        expiries.set(key, restoredMs, owed.stamp);
        onRestored(memberOf(key), restoredMs - atMs);
        isChanged = true;
      }
      next = expiries.from(keyAfter(position));
      budget.left -= 1 + (key.length >> 10);
      if (budget.left <= 0) break;
    }
    if (isChanged) finish(this.#saveTimed(expiries, revision));
    return next?.position ?? null;
  }

  /** See `StoredCollection.save`. */
  save(): Work<void> {
    if (this.#nextOrdinal !== null) this.#stored.extra = ordinalAsExtra(this.#nextOrdinal);
    return this.#expiries === null ? this.#stored.save() : this.#saveTimed(this.#expiries);
  }

  /** Deletes up to so many expired fields, and returns their number. Nobody could see them, so the key keeps its revision. */
  sweep(fieldsMax: number, revision: number): number {
    const expiries = this.#expiries;
    if (expiries === null) return 0;
    const due = Math.min(fieldsMax, expiries.countUpTo(this.#keys.state.nowMs));
    let count = 0;
    for (let bytes = 0; count < due && bytes < SWEPT_BYTES_MAX; count++) {
      const key = expiries.firstKey();
      bytes += key.length;
      this.#remove(key);
    }
    // The sweep has taken the entry from the index.
    this.#dueAtMs = NEVER;
    finish(this.#saveTimed(expiries, revision));
    return count;
  }

  /** The tree finds the same key object again without a search. */
  #keyOf(name: Uint8Array): Uint8Array {
    if (name !== this.#lastName) this.#lastKey = hashedKey(name);
    this.#lastName = name;
    return this.#lastKey;
  }

  #remove(key: Uint8Array): boolean {
    this.#expiries?.set(key, NEVER);
    return this.members.delete(key);
  }

  *#saveTimed(expiries: FieldExpiries, revision?: number): Work<void> {
    const stored = this.#stored;
    const nextOrdinal = ordinalAsExtra(ordinalOf(stored.extra));
    if (this.size === 0) stored.remove();
    else if (expiries.size === 0) {
      stored.changeLayout(LAYOUTS.hash);
      stored.extra = nextOrdinal;
      yield* stored.save(revision);
    } else {
      const times = expiries.times();
      stored.extra = concatBytes([nextOrdinal, encodeMemberTimes(times)]);
      yield* stored.save(revision);
      if (times.dueAtMs !== this.#dueAtMs)
        this.#keys.remember(storeKey(this.#key.bucket, this.#key.key), times.dueAtMs);
    }
  }
}

export function ordinalOf(stored: Uint8Array): number {
  return stored.length === 0 ? 0 : leadingVarint(stored);
}

export function withoutOrdinal(stored: Uint8Array): Uint8Array {
  let last = 0;
  while (stored[last] >= 0x80) last++;
  return stored.subarray(last + 1);
}

function withOrdinal(ordinal: number, value: Uint8Array): Uint8Array {
  const stored = slabBytes(varintSize(ordinal) + value.length);
  copyRange(stored, writeVarint(stored, 0, ordinal), value, 0, value.length);
  return stored;
}

function ordinalAsExtra(ordinal: number): Uint8Array {
  return extraOf(scratch, 0, writeVarint(scratch, 0, ordinal));
}
