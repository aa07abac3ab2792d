/**
 * The names and vectors of a small set, in one piece. Such a set has no index, so each search compares all its elements. Reading
 * those from the store costs more than comparing them, and much more while their old versions and tombstones lie between them.
 *
 * The store keeps this copy as the decoded form of the collection's header (`lsm/resident_set.ts`). So it counts in the memory
 * budget, and goes with the next write of the header, which every change of the set makes.
 */

import { size } from '../../base/sizes.ts';
import { concatBytes, equalBytes } from '../../codec/bytes.ts';
import { slabCopy } from '../../codec/slab.ts';
import type { Reading, Steps } from '../../kv/records/reading.ts';
import { DecodedRecord, type Handle } from '../../lsm/decoded_record.ts';
import { wholeOf } from '../../lsm/large_value.ts';
import { FLOAT_BYTES } from '../../vector/floats.ts';
import type { Collection } from './collection.ts';
import { headerKey, lastNumberOf, liveRange, StoredChange } from './records.ts';

/** With this size, a search of the copy needs no pause. */
const HELD_BYTES_MAX = size('small-vector-set-bytes', 256 * 1024, 2000);
/** The memory of an element's objects, and of the copy's own. */
const OBJECT_BYTES = 400;

export interface SmallElement {
  readonly sequence: number;
  readonly name: Uint8Array;
  readonly vector: Uint8Array;
}

class SmallSet extends DecodedRecord {
  handle: Handle | null = null;
  readonly header: Uint8Array;
  readonly elements: readonly SmallElement[];
  readonly heldBytes: number;

  /** It copies the elements' bytes. */
  constructor(header: Uint8Array, elements: readonly SmallElement[]) {
    super();
    const bytes = concatBytes(elements.flatMap(({ name, vector }) => [name, vector]));
    let end = 0;
    const next = ({ length }: Uint8Array): Uint8Array => {
      end += length;
      return bytes.subarray(end - length, end);
    };
    this.header = header;
    this.elements = elements.map(({ sequence, name, vector }) => ({
      sequence,
      name: next(name),
      vector: next(vector),
    }));
    this.heldBytes = bytes.length + OBJECT_BYTES * (1 + elements.length);
  }

  get length(): number {
    return this.header.length;
  }

  lendBytes(): Uint8Array {
    return this.header;
  }
}

/** The elements of `smallElementsOf`, if the store has kept them. */
export function keptElementsOf({ keys }: Reading, set: Collection): readonly SmallElement[] | null {
  const kept = keys.latest?.peek(headerKey(set.id));
  return kept instanceof SmallSet && equalBytes(kept.header, set.header()) ? kept.elements : null;
}

/** The live elements in the order of their additions, or null if the set is too large. Their bytes must not be changed. */
export function* smallElementsOf(reading: Reading, set: Collection): Steps<readonly SmallElement[] | null> {
  let spareBytes = HELD_BYTES_MAX.value - set.size * (OBJECT_BYTES + FLOAT_BYTES * set.spec.dimensions);
  if (spareBytes < 0) return null;
  const kept = keptElementsOf(reading, set);
  if (kept !== null) return kept;
  const elements: SmallElement[] = [];
  yield* reading.each(liveRange(set.id, 0), (at) => {
    const { name, vector } = new StoredChange(at.value());
    spareBytes -= name.length;
    if (spareBytes < 0) return 'end';
    elements.push({ sequence: lastNumberOf(at.key()), name: slabCopy(name), vector: slabCopy(vector) });
    return 'more';
  });
  if (spareBytes < 0) return null;
  const { latest } = reading.keys;
  const [key, header] = [headerKey(set.id), set.header()];
  // The set may have changed during a pause.
  const now = latest?.peek(key) ?? null;
  if (now !== null && equalBytes(wholeOf(now), header))
    latest?.keep?.(key, new SmallSet(new Uint8Array(header), elements));
  return elements;
}
