/**
 * Executes FT.HYBRID, which ranks documents by a text query and by a vector at once. Each of the two **sides** is an aggregation that
 * keeps its best lines. `fuseSides` scores the lines of both, and passes them through the client's stages.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import type { Work } from '../../../kv/work.ts';
import type { IndexView } from '../match/index_view.ts';
import { Matches } from '../match/matches.ts';
import { unpack } from '../packing.ts';
import { DISTANCE_COLUMN, type HybridOptions } from '../parse/hybrid.ts';
import { SCORE_COLUMN, type Stage } from '../parse/pipeline.ts';
import { bytesIn, costOfValue, heapBytesOf, listIn, numberIn, type Value } from '../values.ts';
import { aggregateShard } from './aggregate.ts';
import { Finish } from './finish.ts';
import { decodeLine, FirstLines, HeldBytes, type Line, setColumn } from './lines.ts';
import { entriesIn } from './parts.ts';

const LINE_COST = 2;
const COLUMN_COST = 0.1;
const NO_CURSOR = {
  pageRows: null,
  idleMs: 0,
  counts: 'met',
  flags: new Set<string>(),
  progress: null,
  words: [],
} as const;
const BY_SCORE: Stage = {
  is: 'arrange',
  keys: [{ name: SCORE_COLUMN, isDescending: true }],
  offset: 0,
  count: Number.POSITIVE_INFINITY,
};

/** Answers the lines of each side, and whether the distances are Euclidean. @param ofText They have started. */
export function* hybridShard(
  view: IndexView,
  ofText: Matches,
  { sides, field }: HybridOptions,
): Steps<Value[]> {
  const textLines = yield* aggregateShard(view, ofText, { ...NO_CURSOR, ...sides[0] });
  const ofVector = yield* Matches.plan(view, sides[1].selection);
  yield* ofVector.start(null);
  const vectorLines = yield* aggregateShard(view, ofVector, { ...NO_CURSOR, ...sides[1] });
  return [textLines, vectorLines, Number(view.schema.field(field)?.vector?.metric === 'L2')];
}

/**
 * Returns the total, the pairs of the lines that the stages keep, and the estimated work of all shards.
 * @param parts What `hybridShard` has answered in each shard, and then its work.
 */
export function* fuseSides(parts: readonly Value[], hybrid: HybridOptions, holder: Holder): Work<Value> {
  const { selection } = hybrid;
  const held = new HeldBytes(holder);
  const spentMs = parts.map((part) => numberIn(listIn(part)[3]));
  const aggregation = {
    ...NO_CURSOR,
    selection,
    stages: [BY_SCORE, ...hybrid.stages],
    hasScores: true,
  };
  const finish = new Finish(aggregation, held, 1000 * Math.max(...spentMs));
  const [kept, , total] = yield* finish.ofLines(yield* finish.timed(fuse(parts, hybrid, held)));
  return [total, kept, spentMs.reduce((sum, ms) => sum + ms)];
}

/** Returns a line for each document that is among the best of a side. Its rank begins with its fused score. */
function* fuse(parts: readonly Value[], hybrid: HybridOptions, held: Holder): Work<Line[]> {
  const { sides, fusion, scoreNames, leading } = hybrid;
  const isEuclidean = listIn(parts[0])[2] === 1;
  const fused = new Map<string, Line>();
  for (const [side, { hasScores, count, alias }] of sides.entries()) {
    const best = new FirstLines(count, [hasScores], held);
    for (const entry of entriesIn(parts.map((part) => listIn(part)[side])))
      yield LINE_COST + costOfValue(entry) + best.add(decodeLine(entry));
    for (const [place, { text }] of (yield* best.sorted()).entries()) {
      const encoded = unpack(text);
      const found = decodeLine(encoded);
      held.hold(heapBytesOf(encoded));
      const [first, id, key] = found.rank;
      const own = hasScores
        ? numberIn(first)
        : isEuclidean
          ? 1 / (1 + numberIn(first))
          : 1 - numberIn(first) / 2;
      const share = 'weights' in fusion ? fusion.weights[side] * own : 1 / (fusion.constant + place + 1);
      const name = byteTextOf(bytesIn(key));
      const line = fused.get(name) ?? { columns: found.columns, rank: [0] };
      line.rank = [numberIn(line.rank[0]) + share, id, key];
      found.columns.delete(hasScores ? SCORE_COLUMN : DISTANCE_COLUMN);
      if (alias !== null) line.columns.set(alias, own);
      for (const column of scoreNames) setColumn(line, column, line.rank[0], held);
      fused.set(name, line);
      yield LINE_COST + costOfValue(encoded) + COLUMN_COST * scoreNames.length;
    }
  }
  const lines: Line[] = [];
  for (const { columns, rank } of fused.values()) {
    const first = leading.flatMap((name) => (columns.has(name) ? [[name, null] as const] : []));
    lines.push({ columns: new Map<string, Value>([...first, ...columns]), rank });
    yield COLUMN_COST * (leading.length + columns.size);
    columns.clear();
  }
  return lines;
}
