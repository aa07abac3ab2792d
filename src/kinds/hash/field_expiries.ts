/**
 * The expiries of a hash's fields, in its second and third tree. One maps a field's key to its time. The other has the time and that
 * key as its key, so it finds and counts the expired fields. Its values are the stamps (`kv/records/deadline_stamp.ts`).
 */

import { concatBytes } from '../../codec/bytes.ts';
import { decodeTime, encodeTime, type MemberTimes, TIME_BYTES } from '../../kv/records/member_times.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import type { Tree } from '../collection/tree.ts';

export interface TimedField {
  readonly position: Uint8Array;
  readonly key: Uint8Array;
  readonly atMs: number;
  readonly stamp: Uint8Array;
}

export class FieldExpiries {
  readonly #members: Tree;
  readonly #byField: Tree;
  readonly #byTime: Tree;

  constructor([members, byField, byTime]: readonly Tree[]) {
    this.#members = members;
    this.#byField = byField;
    this.#byTime = byTime;
  }

  get size(): number {
    return this.#byField.size;
  }

  /** `NEVER` if the field has no expiry. */
  of(key: Uint8Array): number {
    const time = this.#byField.get(key);
    return time === null ? NEVER : decodeTime(time);
  }

  /** The field must have an expiry. */
  stampOf(key: Uint8Array): Uint8Array {
    return new Uint8Array(this.#byTime.get(concatBytes([encodeTime(this.of(key)), key])) ?? []);
  }

  /** The first field from that position on, in the order of expiries. A position is a time, and then a key. */
  from(position: Uint8Array): TimedField | null {
    const rank = this.#byTime.rankOf(position);
    if (rank === this.size) return null;
    const at = this.#byTime.at(rank);
    const [found, stamp] = [new Uint8Array(at.key()), new Uint8Array(at.value())];
    return { position: found, key: found.subarray(TIME_BYTES), atMs: decodeTime(found), stamp };
  }

  set(key: Uint8Array, atMs: number, stamp?: Uint8Array): void {
    const before = this.#byField.get(key);
    if (before !== null) this.#byTime.delete(concatBytes([before, key]));
    if (atMs !== NEVER) {
      this.#byField.set(key, encodeTime(atMs));
      this.#byTime.set(concatBytes([encodeTime(atMs), key]), stamp);
    } else if (before !== null) this.#byField.delete(key);
  }

  /** How many fields have expired by then. */
  countUpTo(nowMs: number): number {
    return this.#byTime.rankOf(encodeTime(nowMs + 1));
  }

  /** The first expiry after that time, or `NEVER`. */
  firstAfter(nowMs: number): number {
    const rank = this.countUpTo(nowMs);
    return rank === this.size ? NEVER : decodeTime(this.#byTime.at(rank).key());
  }

  /** A copy of the key of a field that has an expiry, in the order of those keys. */
  keyAt(rank: number): Uint8Array {
    return new Uint8Array(this.#byField.at(rank).key());
  }

  /** The key of the field that expires first. */
  firstKey(): Uint8Array {
    return this.#byTime.at(0).key().subarray(TIME_BYTES);
  }

  /** Some field must have an expiry. */
  times(): MemberTimes {
    const timeAt = (rank: number): number => decodeTime(this.#byTime.at(rank).key());
    return { dueAtMs: timeAt(0), endsAtMs: this.size === this.#members.size ? timeAt(this.size - 1) : NEVER };
  }

  /** Whether the three trees fit together. A repair may have brought back older nodes of one. */
  isSound(): boolean {
    for (const at = this.#byField.cursor(); at.next();)
      if (!this.#members.has(at.key()) || !this.#byTime.has(concatBytes([at.value(), at.key()])))
        return false;
    return this.size === this.#byTime.size;
  }
}
