import { eventRecorderOf } from '../changes/key_events.ts';
import {
  answersValues,
  isOnceWrite,
  operation,
  peerRevisionNeeded,
  runWrite,
} from '../operations/operation.ts';
import { answerBytes } from '../operations/request_batch.ts';
import { nested } from '../operations/request_codec.ts';
import { laneKey } from '../records/key_space.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { isShard } from '../records/shard_state.ts';
import { NEVER } from '../records/stored_value.ts';
import * as field from '../requests/field_codecs.ts';
import { isPlainPut } from '../requests/plain_put.ts';
import type { RequestOf, ScriptLane } from '../requests/request.ts';
import { errorResult, failure, hasReason, type Result } from '../requests/result.ts';
import { decodeResult, encodeResult } from '../requests/result_codec.ts';
import { addLane, answerInLane, lendLaneRecord } from '../transactions/lanes.ts';
import { hasMessages } from '../transactions/messages.ts';
import { isEmptyAnswer } from '../transactions/readiness.ts';
import { type EffectsEntry, NO_EFFECTS } from '../transactions/script_effects.ts';
import { loadSession, notOpen, storeSession } from '../transactions/sessions.ts';
import type { Work } from '../work.ts';
import type { Once } from './shard_sessions.ts';

export type InLane = Once & { readonly lane: number };

declare module '../requests/request.ts' {
  interface OtherWrites {
    /** With an `answer`, the write holds a script's effects. The lane keeps that answer, and the result is the write's own. */
    'lane-write': InLane & { readonly write: OnceWrite | EffectsEntry; readonly answer?: Result };
  }
}

/** Import this name: a declaration file that says `RequestOf<'lane-write'>` does not bring the declaration above. */
export type LaneWrite = RequestOf<'lane-write'>;

/** With the most that a script may write, this still fits a peer frame. */
const KEPT_ANSWER_BYTES_MAX = 8 * 1024 * 1024;
const NOT_KEPT = errorResult(
  'invalid',
  'the script has taken effect, but its answer was too long to keep for a retry',
);

export const LANE_WRITE = operation('lane-write', {
  is: 'other-write',
  fields: {
    session: field.number,
    number: field.number,
    write: nested(
      (write) => isOnceWrite(write) || write.type === 'packed-writes' || write.type === 'write-sequence',
      'a lane',
    ),
    lane: field.number,
    openIndex: field.number,
    isTrial: field.optional(field.flag),
    answer: field.optional<Result>({ encode: encodeResult, decode: decodeResult }),
  },
  peerRevision: ({ write }) => peerRevisionNeeded(write),
  answersValues: ({ write }) => answersValues(write),
  apply(applying, once) {
    const { keys } = applying;
    const { write } = once;
    if (!isPlainPut(write) || eventRecorderOf(keys) !== null) {
      const execute = () => runWrite(applying, write);
      return writeInLane(keys, once, execute, once.answer);
    }
    const key = laneKey(once.session, once.lane);
    const known = enterLane(keys, once, key);
    if (known !== null) return known;
    keys.put(write.bucket, write.key, write.value, NEVER);
    const result: Result = { type: 'count', count: keys.revision };
    keys.cells.put(key, lendLaneRecord(once.number, result));
    return result;
  },
});

/** @param answer What the lane keeps in place of a transaction's result. */
export function* writeInLane(
  keys: LiveKeys,
  once: InLane,
  execute: () => Work<Result>,
  answer?: Result,
): Work<Result> {
  const key = laneKey(once.session, once.lane);
  const known = enterLane(keys, once, key);
  if (known !== null) return known;
  const result = yield* execute();
  if ((once.isTrial === true && isEmptyAnswer(result)) || hasReason(result, 'leaves-shard')) return result;
  keys.cells.put(
    key,
    lendLaneRecord(once.number, result.type === 'transaction' ? (answer ?? result) : result),
  );
  return result;
}

/**
 * The write that keeps a script's answer in its lane, or null if none is needed. A script that neither writes nor publishes
 * needs one only if it is repeated: an earlier attempt might otherwise arrive later, find another state, and write.
 */
export function recordOfScript(
  once: ScriptLane | undefined,
  result: Result,
  hasWritten: boolean,
): LaneWrite | null {
  if (once === undefined || !(hasWritten || once.isRepeated || hasMessages(result))) return null;
  const { session, number, lane, openIndex } = once;
  const answer = answerBytes(result) <= KEPT_ANSWER_BYTES_MAX ? result : NOT_KEPT;
  return { type: 'lane-write', session, number, write: NO_EFFECTS, lane, openIndex, answer };
}

/** Returns the stored answer or a refusal, or null if the write is to be executed. */
function enterLane(keys: LiveKeys, once: InLane, key: Uint8Array): Result | null {
  const { session, lane, number, openIndex } = once;
  const record = keys.cells.get(key);
  if (record !== null) {
    keys.touchedBytes += record.length;
    return answerInLane(record, number);
  }
  if (loadSession(keys, session) === null) {
    const { shard } = keys.state;
    if (shard === null || !isShard(shard)) return notOpen(session);
    // The shard may have forgotten this session since it was proven open.
    if (openIndex < shard.sessionsIndex) return failure('session-unproven');
    storeSession(keys, session, { idleMs: 0, last: 0, owner: '' });
  }
  addLane(keys.cells, session, lane);
  return null;
}
