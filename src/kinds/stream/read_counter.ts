/**
 * Counts the entries that a group has read, from which its lag follows. As in Redis, the count is null where deletions hide it, though
 * ranks often could tell.
 */

import { compareBytes } from '../../codec/bytes.ts';
import type { Position } from './group.ts';
import { increased, type Stream } from './stream.ts';
import { type Id, isZero } from './stream_id.ts';

/** The stream's entries must not change while it is used. */
export class ReadCounter {
  readonly #stream: Stream;
  #knownFirstId: Id | null = null;

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  /** The position of a group that was at `before`, and has delivered the next entry. */
  advance({ lastId: beforeId, entriesRead }: Position, lastId: Id, rank: number): Position {
    // Entries before the first may have been trimmed unread.
    const hasSkipped = rank === 0 || this.#hasGapFrom(beforeId);
    const isCounted = entriesRead !== null && !hasSkipped;
    return { lastId, entriesRead: isCounted ? increased(entriesRead) : this.#countAddedThrough(lastId) };
  }

  /** The number of entries that are still to be delivered. */
  lag({ lastId, entriesRead }: Position): number | null {
    const { entriesAdded, entries, maxDeletedId } = this.#stream;
    if (entriesAdded === 0) return 0;
    const isBeforeFirst = (id: Id): boolean => compareBytes(id, this.#firstId) < 0;
    if (entries.size === 0 || (isBeforeFirst(lastId) && isBeforeFirst(maxDeletedId))) return entries.size;
    const read =
      entriesRead === null || this.#hasGapFrom(lastId) ? this.#countAddedThrough(lastId) : entriesRead;
    return read === null ? null : entriesAdded - read;
  }

  get #firstId(): Id {
    this.#knownFirstId ??= this.#stream.firstId;
    return this.#knownFirstId;
  }

  /** Whether XDEL may have left a gap among the entries from that id on. */
  #hasGapFrom(id: Id): boolean {
    const { maxDeletedId, entries } = this.#stream;
    return entries.size > 0 && !isZero(maxDeletedId) && compareBytes(id, maxDeletedId) <= 0;
  }

  /** How many entries were added up to and including that id. */
  #countAddedThrough(id: Id): number | null {
    const { entriesAdded, entries, lastId, maxDeletedId } = this.#stream;
    const fromLast = compareBytes(id, lastId);
    if (entriesAdded === 0 || (entries.size === 0 && fromLast <= 0)) return entriesAdded;
    if (!isZero(id) && compareBytes(id, maxDeletedId) < 0) return null;
    if (fromLast >= 0) return fromLast === 0 ? entriesAdded : null;
    const fromFirst = compareBytes(id, this.#firstId);
    if (fromFirst > 0 || (!isZero(maxDeletedId) && compareBytes(this.#firstId, maxDeletedId) <= 0))
      return null;
    return entriesAdded - entries.size + (fromFirst === 0 ? 1 : 0);
  }
}
