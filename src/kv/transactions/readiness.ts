/**
 * Tries blocking commands on a draft, to learn which of them would get an answer. A node asks this before it proposes a waiting
 * client's command again, so a write costs no log entry for each client that it does not serve. The answer is only a hint: keys
 * other than the named one may belong to other shards.
 */

import { hasKey } from '../../codec/slots.ts';
import { Draft } from '../drafts/draft.ts';
import {
  highestPeerRevision,
  isPoint,
  keysOf,
  type Operation,
  operation,
  operationOf,
  runPoint,
} from '../operations/operation.ts';
import { nested } from '../operations/request_codec.ts';
import { LiveKeys } from '../records/live_keys.ts';
import type { ShardState } from '../records/shard_state.ts';
import * as field from '../requests/field_codecs.ts';
import type { Point } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { isWork } from '../slices.ts';
import type { Work } from '../work.ts';

declare module '../requests/request.ts' {
  interface PointReads {
    /** Answers a flag for each point, each tried after those before it. The list ends early once the key has nothing left. */
    readiness: OfKey & { readonly points: readonly Point[] };
  }
}

const KEY_COST = 3;

export const READINESS: Operation = operation('readiness', {
  is: 'point-read',
  fields: { ...field.ofKey, points: field.list(nested(isPoint, 'a trial of blocking commands')) },
  peerRevision: ({ points }) => highestPeerRevision(points),
  *run(keys, { bucket, key, points }): Work<Result> {
    const drafted = new LiveKeys(new Draft(keys.cells), { ...keys.state });
    // A write at an earlier revision would be hidden by a pending drop of its bucket.
    drafted.revision = Number.MAX_SAFE_INTEGER;
    const items: Result[] = [];
    // Another type of command may answer a missing key with an error, so only the last run of one type ends early.
    const lastUnlike = points.findLastIndex(({ type }) => type !== points[points.length - 1].type);
    for (const [at, point] of points.entries()) {
      let isReady = false;
      for (const part of partsIn(keys.state.shard, point)) {
        // The store may still hold another shard's key from before a split.
        for (const other of keysOf(part))
          if (!hasKey(keys.state.shard, other.key)) drafted.delete(other.bucket, other.key);
        const started = runPoint(drafted, part);
        if (!isEmptyAnswer(isWork(started) ? yield* started : started)) isReady = true;
      }
      items.push({ type: 'flag', value: isReady });
      if (!isReady && drafted.find(bucket, key) === null && at > lastUnlike) break;
      yield KEY_COST * keysOf(point).length;
    }
    return { type: 'list', items };
  },
});

/** Leaves out the keys of other shards, if the command's parts are independent. XREADGROUP would fail on them. */
function partsIn(shard: ShardState | null, point: Point): readonly Point[] {
  const isHere = (part: Point): boolean => keysOf(part).every(({ key }) => hasKey(shard, key));
  if (isHere(point)) return [point];
  return independentParts(point)?.filter(isHere) ?? [point];
}

/** The command for each of its keys alone, in the order of the keys. */
export function partsByKey(point: Point): readonly Point[] {
  const parts = independentParts(point);
  if (parts !== null || !('keys' in point)) return parts ?? [point];
  return point.keys.map((key) => ({ ...point, keys: [key] }));
}

function independentParts(point: Point): readonly Point[] | null {
  const division = operationOf(point).divide?.(point, (keys) => keys.map((_key, at) => [at]));
  return division !== undefined && ('join' in division || division.areIndependent) ? division.parts : null;
}

/** Whether a blocking command has found nothing, and goes on waiting. */
export function isEmptyAnswer(result: Result): boolean {
  return result.type === 'nothing' || (result.type === 'value' && result.value === null);
}
