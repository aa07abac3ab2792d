/**
 * Commands whose keys lie in several shards, and that write at most their first key. The other shards dump their keys. The shard
 * of the first key then runs the command on a draft that holds copies of them. So no command needs a second implementation, and the
 * work is done in slices like any other.
 */

import { Drafted } from '../../kv/changes/drafted.ts';
import {
  isPoint,
  isPointWrite,
  keysOf,
  peerRevisionNeeded,
  runPoint,
} from '../../kv/operations/operation.ts';
import { nested } from '../../kv/operations/request_codec.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { OK } from '../../kv/requests/answers.ts';
import { bytesOf, type Division, type Grouping, pick } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, Point } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { isWork } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { define } from '../../protocol/definition.ts';
import { dumpValue, restoreValue } from './whole_value.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Answers the value with its members and expiry as one byte string, or null. */
    dump: OfKey;
    'read-with-copies': WithCopies;
  }
  interface PointWrites {
    restore: OfKey & { readonly dump: Uint8Array };
    'write-with-copies': WithCopies;
  }
}

interface WithCopies extends OfKey {
  /** The keys of other shards, and their dumps. */
  readonly others: readonly Uint8Array[];
  readonly dumps: readonly (Uint8Array | null)[];
  readonly point: Point;
}

const WITH_COPIES = {
  fields: {
    ...field.ofKey,
    others: field.list(field.bytes),
    dumps: field.list(field.bytesOrNull),
    point: nested(isPoint, 'a command with copies'),
  },
  peerRevision: ({ point }: { readonly point: Point }) => peerRevisionNeeded(point),
  answersValues: true,
  run: runWithCopies,
} as const;

export const ACROSS_SHARDS = [
  define('dump', {
    is: 'point-read',
    fields: field.ofKey,
    answersValues: true,
    *run(keys, read) {
      return { type: 'value', value: yield* dumpValue(keys, read) };
    },
  }),
  define('restore', {
    is: 'point-write',
    fields: { ...field.ofKey, dump: field.bytes },
    *run(keys, write) {
      yield* restoreValue(keys, write, write.dump);
      return OK;
    },
  }),
  define('read-with-copies', { is: 'point-read', ...WITH_COPIES }),
  define('write-with-copies', { is: 'point-write', ...WITH_COPIES }),
];

/** The `divide` of such a command. All its keys must be in one bucket. */
export function divideByCopying(point: Point, group: Grouping): Division {
  const named = keysOf(point);
  const [{ bucket, key }] = named;
  // A key that the command names several times is copied once.
  const distinct = [...new Map(named.map((one) => [nameOf(one.key), one.key])).values()];
  const others = group(distinct)
    .filter((positions) => !positions.includes(0))
    .flatMap((positions) => pick(distinct, positions));
  return {
    parts: others.map((other) => ({ type: 'dump', bucket, key: other })),
    next(results) {
      const type = isPointWrite(point) ? 'write-with-copies' : 'read-with-copies';
      return {
        parts: [{ type, bucket, key, others, dumps: results.map(bytesOf), point }],
        join: ([result]) => result,
      };
    },
  };
}

function* runWithCopies(keys: LiveKeys, { bucket, others, dumps, point }: WithCopies): Work<Result> {
  const draft = new Drafted(new LiveKeys(keys.cells, { ...keys.state }), 'part');
  const drafted = draft.keys;
  // A read has no revision, and a copy with an earlier one could be hidden by a pending drop of its bucket.
  drafted.revision = isPointWrite(point) ? keys.revision : Number.MAX_SAFE_INTEGER;
  drafted.asOfMs = keys.asOfMs;
  for (const [at, key] of others.entries()) {
    const dump = dumps[at];
    // The store may still hold the key from before a split.
    if (dump === null) drafted.delete(bucket, key);
    // The key's own shard has found it alive, and this shard's time may be ahead.
    else yield* restoreValue(drafted, { bucket, key }, dump, NEVER);
    yield 1;
  }
  const started = runPoint(drafted, point);
  const result = isWork(started) ? yield* started : started;
  keys.touchedBytes += drafted.touchedBytes;
  keys.metDue ||= drafted.metDue;
  if (result.type === 'error' || !isPointWrite(point)) return result;
  for (const key of others) drafted.delete(bucket, key);
  yield* draft.commit();
  keys.state.nextDueMs = Math.min(keys.state.nextDueMs, drafted.state.nextDueMs);
  return result;
}
