/**
 * The task that searches a graph. It differs from HNSW's search in five ways, each for data on which that misses neighbours:
 *
 * - The upper levels are searched with a beam too. A single candidate gets trapped in the wrong cluster.
 * - If many of the nearest nodes were reached by a single link, about as many were probably reached by none (Good and Turing's
 *   estimate of the unseen). The search is then repeated with more effort.
 * - If most inner products are negative, the shortest vectors attract the walk, and hide the few that point the query's way.
 *   A second walk then goes by direction first.
 the walk would visit most of it is scanned instead.
 */
import type { Arena } from './arena.ts';
import { codeErrorOf, encodeQuery } from './graph_codes.ts';
import { Flag, firstRecord, has, levelOf, OTHER, State, sequenceOf } from './graph_layout.ts';
import { upperEffort, Walk } from './graph_walk.ts';
import { BIAS, distanceOf } from './kernel.ts';
import { CANDIDATES_MAX, DEFAULT_EFFORT } from './spec.ts';
import type { Steps } from './structure.ts';
import type { Workspace } from './workspace.ts';

export interface GraphSearch {
  readonly type: 'graph-search';
  readonly query: Float32Array;
  readonly effort: number;
  /** How many hits the caller wants. */
  readonly count: number;
  /** `places` are only the hits. `sequences` are all candidates, and their estimates err on the near side. */
  readonly answer: 'sequences' | 'places';
  /** The records from here to `end` are compared one by one. 0 stands for all records, with no walk. */
  readonly from: number;
  readonly end: number;
}

/** Single links are counted among at least this many nodes. If more than this share has one, the search is repeated. */
const JUDGED_MIN = 20;
const SINGLY_LINKED_SHARE = 0.05;
const EFFORT_GROWTH = 3;
const REPEATS_MAX = 2;
const FIRST_NODES = 16;

export function* searchGraph(arena: Arena, workspace: Workspace, task: GraphSearch): Steps {
  const { answer, from, end } = task;
  const { beam } = workspace;
  const point = arena.pointOf(workspace.number);
  let offset = encodeQuery(arena, point, task.query);
  if (answer === 'sequences') offset -= codeErrorOf(arena, point);
  const walk = new Walk(arena, arena.queryKernel, workspace, point, end);
  const entry = arena.words[arena.start + State.Entry];
  if (from === 0 || entry === 0 || entry >= end) beam.reset(task.effort);
  else {
    const top = levelOf(arena, entry);
    yield* descend(walk, workspace, entry, top, task);
    if (arena.spec.metric === 'ip' && beam.rankAt(beam.size - 1) >= 0) {
      arena.floats[point + BIAS] = 0;
      yield* descend(walk, workspace, entry, top, task);
      arena.floats[point + BIAS] = 1;
      walk.remeasure();
      yield* walk.search(0, Math.max(task.effort, beam.size));
    }
    if (task.effort >= DEFAULT_EFFORT) walk.offerFirst(FIRST_NODES, from);
  }
  yield* walk.scan(from || firstRecord(arena), end, 0);
  const length = 2 * (answer === 'places' ? task.count : task.effort);
  const found: number[] = [];
  // A node may be found twice: through a twin chain, or while its batch is being built.
  const skipped = walk.removed;
  for (let place = 0; place < beam.size && found.length < length; place++) {
    const estimate = offset + distanceOf(beam.rankAt(place));
    for (
      let node = beam.pointAt(place);
      node !== 0 && node < end && found.length < length;
      // A scan has put the twins into the beam itself.
      node = from === 0 ? 0 : arena.words[node + OTHER]
    ) {
      if (!has(arena, node, Flag.Removed) && !skipped.has(node))
        found.push(answer === 'places' ? node : sequenceOf(arena, node), estimate);
      skipped.add(node);
      workspace.work += 16;
      if (workspace.mustPause()) yield;
    }
  }
  return found;
}

/** Leaves the nearest nodes in the beam. Below the default effort the caller wants speed, and nothing is repeated. */
function* descend(
  walk: Walk,
  { beam }: Workspace,
  entry: number,
  top: number,
  task: GraphSearch,
): Steps<void> {
  let { effort } = task;
  for (let repeats = effort < DEFAULT_EFFORT ? 0 : REPEATS_MAX; ; repeats--) {
    walk.begin(entry);
    for (let level = top; level >= 0; level--)
      yield* walk.search(level, level === 0 ? effort : upperEffort(effort));
    effort *= EFFORT_GROWTH;
    if (repeats === 0 || effort > CANDIDATES_MAX) return;
    const judged = Math.min(beam.size, Math.max(JUDGED_MIN, task.count));
    if (walk.countSinglyLinked(judged) <= SINGLY_LINKED_SHARE * judged) return;
  }
}
