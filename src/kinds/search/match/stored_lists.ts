/** An index's posting lists as a search sees them: their heads and blocks, with the changes that are not merged yet. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { slabCopy } from '../../../codec/slab.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import { Changes, NO_CHANGES } from '../postings/changes.ts';
import type { MergedFragments } from '../postings/fragments.ts';
import { decodeHead } from '../postings/posting_lists.ts';
import { Runs } from '../postings/runs.ts';
import { type Counts, hasUnmerged, Part, type Records } from '../records.ts';

export interface PostingList {
  readonly count: number;
  /** The bound of the last block, and the postings above it. */
  readonly sealedId: number;
  readonly postings: Uint8Array;
  /** Those up to `sealedId` are still to be applied to the blocks. */
  readonly changes: Changes;
}

/** In nanoseconds: finding a list in a run, and decoding a byte of changes. */
const RUN_WORK = 5000;
const CHANGED_BYTE_WORK = 10;
/** Finding a list in the buffer costs as much as in so many runs. */
const BUFFER_RUNS = 4;
/** The memory of a byte of decoded changes. */
const DECODED_BYTES = 5;
/** A directory and a page. */
const RUN_BYTES = 8192;
/** The planner counts an open list with so many bytes of changes. */
const USUAL_CHANGES_BYTES = 64;
/** FT.INFO reads a buffer up to this size. */
const COUNTED_RECORDS_MAX = 128;
const COUNTED_BYTES_MAX = 8192;

export class StoredLists {
  readonly #reading: Reading;
  readonly #records: Records;
  readonly #counts: Counts;
  readonly #runs: Runs | null;
  /** Those with many unmerged changes. A query may name one any number of times, and must hold it once. */
  readonly #decoded = new Map<ByteText, PostingList>();

  constructor(reading: Reading, records: Records, counts: Counts) {
    this.#reading = reading;
    this.#records = records;
    this.#counts = counts;
    this.#runs = hasUnmerged(counts) ? new Runs(records, counts) : null;
    reading.memory.holdBounded(counts.bufferedBytes + RUN_BYTES * counts.runs);
  }

  get(list: ByteText): PostingList {
    const known = this.#decoded.size > 0 ? this.#decoded.get(list) : undefined;
    if (known !== undefined) return known;
    const changes = this.#runs?.changesOf(list);
    if (this.#runs !== null) this.#reading.spend(RUN_WORK * (BUFFER_RUNS + this.#runs.all.length));
    const head = this.#records.get(Part.Head + list);
    return this.of(list, head && slabCopy(head), changes);
  }

  /** @param stored A copy of the list's head, or null. */
  of(list: ByteText, stored: Uint8Array | null, unmerged?: Uint8Array): PostingList {
    const { count, sealedId, lastId, postings } = decodeHead(stored);
    if (unmerged === undefined || unmerged.length === 0)
      return { count, sealedId, postings, changes: NO_CHANGES };
    const known = this.#decoded.get(list);
    if (known !== undefined) return known;
    this.#reading.spend(CHANGED_BYTE_WORK * unmerged.length);
    this.#reading.memory.holdBounded(DECODED_BYTES * Math.max(0, unmerged.length - USUAL_CHANGES_BYTES));
    const changes = new Changes(unmerged);
    const decoded = {
      count: count + changes.added,
      sealedId,
      postings: changes.applyTo(postings, list, changes.after(sealedId), changes.ids.length, lastId),
      changes,
    };
    if (unmerged.length > USUAL_CHANGES_BYTES) this.#decoded.set(list, decoded);
    return decoded;
  }

  /** How many lists the unmerged changes add. Amid many writes that would cost too much, and it answers 0 until they are merged. */
  *countAdded(): Steps<number> {
    const { runs, buffered, bufferedBytes } = this.#counts;
    if (runs > 0 || buffered > COUNTED_RECORDS_MAX || bufferedBytes > COUNTED_BYTES_MAX) return 0;
    let added = 0;
    for (const lists = this.changedFrom(''); lists?.next() === true;) {
      const { count } = decodeHead(this.#records.get(Part.Head + lists.name));
      added += Math.sign(count + new Changes(lists.changes()).added) - Math.sign(count);
      if (this.#reading.spend(RUN_WORK)) yield;
    }
    return added;
  }

  /** See `Runs.listsFrom`. */
  changedFrom(start: ByteText): MergedFragments | null {
    const runs = this.#runs;
    if (runs !== null) this.#reading.spend(RUN_WORK * (BUFFER_RUNS + runs.all.length));
    return runs?.listsFrom(start) ?? null;
  }
}
