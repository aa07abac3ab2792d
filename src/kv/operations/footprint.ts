/** The keys that a request touches, and whether a shard may execute it now. */

import { hasKey, hasSlot, slotOf, slotOfRange } from '../../codec/slots.ts';
import { type Holdings, isLocked, isShard, lockName } from '../records/shard_state.ts';
import type { ScriptLane } from '../requests/request.ts';
import { isEvaluated, type OfKey, type Request, SYSTEM_BUCKET } from '../requests/request.ts';
import { failure, type Result } from '../requests/result.ts';
import { SetInPayload } from '../requests/set_in_payload.ts';
import { isPoint, keysOf } from './operation.ts';
import { isKeyScan, mayWriteAnywhere, mayWriteIn, rangeOfScan } from './scanned_keys.ts';

/** `all`: any key of the shard, or of the cluster. */
export type Footprint = readonly OfKey[] | 'all';

export const WRONG_SHARD = failure('wrong-shard');
export const LOCKED = failure('locked');
export const LEAVES_SHARD = failure('leaves-shard');
const LOCKS_LATE = failure('locks-late');
const NONE: Footprint = [];

/**
 * The requests that touch no client's key, or only keys that they have locked before. The leader has checked the keys of
 * packed writes, on the very state that they are applied to. The search for big keys only estimates, so it ignores locks.
 */
const KEYLESS: ReadonlySet<Request['type']> = new Set([
  'tick',
  'retire',
  'packed-writes',
  'write-sequence',
  'script-kill',
  'recall',
  'key-sizes',
  'session-open',
  'session-close',
  'session-touch',
  'sessions-forget',
  'shard-adopt',
  'shard-mark',
  'search-pin',
  'txn-continue',
  'txn-run',
  'txn-write',
  'txn-commit',
  'txn-finish',
  'txn-inquire',
  'txn-forget',
  'member-list',
  'member-add',
  'member-remove',
  'member-promote',
  'member-transfer',
]);

export function footprintOf(request: Request): Footprint {
  if (KEYLESS.has(request.type)) return NONE;
  if (isPoint(request)) return request.bucket === SYSTEM_BUCKET ? NONE : keysOf(request);
  switch (request.type) {
    case 'script':
      return keysOf(request);
    case 'transaction':
      return unionOf(request.guards, [...request.success, ...request.failure]);
    case 'program':
      return unionOf(request.guards, request.steps);
    case 'session-write':
    case 'shard-session-write':
    case 'lane-write':
      return footprintOf(request.write);
    case 'txn-prepare':
      return request.locks ?? 'all';
    default:
      return 'key' in request ? [request] : 'all';
  }
}

function unionOf(guards: readonly OfKey[], steps: readonly Request[]): Footprint {
  const keys = [...guards];
  for (const step of steps) {
    const footprint = footprintOf(step);
    if (footprint === 'all') return 'all';
    for (const key of footprint) keys.push(key);
  }
  return keys;
}

/** Returns an error, mostly `WRONG_SHARD` or `LOCKED`, if the group must not execute the request in this state, otherwise null. */
export function shardRefusal(state: Holdings, request: Request): Result | null {
  // The most common write needs no list of keys.
  if (request.type === 'set' && state.intents.size === 0 && hasSlot(state, slotOfSet(request))) return null;
  if (request.type === 'shard-split' && !(request.at > state.first && request.at < state.end))
    return WRONG_SHARD;
  const footprint = footprintOf(request);
  if (footprint === 'all') {
    // A search on a pinned state does not depend on this one.
    if ('pinned' in request) return null;
    if (!isShard(state) || (request.type === 'txn-prepare' && request.end !== state.end)) return WRONG_SHARD;
    if ('lock' in request && request.lock !== undefined)
      return state.intents.has(request.lock) ? null : LOCKS_LATE;
    if (state.intents.size > 0 && isKeyScan(request) && !mayWriteIn(state, rangeOfScan(request))) return null;
    const readsJournal = request.type === 'feed' && request.of !== undefined;
    return state.intents.size > 0 && !readsJournal ? LOCKED : null;
  }
  // A script without keys may still touch some, so the first group leaves it to a shard.
  if (!isShard(state) && isEvaluated(request)) return WRONG_SHARD;
  for (const { key } of footprint) if (!hasKey(state, key)) return WRONG_SHARD;
  if (state.intents.size === 0) return null;
  // The journal will show what such a transaction has written.
  if (request.type === 'scan-check') return mayWriteAnywhere(state) ? LOCKED : null;
  // A round may be running this very script, and will record that in its lane.
  if (
    isEvaluated(request) &&
    request.once !== undefined &&
    footprint.length === 0 &&
    isLocked(state, lockName(laneLockOf(request.once)))
  )
    return LOCKED;
  return footprint.some((key) => isLocked(state, lockName(key))) ? LOCKED : null;
}

/** Stands in for the keys of a script that declares none, so that two attempts in one lane exclude each other. Its slot is 0. */
export function laneLockOf(once: ScriptLane | undefined): OfKey {
  return {
    bucket: once === undefined ? ' lane' : ` lane ${once.session} ${once.lane}`,
    key: new Uint8Array(0),
  };
}

function slotOfSet(set: OfKey): number {
  return set instanceof SetInPayload ? slotOfRange(set.payload, set.keyStart, set.keyEnd) : slotOf(set.key);
}

/** A footprint in the form that is quick to compare with many others. Null stands for `all`. */
export type LockNames = ReadonlySet<string> | null;

export function lockNamesOf(request: Request): LockNames {
  const footprint = footprintOf(request);
  return footprint === 'all' || request.type === 'scan-check' ? null : new Set(footprint.map(lockName));
}

export function overlap(one: LockNames, other: LockNames): boolean {
  if (one === null || other === null) return one?.size !== 0 && other?.size !== 0;
  const [fewer, more] = one.size < other.size ? [one, other] : [other, one];
  for (const name of fewer) if (more.has(name)) return true;
  return false;
}
