/** An index's posting lists as a search sees them: their heads and blocks, with the changes that are not merged yet. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { slabCopy } from '../../../codec/slab.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import { Changes, NO_CHANGES } from '../postings/changes.ts';
import { decodeHead } from '../postings/posting_lists.ts';
import { type Gathered, namesFrom, Runs } from '../postings/runs.ts';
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
/** The memory of a gathered fragment, and that of a byte of decoded changes. */
const FRAGMENT_BYTES = 128;
const DECODED_BYTES = 5;
/** The planner counts an open list with so many bytes of changes. */
const USUAL_CHANGES_BYTES = 64;

export class StoredLists {
  readonly #reading: Reading;
  readonly #records: Records;
  readonly #runs: Runs | null;

  constructor(reading: Reading, records: Records, counts: Counts) {
    this.#reading = reading;
    this.#records = records;
    this.#runs = hasUnmerged(counts) ? new Runs(records, counts) : null;
  }

  get(list: ByteText): PostingList {
    const changes = this.#runs?.changesOf(list);
    this.#reading.spend(RUN_WORK * (this.#runs?.all.length ?? 0));
    const head = this.#records.get(Part.Head + list);
    return this.of(list, head && slabCopy(head), changes);
  }

  /** @param stored A copy of the list's head, or null. */
  of(list: ByteText, stored: Uint8Array | null, unmerged: ByteText = ''): PostingList {
    const { count, sealedId, postings } = decodeHead(stored);
    if (unmerged === '') return { count, sealedId, postings, changes: NO_CHANGES };
    this.#reading.spend(CHANGED_BYTE_WORK * unmerged.length);
    this.#reading.memory.holdBounded(DECODED_BYTES * Math.max(0, unmerged.length - USUAL_CHANGES_BYTES));
    const changes = new Changes(unmerged);
    return {
      count: count + changes.added,
      sealedId,
      postings: changes.applyTo(postings, list, changes.after(sealedId), changes.ids.length),
      changes,
    };
  }

  /** How many lists the unmerged changes add. Amid fast writes that would cost too much, and it answers 0. */
  *countAdded(): Steps<number> {
    if (this.#runs === null || this.#runs.all.some(({ weight }) => weight > 1)) return 0;
    const lists = this;
    return yield* this.withChanges(
      '',
      () => true,
      function* (changes) {
        let added = 0;
        for (const [list, unmerged] of changes) {
          const { count } = decodeHead(lists.#records.get(Part.Head + list));
          added += Math.sign(count + new Changes(unmerged).added) - Math.sign(count);
          if (lists.#reading.spend(RUN_WORK)) yield;
        }
        return added;
      },
    );
  }

  /** Lends the unmerged changes of the lists whose names begin with `start` and that `fits` selects. */
  *withChanges<T>(
    start: ByteText,
    fits: (list: ByteText) => boolean,
    use: (changes: Gathered) => Steps<T>,
  ): Steps<T> {
    const reading = this.#reading;
    let heldBytes = 0;
    const accepts = (list: ByteText, changes: ByteText): boolean => {
      if (!fits(list)) return false;
      heldBytes += FRAGMENT_BYTES + list.length + changes.length;
      reading.memory.holdBounded(FRAGMENT_BYTES + list.length + changes.length);
      return true;
    };
    const selecting = this.#runs?.select(namesFrom(start), accepts);
    const result = yield* use(selecting === undefined ? new Map() : yield* reading.run(selecting));
    reading.memory.holdBounded(-heldBytes);
    return result;
  }
}
