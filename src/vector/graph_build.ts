/**
 * Builds a batch of records into a graph. The result does not depend on the number of threads, since no thread reads what another
 * one writes in the same phase (as in Manohar et al., "ParlayANN", 2024):
 *
 * 1. `pick`: each new node picks its neighbours, from the graph as it was before the batch and from the batch's earlier nodes;
 * 2. `linkBack`: each picked node links back, in the order of the batch;
 * 3. `settle`, on one thread: twins join their chains, the entry moves, and the holes of removed nodes are repaired.
 */
import { type Arena, LIST_WORDS } from './arena.ts';
import { scramble } from './floats.ts';
import {
  distanceWork,
  Flag,
  has,
  levelOf,
  linksAt,
  linksMax,
  neighboursOf,
  nextRecord,
  OTHER,
  State,
} from './graph_layout.ts';
import { Walk } from './graph_walk.ts';
import { SCALE } from './kernel.ts';
import { CANDIDATES_MAX } from './spec.ts';
import type { Numbers, Steps } from './structure.ts';
import type { Workspace } from './workspace.ts';

export interface GraphPick {
  readonly type: 'graph-pick';
  /** The batch's address range. */
  readonly from: number;
  readonly end: number;
  /** The new nodes for which this task picks neighbours. */
  readonly nodes: Numbers;
}

export interface GraphLinkBack {
  readonly type: 'graph-link-back';
  readonly end: number;
  /** The outcomes of `pick`, in order: triples of new node, neighbour and level. */
  readonly edges: readonly Numbers[];
  readonly part: number;
  readonly parts: number;
}

export interface GraphSettle {
  readonly type: 'graph-settle';
  readonly from: number;
  readonly end: number;
}

/** The size of the beam on the levels above a new node. */
const UPPER_EFFORT = 4;

export function* pick(arena: Arena, workspace: Workspace, { from, nodes }: GraphPick): Steps {
  const { links, buildEffort } = arena.spec;
  const effort = Math.min(CANDIDATES_MAX, Math.max(links, buildEffort));
  const edges: number[] = [];
  for (const node of nodes) {
    const walk = new Walk(arena, arena.kernel, workspace, node, from);
    const top = levelOf(arena, node);
    const before = edges.length;
    const entry = arena.words[arena.start + State.Entry];
    const entryLevel = entry === 0 ? -1 : levelOf(arena, entry);
    for (let level = Math.max(top, entryLevel); level >= 0; level--) {
      if (level >= entryLevel) walk.begin(level === entryLevel ? entry : 0);
      else workspace.beam.keepBelow(from);
      yield* walk.search(level, level > top ? UPPER_EFFORT : effort);
      if (level > top) continue;
      yield* walk.scan(from, node, level);
      pickDiverseNeighbours(arena, workspace, node, level, links);
      for (const neighbour of neighboursOf(arena, node, level)) edges.push(node, neighbour, level);
    }
    // Note any existing node with an identical encoded vector. `settle` then attaches this node to it, without links.
    arena.words[node + OTHER] = twinOf(arena, workspace, node);
    if (arena.words[node + OTHER] !== 0) edges.length = before;
  }
  return edges;
}

export function* linkBack(arena: Arena, workspace: Workspace, { edges, part, parts }: GraphLinkBack): Steps {
  for (const triples of edges) {
    for (let at = 0; at < triples.length; at += 3) {
      if (scramble(triples[at + 1]) % parts === part)
        link(arena, workspace, triples[at + 1], triples[at], triples[at + 2]);
      if (workspace.mustPause()) yield;
    }
  }
  return [];
}

export function* settle(arena: Arena, workspace: Workspace, { from, end }: GraphSettle): Steps {
  const { words, start } = arena;
  for (let node = from; node < end; node = nextRecord(arena, node)) {
    if (has(arena, node, Flag.Removal)) continue;
    const [twin, entry] = [words[node + OTHER], words[start + State.Entry]];
    if (twin !== 0) {
      words[node] |= Flag.Twin;
      words[node + OTHER] = words[twin + OTHER];
      words[twin + OTHER] = node;
    } else if (entry === 0 || levelOf(arena, node) > levelOf(arena, entry)) words[start + State.Entry] = node;
  }
  for (let record = from; record < end; record = nextRecord(arena, record)) {
    if (has(arena, record, Flag.Removal)) yield* remove(arena, workspace, arena.words[record + OTHER]);
  }
  return [];
}

/** Algorithm 4 of the HNSW paper: a candidate in the beam becomes a link unless it is nearer to an earlier link than to the node. */
function pickDiverseNeighbours(
  arena: Arena,
  workspace: Workspace,
  node: number,
  level: number,
  countMax: number,
): void {
  const { words, kernel } = arena;
  const { beam } = workspace;
  const links = linksAt(arena, node, level);
  let count = 0;
  for (let place = 0; place < beam.size && count < countMax; place++) {
    const candidate = beam.pointAt(place);
    if (has(arena, candidate, Flag.Unlinked)) continue;
    if (kernel.anyNearer(candidate, links, count, beam.rankAt(place)) === 0)
      words[links + count++] = candidate;
  }
  // Add rejected candidates until there are M / 2 links. Otherwise many nodes would link only to one central node, which has
  // room to link back to only a few of them.
  for (let place = 0; place < beam.size && count < arena.spec.links >> 1; place++) {
    const candidate = beam.pointAt(place);
    let at = 0;
    while (at < count && words[links + at] !== candidate) at++;
    if (at === count && !has(arena, candidate, Flag.Unlinked)) words[links + count++] = candidate;
  }
  // A link to a removed node is better than none: that node keeps its own links.
  if (count === 0 && beam.size > 0) words[links + count++] = beam.pointAt(0);
  workspace.work += (beam.size * count * distanceWork(arena)) >> 2;
  for (const max = linksMax(arena, level); count < max; count++) words[links + count] = 0;
}

/** Returns the first search candidate whose encoded vector is identical to this node's, or 0. */
function twinOf(arena: Arena, { beam }: Workspace, node: number): number {
  const { words, pointWords } = arena;
  const own = arena.kernel.rank(node, node);
  for (let place = 0; place < beam.size && beam.rankAt(place) <= own; place++) {
    const other = beam.pointAt(place);
    let at = SCALE;
    while (at < pointWords && words[node + at] === words[other + at]) at++;
    if (at === pointWords && !has(arena, other, Flag.Unlinked)) return other;
  }
  return 0;
}

/** Adds a link from `node` to `to`. A full list is thinned out. */
function link(arena: Arena, workspace: Workspace, node: number, to: number, level: number): void {
  const { words, kernel } = arena;
  const links = linksAt(arena, node, level);
  const max = linksMax(arena, level);
  for (let at = links; at < links + max; at++) {
    if (words[at] === 0) words[at] = to;
    if (words[at] === to) return;
  }
  const ranks = arena.listOf(workspace.number) + LIST_WORDS;
  kernel.measure(node, links, max, ranks);
  workspace.beam.reset(max + 1);
  for (let at = 0; at < max; at++) workspace.beam.add(words[ranks + at], words[links + at]);
  workspace.beam.add(kernel.rank(node, to), to);
  pickDiverseNeighbours(arena, workspace, node, level, max);
}

/**
 * Removes a node. Each neighbour drops it and links to the nearest other neighbour that it is not yet linked to. The node
 * keeps its own links, for searches that reach it by a one-way link.
 */
function* remove(arena: Arena, workspace: Workspace, node: number): Steps<void> {
  arena.words[node] |= Flag.Removed;
  if (has(arena, node, Flag.Twin) || arena.words[node + OTHER] !== 0) return;
  arena.words[node] |= Flag.Unlinked;
  const entry = arena.start + State.Entry;
  for (let level = levelOf(arena, node); level >= 0; level--) {
    const around = neighboursOf(arena, node, level).filter((other) => !has(arena, other, Flag.Unlinked));
    if (arena.words[entry] === node && around.length > 0) arena.words[entry] = around[0];
    // A sole neighbour keeps its link to the removed node, because it may have no other link.
    if (around.length < 2) continue;
    for (const neighbour of around) {
      bridge(arena, workspace, neighbour, node, around, level);
      if (workspace.mustPause()) yield;
    }
  }
}

function bridge(
  arena: Arena,
  workspace: Workspace,
  node: number,
  removed: number,
  around: Numbers,
  level: number,
): void {
  const { words, kernel } = arena;
  const links = linksAt(arena, node, level);
  const known = neighboursOf(arena, node, level);
  const place = known.indexOf(removed);
  if (place >= 0) {
    words[links + place] = known[known.length - 1];
    words[links + known.length - 1] = 0;
  }
  const { beam } = workspace;
  beam.reset(1);
  for (const other of around) {
    if (other === node || known.includes(other)) continue;
    const rank = kernel.rank(node, other);
    if (rank < beam.limit) beam.add(rank, other);
  }
  workspace.work += around.length * distanceWork(arena);
  if (beam.size === 0) return;
  const nearest = beam.pointAt(0);
  link(arena, workspace, node, nearest, level);
  link(arena, workspace, nearest, node, level);
}
