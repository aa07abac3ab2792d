/**
 * A t-digest as a stored collection. Its `extra` is the eight numbers of its `Summary`. The first tree has the centroids and the
 * second the buffer, both in pages under their numbers (4 bytes, big-endian). All else is little-endian doubles.
 *
 * An addition rewrites the buffer's last page, until the buffer is full. A read compresses a copy of the nodes, and the process
 * remembers the latest of those.
 */

import { size } from '../../base/sizes.ts';
import { copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { tooManyBytesRead } from '../../kv/requests/answers.ts';
import { MET_BYTES_MAX, type OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { WORD_BYTES, writeWord } from '../collection/key_words.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';
import { Distribution } from './distribution.ts';
import { countNode, NODE_BYTES, Nodes, type Summary, spaceIn } from './nodes.ts';

export const T_DIGEST_TYPE = 'TDIS-TYPE';
export const DIGEST_LAYOUT = LAYOUTS[T_DIGEST_TYPE];

// These two decide what a log entry writes, so their normal values must never change.
const CENTROID_PAGE_NODES = size('digest-centroid-page-nodes', 1024, 3);
export const BUFFER_PAGE_NODES = size('digest-buffer-page-nodes', 32, 2);

const REMEMBERED_BYTES_MAX = 8 * 1024 * 1024;
const DISTRIBUTION_BYTES = 800;

const NUMBERS = new Float64Array(8);
const NUMBER_BYTES = new Uint8Array(NUMBERS.buffer);

export function summaryIn(extra: Uint8Array): Summary {
  NUMBER_BYTES.set(extra);
  return {
    compression: NUMBERS[0],
    compressions: NUMBERS[1],
    min: NUMBERS[2],
    max: NUMBERS[3],
    centroids: NUMBERS[4],
    buffered: NUMBERS[5],
    centroidWeight: NUMBERS[6],
    bufferedWeight: NUMBERS[7],
  };
}

function extraOf(summary: Summary): Uint8Array {
  NUMBERS[0] = summary.compression;
  NUMBERS[1] = summary.compressions;
  NUMBERS[2] = summary.min;
  NUMBERS[3] = summary.max;
  NUMBERS[4] = summary.centroids;
  NUMBERS[5] = summary.buffered;
  NUMBERS[6] = summary.centroidWeight;
  NUMBERS[7] = summary.bufferedWeight;
  return NUMBER_BYTES.slice();
}

/** @throws Refused if the key is missing, WrongType */
export function existingDigest(keys: LiveKeys, key: OfKey): StoredCollection {
  const stored = StoredCollection.find(keys, key, DIGEST_LAYOUT);
  if (stored === null) throw new Refused('T-Digest: key does not exist');
  return stored;
}

/** Whether the pages have as many nodes as the summary says. */
export function isSoundDigest(keys: LiveKeys, key: OfKey): boolean {
  const { extra, trees } = existingDigest(keys, key);
  const { centroids, buffered } = summaryIn(extra);
  return [centroids, buffered].every((count, at) => {
    let bytes = 0;
    for (const cursor = trees[at].cursor(); cursor.next();) bytes += cursor.valueLength;
    return bytes === NODE_BYTES * count;
  });
}

/** @param added The most nodes that the caller will add. */
export function* loadNodes(
  { extra, trees }: Pick<StoredCollection, 'extra' | 'trees'>,
  added = 0,
): Work<Nodes> {
  const nodes = new Nodes(summaryIn(extra), added);
  const bytes = nodes.bytes();
  let at = 0;
  for (const tree of trees)
    for (const cursor = tree.cursor(); cursor.next();) {
      const page = cursor.value();
      bytes.set(page, at);
      at += page.length;
      if (tree.isCostDue) yield tree.takeCost();
    }
  return nodes;
}

/** Replaces all nodes of the collection, and saves it. */
export function* saveNodes(stored: StoredCollection, nodes: Nodes): Work<void> {
  const { centroids } = nodes.summary;
  for (const tree of stored.trees) yield* tree.removeRange(0, tree.size);
  yield* writePages(stored.trees[0], nodes.bytes(0, centroids), CENTROID_PAGE_NODES.value);
  yield* writePages(stored.trees[1], nodes.bytes(centroids), BUFFER_PAGE_NODES.value);
  stored.extra = extraOf(nodes.summary);
  yield* stored.save();
}

function* writePages(tree: Tree, bytes: Uint8Array, pageNodes: number): Work<void> {
  const pageBytes = NODE_BYTES * pageNodes;
  for (let at = 0; at < bytes.length; at += pageBytes) {
    tree.set(pageKey(at / pageBytes), bytes.slice(at, at + pageBytes));
    if (tree.isCostDue) yield tree.takeCost();
  }
}

/** Adds observations, and saves the collection. @throws Refused */
export function* addValues(stored: StoredCollection, values: readonly number[]): Work<void> {
  const summary = summaryIn(stored.extra);
  if (values.length > spaceIn(summary)) {
    const nodes = yield* loadNodes(stored, values.length);
    const pairs = new Float64Array(2 * values.length).fill(1);
    for (let at = 0; at < values.length; at++) pairs[2 * at] = values[at];
    yield* nodes.add(pairs);
    return yield* saveNodes(stored, nodes);
  }
  for (let at = 0; at < values.length;) {
    at = fillLastPage(stored.trees[1], summary, values, at);
    if (stored.members.isCostDue) yield stored.members.takeCost();
  }
  stored.extra = extraOf(summary);
  yield* stored.save();
}

/** Returns the first value that did not fit. */
function fillLastPage(buffer: Tree, summary: Summary, values: readonly number[], from: number): number {
  const held = summary.buffered % BUFFER_PAGE_NODES.value;
  const to = Math.min(values.length, from + BUFFER_PAGE_NODES.value - held);
  const key = pageKey(Math.floor(summary.buffered / BUFFER_PAGE_NODES.value));
  const page = slabBytes(NODE_BYTES * (held + to - from));
  page.set(buffer.get(key) ?? []);
  for (let at = from; at < to; at++) {
    countNode(summary, values[at], 1);
    NUMBERS[0] = values[at];
    NUMBERS[1] = 1;
    copyRange(page, NODE_BYTES * (held + at - from), NUMBER_BYTES, 0, NODE_BYTES);
  }
  buffer.set(key, page);
  return to;
}

export function pageKey(number: number): Uint8Array {
  const key = new Uint8Array(WORD_BYTES);
  writeWord(key, 0, number);
  return key;
}

/** By the `extra` of a digest, which every change replaces. All are forgotten when they have become too many. */
let remembered = new WeakMap<Uint8Array, Distribution>();
let rememberedBytes = 0;

/** The digest with its buffer merged. @throws Refused if the command has read too much. */
export function* distributionOf(keys: LiveKeys, stored: StoredCollection): Work<Distribution> {
  const { centroids, buffered } = summaryIn(stored.extra);
  // Limits must not depend on what this replica remembers.
  const touchedBytes = keys.touchedBytes + NODE_BYTES * (centroids + buffered);
  if (touchedBytes > MET_BYTES_MAX) throw new Refused(tooManyBytesRead());
  let distribution = remembered.get(stored.extra);
  if (distribution === undefined) {
    keys.touchedBytes = 0;
    const nodes = yield* loadNodes(stored);
    yield* nodes.compress();
    distribution = new Distribution(nodes);
    remember(stored.extra, distribution);
  }
  keys.touchedBytes = touchedBytes;
  return distribution;
}

function remember(extra: Uint8Array, distribution: Distribution): void {
  const bytes = DISTRIBUTION_BYTES + distribution.pairs.buffer.byteLength;
  if (rememberedBytes + bytes > REMEMBERED_BYTES_MAX) [remembered, rememberedBytes] = [new WeakMap(), 0];
  remembered.set(extra, distribution);
  rememberedBytes += bytes;
}
