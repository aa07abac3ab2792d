/**
 * A graph in its arena: some words of state, the centre, then one record for each change, in their order. A node is known by the
 * address of its record. Records never move and are never reused, so a search may read links while another thread writes them.
 *
 * | words | field                                                                       |
 * | 1     | flags, level << 4, bytes of the name << 9, high bits of the sequence number << 16 |
 * | 1     | low bits of the sequence number                                             |
 * | 1     | the next twin; in a removal, whose record ends here, the node that it removes |
 * | 2 + n | scale, bias and code: see `kernel.ts`                                       |
 * | 2 M   | links on level 0, ended by 0 unless full                                    |
 * | M     | links on each further level                                                 |
 * | k     | the name, unless it is long                                                 |
 */
import { ARENA_WORDS_MAX, type Arena, shapeOf } from './arena.ts';
import { lengthOf } from './floats.ts';
import { CODE } from './kernel.ts';
import type { VectorSpec } from './spec.ts';

/** Word offsets from `arena.start`. `Last` holds the address of the last built record. */
export const State = { Entry: 0, Last: 1, Changes: 2, Digest: 3, Centre: 4 } as const;

export const Flag = {
  Removal: 1,
  /** The vector was removed, so searches do not return this node. */
  Removed: 2,
  /** The node's neighbours have dropped their links to it, and new nodes do not link to it. */
  Unlinked: 4,
  /**
   * The node has the same code as an earlier node and is chained to it. Otherwise equal nodes would fill each other's links.
   */
  Twin: 8,
} as const;

export const OTHER = 2;
export const REMOVAL_WORDS = 3;
/** The longest name kept in the graph, in 32-bit words. That is enough for a UUID with a short prefix. */
export const NAME_WORDS_MAX = 12;
const TWO_TO_32 = 2 ** 32;

export function writeRecordHeader(
  { words }: Arena,
  record: number,
  flags: number,
  level: number,
  sequence: number,
): void {
  words[record] = flags | (level << 4) | (Math.floor(sequence / TWO_TO_32) << 16);
  words[record + 1] = sequence;
}

export function sequenceOf({ words }: Arena, record: number): number {
  return (words[record] >>> 16) * TWO_TO_32 + (words[record + 1] >>> 0);
}

export function levelOf({ words }: Arena, node: number): number {
  return (words[node] >> 4) & 0x1f;
}

export function writeName(arena: Arena, node: number, name: Uint8Array): void {
  if (name.length > 4 * NAME_WORDS_MAX) return;
  arena.words[node] |= name.length << 9;
  arena.int8.set(name, 4 * nameAt(arena, node));
}

/** Returns a copy of the name, or null if it was too long to be kept in the arena. */
export function nameOf(arena: Arena, node: number): Uint8Array | null {
  const name = new Uint8Array(nameBytes(arena, node));
  const start = 4 * nameAt(arena, node);
  for (let at = 0; at < name.length; at++) name[at] = arena.int8[start + at];
  return name.length === 0 ? null : name;
}

function nameAt(arena: Arena, node: number): number {
  return linksAt(arena, node, levelOf(arena, node) + 1);
}

function nameBytes({ words }: Arena, node: number): number {
  return (words[node] >> 9) & 0x7f;
}

export function has({ words }: Arena, record: number, flags: number): boolean {
  return (words[record] & flags) !== 0;
}

export function linksAt(arena: Arena, node: number, level: number): number {
  return node + arena.pointWords + (level === 0 ? 0 : (level + 1) * arena.spec.links);
}

export function linksMax({ spec }: Arena, level: number): number {
  return level === 0 ? 2 * spec.links : spec.links;
}

export function neighboursOf(arena: Arena, node: number, level: number): number[] {
  const neighbours: number[] = [];
  const end = linksAt(arena, node, level + 1);
  for (let at = linksAt(arena, node, level); at < end && arena.words[at] !== 0; at++)
    neighbours.push(arena.words[at]);
  return neighbours;
}

export function firstRecord(arena: Arena): number {
  return arena.start + State.Centre + arena.spec.dimensions;
}

export function nextRecord(arena: Arena, record: number): number {
  return has(arena, record, Flag.Removal)
    ? record + REMOVAL_WORDS
    : nameAt(arena, record) + ((nameBytes(arena, record) + 3) >> 2);
}

/** How many live vectors fit in a graph, leaving room for half as many removed ones. Replicas must agree on this number. */
export function graphCapacity(spec: VectorSpec): number {
  return Math.floor(
    ARENA_WORDS_MAX /
      1.6 /
      (CODE + shapeOf(spec).codeWords + 2 * spec.links + NAME_WORDS_MAX + REMOVAL_WORDS),
  );
}

/** Roughly how many nanoseconds one distance computation takes during a graph search. */
export function distanceWork({ shape, memory }: Arena): number {
  return 32 + (memory === null ? 8 * shape.codeWords : shape.codeWords >> 1);
}

/** The factor that normalizes a vector for the cosine metric. It is 1 for other metrics, and 0 for a zero vector. */
export function unitFactor({ metric }: VectorSpec, vector: Float32Array): number {
  const length = metric === 'cosine' ? lengthOf(vector) : 1;
  return length === 0 ? 0 : 1 / length;
}
