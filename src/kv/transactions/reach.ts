/**
 * Commands that **reach** keys which they do not name, as a sample does the targets of its series' rules. Such a command may
 * `consult` other keys, and `follow` up with writes of them. All of that takes effect with the command, or nothing does.
 *
 * A shard does it on the spot if it has those keys and nobody has locked them. Otherwise it changes nothing and answers
 * `leaves-shard`, so the command goes to a round, as a script would. There it runs **apart**: it gets the answers of the reads that it
 * consults, and returns its follow-ups, which the round executes under their own locks. If it needs a follow-up before its end, it
 * answers `leaves-shard` again, and the round executes its `divideInOrder`.
 */

import { equalBytes } from '../../codec/bytes.ts';
import { unpack } from '../../codec/message_pack_reader.ts';
import { hasKey } from '../../codec/slots.ts';
import { Drafted } from '../changes/drafted.ts';
import { LEAVES_SHARD } from '../operations/footprint.ts';
import {
  isPoint,
  isPointWrite,
  keysOf,
  type Operation,
  operation,
  operationOf,
  peerRevisionNeeded,
  runPoint,
} from '../operations/operation.ts';
import { nested } from '../operations/request_codec.ts';
import { lentStoreKey } from '../records/key_space.ts';
import { kindOfValue, type ValueKind } from '../records/kind.ts';
import { type LiveKeys, Refused } from '../records/live_keys.ts';
import { encodeRecord, isLocked, lockName } from '../records/shard_state.ts';
import { decodeStored, isTagged } from '../records/stored_value.ts';
import { OK } from '../requests/answers.ts';
import { bytesOf, type Division, itemsOf, settled } from '../requests/division.ts';
import * as field from '../requests/field_codecs.ts';
import type { OfKey, Point, PointRead, PointWrite, Request } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { decodeResult, encodeResult } from '../requests/result_codec.ts';
import { finished, isWork, type ResultOrWork } from '../slices.ts';
import type { Work } from '../work.ts';

declare module '../requests/request.ts' {
  interface PointReads {
    'read-apart': Apart;
  }
  interface PointWrites {
    'write-apart': Apart;
  }
}

/** Answers a list: the encoded requests that other keys must execute, and the result unless those are reads that it still needs. */
interface Apart extends OfKey {
  readonly point: Point;
  /** The keys that it has consulted, and their answers. */
  readonly consulted: readonly Uint8Array[];
  readonly answers: readonly Result[];
}

const pointField = nested(isPoint, 'a command that runs apart');
const pointsField = field.list(pointField);
const APART = {
  fields: {
    ...field.ofKey,
    point: pointField,
    consulted: field.list(field.bytes),
    answers: field.list<Result>({ encode: encodeResult, decode: decodeResult }),
  },
  keys: ({ point }: Apart) => keysOf(point),
  peerRevision: ({ point }: Apart) => peerRevisionNeeded(point),
  answersValues: true,
  run: runApart,
} as const;

export const REACH_OPERATIONS: readonly Operation[] = [
  operation('read-apart', { is: 'point-read', ...APART }),
  operation('write-apart', { is: 'point-write', ...APART }),
];

/** Whether the request, or a command in it, has the trait `mayReach`. Scripts do not count. */
export function mayReach(request: Request): boolean {
  if (isPoint(request)) return operationOf(request).mayReach(request);
  if (request.type === 'transaction') return request.success.some(mayReach) || request.failure.some(mayReach);
  return (request.type === 'lane-write' || request.type === 'shard-session-write') && mayReach(request.write);
}

/**
 * Executes short reads of other keys of the bucket. A command consults before it writes, and asks each key only one thing.
 * @throws Refused
 */
export function consult(keys: LiveKeys, reads: readonly (PointRead & OfKey)[]): Result[] {
  const { apart } = keys;
  if (apart === null) {
    if (!reads.every((read) => isWithinReach(keys, read))) throw new Refused(LEAVES_SHARD);
    return reads.map((read) => finished(operationOf(read).run(keys, read)));
  }
  const places = reads.map((read) => apart.consulted.findIndex((key) => equalBytes(key, read.key)));
  apart.needed = reads.filter((_read, at) => places[at] < 0);
  if (apart.needed.length > 0) throw new Refused(LEAVES_SHARD);
  return places.map((at) => apart.answers[at]);
}

/**
 * Has the write executed after the running one, which must be `reaching`. It must not consult, and may fail only after a write that
 * is `reachingOnDraft`.
 */
export function follow(keys: LiveKeys, write: PointWrite): void {
  keys.followUps ??= [];
  keys.followUps.push(write);
}

/** Executes the follow-ups so far, in a write that does not run apart. The write must end with the result if that is an error. */
export function followNow(keys: LiveKeys): Work<Result> {
  return withFollowUps(keys, OK);
}

/** Wraps the execution of a write that calls `follow`. */
export function reaching<Write>(
  run: (keys: LiveKeys, write: Write) => ResultOrWork,
): (keys: LiveKeys, write: Write) => ResultOrWork {
  return (keys, write) => {
    if (keys.apart !== null) return run(keys, write);
    if (keys.state.shard !== null) return runOnDraft(keys, (drafted) => run(drafted, write));
    keys.followUps = null;
    const started = run(keys, write);
    return isWork(started) || keys.followUps !== null ? withFollowUps(keys, started) : started;
  };
}

/** As `reaching`, for a write whose follow-ups may fail. Then it changes nothing. */
export function reachingOnDraft<Write>(
  run: (keys: LiveKeys, write: Write) => ResultOrWork,
): (keys: LiveKeys, write: Write) => ResultOrWork {
  return (keys, write) =>
    keys.apart === null ? runOnDraft(keys, (drafted) => run(drafted, write)) : run(keys, write);
}

function* runOnDraft(keys: LiveKeys, run: (drafted: LiveKeys) => ResultOrWork): Work<Result> {
  const drafted = new Drafted(keys, 'part');
  const result = yield* withFollowUps(drafted.keys, run(drafted.keys));
  keys.touchedBytes += drafted.keys.touchedBytes;
  keys.unreportedCost += drafted.keys.takeCost();
  if (result.type === 'error') return result;
  if (drafted.isShort) keys.unreportedCost += drafted.draft.commitAtOnce(keys.cells);
  else yield* drafted.commit();
  return result;
}

function* withFollowUps(keys: LiveKeys, started: ResultOrWork): Work<Result> {
  const result = isWork(started) ? yield* started : started;
  for (const write of takeFollowUps(keys)) {
    if (!keysOf(write).every((key) => isWithinReach(keys, key))) return LEAVES_SHARD;
    const answer = yield* runAfter(keys, () => runPoint(keys, write));
    if (answer.type === 'error') return answer;
  }
  return result;
}

/** What a command has read must not fail the write that follows it, since the command is saved. */
function* runAfter(keys: LiveKeys, run: () => ResultOrWork): Work<Result> {
  const { touchedBytes } = keys;
  keys.touchedBytes = 0;
  const started = run();
  const result = isWork(started) ? yield* started : started;
  keys.touchedBytes += touchedBytes;
  return result;
}

/** The kind of the key's value, unless that is a plain string. Unlike `find`, this counts towards no limit. */
export function taggedKindAt(keys: LiveKeys, { bucket, key }: OfKey): ValueKind | null {
  const record = keys.cells.peek(lentStoreKey(bucket, key, 0, key.length));
  return record !== null && isTagged(record) ? kindOfValue(decodeStored(record)) : null;
}

/** Ends a command that has put a value from elsewhere into the key. See `ValueKind.afterCopy`. */
export function* cutLinks(keys: LiveKeys, key: OfKey): Work<void> {
  const write = taggedKindAt(keys, key)?.afterCopy?.(key);
  if (write !== undefined) yield* runAfter(keys, () => operationOf(write).run(keys, write));
}

function takeFollowUps(keys: LiveKeys): readonly PointWrite[] {
  const writes = keys.followUps ?? [];
  keys.followUps = null;
  return writes;
}

function isWithinReach({ state: { shard } }: LiveKeys, key: OfKey): boolean {
  if (shard === null) return true;
  if (shard.isInRound === true || !hasKey(shard, key.key)) return false;
  return shard.intents.size === 0 || !isLocked(shard, lockName(key));
}

function* runApart(keys: LiveKeys, { point, consulted, answers }: Apart): Work<Result> {
  const apart: LiveKeys['apart'] = { consulted, answers, needed: [] };
  keys.apart = apart;
  keys.followUps = null;
  try {
    const started = runPoint(keys, point);
    const result = isWork(started) ? yield* started : started;
    if (apart.needed.length > 0) return { type: 'list', items: [encoded(apart.needed)] };
    return result.type === 'error' ? result : { type: 'list', items: [encoded(takeFollowUps(keys)), result] };
  } finally {
    keys.apart = null;
  }
}

function encoded(points: readonly Point[]): Result {
  return { type: 'value', value: encodeRecord(pointsField.encode(points) as unknown[]) };
}

function decoded(answer: Result): readonly Point[] {
  return pointsField.decode(unpack(bytesOf(itemsOf(answer)[0]) ?? new Uint8Array(0)));
}

/** The division of a command that has answered `leaves-shard`. Its parts name keys that the command does not. */
export function divideApart(
  point: Point,
  consulted: readonly Uint8Array[] = [],
  answers: readonly Result[] = [],
): Division {
  return {
    parts: [apartOf(point, consulted, answers)],
    next([answer]) {
      const [others, result] = [decoded(answer), itemsOf(answer).at(1)];
      if (result !== undefined) return divideFollowUps(others, result);
      const asked = others.map((read) => keysOf(read)[0].key);
      return {
        parts: others,
        next: (results) => divideApart(point, consulted.concat(asked), answers.concat(results)),
      };
    },
  };
}

function divideFollowUps(writes: readonly Point[], result: Result): Division {
  if (writes.length === 0) return settled(result);
  return {
    parts: writes.map((write) => apartOf(write, [], [])),
    next: (answers) => divideFollowUps(answers.flatMap(decoded), result),
  };
}

function apartOf(point: Point, consulted: readonly Uint8Array[], answers: readonly Result[]): Point {
  const type = isPointWrite(point) ? 'write-apart' : 'read-apart';
  const [{ bucket, key }] = keysOf(point);
  return { type, bucket, key, point, consulted, answers };
}
