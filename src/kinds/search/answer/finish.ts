/**
 * Finishes FT.AGGREGATE: merges the shards' parts, and runs the stages from the cut on. Lines flow through the stages one at a time, and
 * are kept only where a stage needs them all. The answer is
 *
 *     [the pairs of each line, a cursor or null, the total, the total in RESP2, blocks of the cursor's further rows, MAXIDLE]
 *
 * A held row is `[rank, pairs, lines passed]`, packed after its length. Null follows the last of all.
 */

import type { Holder } from '../../../kv/records/read_memory.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import { cancel, type Work } from '../../../kv/work.ts';
import { bytesOfOrdered, pack, unpack } from '../packing.ts';
import type { Stage } from '../parse/pipeline.ts';
import { compareRanks, costOfValue, heapBytesOf, sizeOfValue, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import { type Aggregation, type Arrange, cutOf, needsAllLines } from './aggregate.ts';
import { Groups } from './groups.ts';
import {
  checkSent,
  compute,
  decodeLine,
  FirstLines,
  HeldBytes,
  LINE_COST,
  type Line,
  rankBy,
  shownPairsOf,
} from './lines.ts';
import { Blocks, costIn, countedIn, entriesIn, type Horizon, horizonsIn } from './parts.ts';
import { checksumOfRow, encodeCursor, ROWS_CHANGED } from './progress.ts';

/** Gives the next line, or null after the last. */
type Flow = () => Work<Line | null>;

/** The room in an answer for what is neither a line nor a held row. */
const FRAME_BYTES = 64 * 1024;
const ALL_LINES: Arrange = { is: 'arrange', keys: [], offset: 0, count: Number.POSITIVE_INFINITY };

/** Joins what `aggregateShard` has answered in each shard. @param holder Counts the memory. */
export function finishAggregate(
  parts: readonly Value[],
  aggregation: Aggregation,
  holder: Holder,
): Work<Value> {
  return new Finish(aggregation, new HeldBytes(holder), costIn(parts)).ofParts(parts);
}

export class Finish {
  readonly #aggregation: Aggregation;
  readonly #held: Holder;
  /** Counts the line that is on its way. */
  readonly #passing: HeldBytes;
  /** In microseconds. */
  #costLeft: number;
  /** The order of the ranks that the lines have by now. */
  #isDescending: readonly boolean[] = [];
  /** Whether the lines come by their ranks. */
  #isInOrder = false;
  /** The matches or the groups, less those that filters have dropped. */
  #total = 0;
  /** See `Progress`. */
  #passed: number;

  /** @param spent The microseconds that the shards have used of the TIMEOUT. */
  constructor(aggregation: Aggregation, held: Holder, spent: number) {
    this.#aggregation = aggregation;
    this.#held = held;
    this.#passing = new HeldBytes(held);
    this.#costLeft = 1000 * aggregation.selection.timeoutMs - spent;
    this.#passed = aggregation.progress?.passed ?? 0;
  }

  ofParts(parts: readonly Value[]): Work<Value[]> {
    return this.timed(this.#merge(parts));
  }

  /** @param lines They have the ranks of the first stage, which sorts. */
  ofLines(lines: readonly Line[]): Work<Value[]> {
    const rest = lines.values();
    this.#total = lines.length;
    return this.timed(
      this.#fromCut(function* () {
        yield LINE_COST;
        return rest.next().value ?? null;
      }, []),
    );
  }

  /** Charges the work to the command's TIMEOUT. @throws Refused */
  *timed<T>(work: Work<T>): Work<T> {
    try {
      for (let next = work.next(); ; next = work.next()) {
        if (next.done === true) return next.value;
        if (next.value !== 'wait') this.#costLeft -= next.value;
        if (this.#costLeft < 0)
          refuse(
            `Timeout limit was reached: the query takes more than ${this.#aggregation.selection.timeoutMs} ms`,
          );
        yield next.value;
      }
    } finally {
      cancel(work);
    }
  }

  *#merge(parts: readonly Value[]): Work<Value[]> {
    const { stages, progress, selection } = this.#aggregation;
    const entries = entriesIn(parts);
    const horizons = progress?.horizons ?? horizonsIn(parts);
    const cut = cutOf(stages);
    const stage = stages.at(cut);
    this.#isInOrder = stage === undefined && parts.length === 1;
    if (stage?.is === 'group') {
      const groups = new Groups(stage, [], this.#held);
      for (const entry of entries) yield* groups.merge(entry);
      return yield* this.#fromStage(cut + 1, this.#flowOfGroups(groups), horizons);
    }
    this.#total = Math.min(countedIn(parts), selection.query.nearest?.count ?? Number.POSITIVE_INFINITY);
    return yield* this.#fromCut(function* () {
      const entry = entries.next();
      if (entry.done === true) return null;
      yield LINE_COST + costOfValue(entry.value);
      return decodeLine(entry.value);
    }, horizons);
  }

  /** The shards have given the lines their ranks. */
  *#fromCut(flow: Flow, horizons: readonly Horizon[]): Work<Value[]> {
    const { stages } = this.#aggregation;
    const cut = cutOf(stages);
    const stage = stages.at(cut);
    return yield* this.#fromStage(
      cut + 1,
      stage?.is === 'arrange' ? yield* this.#arrange(flow, stage) : flow,
      horizons,
    );
  }

  *#fromStage(start: number, lines: Flow, horizons: readonly Horizon[]): Work<Value[]> {
    const { stages } = this.#aggregation;
    let [flow, pending] = [lines, [] as Stage[]];
    for (const stage of stages.slice(start)) {
      if ('expression' in stage) pending.push(stage);
      if (stage.is === 'group') flow = yield* this.#group(this.#through(flow, pending), stage);
      else if (stage.is === 'arrange')
        flow = yield* this.#arrange(this.#through(flow, pending, stage), stage);
      if (needsAllLines(stage)) pending = [];
    }
    flow = this.#through(flow, pending);
    if (!this.#isInOrder) flow = yield* this.#arrange(flow, ALL_LINES);
    return yield* this.#answer(flow, horizons);
  }

  /** Runs APPLY and FILTER on each line, and then ranks it for the stage that follows. */
  #through(flow: Flow, stages: readonly Stage[], next = ALL_LINES): Flow {
    return () => this.#nextThrough(flow, stages, next);
  }

  *#nextThrough(flow: Flow, stages: readonly Stage[], { keys }: Arrange): Work<Line | null> {
    for (;;) {
      this.#passing.release();
      const line = yield* flow();
      if (line === null) return null;
      let isKept = true;
      for (let at = 0; isKept && at < stages.length; at++)
        isKept = yield* compute(stages[at], line, this.#passing);
      if (isKept && keys.length > 0) yield* rankBy(keys, line, this.#passing);
      if (isKept) return line;
      this.#total--;
    }
  }

  *#group(flow: Flow, stage: Stage & { is: 'group' }): Work<Flow> {
    const groups = new Groups(stage, this.#isDescending, this.#held);
    for (let line = yield* flow(); line !== null; line = yield* flow()) yield* groups.add(line);
    return this.#flowOfGroups(groups);
  }

  #flowOfGroups(groups: Groups): Flow {
    const passing = this.#passing;
    let next = 0;
    [this.#total, this.#isDescending, this.#isInOrder] = [groups.size, [], false];
    return function* () {
      if (next < groups.size) return yield* groups.lineOf(next++, passing);
      groups.release();
      return null;
    };
  }

  /** Sorts and cuts. At the last such stage, a cursor leaves out the lines that it has sent, and has that much less of its limit. */
  *#arrange(flow: Flow, stage: Arrange): Work<Flow> {
    const { stages, progress } = this.#aggregation;
    const isLast = stage === ALL_LINES || stage === stages.findLast(needsAllLines);
    const after = isLast ? progress?.after : undefined;
    const isDescending = [...stage.keys.map((key) => key.isDescending), ...this.#isDescending];
    const [offset, count] =
      after === undefined || stage === ALL_LINES
        ? [stage.offset, stage.count]
        : [0, Math.max(0, limitOf(stages) - this.#passed)];
    const first = new FirstLines(offset + count, isDescending, this.#held);
    for (let line = yield* flow(); line !== null; line = yield* flow())
      if (after === undefined || compareRanks(line.rank, after, isDescending) > 0) yield first.add(line);
    [this.#isDescending, this.#isInOrder] = [isDescending, true];
    const sorted = (yield* first.sorted()).slice(offset).reverse();
    const held = this.#held;
    const onPassed = (): void => {
      if (isLast) this.#passed++;
    };
    return function* () {
      const next = sorted.pop();
      if (next === undefined) return null;
      held.hold(-bytesOfOrdered(next));
      onPassed();
      const encoded = unpack(next.text);
      yield LINE_COST + costOfValue(encoded);
      return decodeLine(encoded);
    };
  }

  *#answer(flow: Flow, horizons: readonly Horizon[]): Work<Value[]> {
    const { stages, pageRows, words, idleMs, progress } = this.#aggregation;
    const page: Value[] = [];
    const expected = progress?.rest ?? null;
    let [bytes, after, checksum] = [0, [] as readonly Value[], 0];
    while (page.length !== pageRows) {
      const line = yield* flow();
      if (line === null) {
        if (expected !== null && checksum !== expected) refuse(ROWS_CHANGED);
        return [page, null, ...this.#totals(page.length)];
      }
      const pairs = shownPairsOf(line);
      page.push(pairs);
      after = line.rank;
      if (expected !== null) checksum += checksumOfRow(after, pairs);
      bytes += sizeOfValue(pairs);
      checkSent(bytes);
      this.#held.hold(heapBytesOf(pairs));
      yield LINE_COST + costOfValue(pairs);
    }
    const state = {
      words,
      after,
      passed: this.#passed,
      horizons,
      pageRows: progress?.pageRows ?? page.length,
      offset: 0,
      rest: null,
    };
    const cursor = encodeCursor(state);
    // Without these stages the next page begins where this one ends, which is cheap.
    if (!stages.some(needsAllLines)) return [page, cursor, ...this.#totals(page.length), [], idleMs];
    const room = ANSWER_BYTES_MAX - FRAME_BYTES - bytes - cursor.length;
    const [blocks, rest] = yield* this.#rest(flow, room);
    if (expected !== null && checksum + rest !== expected) refuse(ROWS_CHANGED);
    return [page, encodeCursor({ ...state, rest }), ...this.#totals(page.length), blocks, idleMs];
  }

  /** Packs as many rows as fit, and sums the checksums of all. The cursor runs the command again for those that do not fit. */
  *#rest(flow: Flow, bytesMax: number): Work<[blocks: Uint8Array[], checksum: number]> {
    const blocks = new Blocks(this.#held);
    for (let [checksum, hasRoom] = [0, true]; ;) {
      const line = yield* flow();
      const row = line && [line.rank, shownPairsOf(line), this.#passed];
      if (hasRoom) {
        const text = pack(row);
        hasRoom = blocks.bytes + text.length <= bytesMax;
        if (hasRoom) blocks.add(pack(text.length) + text);
      }
      if (row === null) return [blocks.finish(), checksum];
      checksum += checksumOfRow(row[0], row[1]);
      yield 2 * (LINE_COST + costOfValue(row));
    }
  }

  /**
   * As in Redis, only WITHCOUNT promises the number of all rows. Otherwise the total is how many the command had to meet, and RESP2
   * sends it before the second row is made.
   */
  #totals(rows: number): [inResp3: number, inResp2: number] {
    const { stages, counts, progress, selection } = this.#aggregation;
    const last = stages.findLast(needsAllLines);
    // KNN has a stage of its own.
    const own = stages.filter(needsAllLines).slice(selection.query.nearest === null ? 0 : 1);
    const { offset, count } = last?.is === 'arrange' ? last : ALL_LINES;
    const meetsAll = own.some(
      (stage) => stage.is !== 'arrange' || stage.keys.length > 0 || stage.count === 0,
    );
    const total = progress === null ? this.#total : meetsAll ? 0 : rows;
    if (counts === 'all' || (meetsAll && counts === 'met')) return [total, total];
    if (counts === 'met') return [Math.min(total, offset + rows), Math.min(total, offset + 1)];
    const shown = Math.min(Math.max(0, total - offset), count);
    return meetsAll ? [shown, shown] : [rows, Math.min(rows, 1)];
  }
}

/** The most lines that the stages after the last GROUPBY let pass. */
function limitOf(stages: readonly Stage[]): number {
  let limit = Number.POSITIVE_INFINITY;
  for (const stage of stages) {
    if (stage.is === 'group') limit = Number.POSITIVE_INFINITY;
    if (stage.is === 'arrange') limit = Math.min(limit - stage.offset, stage.count);
  }
  return limit;
}
