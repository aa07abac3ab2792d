/**
 * An HNSW graph as an index structure. A change is first loaded: it gets a record, which searches compare directly. Later
 * its batch is built into the graph. Batch boundaries depend only on the number of changes.
 */

import { assert } from '../base/assert.ts';
import { size } from '../base/sizes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Arena } from './arena.ts';
import { bytesOf, scramble } from './floats.ts';
import type { GraphLinkBack, GraphPick, GraphSettle } from './graph_build.ts';
import { encode } from './graph_codes.ts';
import {
  distanceWork,
  Flag,
  firstRecord,
  has,
  levelOf,
  linksAt,
  NAME_WORDS_MAX,
  nameOf,
  neighboursOf,
  nextRecord,
  OTHER,
  REMOVAL_WORDS,
  State,
  sequenceOf,
  writeName,
  writeRecordHeader,
} from './graph_layout.ts';
import type { GraphSearch } from './graph_search.ts';
import { SCALE } from './kernel.ts';
import type { Build, Change, History, Structure } from './structure.ts';
import { STEP_WORK } from './workspace.ts';

export type GraphTask = GraphSearch | GraphPick | GraphLinkBack | GraphSettle;

const BATCH_MIN = 4;
const BATCH_MAX = 64;
/** A batch holds 1/64 as many changes as are already in the graph, but between `BATCH_MIN` and `BATCH_MAX`. */
const BATCH_SHIFT = 6;
/** Bounds the bytes read in one load step, since attributes may be long. */
const LOADED_BYTES_MAX = size('graph-load-bytes', 256 * 1024, 512);
/** A walk costs about as much as scanning this many nodes for each unit of effort and each link. */
const SCANNED_PER_LINK = size('graph-scanned-per-link', 2, 0);
const ANCHOR_EVERY = size('graph-anchor-records', 32, 2);
const COUNTED_AT_ONCE = size('graph-counted-at-once', 4096, 3);

export class Graph implements Structure<GraphTask> {
  readonly arena: Arena;
  readonly #history: History;
  loaded: number;
  /** The address after the last record. */
  #end: number;
  /** A sparse index for lookups by sequence number: every `ANCHOR_EVERY`th record before `#countedEnd`. */
  readonly #anchors: number[] = [];
  #countedEnd: number;
  #records = 0;
  #nodes = 0;

  /** @param arena New, or filled from a checkpoint. */
  constructor(arena: Arena, history: History, centre: Float32Array) {
    this.arena = arena;
    this.#history = history;
    this.#countedEnd = firstRecord(arena);
    arena.reserve(this.#countedEnd);
    arena.floats.set(centre, arena.start + State.Centre);
    this.#end = this.builtEnd;
    this.loaded = this.built;
  }

  get built(): number {
    return this.builtChanges === 0 ? 0 : sequenceOf(this.arena, this.#state(State.Last));
  }

  get builtChanges(): number {
    return this.#state(State.Changes);
  }

  get builtEnd(): number {
    return this.builtChanges === 0
      ? firstRecord(this.arena)
      : nextRecord(this.arena, this.#state(State.Last));
  }

  get digest(): number {
    return this.#state(State.Digest) >>> 0;
  }

  get slack(): number {
    return this.#batchSize - 1;
  }

  get levels(): number {
    const entry = this.#state(State.Entry);
    return entry === 0 ? 0 : levelOf(this.arena, entry) + 1;
  }

  get memoryBytes(): number {
    return 4 * (this.#end - this.arena.start) + 8 * this.#anchors.length;
  }

  get codeBytes(): number {
    return 4 * this.#nodes * (this.arena.pointWords - SCALE);
  }

  load(): boolean {
    if (this.#countedEnd < this.#end) {
      this.#count();
      return true;
    }
    const before = this.loaded;
    if (before >= this.#history.sequence) return false;
    this.#history.read(
      before,
      Math.ceil(STEP_WORK / (1000 + 6 * this.arena.spec.dimensions)),
      this.#append,
      LOADED_BYTES_MAX.value,
    );
    return this.loaded > before;
  }

  build(threads: number, limit: number): Build<GraphTask> | null {
    const batchSize = this.#batchSize;
    if (this.#history.isSuperseded || this.#records - this.builtChanges < batchSize) return null;
    const batch = [this.builtEnd];
    while (batch.length < batchSize) batch.push(nextRecord(this.arena, batch[batch.length - 1]));
    return sequenceOf(this.arena, batch[batchSize - 1]) > limit ? null : this.#buildBatch(batch, threads);
  }

  search(query: Float32Array, effort: number, count: number): GraphTask {
    return this.#searchTask(query, effort, count, 'sequences');
  }

  searchPlaces(query: Float32Array, effort: number, count: number): GraphTask | null {
    if (this.#history.isSuperseded || this.arena.shape.kind === 'bits') return null;
    return this.#searchTask(query, effort, count, 'places');
  }

  nameAt(place: number): Uint8Array | null {
    return nameOf(this.arena, place);
  }

  searchWork(effort: number): number {
    const walked = this.#isScanned(effort) ? this.builtChanges : (effort + 16) * this.arena.spec.links;
    return (walked + Math.max(0, this.#records - this.builtChanges)) * distanceWork(this.arena);
  }

  linksOf(sequence: number): number[][] | null {
    const { arena } = this;
    if (sequence > this.built || this.#countedEnd < this.#end) return null;
    const node = this.#find(sequence);
    if (node === 0) return null;
    return Array.from({ length: levelOf(arena, node) + 1 }, (_none, level) =>
      neighboursOf(arena, node, level).map((other) => sequenceOf(arena, other)),
    ).reverse();
  }

  get #batchSize(): number {
    return Math.max(BATCH_MIN, Math.min(BATCH_MAX, this.builtChanges >> BATCH_SHIFT));
  }

  #isScanned(effort: number): boolean {
    return this.builtChanges <= SCANNED_PER_LINK.value * effort * this.arena.spec.links;
  }

  #searchTask(query: Float32Array, effort: number, count: number, answer: GraphSearch['answer']): GraphTask {
    const from = this.#isScanned(effort) ? 0 : this.builtEnd;
    return { type: 'graph-search', query, effort, count, answer, from, end: this.#end };
  }

  #state(word: number): number {
    return this.arena.words[this.arena.start + word];
  }

  *#buildBatch(batch: readonly number[], parts: number): Build<GraphTask> {
    const { arena } = this;
    const [from, last] = [batch[0], batch[batch.length - 1]];
    const end = nextRecord(arena, last);
    const nodes = batch.filter((record) => !has(arena, record, Flag.Removal));
    const share = Math.ceil(nodes.length / parts);
    const each = (task: (part: number) => GraphTask): GraphTask[] =>
      Array.from({ length: parts }, (_none, part) => task(part));
    const edges = yield each((part) => ({
      type: 'graph-pick',
      from,
      end,
      nodes: nodes.slice(part * share, (part + 1) * share),
    }));
    yield each((part) => ({ type: 'graph-link-back', end, edges, part, parts }));
    yield [{ type: 'graph-settle', from, end }];
    const { words, start } = arena;
    words[start + State.Digest] = crc32(bytesOf(words.subarray(from, end)), this.digest);
    words[start + State.Last] = last;
    words[start + State.Changes] += batch.length;
  }

  readonly #append = (change: Change): void => {
    const { arena } = this;
    const record = this.#end;
    if (change.type === 'add') {
      const level = drawLevel(change.name, arena.spec.links);
      arena.reserve(linksAt(arena, record, level + 1) + NAME_WORDS_MAX);
      writeRecordHeader(arena, record, 0, level, change.sequence);
      writeName(arena, record, change.name);
      encode(arena, record, change.vector);
    } else {
      const node = this.#find(change.target);
      assert(node !== 0, 'a removal follows its addition', { target: change.target });
      arena.reserve(record + REMOVAL_WORDS);
      writeRecordHeader(arena, record, Flag.Removal, 0, change.sequence);
      arena.words[record + OTHER] = node;
    }
    this.#end = nextRecord(arena, record);
    this.loaded = change.sequence;
    this.#count();
  };

  #count(): void {
    for (let left = COUNTED_AT_ONCE.value; left > 0 && this.#countedEnd < this.#end; left--) {
      if (this.#records++ % ANCHOR_EVERY.value === 0) this.#anchors.push(this.#countedEnd);
      if (!has(this.arena, this.#countedEnd, Flag.Removal)) this.#nodes++;
      this.#countedEnd = nextRecord(this.arena, this.#countedEnd);
    }
  }

  /** Returns the record's address, or 0 if there is none. */
  #find(sequence: number): number {
    const { arena } = this;
    let [low, high] = [0, this.#anchors.length];
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (sequenceOf(arena, this.#anchors[middle]) <= sequence) low = middle;
      else high = middle;
    }
    let record = this.#anchors[low];
    while (record < this.#end && sequenceOf(arena, record) < sequence) record = nextRecord(arena, record);
    return record < this.#end && sequenceOf(arena, record) === sequence ? record : 0;
  }
}

/** Derives a node's top HNSW level from a hash of its name. Each level has 1/`links` of the nodes of the one below. */
function drawLevel(name: Uint8Array, links: number): number {
  let level = 0;
  for (let draw = (scramble(crc32(name, 1)) + 1) * links; draw <= 2 ** 32; draw *= links) level++;
  return level;
}
