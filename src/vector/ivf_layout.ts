/**
 * An IVF-PQ index in its arena. The sizes of all parts follow from the dimensions and the size of the set at training.
 *
 * | part      | holds                                                                     |
 * | state     | see `State`                                                               |
 * | pages     | the address of each page of the directory                                 |
 * | origin    | the mean of the sample; 0 for inner products                              |
 * | codebook  | for each dimension, its component in the 16 codewords of its subspace     |
 * | groups    | a point (see `kernel.ts`) for each group of centroids, with its `Group`   |
 * | members   | the addresses of the centroids, group by group                            |
 * | centroids | a point for each list, with its `List`                                    |
 * | heap      | blocks and pages, in the order of their first use; before that the sample |
 *
 * A list is a chain of blocks. A block is the address of the next one, a `Slot` for each vector, then the codes in tiles of 16
 * vectors: the first byte of all 16, then the second, and so on. The directory has the address of each slot, in order of
 * sequence numbers. Nothing moves, so a search may read while another thread appends.
 */
import { ARENA_WORDS_MAX, type Arena } from './arena.ts';

/** Word offsets from `arena.start`. `End` holds the end of the heap, or 0 before training. */
export const State = {
  End: 0,
  BuiltHigh: 1,
  BuiltLow: 2,
  Changes: 3,
  Additions: 4,
  Digest: 5,
  Pages: 6,
} as const;
export const Group = { FirstMember: 0, Size: 1 } as const;
export const List = { Head: 0, Tail: 1, Size: 2 } as const;
/** `Bias` is infinite once the vector is removed. `Scale` is a float whose low 16 bits are the high bits of the sequence number. */
export const Slot = { Bias: 0, Scale: 1, Sequence: 2 } as const;
export const SLOT_WORDS = 3;
export const TILE_SLOTS = 16;
export const CODEWORDS = 16;
export const TWO_TO_32 = 0x1_0000_0000;
/** Directory pages grow: page k starts at the vector that was added as number `PAGE_UNIT` * k². */
export const PAGE_UNIT = 256;

const PAGES = Math.ceil(Math.sqrt(ARENA_WORDS_MAX / (SLOT_WORDS + 1) / PAGE_UNIT));
/** These two limits ensure that a query's lookup table and one block's sums fit in a task's scratch space. */
const CODE_BYTES_MAX = 96;
const BLOCK_TILES_MAX = 16;
/** Subspaces have one dimension as long as the code fits in this many bytes, and otherwise two or more. */
const FINE_CODE_BYTES = 32;
const LISTS_MAX = 8192;
const LIST_SIZE_MIN = 128;
const SAMPLE_WORDS_MAX = 32 << 20;
const SAMPLES_PER_LIST_MIN = 16;
const SAMPLES_PER_LIST_MAX = 48;

/** Fields common to all IVF tasks. `baseSize` determines the layout. */
export interface IvfTaskBase {
  readonly baseSize: number;
  readonly end: number;
}

export class IvfLayout {
  readonly arena: Arena;
  readonly listCount: number;
  readonly groupCount: number;
  readonly sampleCount: number;
  /** A byte codes two subspaces, the first in its low bits. */
  readonly codeBytes: number;
  readonly subspaces: number;
  readonly blockSlots: number;
  readonly blockWords: number;
  readonly origin: number;
  readonly codebook: number;
  readonly groups: number;
  readonly members: number;
  readonly centroids: number;
  readonly heap: number;

  constructor(arena: Arena, baseSize: number) {
    const { dimensions } = arena.spec;
    const samplesMax = Math.min(baseSize, Math.floor(SAMPLE_WORDS_MAX / arena.pointWords));
    const lists = Math.min(
      LISTS_MAX,
      4 * Math.sqrt(baseSize),
      baseSize / LIST_SIZE_MIN,
      samplesMax / SAMPLES_PER_LIST_MIN,
    );
    this.arena = arena;
    this.listCount = Math.max(1, Math.floor(lists));
    this.groupCount = Math.ceil(Math.sqrt(this.listCount));
    this.sampleCount = Math.min(samplesMax, SAMPLES_PER_LIST_MAX * this.listCount);
    this.codeBytes = Math.ceil(
      Math.min(CODE_BYTES_MAX, dimensions / 2, Math.max(FINE_CODE_BYTES, dimensions / 4)),
    );
    this.subspaces = 2 * this.codeBytes;
    // A block holds a quarter of an average list. Longer blocks would scan faster, but waste more space at each list's end.
    const tiles = Math.floor(baseSize / this.listCount / 4 / TILE_SLOTS);
    this.blockSlots = TILE_SLOTS * Math.max(1, Math.min(BLOCK_TILES_MAX, tiles));
    this.blockWords = 1 + this.blockSlots * (SLOT_WORDS + this.codeBytes / 4);
    this.origin = arena.start + State.Pages + PAGES;
    this.codebook = this.origin + dimensions;
    this.groups = this.codebook + CODEWORDS * dimensions;
    this.members = this.groupAt(this.groupCount);
    this.centroids = this.members + this.listCount;
    this.heap = this.centroidAt(this.listCount);
  }

  groupAt(group: number): number {
    return this.groups + group * this.arena.pointWords;
  }

  centroidAt(list: number): number {
    return this.centroids + list * this.arena.pointWords;
  }

  sampleAt(sample: number): number {
    return this.heap + sample * this.arena.pointWords;
  }

  /** The first dimension of a subspace. */
  borderOf(subspace: number): number {
    return ((subspace * this.arena.spec.dimensions) / this.subspaces) | 0;
  }

  slotAt(block: number, place: number): number {
    return block + 1 + place * SLOT_WORDS;
  }

  /** The byte address of a code's first byte. Its other bytes follow at intervals of `TILE_SLOTS`. */
  codeAt(block: number, place: number): number {
    const column = place % TILE_SLOTS;
    return 4 * this.slotAt(block, this.blockSlots) + (place - column) * this.codeBytes + column;
  }
}

/** Returns 0 for an empty slot. */
export function sequenceIn({ words }: Arena, slot: number): number {
  return (words[slot + Slot.Scale] & 0xffff) * TWO_TO_32 + (words[slot + Slot.Sequence] >>> 0);
}
