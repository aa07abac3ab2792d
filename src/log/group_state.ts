/**
 * The in-memory index of one group's entries: term, location and payload size. It uses pages of typed arrays, so an entry
 * costs twenty bytes and no object. `BatchBuilder` updates it, and `GroupLog` reads it.
 */
import { assert } from '../base/assert.ts';
import { DamagedEntries } from './damaged_entries.ts';
import type { EntryKind, GroupId, Index, Term } from './entry.ts';

/** A page takes 20 KiB. It is allocated whole, and many logs are short. */
const PAGE_SHIFT = 10;
const PAGE_ENTRIES = 1 << PAGE_SHIFT;
const PAGE_MASK = PAGE_ENTRIES - 1;

function pageOf(index: Index): number {
  // A shift is several times faster, but takes only 32 bits.
  return index > 0 && index < 2 ** 31 ? (index - 1) >> PAGE_SHIFT : Math.floor((index - 1) / PAGE_ENTRIES);
}

interface Page {
  readonly terms: Float64Array;
  readonly segments: Uint32Array;
  /** Each entry's offset in its segment, divided by eight. */
  readonly offsets: Uint32Array;
  readonly payloadBytes: Uint32Array;
}

export interface Place {
  readonly segment: number;
  readonly offset: number;
  readonly payloadBytes: number;
}

export class GroupState {
  readonly group: GroupId;
  /** Entries with a known index and term, but a damaged record. */
  readonly damaged = new DamagedEntries();
  /** Damaged entries whose new copy is not durable yet. */
  readonly refetching = new Set<Index>();
  /** Locations of refetched entries. The pages keep the original locations, which ascend with the index. */
  readonly #refetched = new Map<Index, Place>();
  /**
   * True if recovery found a gap that it could not resolve, so entries may be missing at the end. A fence or a reset clears
   * it.
   */
  isOpen = false;
  /** The highest term of which this node may have lost acknowledged entries, or 0 if it never lost any. */
  fenceTerm: Term = 0;
  fenceSegment = 0;
  /** The lowest index held. Earlier entries were compacted, or replaced by a raft snapshot. */
  firstIndex: Index = 1;
  /** The term of entry `firstIndex - 1`, or 0 for index 0. */
  #baseTerm: Term = 0;
  /** The first segment that this group needs, or 0 if it has no entries. */
  baseSegment = 0;
  lastIndex: Index = 0;
  lastTerm: Term = 0;
  /** Never above `lastIndex`; falls when a suffix is replaced. */
  durableIndex: Index = 0;
  /** The next `durableIndex`, once the running sync completes. It also decreases when a suffix is replaced. */
  writtenIndex: Index = 0;
  /** The number of the batch that holds the last reset, or 0 if no reset awaits a sync. */
  resetBatch = 0;
  /** True if the group has records in the batch being built. */
  isInBatch = false;
  #pages: Page[] = [];
  #firstPage = 0;

  constructor(group: GroupId) {
    this.group = group;
  }

  /** Explains why an entry with this index and term cannot be appended, or returns null if it can. */
  appendProblem(index: Index, term: Term): string | null {
    if (!Number.isSafeInteger(index) || index < this.firstIndex || index > this.lastIndex + 1) {
      return `index ${index} of group ${this.group} does not continue a log of the indices ${this.firstIndex} to ${this.lastIndex}`;
    }
    const before = this.termAt(index - 1);
    if (!Number.isSafeInteger(term) || term < before) {
      return `term ${term} of index ${index} of group ${this.group} follows the later term ${before}`;
    }
    return null;
  }

  /** Records an entry that passed `appendProblem`, and drops any suffix from its index on. */
  append(index: Index, term: Term, segment: number, offset: number, payloadBytes: number): void {
    if (this.baseSegment === 0) this.baseSegment = segment;
    if (this.durableIndex >= index) this.durableIndex = index - 1;
    if (this.writtenIndex >= index) this.writtenIndex = index - 1;
    this.#forgetFrom(index);
    const page = this.#pageFor(index);
    const slot = (index - 1) & PAGE_MASK;
    page.terms[slot] = term;
    page.segments[slot] = segment;
    page.offsets[slot] = offset / 8;
    page.payloadBytes[slot] = payloadBytes;
    this.lastIndex = index;
    this.lastTerm = term;
  }

  /** Discards all entries and continues after (`index`, `term`). `segment` holds the reset record. */
  reset(index: Index, term: Term, segment: number): void {
    this.#forgetFrom(0);
    this.isOpen = false;
    this.firstIndex = index + 1;
    this.#baseTerm = term;
    this.baseSegment = segment;
    this.lastIndex = index;
    this.lastTerm = term;
    this.durableIndex = index;
    this.writtenIndex = index;
    this.#pages = [];
    this.#firstPage = pageOf(index + 1);
  }

  /** Forgets the entries up to `index`, which must be in the log. */
  compact(index: Index): void {
    this.#baseTerm = this.termAt(index);
    this.baseSegment = this.segmentAt(index);
    this.firstIndex = index + 1;
    this.damaged.dropTo(index);
    for (const refetched of this.#refetched.keys()) if (refetched <= index) this.#refetched.delete(refetched);
    // Keep the page that the next entry belongs to.
    const unused = Math.min(pageOf(index + 1) - this.#firstPage, this.#pages.length);
    this.#pages.splice(0, unused);
    this.#firstPage += unused;
  }

  /** Appends a damaged entry. `kind` is null if the header is lost too. */
  appendDamaged(index: Index, term: Term, place: Place, kind: EntryKind | null): void {
    this.append(index, term, place.segment, place.offset, place.payloadBytes);
    this.damaged.add(index, kind);
  }

  /** Records the location of a damaged entry's good copy. Returns false if the entry has been replaced meanwhile. */
  noteRefetched(index: Index, term: Term, place: Place): boolean {
    if (!this.damaged.has(index) || this.termAt(index) !== term) return false;
    this.damaged.remove(index);
    this.#refetched.set(index, place);
    this.#page(index).payloadBytes[(index - 1) & PAGE_MASK] = place.payloadBytes;
    return true;
  }

  /** Drops the entries from `index` on. None of them may be committed. */
  truncate(index: Index): void {
    assert(index >= this.firstIndex && index <= this.lastIndex, 'the truncated index is in the log', {
      index,
    });
    this.#forgetFrom(index);
    this.lastTerm = this.termAt(index - 1);
    this.lastIndex = index - 1;
    this.durableIndex = Math.min(this.durableIndex, this.lastIndex);
    this.writtenIndex = Math.min(this.writtenIndex, this.lastIndex);
  }

  /** Marks the log as possibly lacking acknowledged entries, until it holds an entry of a later term. */
  fence(term: Term, segment: number): void {
    this.isOpen = false;
    this.fenceTerm = Math.max(this.fenceTerm, term);
    this.fenceSegment = segment;
  }

  /** True while acknowledged entries of terms up to `fenceTerm` may be missing. */
  get isFenced(): boolean {
    return this.fenceTerm > 0 && this.lastTerm <= this.fenceTerm;
  }

  /** Every entry up to this index is readable and survives a crash. */
  get readableIndex(): Index {
    return Math.min(this.durableIndex, this.damaged.first - 1);
  }

  /** The location of the entry's refetched copy, or null if it has none. */
  refetchedAt(index: Index): Place | null {
    return this.#refetched.size === 0 ? null : (this.#refetched.get(index) ?? null);
  }

  #forgetFrom(index: Index): void {
    this.damaged.dropFrom(index);
    if (this.#refetched.size === 0) return;
    for (const refetched of this.#refetched.keys()) if (refetched >= index) this.#refetched.delete(refetched);
  }

  /** Valid from `firstIndex - 1` on. Index 0 has term 0. */
  termAt(index: Index): Term {
    if (index === this.lastIndex) return this.lastTerm;
    if (!(index >= this.firstIndex - 1 && index <= this.lastIndex)) this.#refuse(index);
    return index < this.firstIndex ? this.#baseTerm : this.#page(index).terms[(index - 1) & PAGE_MASK];
  }

  segmentAt(index: Index): number {
    return this.#page(index).segments[(index - 1) & PAGE_MASK];
  }

  /** The segment that holds the group's last entry or, if it has none, `baseSegment`. */
  get lastSegment(): number {
    return this.lastIndex < this.firstIndex ? this.baseSegment : this.segmentAt(this.lastIndex);
  }

  /** The first index stored in this segment or a later one, or `lastIndex` if there is none. */
  firstIndexIn(segment: number): Index {
    let low = this.firstIndex;
    let high = Math.max(low, this.lastIndex);
    while (low < high) {
      const middle = low + Math.floor((high - low) / 2);
      if (this.segmentAt(middle) >= segment) high = middle;
      else low = middle + 1;
    }
    return Math.min(low, this.lastIndex);
  }

  offsetAt(index: Index): number {
    return this.#page(index).offsets[(index - 1) & PAGE_MASK] * 8;
  }

  payloadBytesAt(index: Index): number {
    return this.#page(index).payloadBytes[(index - 1) & PAGE_MASK];
  }

  #page(index: Index): Page {
    if (!(index >= this.firstIndex && index <= this.lastIndex)) this.#refuse(index);
    return this.#pages[pageOf(index) - this.#firstPage];
  }

  /** Fails an assertion. It is a separate method so that its callers stay small enough for V8 to inline. */
  #refuse(index: Index): void {
    assert(false, 'the index is in the log', { group: this.group, index, lastIndex: this.lastIndex });
  }

  #pageFor(index: Index): Page {
    const number = pageOf(index) - this.#firstPage;
    if (number === this.#pages.length) {
      this.#pages.push({
        terms: new Float64Array(PAGE_ENTRIES),
        segments: new Uint32Array(PAGE_ENTRIES),
        offsets: new Uint32Array(PAGE_ENTRIES),
        payloadBytes: new Uint32Array(PAGE_ENTRIES),
      });
    }
    return this.#pages[number];
  }
}
