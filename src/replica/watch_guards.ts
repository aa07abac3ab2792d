/**
 * Decides the `missing` guards of a request at the leader (`kv/transactions/watch.ts`), directly before the request enters the log. The journal
 * covers the applied entries, and the leader's proposals cover the rest.
 *
 * Each such guard becomes a comparison of the key's revision: `= 0` if nothing has changed the keys, otherwise `< 0`, which never
 * holds. So replicas need no journal, and the log has no new kind of entry. Any doubt makes the transaction fail.
 */

import { sometimes } from '../base/rare.ts';
import { LOCKED } from '../kv/operations/footprint.ts';
import { isPoint, isWrite, keysOf, operationOf } from '../kv/operations/operation.ts';
import { KeyMap } from '../kv/records/key_map.ts';
import { lentStoreKey, storeKey } from '../kv/records/key_space.ts';
import type { Guard, OfKey, Request, Write } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import type { StateMachine } from '../kv/state_machine.ts';

type MissingGuard = Extract<Guard, { type: 'missing' }>;

/** The request to log or evaluate, or why it must be sent again. */
export type Decided<R> = { readonly request: R; readonly refusal: null } | { readonly refusal: Result };

const CATCHING_UP = errorResult('unavailable', 'the leader is catching up with its log');
/** Frequent writes that leave a missing key alone. Any other write of a key but its deletion counts as creating it. */
const NEVER_CREATING: ReadonlySet<string> = new Set([
  'delete-compared',
  ...['get-delete', 'get-expire', 'expire', 'persist', 'hash-delete', 'set-remove', 'set-pop'],
  ...['list-pop', 'list-pop-first', 'list-remove', 'list-trim'],
  ...['zset-pop', 'zset-pop-first', 'zset-remove', 'zset-remove-range'],
]);

export function hasMissingGuards(request: Request): boolean {
  if (request.type === 'set') return false;
  if ('guards' in request) return request.guards.some(isMissing);
  return isSessionWrite(request) && hasMissingGuards(request.write);
}

/** @param pending The writes in the log after the applied entries; null if they are not all known. */
export function decideGuards<R extends Request>(
  request: R,
  machine: StateMachine,
  pending: readonly Write[] | null,
): Decided<R> {
  const known: Request = request;
  if (isSessionWrite(known)) {
    const inner = decideGuards(known.write, machine, pending);
    return inner.refusal === null ? { request: { ...request, write: inner.request }, refusal: null } : inner;
  }
  if (!('guards' in known)) return { request, refusal: null };
  if (pending === null) return { refusal: CATCHING_UP };
  const missing = known.guards.filter(isMissing);
  // The pending end of a transaction over shards does not name its keys, but they are still locked.
  const locked = machine.shardRefusal({ type: 'transaction', guards: missing, success: [], failure: [] });
  if (locked === LOCKED) return { refusal: LOCKED };
  // One guard that fails decides for all.
  const [strict, plain] = [missing.filter(seesDeletions), missing.filter((guard) => !seesDeletions(guard))];
  const { journal } = machine;
  const isChanged =
    journal.mayHavePut(storeKeysOf(plain)) ||
    journal.mayHaveTouched(storeKeysOf(strict)) ||
    willChange(missing, pending);
  if (isChanged) sometimes('a watched key was missing and may have been created');
  const guards = known.guards.map(
    (guard): Guard =>
      isMissing(guard)
        ? { type: 'revision', bucket: guard.bucket, key: guard.key, is: isChanged ? '<' : '=', revision: 0 }
        : guard,
  );
  return { request: { ...request, guards }, refusal: null };
}

function isMissing(guard: Guard): guard is MissingGuard {
  return guard.type === 'missing';
}

function isSessionWrite(
  request: Request,
): request is Extract<Write, { type: 'session-write' | 'shard-session-write' | 'lane-write' }> {
  const { type } = request;
  return type === 'session-write' || type === 'shard-session-write' || type === 'lane-write';
}

function seesDeletions(guard: MissingGuard): boolean {
  return guard.seesDeletions === true;
}

function storeKeysOf(guards: readonly MissingGuard[]): { key: Uint8Array; since: number }[] {
  return guards.map(({ bucket, key, since }) => ({ key: storeKey(bucket, key), since }));
}

function willChange(guards: readonly MissingGuard[], pending: readonly Write[]): boolean {
  if (pending.length === 0) return false;
  const watched = new KeyMap<{ readonly key: Uint8Array }>();
  for (const { bucket, key } of guards) watched.set({ key: storeKey(bucket, key) });
  const isWatched = ({ bucket, key }: OfKey): boolean =>
    watched.get(lentStoreKey(bucket, key, 0, key.length)) !== undefined;
  const isStrict = guards.some(seesDeletions);
  const changes = (write: Request): boolean => {
    if (isSessionWrite(write)) return changes(write.write);
    if (write.type === 'transaction') return write.success.some(changes) || write.failure.some(changes);
    if (write.type === 'delete' || write.type === 'flush-keys')
      return isStrict && keysOf(write).some(isWatched);
    if (write.type === 'drop-bucket') return isStrict && guards.some(({ bucket }) => bucket === write.bucket);
    if (write.type === 'drop-all') return isStrict;
    // These do not show their keys.
    if (write.type === 'packed-writes' || write.type === 'write-sequence' || write.type === 'batch')
      return true;
    if (!isPoint(write) || !isWrite(write) || NEVER_CREATING.has(write.type)) return false;
    const { onlyReadsFirstKey, onlyWritesFirstKey } = operationOf(write);
    const start = onlyReadsFirstKey || write.type === 'list-move' ? 1 : 0;
    return keysOf(write)
      .slice(start, onlyWritesFirstKey ? 1 : undefined)
      .some(isWatched);
  };
  return pending.some(changes);
}
