/**
 * Executes FT.AGGREGATE in one shard. It runs the stages up to the **cut**, the first that needs all lines, and does its share of that
 * one: it sends its partial groups, or its best lines. `finish.ts` merges those, and runs the other stages.
 */

import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { TERMS_COLUMN } from '../expressions/expression.ts';
import type { IndexView } from '../match/index_view.ts';
import type { Matches } from '../match/matches.ts';
import { bytesOfOrdered, pack, unpack } from '../packing.ts';
import {
  KEY_COLUMN,
  PAGE_ROWS,
  type Pipeline,
  parsePipeline,
  refuseUnknownColumn,
  SCORE_COLUMN,
  type Stage,
} from '../parse/pipeline.ts';
import { distanceNames } from '../parse/query.ts';
import { compareRanks, costOfValue, numberIn, type Value } from '../values.ts';
import { Words } from '../words.ts';
import { Groups } from './groups.ts';
import {
  compute,
  costOfLine,
  decodeLine,
  encodeLine,
  FirstLines,
  HeldBytes,
  type Line,
  rankBy,
  setColumn,
} from './lines.ts';
import { Loader } from './loader.ts';
import { MatchedTerms } from './matched_terms.ts';
import { PartWriter } from './parts.ts';
import { decodeCursor, lastIdOf, type Progress, parsePageRows } from './progress.ts';

export interface Aggregation extends Pipeline {
  readonly words: readonly Uint8Array[];
  /** Null on the first page. */
  readonly progress: Progress | null;
}

export type Arrange = Stage & { is: 'arrange' };

/** In nanoseconds. */
const LINE_WORK = 1000;
const STAGE_WORK = 30;

/** @throws Refused */
export function parseAggregation(words: readonly Uint8Array[]): Aggregation {
  return { ...parsePipeline(new Words(words)), words, progress: null };
}

/** @param given The words of FT.CURSOR READ. @throws Refused */
export function parseContinued(given: readonly Uint8Array[], cursor: Uint8Array): Aggregation {
  const progress = decodeCursor(cursor);
  const { words } = progress;
  const pipeline = parsePipeline(new Words(words));
  const pageRows = parsePageRows(new Words(given.slice(2)), pipeline.pageRows ?? PAGE_ROWS);
  return { ...pipeline, pageRows, words, progress };
}

export function needsAllLines({ is }: Stage): boolean {
  return is === 'group' || is === 'arrange';
}

/** The length of the list if no stage needs all lines. */
export function cutOf(stages: readonly Stage[]): number {
  const at = stages.findIndex(needsAllLines);
  return at < 0 ? stages.length : at;
}

/** Answers the shard's part: see `parts.ts`. */
export function* aggregateShard(view: IndexView, matches: Matches, aggregation: Aggregation): Steps<Value> {
  const { stages } = aggregation;
  const { reading } = view;
  const stage = stages.at(cutOf(stages));
  const held = new HeldBytes(reading);
  const source = new LineSource(view, matches, aggregation, held);
  const part = new PartWriter(held);
  if (stage?.is === 'group') {
    const groups = new Groups(stage, [], held);
    for (let line = yield* source.next(); line !== null; line = yield* source.next())
      yield* reading.run(groups.add(line));
    yield* reading.run(groups.writeTo(part));
  } else yield* writeLines(view, source, aggregation, part, held);
  return part.finish(source.counted, Math.round(reading.billedWork / 1000), [
    slotOf(view),
    view.counts.lastId,
  ]);
}

function* writeLines(
  { reading }: IndexView,
  source: LineSource,
  { stages, pageRows, progress, counts }: Aggregation,
  part: PartWriter,
  held: Holder,
): Steps<void> {
  const cut = cutOf(stages);
  const stage = stages.at(cut);
  const { keys, offset, count } =
    stage?.is === 'arrange'
      ? stage
      : { keys: [], offset: 0, count: (pageRows ?? Number.POSITIVE_INFINITY) + 1 };
  const isDescending = keys.map((key) => key.isDescending);
  // A later stage that needs all lines makes other ranks than these.
  const skipsSent = !stages.slice(cut + 1).some(needsAllLines);
  const after = skipsSent ? progress?.after : undefined;
  if (after !== undefined && keys.length === 0) source.skipTo(numberIn(after[0]));
  const first = new FirstLines(offset + count, isDescending, held);
  for (let left = keys.length > 0 && count > 0 ? Number.POSITIVE_INFINITY : offset + count; left > 0;) {
    const line = yield* source.next();
    if (line === null) break;
    if (keys.length > 0) yield* reading.run(rankBy(keys, line, source.held));
    if (after !== undefined && compareRanks(line.rank, after, isDescending) <= 0) continue;
    left--;
    // Without such a stage, the lines come in their order, and all are sent.
    const cost = stage === undefined ? costOfLine(line) + part.add(pack(encodeLine(line))) : first.add(line);
    if (reading.spend(1000 * cost)) yield;
  }
  if (counts === 'all' || count === 0) yield* source.countRest();
  // Only this shard can load from these documents, so it does that for the later stages too.
  const loads = stages.slice(cut).filter(({ is }) => is === 'load' || is === 'load-all');
  const sorted = (yield* reading.run(first.sorted())).reverse();
  for (let next = sorted.pop(); next !== undefined; next = sorted.pop()) {
    held.hold(-bytesOfOrdered(next));
    let { text } = next;
    if (loads.length > 0) {
      const line = decodeLine(unpack(text));
      yield* source.pass(numberIn(line.rank[keys.length]), line, loads);
      const encoded = encodeLine(line);
      text = pack(encoded);
      reading.spend(2000 * costOfValue(encoded));
    }
    if (reading.spend(1000 * part.add(text))) yield;
  }
}

function slotOf({ reading }: IndexView): number {
  return reading.keys.state.shard?.first ?? 0;
}

/** Makes a line of each match, and passes it through the stages before the cut. */
class LineSource {
  /** The lines that have passed. */
  counted = 0;
  /** Counts the current line. */
  readonly held: HeldBytes;
  readonly #view: IndexView;
  readonly #matches: Matches;
  readonly #loader: Loader;
  readonly #stages: readonly Stage[];
  readonly #distances: readonly string[];
  readonly #named: readonly string[];
  readonly #aggregation: Aggregation;
  readonly #lastId: number;
  #batch = { ids: [] as number[], scores: [] as number[] };
  #at = 0;
  #terms: MatchedTerms | null = null;

  /** @throws Refused */
  constructor(view: IndexView, matches: Matches, aggregation: Aggregation, holder: Holder) {
    const { selection, stages, progress } = aggregation;
    const loads = stages.filter((stage) => stage.is === 'load');
    const loadsAll = stages.some(({ is }) => is === 'load-all');
    for (const { how, source, by } of loadsAll ? [] : loads)
      if (
        how === 'compared' &&
        source !== KEY_COLUMN &&
        source !== TERMS_COLUMN &&
        view.schema.field(source) === undefined
      )
        refuseUnknownColumn(source, by);
    this.held = new HeldBytes(holder);
    this.#view = view;
    this.#matches = matches;
    this.#loader = new Loader(
      view,
      selection.dialect,
      loads.map(({ source }) => source),
    );
    this.#stages = stages.slice(0, cutOf(stages));
    this.#distances = distanceNames(selection.query);
    this.#named = loads.map(({ name }) => name);
    this.#aggregation = aggregation;
    this.#lastId = progress === null ? Number.POSITIVE_INFINITY : lastIdOf(progress, slotOf(view));
  }

  skipTo(id: number): void {
    this.#matches.skipTo(id);
  }

  /** Null after the last. */
  *next(): Steps<Line | null> {
    for (;;) {
      if (this.#at === this.#batch.ids.length) [this.#batch, this.#at] = [yield* this.#matches.next(), 0];
      if (this.#batch.ids.length === 0 || this.#batch.ids[this.#at] > this.#lastId) return null;
      const [id, score] = [this.#batch.ids[this.#at], this.#batch.scores[this.#at++]];
      const line: Line = { columns: new Map(), rank: [id, this.#loader.rowOf(id).key] };
      for (const name of this.#distances) {
        const distance = this.#matches.distanceOf(name, id);
        if (distance !== null) line.columns.set(name, distance);
      }
      if (this.#aggregation.hasScores) line.columns.set(SCORE_COLUMN, score);
      if (!(yield* this.pass(id, line, this.#stages))) continue;
      this.counted++;
      return line;
    }
  }

  /** It makes no lines unless a filter needs them. */
  *countRest(): Steps<void> {
    if (this.#stages.some(({ is }) => is === 'filter')) while ((yield* this.next()) !== null);
    else {
      this.counted += this.#batch.ids.length - this.#at;
      for (let batch = yield* this.#matches.next(); batch.ids.length > 0; batch = yield* this.#matches.next())
        this.counted += batch.ids.length;
    }
  }

  /** Returns false if a filter drops the line. */
  *pass(id: number, line: Line, stages: readonly Stage[]): Steps<boolean> {
    const { reading } = this.#view;
    this.held.release();
    if (reading.spend(LINE_WORK)) yield;
    for (const stage of stages) {
      let cost = 0;
      if (stage.is === 'load-all') {
        const whole = yield* this.#loader.whole(id);
        // As in Redis, the fields that a stage names come first.
        for (const name of this.#named)
          if (whole.has(name) && !line.columns.has(name)) cost += setColumn(line, name, null, this.held);
        reading.spend(STAGE_WORK * this.#named.length);
        for (const [name, value] of whole)
          if (reading.spend(STAGE_WORK + 1000 * setColumn(line, name, value, this.held))) yield;
      } else if (stage.is === 'load') {
        const value = yield* this.#load(id, stage);
        if (
          value !== undefined &&
          (stage.how === 'typed' || typeof value === 'number' || !line.columns.has(stage.name))
        )
          cost = setColumn(line, stage.name, value, this.held);
      } else if (!(yield* reading.run(compute(stage, line, this.held)))) return false;
      if (reading.spend(STAGE_WORK + 1000 * cost)) yield;
    }
    return true;
  }

  *#load(id: number, { source, how }: Stage & { is: 'load' }): Steps<Value | undefined> {
    const { hasScores, selection } = this.#aggregation;
    if (source === TERMS_COLUMN) {
      this.#terms ??= yield* MatchedTerms.of(this.#view, selection);
      return yield* this.#terms.in(id);
    }
    if (this.#distances.includes(source) || (source === SCORE_COLUMN && hasScores)) return undefined;
    return yield* how === 'typed'
      ? this.#loader.loaded(id, source)
      : this.#loader.named(id, source, selection);
  }
}
