/** Executes a driver's write at most once, in a shard or in a group that was never split. See `kv/transactions/lanes.ts`. */
import { PeerRevision } from '../../base/peer_revision.ts';
import { laneKey } from '../records/key_space.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { NEVER } from '../records/stored_value.ts';
import * as field from '../requests/field_codecs.ts';
import {
  answersValues,
  isOnceWrite,
  isPoint,
  operation,
  peerRevisionNeeded,
  runWrite,
} from '../requests/operation.ts';
import { nested } from '../requests/request_codec.ts';
import { failure, type Result } from '../requests/result.ts';
import { addLane, answerInLane, isPlainPut, lendLaneRecord } from '../transactions/lanes.ts';
import { loadSession, notOpen, storeSession } from '../transactions/sessions.ts';
import type { Work } from '../work.ts';
import type { Once } from './shard_sessions.ts';
import { isShard } from './shard_state.ts';

export type InLane = Once & { readonly lane: number };

declare module '../requests/request.ts' {
  interface OtherWrites {
    'lane-write': InLane & { readonly write: OnceWrite };
  }
}

export const LANE_WRITE = operation('lane-write', {
  is: 'other-write',
  fields: {
    session: field.number,
    number: field.number,
    write: nested(isOnceWrite, 'a lane'),
    lane: field.number,
    openIndex: field.number,
  },
  peerRevision: ({ write }) => Math.max(PeerRevision.Lanes, peerRevisionNeeded(write)),
  answersValues: ({ write }) => answersValues(write),
  apply(applying, once) {
    const { keys } = applying;
    const { write } = once;
    if (!isPlainPut(write))
      return writeInLane(keys, once, () =>
        runWrite(isPoint(write) ? applying : { ...applying, isErasing: true }, write),
      );
    const key = laneKey(once.session, once.lane);
    const known = enterLane(keys, once, key);
    if (known !== null) return known;
    keys.put(write.bucket, write.key, write.value, NEVER);
    const result: Result = { type: 'count', count: keys.revision };
    keys.cells.put(key, lendLaneRecord(once.number, result));
    return result;
  },
});

export function* writeInLane(keys: LiveKeys, once: InLane, execute: () => Work<Result>): Work<Result> {
  const key = laneKey(once.session, once.lane);
  const known = enterLane(keys, once, key);
  if (known !== null) return known;
  const result = yield* execute();
  keys.cells.put(key, lendLaneRecord(once.number, result));
  return result;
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
