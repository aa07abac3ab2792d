/**
 * Decides which versions a flush or a compaction keeps.
 *
 * Snapshots divide the sequence numbers into stripes, and readers see only the newest version of a key in each stripe. That
 * version is kept, unless a range tombstone of the same stripe covers it. A tombstone is dropped if it is in the oldest
 * stripe and no older run can hold the key. Everything it hides is then dropped by the same merge.
 *
 * An expired value that no snapshot sees is treated like a tombstone. It becomes one if an older run may hold the key, and
 * is dropped otherwise.
 */
import { copyRange } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import type { Expiry } from './expiry.ts';
import { type RangeTombstone, RangeTombstones } from './range_tombstones.ts';
import { ALL_VISIBLE, type Cursor, RecordKind } from './record.ts';
import { leadingBytes } from './value_reference.ts';

/** The runs that are older than a merge's inputs. */
export interface OlderRuns {
  /** Whether an older run may hold a key in `[gte, lt)`. If `lt` is null, only `gte` is tested. */
  mayHold(gte: Uint8Array, lt: Uint8Array | null): boolean;
}

export interface RetentionOptions {
  readonly snapshots: readonly Index[];
  readonly tombstones: readonly RangeTombstone[];
  readonly below: OlderRuns;
  /** Null if the store has no expiry rule. */
  readonly expiry: Expiry | null;
}

export class Retention {
  readonly #snapshots: readonly Index[];
  readonly #covers: RangeTombstones | null;
  readonly #below: OlderRuns;
  readonly #expiry: Expiry | null;
  /** When the last value passed to `kindKept` expires, or 0 for never. */
  expiresAtMs = 0;
  /** True if `kindKept` dropped the last record because its key has a newer version. */
  isSuperseded = false;
  #key = new Uint8Array(64);
  #keyLength = -1;
  #stripe = 0;

  constructor({ snapshots, tombstones, below, expiry }: RetentionOptions) {
    this.#snapshots = snapshots;
    this.#covers = RangeTombstones.of(tombstones);
    this.#below = below;
    this.#expiry = expiry;
  }

  /** Returns the kind to write the record as, or null to drop it. Call it once for each record, in cursor order. */
  kindKept(record: Cursor): RecordKind | null {
    const { key, sequence } = record;
    const stripe = this.#stripeOf(sequence);
    const isSameKey = this.#isSameKey(key);
    this.isSuperseded = isSameKey && stripe === this.#stripe;
    if (this.isSuperseded) return null;
    if (!isSameKey) this.#remember(key);
    this.#stripe = stripe;
    if (this.#covers !== null && this.#covers.coverAt(key, this.#lastOf(stripe)) > sequence) return null;
    const { kind } = record;
    if (kind !== RecordKind.Tombstone && !this.#hasExpired(record, stripe)) return kind;
    return stripe > 0 || this.#below.mayHold(key, null) ? RecordKind.Tombstone : null;
  }

  /** The range tombstones to keep, fragmented. */
  keptTombstones(): RangeTombstone[] {
    const kept: RangeTombstone[] = [];
    for (const { gte, lt, sequences } of this.#covers?.fragments ?? []) {
      let last = -1;
      for (const sequence of sequences) {
        const stripe = this.#stripeOf(sequence);
        if (stripe === last) continue;
        last = stripe;
        if (stripe > 0 || this.#below.mayHold(gte, lt)) kept.push({ gte, lt, sequence });
      }
    }
    return kept;
  }

  /** A value that a snapshot sees is kept, because the snapshot may predate its expiry. */
  #hasExpired(record: Cursor, stripe: number): boolean {
    if (this.#expiry === null) return false;
    const { rule, timeMs } = this.#expiry;
    this.expiresAtMs = rule.expiresAtMs(record.key, leadingBytes(record.kind, record.value));
    return this.expiresAtMs > 0 && this.expiresAtMs <= timeMs && stripe === this.#snapshots.length;
  }

  /** Snapshots cut the sequence numbers into stripes. Returns this one's stripe: how many snapshots are older than it. */
  #stripeOf(sequence: Index): number {
    const snapshots = this.#snapshots;
    let stripe = 0;
    while (stripe < snapshots.length && snapshots[stripe] < sequence) stripe++;
    return stripe;
  }

  /** The highest sequence number in a stripe: that of the snapshot which ends the stripe, if there is one. */
  #lastOf(stripe: number): Index {
    return stripe < this.#snapshots.length ? this.#snapshots[stripe] : ALL_VISIBLE;
  }

  #isSameKey(key: Uint8Array): boolean {
    if (key.length !== this.#keyLength) return false;
    // Compare from the end, where adjacent keys usually differ.
    let at = key.length - 1;
    while (at >= 0 && this.#key[at] === key[at]) at--;
    return at < 0;
  }

  #remember(key: Uint8Array): void {
    if (key.length > this.#key.length) this.#key = new Uint8Array(2 * key.length);
    copyRange(this.#key, 0, key, 0, key.length);
    this.#keyLength = key.length;
  }
}
