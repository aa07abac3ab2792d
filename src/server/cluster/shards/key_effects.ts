/** Says what a write may do to the elements of its keys, without executing it. Any doubt counts as both adding and taking. */

import { isPoint, isPointWrite, isWrite, keysOf } from '../../../kv/operations/operation.ts';
import { lockName } from '../../../kv/records/shard_state.ts';
import {
  isEvaluated,
  type OfKey,
  type Point,
  type Request,
  type Write,
} from '../../../kv/requests/request.ts';

export interface Effect {
  /** A blocked client may find something afterwards. */
  readonly adds: boolean;
  /** A blocked client may find less afterwards. */
  readonly takes: boolean;
}

/** A null key stands for all keys. */
export type EffectVisitor = (key: OfKey | null, effect: Effect) => void;

const ADDS: Effect = { adds: true, takes: false };
const TAKES: Effect = { adds: false, takes: true };
const BOTH: Effect = { adds: true, takes: true };
const NEITHER: Effect = { adds: false, takes: false };

/** The writes that can make or extend a list, a sorted set or a stream. */
const FILLING = /^(list|zset|stream|geo|sort|rename|copy|move|restore)/;

const EFFECTS = new Map<string, Effect>();
for (const [effect, types] of [
  [ADDS, ['list-push', 'zset-add', 'stream-add', 'stream-add-by-policy', 'stream-add-once']],
  [TAKES, ['set', 'list-pop', 'list-pop-first', 'list-remove', 'list-trim']],
  [TAKES, ['zset-pop', 'zset-pop-first', 'zset-remove', 'zset-remove-range']],
  [TAKES, ['stream-deliver', 'stream-delete', 'stream-delete-each', 'stream-trim', 'stream-trim-by-policy']],
  [NEITHER, ['persist', 'stream-acknowledge', 'stream-claim', 'stream-auto-claim']],
  [NEITHER, ['stream-create-consumer', 'stream-set-consumer', 'stream-release']],
  [NEITHER, ['stream-set-retention', 'stream-record-message']],
] as const) {
  for (const type of types) EFFECTS.set(type, effect);
}

export function visitEffects(write: Write, visit: EffectVisitor): void {
  switch (write.type) {
    case 'transaction':
      for (const point of write.success) visitPoint(point, visit);
      for (const point of write.failure) visitPoint(point, visit);
      return;
    case 'session-write':
    case 'shard-session-write':
    case 'lane-write':
      visitEffects(write.write, visit);
      return;
    case 'txn-prepare':
      // Later rounds may write any locked key, and may take from one that this round only reads.
      if (write.locks === null) visit(null, BOTH);
      else for (const key of write.locks) visit(key, write.points.length === 0 ? BOTH : ADDS);
      for (const point of write.points) {
        if (isWrite(point)) visitPoint(point, visit);
        else for (const key of keysOf(point)) visit(key, TAKES);
      }
      return;
    case 'packed-writes':
    case 'write-sequence':
      // It does not show its keys, and holding it would run a long script again.
      visit(null, ADDS);
      return;
    case 'drop-bucket':
    case 'drop-all':
      visit(null, BOTH);
      return;
    default:
      if (isPoint(write)) visitPoint(write, visit);
  }
}

function visitPoint(point: Point, visit: EffectVisitor): void {
  if (!isWrite(point)) return;
  const keys = keysOf(point);
  if (point.type === 'list-move') {
    visit(keys[0], TAKES);
    visit(keys[1], ADDS);
    return;
  }
  // Queues often renew their expiry with each push.
  const isRenewal = point.type === 'expire' && point.expiry.type === 'after' && point.expiry.ms > 0;
  const effect = isRenewal ? NEITHER : (EFFECTS.get(point.type) ?? BOTH);
  for (const key of keys) visit(key, effect);
}

/** Adds the keys in which the command may leave elements for blocked clients, by `lockName`. */
export function noteFilled(command: Request, filled: Set<string>): void {
  if (isPointWrite(command) && FILLING.test(command.type))
    visitEffects(command, (key, { adds }) => adds && key !== null && filled.add(lockName(key)));
}

/**
 * Blocked clients come before later pops, and only a shard's leader knows them. So such a pop must not share the locks of the
 * writes that have filled its key. A script does not show what it takes.
 */
export function takesFilled(request: Request, filled: ReadonlySet<string>): boolean {
  let takes = false;
  if (filled.size > 0 && !isEvaluated(request) && isWrite(request))
    visitEffects(request as Write, (key, effect) => {
      takes ||= effect.takes && (key === null || filled.has(lockName(key)));
    });
  return takes;
}

/** The keys whose elements end the wait of a blocking write. */
export function awaitedKeys(request: Point): OfKey[] {
  return request.type === 'list-move' ? keysOf(request).slice(0, 1) : keysOf(request);
}

/** Whether it is a blocking write that finds nothing, and changes nothing, while its awaited keys are missing. */
export function waitsWhileMissing({ type }: Point): boolean {
  return ['list-pop', 'list-pop-first', 'list-move', 'zset-pop', 'zset-pop-first'].includes(type);
}
