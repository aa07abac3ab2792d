/**
 * A shard's side of two-phase commit. `txn-prepare` locks keys and keeps the shard's writes as an intent. The leader
 * answers what they give on a draft. One participant is the transaction's home, and its `txn-commit` entry is the decision. `txn-finish`
 * then makes the others execute their writes, which gives the same results because the keys were locked meanwhile.
 *
 * A round takes bare locks, and knows its writes only afterwards. If they are short, the commit **carries** them: the home keeps
 * them with its decision, and each `txn-finish` brings a shard its own. That saves an entry in every shard.
 *
 * A value that is too long for one entry comes in pieces, which are **staged** beside the intent until it ends. One of its writes
 * reads them (`kinds/string/staged_bitmaps.ts`).
 *
 * Aborts are presumed, and leave no record: a home that has neither an intent nor a decision will never commit. That needs
 * one rule, because the home's own `txn-prepare` may still be on its way. An inquiry about an unknown transaction raises the
 * home's epoch, and the home refuses to prepare a transaction of an earlier epoch. No clock is involved.
 */

import { decode, encode } from '@msgpack/msgpack';
import { assert } from '../../base/assert.ts';
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { unpack } from '../../codec/message_pack_reader.ts';
import { slabCopy } from '../../codec/slab.ts';
import { Draft } from '../drafts/draft.ts';
import {
  type ApplyContext,
  highestPeerRevision,
  isOnceWrite,
  isPoint,
  isPointWrite,
  type Operation,
  operation,
  runWrite,
} from '../operations/operation.ts';
import { encodeRequest, nested } from '../operations/request_codec.ts';
import { guardsField, pointsField } from '../operations/transaction_fields.ts';
import { Owner } from '../records/key_space.ts';
import { LiveKeys } from '../records/live_keys.ts';
import type { Decision } from '../records/shard_state.ts';
import {
  encodeRecord,
  type Intent,
  lockName,
  type ShardState,
  saveIntent,
  stagedKey,
  transactionKey,
} from '../records/shard_state.ts';
import { OK } from '../requests/answers.ts';
import { defectResult } from '../requests/defect.ts';
import { bytesOf, countOf, itemsOf } from '../requests/division.ts';
import * as field from '../requests/field_codecs.ts';
import type { OfKey, OnceWrite, Point, PointWrite, Request, RequestOf } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { decodeResult, encodeResult } from '../requests/result_codec.ts';
import { branchOf, runPoints } from '../transactions/transaction.ts';
import type { Work } from '../work.ts';
import { writeInLane } from './lane_writes.ts';
import { type Once, writeOnceInShard } from './shard_sessions.ts';
import { updateShard } from './split.ts';

export type IntentWrite = OnceWrite | RequestOf<'packed-writes' | 'write-sequence' | 'lane-write'>;

/** Import this name: a declaration file that says `RequestOf<'txn-commit'>` does not bring the declaration below. */
export type TxnCommit = RequestOf<'txn-commit'>;

declare module '../requests/request.ts' {
  interface OtherWrites {
    /**
     * Answers a transaction's result: whether the guards hold, and if so the points' results up to the first error. The
     * home answers its epoch instead if the request's is outdated.
     */
    'txn-prepare': {
      readonly txn: string;
      readonly home: number;
      readonly epoch: number;
      readonly patienceMs: number;
      /** Whether the leader queues the request while a key is locked. Otherwise it answers `nothing`. */
      readonly waits: boolean;
      /** Null locks the whole shard, which must then have its last slot just below `end`. */
      readonly locks: readonly OfKey[] | null;
      readonly end: number;
      readonly guards: readonly Guard[];
      readonly points: readonly Point[];
      /** A write of the whole shard, such as a drop. It is executed only when the transaction commits. */
      readonly write?: OnceWrite;
    };
    /** Executes more points, after the earlier ones or in their place. Answers `nothing` if the intent is gone. */
    'txn-continue': {
      readonly txn: string;
      readonly earlier: 'kept' | 'discarded';
      readonly points: readonly Point[];
      /** The number of a staging step, and the piece if this shard is to keep one. */
      readonly step?: number;
      readonly piece?: Uint8Array;
    };
    /** Gives a bare lock its writes: the effects of a round, and their lanes. Answers `nothing` if it is gone. */
    'txn-write': { readonly txn: string; readonly writes: readonly IntentWrite[] };
    /** Answers a list of whether it committed and the client's result, or `nothing` if the transaction was aborted. */
    'txn-commit': {
      readonly txn: string;
      /** The other participants. Null if the transaction writes nothing, so that all may abort. */
      readonly others: readonly number[] | null;
      /** The client's result, which a session stores. Null: that of the intent's write of the whole shard. */
      readonly result: Result | null;
      readonly once?: Once;
      /** The carried writes of each of the others, and last the home's. */
      readonly writes?: readonly Uint8Array[];
      /** Earlier decisions that all their shards have learned. */
      readonly forgets?: readonly string[];
    };
    'txn-finish': { readonly txn: string; readonly commits: boolean; readonly writes?: Uint8Array };
    /** Asks the home whether the transaction has committed. If not, it never will. `finishOfAnswer` reads the answer. */
    'txn-inquire': { readonly txn: string; readonly epoch: number };
    /** All participants have finished. */
    'txn-forget': { readonly txn: string };
  }
}

const NOTHING: Result = { type: 'nothing' };
const NO_RESULTS: Result = { type: 'transaction', branch: 'success', results: [] };
const NO_WRITES = encode([]);
const NAMES_PER_STEP = size('intent-step-names', 256, 2);
const txn = field.text;
const onceWrite = nested(isOnceWrite, 'an intent');
const writesField = field.list(nested(isIntentWrite, 'an intent'));
const keyField: field.Codec<OfKey> = {
  encode: ({ bucket, key }) => [bucket, key],
  decode: (raw) => {
    const [bucket, key] = field.decodeList(raw);
    return { bucket: field.decodeText(bucket), key: field.decodeBytes(key) };
  },
};
const onceField: field.Codec<Once> = {
  encode: ({ session, number, openIndex, lane, isTrial }) => [
    session,
    number,
    openIndex,
    ...(lane === undefined ? [] : [lane]),
    ...(isTrial === true ? [1] : []),
  ],
  decode: (raw) => {
    const [session, number, openIndex, lane, trial] = field.decodeList(raw).map(field.decodeNumber);
    return {
      session,
      number,
      openIndex,
      ...(lane !== undefined && { lane }),
      ...(trial === 1 && { isTrial: true }),
    };
  },
};

export const INTENT_OPERATIONS: readonly Operation[] = [
  operation('txn-prepare', {
    is: 'other-write',
    fields: {
      txn,
      home: field.number,
      epoch: field.number,
      patienceMs: field.number,
      waits: field.flag,
      locks: field.nullable(field.list(keyField)),
      end: field.number,
      guards: guardsField,
      points: pointsField,
      write: field.optional(onceWrite),
    },
    peerRevision: ({ points, write }) =>
      highestPeerRevision(write === undefined ? points : [...points, write]),
    answersValues: true,
    apply: prepare,
  }),
  operation('txn-continue', {
    is: 'other-write',
    fields: {
      txn,
      earlier: field.oneOf('kept', 'discarded'),
      points: pointsField,
      step: field.optional(field.number),
      piece: field.optional(field.bytes),
    },
    peerRevision: ({ points }) => highestPeerRevision(points),
    answersValues: true,
    apply: (applying, { txn, earlier, points, step, piece }) => {
      const { keys } = applying;
      const intent = shardOf(keys).intents.get(txn);
      if (intent === undefined) return NOTHING;
      if (step !== undefined) {
        if (piece !== undefined) keys.cells.put(stagedKey(txn, step), piece);
        setIntent(keys, txn, { ...intent, stagedSteps: step + 1 });
        if (points.length === 0) return NO_RESULTS;
      }
      const writes = earlier === 'kept' ? loadWrites(keys, txn).filter(isPointWrite) : [];
      return draftPoints(applying, txn, intent, writes, points);
    },
  }),
  operation('txn-write', {
    is: 'other-write',
    fields: { txn, writes: writesField },
    peerRevision: ({ writes }) => highestPeerRevision(writes),
    apply({ keys }, { txn, writes }) {
      if (!shardOf(keys).intents.has(txn)) return NOTHING;
      saveWrites(keys, txn, writes);
      return OK;
    },
  }),
  operation('txn-commit', {
    is: 'other-write',
    fields: {
      txn,
      others: field.nullable(field.list(field.number)),
      result: field.nullable<Result>({ encode: encodeResult, decode: decodeResult }),
      once: field.optional(onceField),
      writes: field.optional(field.list(field.bytes)),
      forgets: field.optional(field.list(txn)),
    },
    answersValues: true,
    apply: commit,
  }),
  operation('txn-finish', {
    is: 'other-write',
    fields: { txn, commits: field.flag, writes: field.optional(field.bytes) },
    *apply(applying, { txn, commits, writes }): Work<Result> {
      const intent = shardOf(applying.keys).intents.get(txn);
      if (intent === undefined) return OK;
      if (commits) applying.journal.onFinishing(applying.keys.revision, intent.revision);
      if (commits) yield* executeWrites(applying, txn, intent, writes);
      release(applying.keys, txn);
      return OK;
    },
  }),
  operation('txn-inquire', {
    is: 'other-write',
    fields: { txn, epoch: field.number },
    apply({ keys }, { txn, epoch }) {
      const shard = shardOf(keys);
      const decision = shard.decisions.get(txn);
      if (decision !== undefined) return answerOf(decision);
      sometimes('a home aborts an abandoned transaction');
      if (shard.intents.has(txn)) release(keys, txn);
      else if (epoch >= shard.epoch) updateShard(keys, { epoch: epoch + 1 });
      return { type: 'flag', value: false };
    },
  }),
  operation('txn-forget', {
    is: 'other-write',
    fields: { txn },
    apply({ keys }, { txn }) {
      forget(keys, txn);
      return OK;
    },
  }),
];

/** The entry that ends the transaction in one of its shards. Without a decision it aborts. */
export function finishOf(
  txn: string,
  decision: Decision | undefined,
  shard: number,
): RequestOf<'txn-finish'> {
  const writes = decision?.writes[decision.others.indexOf(shard)];
  return writes === undefined
    ? { type: 'txn-finish', txn, commits: decision !== undefined }
    : { type: 'txn-finish', txn, commits: true, writes };
}

/** The same from the answer to `txn-inquire`. Null if that has failed. */
export function finishOfAnswer(txn: string, answer: Result, shard: number): RequestOf<'txn-finish'> | null {
  if (answer.type === 'flag') return { type: 'txn-finish', txn, commits: answer.value };
  if (answer.type !== 'list') return null;
  const [others, writes] = answer.items.map(itemsOf);
  return finishOf(
    txn,
    { others: others.map(countOf), writes: writes.flatMap((one) => bytesOf(one) ?? []) },
    shard,
  );
}

function answerOf({ others, writes }: Decision): Result {
  if (writes.length === 0) return { type: 'flag', value: true };
  return {
    type: 'list',
    items: [
      { type: 'list', items: others.map((count) => ({ type: 'count', count })) },
      { type: 'list', items: writes.map((value) => ({ type: 'value', value })) },
    ],
  };
}

export function encodeIntentWrites(writes: readonly IntentWrite[]): Uint8Array {
  return encodeRecord(writes.map(encodeRequest));
}

/** @throws EnvelopeError `FORMAT` */
export function decodeIntentWrites(bytes: Uint8Array): readonly IntentWrite[] {
  return writesField.decode(unpack(bytes));
}

function* prepare(applying: ApplyContext, request: RequestOf<'txn-prepare'>): Work<Result> {
  const { keys } = applying;
  const { txn, home, epoch, patienceMs, guards, points, write } = request;
  const shard = shardOf(keys);
  if (home === shard.first && epoch < shard.epoch) return { type: 'count', count: shard.epoch };
  const names = request.locks && (yield* namesOf(request.locks));
  const intent: Intent = {
    home,
    epoch,
    revision: keys.revision,
    timeMs: keys.state.nowMs,
    wallOffsetMs: keys.state.wallOffsetMs,
    patienceMs,
    names,
  };
  setIntent(keys, txn, intent);
  if (write !== undefined) saveWrites(keys, txn, [write]);
  const branch = yield* branchOf(keys, guards);
  if (branch === 'success' && write === undefined)
    return yield* draftPoints(applying, txn, intent, [], points);
  return typeof branch === 'string' ? { type: 'transaction', branch, results: [] } : branch;
}

function setIntent(keys: LiveKeys, txn: string, intent: Intent): void {
  const shard = shardOf(keys);
  keys.state.shard = { ...shard, intents: new Map(shard.intents).set(txn, intent) };
  saveIntent(keys.cells, txn, intent);
}

/** The state with the time at which the transaction was prepared. */
function stateAt({ timeMs, wallOffsetMs }: Intent, { state }: LiveKeys): LiveKeys['state'] {
  return { ...state, nowMs: timeMs, wallOffsetMs };
}

function* namesOf(locks: readonly OfKey[]): Work<Set<string>> {
  const names = new Set<string>();
  for (const [at, lock] of locks.entries()) {
    names.add(lockName(lock));
    if (at % NAMES_PER_STEP.value === NAMES_PER_STEP.value - 1) yield NAMES_PER_STEP.value;
  }
  return names;
}

/** Keeps the writes among the points. Only the replica that answers also executes them, after the earlier ones and without effect. */
function* draftPoints(
  { keys, isResultWanted }: ApplyContext,
  txn: string,
  intent: Intent,
  earlier: readonly PointWrite[],
  points: readonly Point[],
): Work<Result> {
  saveWrites(keys, txn, [...earlier, ...points.filter(isPointWrite)]);
  if (!isResultWanted) return OK;
  if (earlier.length + points.length === 0) return NO_RESULTS;
  const shard: ShardState = { ...shardOf(keys), isInRound: true };
  const drafted = new LiveKeys(new Draft(keys.cells), { ...stateAt(intent, keys), shard });
  drafted.revision = intent.revision;
  let results: Result[];
  try {
    // All rounds together may pass a limit that none did alone. The points would then miss some of the earlier writes.
    const replayed = (yield* runPoints(drafted, earlier)).at(-1);
    results = replayed?.type === 'error' ? [replayed] : yield* runPoints(drafted, points);
  } catch (error) {
    // The draft is dropped, and the coordinator aborts at the error.
    results = [defectResult(error, 'shards')];
  }
  keys.touchedBytes += drafted.touchedBytes;
  return { type: 'transaction', branch: 'success', results };
}

function* commit(
  applying: ApplyContext,
  { txn, others, result, once, writes = [], forgets = [] }: RequestOf<'txn-commit'>,
): Work<Result> {
  const { keys } = applying;
  for (const earlier of forgets) forget(keys, earlier);
  const intent = shardOf(keys).intents.get(txn);
  if (intent === undefined) return NOTHING;
  let hasCommitted = false;
  function* execute(locks: Intent): Work<Result> {
    const own = others === null ? OK : yield* executeWrites(applying, txn, locks, writes.at(-1));
    hasCommitted = others !== null;
    return result ?? own;
  }
  // A session's retry gets the stored answer, and so does not commit.
  const answer = yield* once === undefined
    ? execute(intent)
    : once.lane === undefined
      ? writeOnceInShard(keys, once, () => execute(intent))
      : writeInLane(keys, { ...once, lane: once.lane }, () => execute(intent));
  release(keys, txn);
  if (hasCommitted && others !== null && others.length > 0) {
    const shard = shardOf(keys);
    const decision: Decision = { others, writes: writes.slice(0, -1).map((bytes) => slabCopy(bytes)) };
    keys.cells.put(transactionKey(Owner.Decision, txn), encodeRecord([...others, ...decision.writes]));
    keys.state.shard = { ...shard, decisions: new Map(shard.decisions).set(txn, decision) };
  }
  return { type: 'list', items: [{ type: 'flag', value: hasCommitted }, answer] };
}

/** Returns the result of the last write. */
function* executeWrites(
  applying: ApplyContext,
  txn: string,
  intent: Intent,
  carried: Uint8Array | undefined,
): Work<Result> {
  const { keys } = applying;
  const asPrepared = new LiveKeys(keys.cells, stateAt(intent, keys));
  asPrepared.revision = intent.revision;
  let result = OK;
  let isAsPrepared = intent.names !== null;
  const writes = carried === undefined ? loadWrites(keys, txn) : decodeIntentWrites(carried);
  for (const write of writes.flatMap((one) => (one.type === 'write-sequence' ? one.writes : one))) {
    const isOfKeys = isPoint(write) || isOfScript(write);
    isAsPrepared ||= isOfKeys;
    if (!isOfKeys) applying.journal.onRedefined(keys.revision);
    result = yield* runWrite(isOfKeys ? { ...applying, keys: asPrepared } : applying, write);
    keys.touchedBytes += isOfScript(write) ? takeTouchedBytes(asPrepared) : 0;
    yield 1;
  }
  keys.touchedBytes += asPrepared.touchedBytes;
  if (isAsPrepared) keys.state.nextDueMs = Math.min(keys.state.nextDueMs, asPrepared.state.nextDueMs);
  return result;
}

/** Each script has its limits to itself, as it had when it ran. */
function takeTouchedBytes(keys: LiveKeys): number {
  const { touchedBytes } = keys;
  keys.touchedBytes = 0;
  return touchedBytes;
}

function isOfScript({ type }: Request): boolean {
  return type === 'transaction' || type === 'packed-writes' || type === 'lane-write';
}

function isIntentWrite(request: Request): request is IntentWrite {
  return isOnceWrite(request) || isOfScript(request) || request.type === 'write-sequence';
}

function forget(keys: LiveKeys, txn: string): void {
  const shard = shardOf(keys);
  keys.cells.delete(transactionKey(Owner.Decision, txn));
  keys.state.shard = { ...shard, decisions: without(shard.decisions, txn) };
}

function release(keys: LiveKeys, txn: string): void {
  const shard = shardOf(keys);
  keys.cells.delete(transactionKey(Owner.Intent, txn));
  keys.cells.delete(transactionKey(Owner.IntentWrites, txn));
  for (let step = shard.intents.get(txn)?.stagedSteps ?? 0; step > 0; step--)
    keys.cells.delete(stagedKey(txn, step - 1));
  keys.state.shard = { ...shard, intents: without(shard.intents, txn) };
}

function saveWrites({ cells }: LiveKeys, txn: string, writes: readonly IntentWrite[]): void {
  cells.put(
    transactionKey(Owner.IntentWrites, txn),
    writes.length === 0 ? NO_WRITES : encode(writesField.encode(writes)),
  );
}

export function loadWrites({ cells }: LiveKeys, txn: string): readonly IntentWrite[] {
  const bytes = cells.get(transactionKey(Owner.IntentWrites, txn));
  return bytes === null ? [] : writesField.decode(decode(new Uint8Array(bytes)));
}

function shardOf({ state }: LiveKeys): ShardState {
  assert(state.shard !== null, 'only a shard takes part in a transaction over shards');
  return state.shard;
}

function without<T>(map: ReadonlyMap<string, T>, txn: string): Map<string, T> {
  const rest = new Map(map);
  rest.delete(txn);
  return rest;
}
