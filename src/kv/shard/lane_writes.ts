/** Executes a driver's write at most once, in a shard or in a group that was never split. See `kv/lanes.ts`. */
import * as field from '../field_codecs.ts';
import { laneKey } from '../key_space.ts';
import { addLane, answerInLane, isPlainPut, LANES_REVISION, lendLaneRecord } from '../lanes.ts';
import type { LiveKeys } from '../live_keys.ts';
import { answersValues, isOnceWrite, isPoint, operation, revisionNeeded, runWrite } from '../operation.ts';
import { nested } from '../request_codec.ts';
import { failure, type Result } from '../result.ts';
import { loadSession, notOpen, storeSession } from '../sessions.ts';
import { NEVER } from '../stored_value.ts';
import type { Work } from '../work.ts';
import type { Once } from './shard_sessions.ts';
import { isShard } from './shard_state.ts';

export type InLane = Once & { readonly lane: number };

declare module '../request.ts' {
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
  revision: ({ write }) => Math.max(LANES_REVISION, revisionNeeded(write)),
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
