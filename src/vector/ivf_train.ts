/**
 * Trains the centroids and the codebook on the sample, with Lloyd's k-means. Each round regroups the centroids, and samples
 * find their centroid through the groups. Only that search runs in parallel, so floats are always summed in the same order.
 */
import type { Arena } from './arena.ts';
import { drawFrom, scramble } from './floats.ts';
import { nearestCentroid, nearestCodeword, rankGroups, toDirection } from './ivf_encode.ts';
import { CODEWORDS, Group, IvfLayout, type IvfTaskBase } from './ivf_layout.ts';
import { CODE } from './kernel.ts';
import type { Steps } from './structure.ts';
import type { Workspace } from './workspace.ts';

/** A task that finds the nearest centroid for its share of the samples, and stores it in each sample's first word. */
export interface IvfAssign extends IvfTaskBase {
  readonly type: 'ivf-assign';
  readonly part: number;
  readonly parts: number;
}

/** A training round. Round 0 seeds the centroids, later rounds move them, and `LAST_ROUND` trains the codebook. */
export interface IvfTrain extends IvfTaskBase {
  readonly type: 'ivf-train';
  readonly round: number;
}

export const LAST_ROUND = 8;
const GROUP_ROUNDS = 2;
const CODEBOOK_ROUNDS = 10;
const CODEBOOK_SAMPLES = 2048;

/** Consecutive points in the arena. */
interface Points {
  readonly first: number;
  readonly count: number;
}

export function* assignSamples(
  arena: Arena,
  workspace: Workspace,
  { baseSize, part, parts }: IvfAssign,
): Steps {
  const layout = new IvfLayout(arena, baseSize);
  const share = Math.ceil(layout.sampleCount / parts);
  for (let sample = part * share; sample < Math.min(layout.sampleCount, (part + 1) * share); sample++) {
    arena.words[layout.sampleAt(sample)] = nearestCentroid(layout, workspace, layout.sampleAt(sample));
    if (workspace.mustPause()) yield;
  }
  return [];
}

export function* train(arena: Arena, workspace: Workspace, { baseSize, round }: IvfTrain): Steps {
  const layout = new IvfLayout(arena, baseSize);
  if (round === LAST_ROUND) {
    yield* trainCodebook(layout, workspace);
    return [];
  }
  const samples = { first: layout.heap, count: layout.sampleCount };
  const centroids = { first: layout.centroids, count: layout.listCount };
  const groups = { first: layout.groups, count: layout.groupCount };
  yield* moveMeans(arena, workspace, samples, centroids, round);
  if (round === 0) yield* moveMeans(arena, workspace, centroids, groups, round);
  for (let pass = 0; pass < GROUP_ROUNDS; pass++) {
    for (let centroid = layout.centroids; centroid < layout.heap; centroid += arena.pointWords) {
      rankGroups(layout, workspace, centroid, 1);
      arena.words[centroid] = workspace.beam.pointAt(0);
      if (workspace.mustPause()) yield;
    }
    yield* moveMeans(arena, workspace, centroids, groups, round);
  }
  listMembers(layout);
  return [];
}

/**
 * One k-means update: moves each mean to the average of the vectors assigned to it by their first word. A mean without
 * vectors moves to a randomly chosen vector.
 */
function* moveMeans(
  arena: Arena,
  workspace: Workspace,
  points: Points,
  means: Points,
  seed: number,
): Steps<void> {
  const { pointWords } = arena;
  const { dimensions } = arena.spec;
  const sums = new Float64Array(means.count * dimensions);
  const sizes = new Int32Array(means.count);
  const add = (mean: number, point: number): void => {
    const { floats } = arena;
    for (let at = 0; at < dimensions; at++) sums[mean * dimensions + at] += floats[point + CODE + at];
    sizes[mean]++;
  };
  for (let row = 0, point = points.first; row < points.count; row++, point += pointWords) {
    if (arena.words[point] !== 0) add((arena.words[point] - means.first) / pointWords, point);
    workspace.work += 20 + 3 * dimensions;
    if (workspace.mustPause()) yield;
  }
  for (let mean = 0; mean < means.count; mean++) {
    if (sizes[mean] === 0)
      add(mean, points.first + pointWords * drawFrom(points.count, mean, means.count, scramble(seed)));
    const code = means.first + mean * pointWords + CODE;
    for (let at = 0; at < dimensions; at++)
      arena.floats[code + at] = sums[mean * dimensions + at] / sizes[mean];
    workspace.work += 20 + 6 * dimensions;
    if (workspace.mustPause()) yield;
  }
}

/** Lists the centroids group by group. Each centroid's first word names its group, and is cleared here. */
function listMembers({ arena, groups, members, centroids, heap }: IvfLayout): void {
  const { words, pointWords } = arena;
  for (let group = groups; group < members; group += pointWords) words[group + Group.Size] = 0;
  for (let centroid = centroids; centroid < heap; centroid += pointWords)
    words[words[centroid] + Group.Size]++;
  for (let group = groups, end = members; group < members; group += pointWords) {
    end += words[group + Group.Size];
    words[group + Group.FirstMember] = end;
  }
  for (let centroid = heap - pointWords; centroid >= centroids; centroid -= pointWords) {
    words[--words[words[centroid] + Group.FirstMember]] = centroid;
    words[centroid] = 0;
  }
}

/** Trains the codebook and sets the origin. It overwrites the samples that it uses. */
function* trainCodebook(layout: IvfLayout, workspace: Workspace): Steps<void> {
  const { arena, sampleCount } = layout;
  const { dimensions, metric } = arena.spec;
  const length = Math.min(sampleCount, CODEBOOK_SAMPLES);
  const points = Array.from({ length }, (_none, at) =>
    layout.sampleAt(Math.floor((at * sampleCount) / length)),
  );
  for (const [row, point] of points.entries()) {
    const { floats, words } = arena;
    if (metric !== 'ip')
      for (let at = 0; at < dimensions; at++)
        floats[layout.origin + at] += floats[point + CODE + at] / length;
    // A sample that equals its centroid gets a random direction, or equal samples would leave the codebook empty.
    if (toDirection(arena, point, words[point]) === 0) {
      for (let at = 0; at < dimensions; at++)
        floats[point + CODE + at] =
          (scramble(row * dimensions + at) / 0x8000_0000 - 1) / Math.sqrt(dimensions);
    }
    workspace.work += 50 + 10 * dimensions;
    if (workspace.mustPause()) yield;
  }
  for (let subspace = 0; subspace < layout.subspaces; subspace++)
    for (let round = 0; round <= CODEBOOK_ROUNDS; round++)
      yield* moveCodewords(layout, workspace, points, subspace, round);
}

/** Like `moveMeans`, for codewords. Round 0 assigns no points, and so seeds all codewords. */
function* moveCodewords(
  layout: IvfLayout,
  workspace: Workspace,
  points: readonly number[],
  subspace: number,
  round: number,
): Steps<void> {
  const { arena, codebook } = layout;
  const [from, to] = [layout.borderOf(subspace), layout.borderOf(subspace + 1)];
  const sums = new Float64Array(CODEWORDS * (to - from));
  const sizes = new Int32Array(CODEWORDS);
  const add = (word: number, point: number): void => {
    for (let at = from; at < to; at++)
      sums[CODEWORDS * (at - from) + word] += arena.floats[point + CODE + at];
    sizes[word]++;
  };
  for (let row = 0; round > 0 && row < points.length; row++) {
    add(nearestCodeword(layout, points[row], from, to), points[row]);
    workspace.work += 50 + 30 * (to - from);
    if (workspace.mustPause()) yield;
  }
  for (let word = 0; word < CODEWORDS; word++)
    if (sizes[word] === 0)
      add(word, points[drawFrom(points.length, word, CODEWORDS, scramble(round + from))]);
  for (let at = 0; at < sums.length; at++)
    arena.floats[codebook + CODEWORDS * from + at] = sums[at] / sizes[at % CODEWORDS];
}
