/**
 * One group's view of the shared log. Entries are appended at the end, or over a suffix that conflicts with a new leader.
 * The files are append-only: a new record for an existing index supersedes all older records from that index on.
 */

import { assert } from '../base/assert.ts';
import type { BatchBuilder } from './batch_builder.ts';
import type { LogDamage } from './damage.ts';
import { type Entry, EntryKind, type GroupId, type Index, type Term } from './entry.ts';
import type { EntryReader } from './entry_reader.ts';
import type { GroupState } from './group_state.ts';
import type { SegmentList } from './segment_list.ts';
import type { TailWriter } from './tail_writer.ts';

export class GroupLog implements LogDamage {
  readonly #state: GroupState;
  readonly #builder: BatchBuilder;
  readonly #reader: EntryReader;
  readonly #segments: SegmentList;
  readonly #tail: TailWriter;

  /**
   * Called when a sync has advanced `durableIndex` or made a reset durable. It may append and flush. Its exceptions
   * propagate to the disk's callback.
   */
  onDurable: (durableIndex: Index) => void = ignore;

  constructor(
    state: GroupState,
    builder: BatchBuilder,
    reader: EntryReader,
    segments: SegmentList,
    tail: TailWriter,
  ) {
    this.#state = state;
    this.#builder = builder;
    this.#reader = reader;
    this.#segments = segments;
    this.#tail = tail;
  }

  get group(): GroupId {
    return this.#state.group;
  }

  /** The lowest index held. Earlier entries were compacted, or replaced by a raft snapshot. */
  get firstIndex(): Index {
    return this.#state.firstIndex;
  }

  get lastIndex(): Index {
    return this.#state.lastIndex;
  }

  get lastTerm(): Term {
    return this.#state.lastTerm;
  }

  /** Every entry up to this index is readable and survives a crash. Decreases when a suffix is replaced. */
  get durableIndex(): Index {
    return this.#state.readableIndex;
  }

  get damage(): LogDamage {
    return this;
  }

  get firstDamaged(): Index {
    return this.#state.damaged.first;
  }

  get damagedCount(): number {
    return this.#state.damaged.count;
  }

  isDamaged(index: Index): boolean {
    return this.#state.damaged.has(index);
  }

  damagedFrom(index: Index): Index {
    return this.#state.damaged.nextFrom(index);
  }

  mayBeConfiguration(index: Index): boolean {
    const kind = this.#state.damaged.kindOf(index);
    return kind === null || kind === EntryKind.Configuration;
  }

  get fenceTerm(): Term {
    return this.#state.fenceTerm;
  }

  get isFenced(): boolean {
    return this.#state.isFenced;
  }

  /** Written by the log's next `flush`. The entry stays damaged until that is durable. */
  repair(entry: Entry): void {
    this.#builder.refetch(this.#state, entry);
  }

  discard(index: Index): void {
    this.#state.truncate(index);
  }

  /** True if damage may have destroyed entries at the end of the log. The owner must then call `fence` before use. */
  get isOpen(): boolean {
    return this.#state.isOpen;
  }

  /**
   * Records that acknowledged entries may be lost (see `isFenced`). The next `flush` writes the record. `term` must be at
   * least the term of every entry this node has acknowledged, or 0 if there is none.
   */
  fence(term: Term): void {
    this.#builder.fence(this.#state, term);
  }

  get outOfSpace(): Error | null {
    return this.#tail.outOfSpace;
  }

  /** Disk bytes of the whole log, including other groups. */
  get storedBytes(): number {
    return this.#segments.bytes + this.#tail.end;
  }

  /** The index to compact up to, so that this group keeps at most `bytes` of the log on disk, or just one segment. */
  indexWithin(bytes: number): Index {
    return this.#state.firstIndexIn(this.#segments.firstWithin(bytes, this.#tail.end));
  }

  /** True if this group's last entry is in so old a segment that the shared log cannot shrink to `bytes`. */
  isBehind(bytes: number): boolean {
    return this.#state.lastSegment < this.#segments.firstWithin(bytes, this.#tail.end);
  }

  /** The term of the entry at `index`, 0 for index 0; `firstIndex - 1 <= index <= lastIndex`. */
  termAt(index: Index): Term {
    return this.#state.termAt(index);
  }

  /**
   * The entry at `index`, which must be in the log. The caller may keep its payload, but must not modify it.
   * @throws CorruptionError, DiskError
   */
  entry(index: Index): Entry {
    return this.#reader.read(this.#state, index);
  }

  /**
   * The entries `[from, toExclusive)`, limited to `maxBytes` of payload but including at least the first. With `damage:
   * 'name'`, the result stops before a corrupt entry, which is marked as damaged. It may then be empty.
   * @throws CorruptionError with `damage: 'refuse'`, or DiskError.
   */
  entries(from: Index, toExclusive: Index, maxBytes: number): Entry[] {
    const state = this.#state;
    assert(
      from >= state.firstIndex && from <= toExclusive && toExclusive <= state.lastIndex + 1,
      'the range is in the log',
      { group: state.group, from, toExclusive, lastIndex: state.lastIndex },
    );
    return this.#reader.readEntries(state, from, toExclusive, maxBytes);
  }

  /**
   * Copies the entry into the next batch. Its index must be between `firstIndex` and `lastIndex + 1`, and an existing index
   * replaces the suffix from there on. Terms must not decrease.
   */
  append(entry: Entry): void {
    this.#builder.append(this.#state, entry);
  }

  /**
   * Forgets the entries up to `index`, which must be durable. Unneeded segments are removed in the background. Entries whose
   * segment remains may reappear after a restart.
   */
  compact(index: Index): void {
    const state = this.#state;
    if (index < state.firstIndex) return;
    assert(index <= state.durableIndex, 'only durable entries are compacted', {
      index,
      durable: state.durableIndex,
    });
    const readable = state.readableIndex;
    state.compact(index);
    this.#segments.removeObsolete();
    // Compaction has removed a damaged entry that was holding `durableIndex` back.
    if (state.readableIndex > readable) this.onDurable(state.readableIndex);
  }

  /**
   * Discards all entries, because a durable raft snapshot covers everything up to (`index`, `term`). `durableIndex` becomes
   * `index` at once. The record is written by the next `flush`, and the caller must repeat the reset if a crash loses it.
   */
  reset(index: Index, term: Term): void {
    this.#builder.reset(this.#state, index, term);
  }

  /** True if the last `reset` survives a crash. */
  get isResetDurable(): boolean {
    return this.#state.resetBatch === 0;
  }
}

function ignore(): void {}
