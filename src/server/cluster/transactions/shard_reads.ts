/**
 * Reads that ask several shards without locks: scans, feeds, WATCH and stale reads. Each shard shows one moment, and
 * `instant_scans.ts` makes one instant of those.
 *
 * A `shard-mark` follows each shard's read. It tells how far that shard's slots reached afterwards, which exposes a split
 * that this node's map lacks, and gives the index for positions.
 */

import { maybe } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { witness } from '../../../base/witness.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { SLOTS, type SlotRange } from '../../../codec/slots.ts';
import { footprintOf, WRONG_SHARD } from '../../../kv/operations/footprint.ts';
import {
  type Combine,
  isCollectionScan,
  isPoint,
  keysOf,
  operationOf,
} from '../../../kv/operations/operation.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { inOnePiece } from '../../../kv/reads/long_answer.ts';
import type { ReadMemory } from '../../../kv/records/read_memory.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { bytesOf, countOf, type Division, itemsOf } from '../../../kv/requests/division.ts';
import { formatPosition, indexIn, type Mark, type Position } from '../../../kv/requests/position.ts';
import type {
  CollectionScan,
  LongRead,
  PointRead,
  Read,
  ReadLevel,
  Request,
  RequestOf,
} from '../../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import { errorResult, type Result, refusalResult } from '../../../kv/requests/result.ts';
import { Slices } from '../../../kv/slices.ts';
import { divideApart, mayReach } from '../../../kv/transactions/reach.ts';
import { isClusterFailure, isStaleRead, type Requester } from '../routing/router_job.ts';
import type { Shard } from '../shards/shard.ts';
import { type Call, isError, type Routing, type ShardCalls, type Task } from '../shards/shard_calls.ts';
import { JoinMemory } from './join_memory.ts';
import { divide } from './transaction_plan.ts';

/** This many shards are read at once, which bounds the memory of their answers. */
const PARALLEL_MAX = size('shards-read-at-once', 16, 1);
const FEED_PAGE_BYTES = ANSWER_BYTES_MAX / 4;
/** What all shards together may answer to a scan that combines their results. */
export const COMBINED_BYTES_MAX = 3 * ANSWER_BYTES_MAX;
/** The simulator may delay a scan by this long, so that splits overtake it. */
const SLOW_SCAN_MS = 300;
const NOT_A_POSITION = errorResult(
  'invalid',
  'the cluster has several shards: feed from $, or from a position that FEED has answered',
);
const DROPPED = refusalResult(
  'feed-expired',
  'changes after this position are not kept any more, since the bucket was dropped: read the keys anew and feed from there',
);

/** A `Shard`, or one of a standby's view. */
export interface ReadShard extends SlotRange, Pick<Shard, 'isCurrent' | 'state' | 'hosted'> {
  readonly router: Routing;
}

/** See `ShardMap`. */
interface ReadMap<Some> {
  readonly all: readonly Some[];
  ofKey(key: Uint8Array): Some;
  learnEnd(end: number): void;
}

/** A read of one shard, and the slots that this node takes the shard to have. */
interface Part<Some> {
  readonly shard: Some;
  readonly end: number;
  /** With the client's read level. */
  readonly asked: Read;
  readonly read: Read;
  readonly onScanned?: OnScanned<Some> | undefined;
  readonly memory?: JoinMemory | undefined;
  readonly pin?: ShardPin | undefined;
}

/** A state that a replica keeps for a search (`search_pins.ts`), and the way to that replica. */
export interface ShardPin {
  readonly id: number;
  readonly reader: 'nearest' | 'leader';
}

interface Answered {
  readonly result: Result;
  readonly mark: Mark;
  readonly rootIndex: number;
}

/** Takes each shard's answer to a scan, with the end of its slots and an index that it had applied before the scan began. */
export type OnScanned<Some> = (shard: Some, end: number, since: number, answer: Result) => void;

/** The read as this shard can serve it here. A bound that its replica cannot check makes it linearizable, which meets any. */
export function readFor(shard: ReadShard, read: Read): Read {
  if (read.readLevel?.consistency !== 'stale') return read;
  const { readLevel, ...plain } = { ...read, readLevel: read.readLevel };
  witness?.onDerived(plain, read);
  const { minPosition, minRevision, maxAgeMs } = readLevel;
  const index =
    minPosition === undefined ? (minRevision > 0 ? 'narrower' : 'none') : indexIn(minPosition, shard);
  // A replica that has not applied a known split would answer for the slots of both halves.
  if (index === 'narrower' || !shard.isCurrent || shard.state?.end !== shard.end) return plain;
  // A scan needs a moment without locks. Only the leader's queue makes sure that one comes.
  if (shard.state.intents.size > 0 && footprintOf(read) === 'all') return plain;
  const own: ReadLevel = {
    consistency: 'stale',
    maxAgeMs,
    minRevision: index === 'none' ? 0 : index,
    answer: 'plain',
  };
  return { ...plain, readLevel: own };
}

/** Call it with the first result of each batch that `readFor` has made. */
export function onReadAnswered(shard: ReadShard, asked: Request, sent: Request, result: Result): void {
  if (isStaleRead(asked) && !isStaleRead(sent) && !isClusterFailure(result))
    shard.hosted?.replica.onStaleBypassed();
}

export class ShardReads<Some extends ReadShard = Shard> {
  readonly #map: ReadMap<Some>;
  readonly #calls: ShardCalls;
  readonly #joins: ReadMemory;
  /** Feeds start at each shard in turn, so that a busy one does not fill every page. */
  #turn: number;

  constructor(map: ReadMap<Some>, calls: ShardCalls, joins: ReadMemory, turn = 0) {
    this.#turn = turn;
    this.#calls = calls;
    this.#joins = joins;
    this.#map = map;
  }

  /** A `wrong-shard` result means that the map was outdated. @param shards Those that a scan reads; at least one. */
  *execute(
    read: Read,
    requester: Requester,
    shards = this.#map.all,
    onScanned?: OnScanned<Some>,
  ): Task<Result> {
    if (read.type === 'feed') return yield* this.#feed(read, requester);
    const marks: Mark[] = [];
    const result = yield* isPoint(read) || 'key' in read
      ? this.#readKeys(read, marks, requester)
      : this.#scan(
          read,
          shards.map((shard) => ({ ...partOf(shard, read), onScanned })),
          marks,
          requester,
        );
    const { readLevel } = read;
    if (isError(result) || readLevel?.consistency !== 'stale' || readLevel.answer === 'plain') return result;
    return { type: 'list', items: [positionResult(marks), result] };
  }

  /** Executes a search on the pinned states of all shards. */
  executePinned(
    read: LongRead & Read,
    requester: Requester,
    pins: ReadonlyMap<Some, ShardPin>,
  ): Task<Result> {
    const parts = [...pins].map(([shard, pin]) => ({ ...partOf(shard, read), pin }));
    return this.#scan(read, parts, [], requester);
  }

  *#readKeys(read: Read, marks: Mark[], requester: Requester): Task<Result> {
    const shardOf = (key: Uint8Array): Some => this.#map.ofKey(key);
    let division: Division = { parts: [read as Read as PointRead], join: ([one]) => one };
    if (isPoint(read)) division = mayReach(read) ? divideApart(inOnePiece(read)) : divide(read, shardOf);
    for (;;) {
      const parts = division.parts.map((part) =>
        partOf(shardOf(keysOf(part)[0].key), {
          ...part,
          ...(read.readLevel && { readLevel: read.readLevel }),
        } as Read),
      );
      const results: Result[] = [];
      let bytes = 0;
      const failure = yield* this.#ask(parts, requester, ({ result, mark }) => {
        results.push(result);
        // A shard may be read more than once. The position must cover its latest read.
        const at = marks.findIndex(({ first }) => first === mark.first);
        if (at < 0) marks.push(mark);
        else if (mark.index > marks[at].index) marks[at] = mark;
        bytes += answerBytes(result);
        return bytes > ANSWER_BYTES_MAX ? answerTooLong() : null;
      });
      if (failure !== null) return failure;
      if ('join' in division) return division.join(results);
      division = division.next(results);
    }
  }

  #scan(
    read: LongRead & Read,
    parts: readonly Part<Some>[],
    marks: Mark[],
    requester: Requester,
  ): Task<Result> {
    if (!isCollectionScan(read)) return this.#scanAndMerge(read, parts, marks, requester);
    const { combine } = operationOf(read);
    return JoinMemory.run(this.#joins, this.#calls, requester, (memory) => {
      marks.length = 0;
      if (combine !== null) return this.#scanAndCombine(read, combine, parts, marks, requester, memory);
      return this.#scanAndMerge(
        read,
        parts.map((part) => ({ ...part, memory })),
        marks,
        requester,
      );
    });
  }

  *#scanAndMerge(
    read: LongRead & Read,
    parts: readonly Part<Some>[],
    marks: Mark[],
    requester: Requester,
  ): Task<Result> {
    const { merge, narrow, finish, label } = operationOf(read);
    if (merge === null) return errorResult('invalid', `'${label}' cannot read several shards`);
    // Merges results of equally many shards, so that each item is copied only log(shards) times.
    const stack: Result[] = [];
    const mergeLast = (): Result => {
      const [one, other] = stack.splice(-2);
      stack.push(isError(other) ? other : merge(read, one, other));
      return stack[stack.length - 1];
    };
    if (maybe('slow-scan')) yield { pauseMs: SLOW_SCAN_MS };
    const take = ({ result, mark }: Answered): Result | null => {
      // A merged answer is about as long as one of its parts.
      if (stack.push(result) > 1) parts[0].memory?.forget(result);
      for (let count = marks.push(mark); count % 2 === 0; count /= 2) mergeLast();
      return stack.find(isError) ?? null;
    };
    const failure = yield* this.#ask(parts, requester, take, (whole) => {
      const narrowed = stack.reduce(narrow, whole as LongRead) as Read;
      if (narrowed !== whole) witness?.onDerived(narrowed, whole);
      return narrowed;
    });
    if (failure !== null) return failure;
    while (stack.length > 1) mergeLast();
    return isError(stack[0]) ? stack[0] : finish(read, stack[0]);
  }

  *#scanAndCombine(
    asked: LongRead & Read,
    firstCombine: Combine,
    firstParts: readonly Part<Some>[],
    marks: Mark[],
    requester: Requester,
    memory: JoinMemory,
  ): Task<Result> {
    for (let [read, combine] = [asked, firstCombine]; ;) {
      const results: Result[] = [];
      let bytes = 0;
      marks.length = 0;
      // A split between two rounds lowers a shard's `end`, and adds a shard that this list lacks. The old end exposes that.
      const parts = firstParts.map(({ shard, end, pin }) => ({
        ...partOf(shard, read),
        end,
        pin,
        memory,
      }));
      const failure = yield* this.#ask(parts, requester, ({ result, mark }) => {
        results.push(result);
        marks.push(mark);
        bytes += answerBytes(result);
        return bytes > COMBINED_BYTES_MAX ? answerTooLong() : null;
      });
      if (failure !== null) return failure;
      const slices = new Slices(combine(read, results, memory));
      let combined = slices.next();
      for (; combined === 'unfinished'; combined = slices.next()) yield { pauseMs: 1 };
      if (!('again' in combined))
        return answerBytes(combined) > ANSWER_BYTES_MAX ? answerTooLong() : combined;
      for (const result of results) memory.forget(result);
      witness?.onDerived(combined.again, read);
      read = combined.again as LongRead & Read;
      combine = combined.combine ?? firstCombine;
    }
  }

  *#feed(read: RequestOf<'feed'> & Read, requester: Requester): Task<Result> {
    const { position: given, ...plain } = read;
    const position = given ?? (read.since === null ? null : [{ first: 0, end: SLOTS, index: read.since }]);
    const { all } = this.#map;
    const marks = new Map<number, Mark>();
    const parts: Part<Some>[] = [];
    for (const shard of all) {
      const index = position === null ? null : indexIn(position, shard);
      if (index === 'none') return NOT_A_POSITION;
      if (index === 'narrower') return WRONG_SHARD;
      marks.set(shard.first, { first: shard.first, end: shard.end, index: index ?? 0 });
      parts.push(partOf(shard, { ...plain, since: index }));
    }
    const start = this.#turn++ % parts.length;
    const changes: Result[] = [];
    let bytes = 0;
    const failure = yield* this.#ask(
      [...parts.slice(start), ...parts.slice(0, start)],
      requester,
      ({ result, mark, rootIndex }) => {
        // Only before the first split did a revision mean the same in all shards.
        if (given === undefined && (read.since ?? 0) > rootIndex) return NOT_A_POSITION;
        const [through, page] = itemsOf(result);
        // Each shard lists a drop at its own place, and a reader could not tell which of the other shards' changes it covers.
        if (
          itemsOf(page).some(
            (change) => fromUtf8(bytesOf(itemsOf(change)[1]) ?? new Uint8Array(0)) === 'drop',
          )
        )
          return DROPPED;
        marks.set(mark.first, { ...mark, index: countOf(through) });
        for (const change of itemsOf(page)) changes.push(change);
        bytes += answerBytes(page);
        return changes.length >= read.limit || bytes >= FEED_PAGE_BYTES ? 'enough' : null;
      },
    );
    return (
      failure ?? {
        type: 'list',
        items: [positionResult([...marks.values()]), { type: 'list', items: changes }],
      }
    );
  }

  /**
   * Passes the answers to `take` in order, until it returns something. Returns the first error, or null.
   * @param narrow Changes a part's read just before it is sent.
   */
  *#ask(
    parts: readonly Part<Some>[],
    requester: Requester,
    take: (answered: Answered) => Result | 'enough' | null,
    narrow = (read: Read): Read => read,
  ): Task<Result | null> {
    for (let from = 0; from < parts.length; from += PARALLEL_MAX.value) {
      const batch = parts.slice(from, from + PARALLEL_MAX.value);
      const answers = yield batch.map(({ shard, read, onScanned, pin, memory }): Call => {
        const admit = memory?.admit;
        if (pin !== undefined) {
          const pinned = { type: 'search-pinned', id: pin.id, read: read as CollectionScan } as const;
          return { target: shard, batch: [pinned], reader: pin.reader, admit };
        }
        const mark = { type: 'shard-mark', ...(read.readLevel && { readLevel: read.readLevel }) } as const;
        return {
          target: shard,
          batch: onScanned === undefined ? [narrow(read), mark] : [mark, narrow(read), mark],
          requester: from === 0 ? requester : null,
          admit,
        };
      });
      for (const [at, [before, answer]] of answers.entries())
        if (answer !== undefined)
          batch[at].onScanned?.(batch[at].shard, batch[at].end, countOf(itemsOf(before)[1]), answer);
      for (const [at, all] of answers.entries()) {
        const { shard, end: expected, asked, read, onScanned, pin } = batch[at];
        const results = onScanned === undefined || isError(all[0]) ? all : all.slice(1);
        onReadAnswered(shard, asked, read, results[0]);
        const error = results.find(isError);
        if (error !== undefined) return error;
        const [end, index, rootIndex] = pin ? [expected, 0, 0] : itemsOf(results[1]).map(countOf);
        if (end !== expected) {
          this.#map.learnEnd(end);
          return WRONG_SHARD;
        }
        const taken = take({ result: results[0], mark: { first: shard.first, end, index }, rootIndex });
        if (taken !== null) return taken === 'enough' ? null : taken;
      }
    }
    return null;
  }
}

function partOf<Some extends ReadShard>(shard: Some, read: Read): Part<Some> {
  return { shard, end: shard.end, asked: read, read: readFor(shard, read) };
}

function positionResult(marks: Position): Result {
  return { type: 'value', value: utf8(formatPosition(marks.toSorted((a, b) => a.first - b.first))) };
}
