/**
 * While an undo runs, a group remembers its deletions, since a missing key has no revision. So the undo can ask whether anybody has
 * **touched** a key since it began, and need not keep up with the log. The notes go when the last undo ends.
 *
 * | key              | value                                    |
 * | `00 'z' key`     | the revision at which that store key went |
 * | `00 'z' 00 name` | that of the bucket's last drop; without a name, of all buckets |
 */

import { concatBytes, utf8 } from '../../codec/bytes.ts';
import { joinInSlab } from '../../codec/slab.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import type { Index } from '../../log/entry.ts';
import { Owner, rangeOf, systemKey } from './key_space.ts';
import type { Cells } from './key_value_store.ts';

export interface RunningUndo {
  readonly run: string;
  /** That of the entry with which it began. */
  readonly index: Index;
  /** It counts as ended then, unless it has renewed this. */
  readonly untilMs: number;
}

interface NotingState {
  readonly catalogue: { readonly undos?: readonly RunningUndo[] };
}

const NOTES = systemKey(Owner.Deletions, 0);
const DROPS = systemKey(Owner.Deletions, 1);
export const NOTES_RANGE = rangeOf(Owner.Deletions);

/** @param key A store key. @param revision That of the deletion, or of the last write if the key has expired. */
export function noteDeletion(
  cells: Cells,
  { catalogue }: NotingState,
  key: Uint8Array,
  revision: Index,
): void {
  const oldest = catalogue.undos?.[0];
  if (oldest !== undefined && revision > oldest.index) cells.put(joinInSlab([NOTES, key]), noteOf(revision));
}

/** @param bucket Null: all. */
export function noteDrop(
  cells: Cells,
  { catalogue }: NotingState,
  bucket: string | null,
  revision: Index,
): void {
  if (catalogue.undos?.length) cells.put(dropNoteKey(bucket), noteOf(revision));
}

/** The revision of the key's last deletion. 0 if none is noted. */
export function lastDeletion(cells: Cells, key: Uint8Array): Index {
  return revisionIn(cells.get(joinInSlab([NOTES, key])));
}

export function lastDrop(cells: Cells, bucket: string): Index {
  return Math.max(...[bucket, null].map((one) => revisionIn(cells.get(dropNoteKey(one)))));
}

function dropNoteKey(bucket: string | null): Uint8Array {
  return concatBytes([DROPS, utf8(bucket ?? '')]);
}

function revisionIn(note: Uint8Array | null): Index {
  return note === null ? 0 : new VarintReader(note).read();
}

function noteOf(revision: Index): Uint8Array {
  const note = new Uint8Array(varintSize(revision));
  writeVarint(note, 0, revision);
  return note;
}
