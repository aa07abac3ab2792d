/**
 * The range tombstones of a memtable. They are appended to a list, and the searchable set (`RangeTombstones`) is brought up to
 * date lazily: rebuilding it for each tombstone would cost more than scanning the newest few.
 */
import { size } from '../base/sizes.ts';
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { type RangeTombstone, RangeTombstones } from './range_tombstones.ts';

/** Extra bytes counted for each range tombstone. More than it really takes, because many tombstones slow reads down. */
const OVERHEAD_BYTES = 1024;
const SCANNED_MAX = size('memtable-scanned-ranges', 64, 1);
/** Up to this many new tombstones are inserted into the set one by one. With more, the set is rebuilt. */
const INSERTED_MAX = size('memtable-inserted-ranges', 8, 1);

export class MemtableRanges {
  /** Oldest first. */
  readonly list: RangeTombstone[] = [];
  bytes = 0;
  /** Holds the first `#inSet` tombstones of the list. */
  #set: RangeTombstones | null = null;
  #inSet = 0;

  add(tombstone: RangeTombstone): void {
    this.list.push(tombstone);
    this.bytes += bytesOf(tombstone);
  }

  /** Removes the tombstones with this sequence number or a higher one. */
  removeFrom(sequence: Index): void {
    const kept = this.list.findLastIndex((tombstone) => tombstone.sequence < sequence) + 1;
    for (const tombstone of this.list.splice(kept)) this.bytes -= bytesOf(tombstone);
    if (this.#inSet <= kept) return;
    this.#set = null;
    this.#inSet = 0;
  }

  /** An immutable set of the current tombstones, or null if there are none. */
  toSet(): RangeTombstones | null {
    if (this.#inSet < this.list.length) {
      const added = this.list.slice(this.#inSet);
      this.#set =
        this.#set === null || added.length > INSERTED_MAX.value
          ? RangeTombstones.of(this.list)
          : added.reduce((set, tombstone) => set.with(tombstone), this.#set);
      this.#inSet = this.list.length;
    }
    return this.#set;
  }

  /** See `RangeTombstones.coverAt`. */
  coverAt(key: Uint8Array, visible: Index): Index {
    const { list } = this;
    if (list.length === 0) return 0;
    if (list.length - this.#inSet > SCANNED_MAX.value) this.toSet();
    for (let at = list.length - 1; at >= this.#inSet; at--) {
      const { gte, lt, sequence } = list[at];
      if (sequence <= visible && compareBytes(gte, key) <= 0 && compareBytes(lt, key) > 0) return sequence;
    }
    return this.#set?.coverAt(key, visible) ?? 0;
  }
}

function bytesOf({ gte, lt }: RangeTombstone): number {
  return OVERHEAD_BYTES + gte.length + lt.length;
}
