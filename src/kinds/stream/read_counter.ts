/**
 * Counts the entries that a group has read, from which its lag follows. As in Redis, the count is null where deletions hide it, though
 * ranks often could tell. Requests of the first version follow Redis 7.0, which misses entries that were trimmed before they were read.
 */

import { compareBytes } from '../../codec/bytes.ts';
import type { Version } from '../collection/version_2.ts';
import type { Position } from './group.ts';
import { increased, type Stream } from './stream.ts';
import { type Id, isZero } from './stream_id.ts';

/** The stream's entries must not change while it is used. */
export class ReadCounter {
  readonly #stream: Stream;
  readonly #isVersion2: boolean;
  #knownFirstId: Id | null = null;

  constructor(stream: Stream, version: Version) {
    this.#stream = stream;
    this.#isVersion2 = version === 2;
  }

  /** The position of a group that was at `before`, and has delivered the next entry. */
  advance({ lastId: beforeId, entriesRead }: Position, lastId: Id, rank: number): Position {
    // Entries before the first may have been trimmed unread.
    const hasSkipped = this.#isVersion2 ? rank === 0 || this.#hasGapFrom(beforeId) : this.#hasGapFrom(lastId);
    const isCounted = entriesRead !== null && !hasSkipped;
    return { lastId, entriesRead: isCounted ? increased(entriesRead) : this.#countAddedThrough(lastId) };
  }

  /** The number of entries that are still to be delivered. */
  lag({ lastId, entriesRead }: Position): number | null {
    const { entriesAdded, entries, maxDeletedId } = this.#stream;
    if (entriesAdded === 0) return 0;
    if (this.#isVersion2) {
      const isBeforeFirst = (id: Id): boolean => compareBytes(id, this.#firstId) < 0;
      if (entries.size === 0 || (isBeforeFirst(lastId) && isBeforeFirst(maxDeletedId))) return entries.size;
    }
    const read =
      entriesRead === null || this.#hasGapFrom(lastId) ? this.#countAddedThrough(lastId) : entriesRead;
    return read === null ? null : entriesAdded - read;
  }

  /** The first version looks it up each time, and lookups count towards the limit of a transaction. */
  get #firstId(): Id {
    if (!this.#isVersion2) return this.#stream.firstId;
    this.#knownFirstId ??= this.#stream.firstId;
    return this.#knownFirstId;
  }

  /** Whether XDEL may have left a gap among the entries from that id on. */
  #hasGapFrom(id: Id): boolean {
    const { maxDeletedId, entries } = this.#stream;
    if (entries.size === 0 || isZero(maxDeletedId) || compareBytes(id, maxDeletedId) > 0) return false;
    return this.#isVersion2 || compareBytes(this.#firstId, maxDeletedId) <= 0;
  }

  /** How many entries were added up to and including that id. */
  #countAddedThrough(id: Id): number | null {
    const { entriesAdded, entries, lastId, maxDeletedId } = this.#stream;
    const fromLast = compareBytes(id, lastId);
    if (entriesAdded === 0 || (entries.size === 0 && fromLast <= 0)) return entriesAdded;
    if (this.#isVersion2 && !isZero(id) && compareBytes(id, maxDeletedId) < 0) return null;
    if (fromLast >= 0) return fromLast === 0 ? entriesAdded : null;
    const fromFirst = compareBytes(id, this.#firstId);
    if (fromFirst > 0 || (!isZero(maxDeletedId) && compareBytes(this.#firstId, maxDeletedId) <= 0))
      return null;
    return entriesAdded - entries.size + (fromFirst === 0 ? 1 : 0);
  }
}
