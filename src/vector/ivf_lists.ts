/** Changes the lists of an IVF-PQ index, one vector at a time, on the thread that owns it. */
import { assert } from '../base/assert.ts';
import type { Arena } from './arena.ts';
import { Encoded } from './ivf_encode.ts';
import { type IvfLayout, List, PAGE_UNIT, Slot, State, sequenceIn, TILE_SLOTS } from './ivf_layout.ts';
import type { Numbers } from './structure.ts';

/** Appends the `Encoded` that begins at `from`. @throws RangeError when the arena is full. */
export function append(layout: IvfLayout, sequence: number, encoded: Numbers, from: number): void {
  const { arena } = layout;
  const list = encoded[from + Encoded.Centroid];
  const place = arena.words[list + List.Size] % layout.blockSlots;
  const tail = arena.words[list + List.Tail];
  const block = place === 0 ? allocate(arena, layout.blockWords) : tail;
  const entry = newEntry(arena);
  const { words, int8 } = arena;
  const slot = layout.slotAt(block, place);
  const code = layout.codeAt(block, place);
  for (let at = 0; at < layout.codeBytes; at++)
    int8[code + at * TILE_SLOTS] = encoded[from + Encoded.Code + (at >> 2)] >> (8 * (at & 3));
  words[slot + Slot.Bias] = encoded[from + Encoded.Bias];
  words[slot + Slot.Scale] = encoded[from + Encoded.Scale];
  words[slot + Slot.Sequence] = sequence;
  words[entry] = slot;
  if (block !== tail) words[tail === 0 ? list + List.Head : tail] = block;
  words[list + List.Tail] = block;
  words[list + List.Size]++;
}

export function markRemoved(arena: Arena, target: number): void {
  const { words, floats, start } = arena;
  let [low, high] = [0, words[start + State.Additions]];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (sequenceIn(arena, words[entryOf(arena, middle)]) <= target) low = middle;
    else high = middle;
  }
  const slot = words[entryOf(arena, low)];
  assert(sequenceIn(arena, slot) === target, 'a removal follows its addition', { target });
  floats[slot + Slot.Bias] = Number.POSITIVE_INFINITY;
}

function pageOf(addition: number): number {
  return Math.floor(Math.sqrt(addition / PAGE_UNIT));
}

function entryOf({ words, start }: Arena, addition: number): number {
  const page = pageOf(addition);
  return words[start + State.Pages + page] + addition - PAGE_UNIT * page * page;
}

function newEntry(arena: Arena): number {
  const addition = arena.words[arena.start + State.Additions]++;
  const page = pageOf(addition);
  if (addition === PAGE_UNIT * page * page) {
    const address = allocate(arena, PAGE_UNIT * (2 * page + 1));
    arena.words[arena.start + State.Pages + page] = address;
  }
  return entryOf(arena, addition);
}

/**
 * Clears the new words. They may still hold the training sample, and an arena loaded from a checkpoint would then differ.
 */
function allocate(arena: Arena, length: number): number {
  const address = arena.words[arena.start + State.End];
  arena.reserve(address + length);
  arena.words.fill(0, address, address + length);
  arena.words[arena.start + State.End] = address + length;
  return address;
}
