/** A pending id of a restored stream. XCLAIM and XNACK skip an id whose entry was deleted, but its group must still report it. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { fromWallMs } from '../../kv/records/wall_time.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { PointWrite, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { define } from '../../protocol/definition.ts';
import { OF_GROUP, type OfGroup } from '../stream/command_parts.ts';
import { Group, NOBODY } from '../stream/group.ts';
import { timeOf } from '../stream/stream.ts';
import { type Id, idField } from '../stream/stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'restore-pending': OfGroup & {
      readonly id: Id;
      /** Null for an entry that XNACK has released. */
      readonly consumer: Uint8Array | null;
      /** On the wall clock. */
      readonly deliveredAtMs: number;
      readonly deliveries: number;
    };
  }
}

export const RESTORE_PENDING = define('restore-pending', {
  is: 'point-write',
  fields: {
    ...OF_GROUP,
    id: idField,
    consumer: field.bytesOrNull,
    deliveredAtMs: field.number,
    deliveries: field.number,
  },
  isBlind: () => true,
  run: restorePending,
});

/** Replaces the XCLAIM or XNACK that the reader of a stream makes for one pending id. Other writes stay. */
export function keepingDeleted(write: PointWrite): PointWrite {
  if (write.type !== 'stream-claim' && write.type !== 'stream-release') return write;
  const { bucket, key, group, ids, deliveries } = write;
  const delivery =
    write.type === 'stream-release'
      ? { consumer: null, deliveredAtMs: 0 }
      : { consumer: write.consumer, deliveredAtMs: write.deliveredAtMs ?? 0 };
  return {
    type: 'restore-pending',
    bucket,
    key,
    group,
    id: ids[0],
    ...delivery,
    deliveries: deliveries ?? 1,
  };
}

function* restorePending(keys: LiveKeys, write: RequestOf<'restore-pending'>): Work<Result> {
  const { id, consumer, deliveries } = write;
  const [group, nowMs] = [Group.require(keys, write), timeOf(keys)];
  const givenMs = write.deliveredAtMs < 0 ? nowMs : Math.max(0, fromWallMs(keys.state, write.deliveredAtMs));
  const delivery =
    consumer === null
      ? { owner: NOBODY, deliveredAtMs: 0 }
      : { owner: group.activateConsumer(consumer, nowMs).number, deliveredAtMs: Math.min(givenMs, nowMs) };
  group.setPending({ id, ...delivery, deliveries }, group.findPending(id));
  yield group.takeCost();
  yield* group.save();
  return OK;
}
