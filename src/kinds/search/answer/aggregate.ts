/**
 * Executes FT.AGGREGATE. Each shard runs the stages up to the first that needs all lines, and does its share of that one: it sends its
 * partial groups, or its best lines. `finishAggregate` merges those, and runs the other stages.
 *
 * A cursor holds no lines. It is the command, and the rank of the last line sent, so it works at every node. Each page runs the command
 * again, and leaves out the lines up to that rank. Without SORTBY, GROUPBY and LIMIT, it begins right there.
 */

import type { Steps } from '../../../kv/records/reading.ts';
import type { Work } from '../../../kv/work.ts';
import { isTrue } from '../expressions/expression.ts';
import { Best, firstOf } from '../match/best.ts';
import type { IndexView } from '../match/index_view.ts';
import type { Matches } from '../match/matches.ts';
import { type Pipeline, SCORE_COLUMN, type Stage } from '../parse/pipeline.ts';
import { distanceNames } from '../parse/query.ts';
import { compareRanks, listIn, numberIn, sizeOfValue, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import { Groups } from './groups.ts';
import { decodeLine, encodeLine, HeldBytes, type Line, pairsOf, sizeOfLine } from './lines.ts';
import { KEY_COLUMN, Loader } from './loader.ts';

export interface Aggregation extends Pipeline {
  /** The rank of the last line of the page before. */
  readonly after: readonly Value[] | null;
}

type Arrange = Stage & { is: 'arrange' };

/** In nanoseconds. */
const LINE_WORK = 1000;
const TOKEN_WORK = 30;

/** The place of the first stage that needs all lines. */
function cutOf(stages: readonly Stage[]): number {
  const at = stages.findIndex(({ is }) => is === 'group' || is === 'arrange');
  return at < 0 ? stages.length : at;
}

function isLoad({ is }: Stage): boolean {
  return is === 'load' || is === 'load-all';
}

function byRank(isDescending: readonly boolean[]): (one: Line, other: Line) => number {
  return (one, other) => compareRanks(one.rank, other.rank, isDescending);
}

/** Answers the shard's partial groups, or its lines. */
export function* aggregateShard(view: IndexView, matches: Matches, aggregation: Aggregation): Steps<Value> {
  const { stages, pageRows, after } = aggregation;
  const { reading } = view;
  const cut = cutOf(stages);
  const stage = stages.at(cut);
  const source = new LineSource(view, matches, aggregation, stages.slice(0, cut));
  const held = new HeldBytes();
  if (stage?.is === 'group') {
    const groups = new Groups(stage, [], held);
    for (let line = yield* source.next(); line !== null; line = yield* source.next())
      reading.spend(LINE_WORK * groups.add(line));
    return yield* reading.run(groups.parts());
  }
  const { keys, offset, count } =
    stage?.is === 'arrange'
      ? stage
      : { keys: [], offset: 0, count: (pageRows ?? Number.POSITIVE_INFINITY) + 1 };
  const best = new Best(offset + count, byRank(keys.map(({ isDescending }) => isDescending)));
  const start = stage === undefined ? after : null;
  if (start !== null) matches.skipTo(numberIn(start[0]));
  for (let left = keys.length > 0 ? Number.POSITIVE_INFINITY : offset + count; left > 0; ) {
    const line = yield* source.next();
    if (line === null) break;
    if (start !== null && compareRanks(line.rank, start, []) <= 0) continue;
    left--;
    line.rank = sortedRank(line, keys);
    const dropped = best.add(line);
    if (dropped !== line) held.add(sizeOfLine(line) - (dropped === undefined ? 0 : sizeOfLine(dropped)));
  }
  // Only this shard can load from these documents, so it does that for the later stages too.
  const loads = stages.slice(cut).filter(isLoad);
  const lines: Value[] = [];
  for (const line of yield* reading.run(best.sorted())) {
    const before = sizeOfLine(line);
    yield* source.pass(numberIn(line.rank[keys.length]), line, loads);
    held.add(sizeOfLine(line) - before);
    lines.push(encodeLine(line));
  }
  return lines;
}

/** Makes a line of each match, and passes it through the first stages. */
class LineSource {
  readonly #view: IndexView;
  readonly #matches: Matches;
  readonly #loader: Loader;
  readonly #stages: readonly Stage[];
  readonly #distances: readonly string[];
  readonly #hasScores: boolean;
  #batch = { ids: [] as number[], scores: [] as number[] };
  #at = 0;

  /** @throws Refused */
  constructor(
    view: IndexView,
    matches: Matches,
    { selection, stages, hasScores }: Pipeline,
    first: readonly Stage[],
  ) {
    const loads = stages.filter((stage) => stage.is === 'load');
    const loadsAll = stages.some(({ is }) => is === 'load-all');
    for (const { how, source } of loadsAll ? [] : loads)
      if (how === 'compared' && source !== KEY_COLUMN && view.schema.field(source) === undefined)
        refuse(`Property \`${source.slice(0, 64)}\` not loaded nor in schema`);
    this.#view = view;
    this.#matches = matches;
    this.#loader = new Loader(
      view,
      selection.dialect,
      loads.map(({ source }) => source),
    );
    this.#stages = first;
    this.#distances = distanceNames(selection.query);
    this.#hasScores = hasScores;
  }

  /** Null after the last. */
  *next(): Steps<Line | null> {
    for (;;) {
      if (this.#at === this.#batch.ids.length) [this.#batch, this.#at] = [yield* this.#matches.next(), 0];
      if (this.#batch.ids.length === 0) return null;
      const [id, score] = [this.#batch.ids[this.#at], this.#batch.scores[this.#at++]];
      const line: Line = { columns: new Map(), rank: [id, this.#loader.rowOf(id).key] };
      for (const name of this.#distances) {
        const distance = this.#matches.distanceOf(name, id);
        if (distance !== null) line.columns.set(name, distance);
      }
      if (this.#hasScores) line.columns.set(SCORE_COLUMN, score);
      if (yield* this.pass(id, line, this.#stages)) return line;
    }
  }

  /** Returns false if a filter drops the line. */
  *pass(id: number, line: Line, stages: readonly Stage[]): Steps<boolean> {
    const { columns } = line;
    const held = new HeldBytes();
    if (this.#view.reading.spend(LINE_WORK)) yield;
    for (const stage of stages) {
      let isKept = true;
      if (stage.is === 'load-all')
        for (const [name, value] of yield* this.#loader.whole(id)) columns.set(name, value);
      else if (stage.is === 'load') {
        if (this.#distances.includes(stage.source) || (stage.source === SCORE_COLUMN && this.#hasScores))
          continue;
        const value = yield* this.#loader[stage.how](id, stage.source);
        if (
          value !== undefined &&
          (stage.how === 'typed' || typeof value === 'number' || !columns.has(stage.name))
        )
          setColumn(line, stage.name, value, held);
      } else isKept = compute(stage, line, held);
      if (this.#view.reading.spend(workOf(stage))) yield;
      if (!isKept) return false;
    }
    return true;
  }
}

/** Runs APPLY or FILTER, and ignores other stages. Returns false if the line is dropped. */
function compute(stage: Stage, line: Line, held: HeldBytes): boolean {
  if (stage.is === 'apply') setColumn(line, stage.name, stage.expression.evaluate(line.columns), held);
  return stage.is !== 'filter' || isTrue(stage.expression.evaluate(line.columns));
}

/** @throws Refused */
function setColumn({ columns }: Line, name: string, value: Value, held: HeldBytes): void {
  const old = columns.get(name);
  held.add(sizeOfValue(value) + (old === undefined ? name.length : -sizeOfValue(old)));
  columns.set(name, value);
}

function workOf(stage: Stage): number {
  return 'expression' in stage ? LINE_WORK + TOKEN_WORK * stage.expression.size : TOKEN_WORK;
}

function sortedRank({ columns, rank }: Line, keys: Arrange['keys']): readonly Value[] {
  return keys.length === 0 ? rank : [...keys.map(({ name }) => columns.get(name) ?? null), ...rank];
}

/** Joins what `aggregateShard` has answered in each shard. Returns the lines' pairs, and the last line's rank if more follow. */
export function* finishAggregate(
  parts: readonly Value[],
  { selection, stages, pageRows, after }: Aggregation,
): Work<[lines: Value[], last: readonly Value[] | null]> {
  const cut = cutOf(stages);
  let lines: Line[] = [];
  let isDescending: boolean[] = [];
  const added = new HeldBytes();
  let leftNs = 1e6 * selection.timeoutMs;
  if (stages.at(cut)?.is !== 'group')
    for (const part of parts) lines = lines.concat(yield* each(listIn(part), decodeLine));
  for (const [at, stage] of stages.entries()) {
    if (at < cut || isLoad(stage)) continue;
    if (stage.is === 'group') {
      const groups = new Groups(stage, isDescending, new HeldBytes());
      if (at === cut) for (const part of parts) yield* groups.merge(listIn(part));
      else for (const line of lines) yield groups.add(line);
      [lines, isDescending] = [yield* groups.lines(), []];
    } else if (stage.is === 'arrange') {
      if (at > cut) lines = yield* each(lines, (line) => ({ ...line, rank: sortedRank(line, stage.keys) }));
      isDescending = [...stage.keys.map((key) => key.isDescending), ...isDescending];
      lines = (yield* firstOf(lines, stage.offset + stage.count, byRank(isDescending))).slice(stage.offset);
    } else {
      const kept: Line[] = [];
      for (const line of lines) {
        if (compute(stage, line, added)) kept.push(line);
        leftNs -= workOf(stage);
        if (leftNs < 0)
          refuse(`Timeout limit was reached: the query takes more than ${selection.timeoutMs} ms`);
        yield workOf(stage) / 1000;
      }
      lines = kept;
    }
  }
  const later =
    after === null ? lines : lines.filter(({ rank }) => compareRanks(rank, after, isDescending) > 0);
  const page = yield* firstOf(later, pageRows ?? later.length, byRank(isDescending));
  return [yield* each(page, pairsOf), page.length < later.length ? page[page.length - 1].rank : null];
}

function* each<From, To>(items: readonly From[], convert: (item: From) => To): Work<To[]> {
  const converted: To[] = [];
  for (const item of items) if (converted.push(convert(item)) % 256 === 0) yield 256;
  return converted;
}
