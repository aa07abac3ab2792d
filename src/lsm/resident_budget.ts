/**
 * Decides which records stay in memory (`resident_set.ts`). All stores of a node share one budget, so a hot shard gets the
 * memory that idle ones do not need.
 *
 * A record is admitted when it is read or written for the second time within a while, as by TinyLFU's doorkeeper (Einziger
 * et al., 2017). So a scan, or a uniform load on much data, displaces little. Eviction is CLOCK.
 */
import { size } from '../base/sizes.ts';

const BYTES_MAX = size('resident-bytes', Number.POSITIVE_INFINITY, 6000);
/** The doorkeeper remembers one key for this many bytes of the budget. */
const BYTES_PER_CANDIDATE = 1024;
const CANDIDATES_MIN = 256;
/** One record may take this share of the budget. */
const RECORD_SHARE = 0.5;
/** An eviction spares at most this many used records, so that it never walks through all of them. */
const SPARED_MAX = 64;

export interface Budgeted {
  /** Its position in the budget's ring. */
  place: number;
  /** It was used since the hand last passed it. */
  isUsed: boolean;
  heldBytes: number;
  /** Must call `remove`. */
  evict(): void;
}

export class ResidentBudget {
  usedBytes = 0;
  evictions = 0;
  readonly #bytesMax: number;
  /** A new record takes the last freed place, which the hand has usually just passed. */
  readonly #ring: (Budgeted | null)[] = [];
  readonly #freePlaces: number[] = [];
  #hand = 0;
  /** The hashes of recently refused keys. Null until needed. */
  #candidates: Int32Array | null = null;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytesMax(): number {
    return Math.min(this.#bytesMax, BYTES_MAX.value);
  }

  fits(heldBytes: number): boolean {
    return heldBytes <= RECORD_SHARE * this.bytesMax;
  }

  /** Whether the hash has come lately. */
  admits(hash: number): boolean {
    this.#candidates ??= new Int32Array(CANDIDATES_MIN + Math.ceil(this.bytesMax / BYTES_PER_CANDIDATE));
    const place = hash % this.#candidates.length;
    if (this.#candidates[place] === hash) return true;
    this.#candidates[place] = hash;
    return false;
  }

  add(record: Budgeted): void {
    record.place = this.#freePlaces.pop() ?? this.#ring.length;
    this.#ring[record.place] = record;
  }

  remove(record: Budgeted): void {
    this.#ring[record.place] = null;
    this.#freePlaces.push(record.place);
    this.usedBytes -= record.heldBytes;
  }

  /** Notes the record's new size. That may evict any record, this one too. */
  resize(record: Budgeted, heldBytes: number): void {
    this.usedBytes += heldBytes - record.heldBytes;
    record.heldBytes = heldBytes;
    while (this.usedBytes > this.bytesMax) this.#evictOne();
  }

  #evictOne(): void {
    for (let spared = 0; ;) {
      this.#hand = (this.#hand + 1) % this.#ring.length;
      const record = this.#ring[this.#hand];
      if (record === null) continue;
      if (record.isUsed && spared++ < SPARED_MAX) record.isUsed = false;
      else {
        this.evictions++;
        record.evict();
        return;
      }
    }
  }
}
