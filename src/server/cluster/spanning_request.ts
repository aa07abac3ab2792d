import { assert } from '../../base/assert.ts';
import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import { isOnceWrite, isPoint, isWrite } from '../../kv/operations/operation.ts';
import { isEvaluated, type Request } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { Once } from '../../kv/shard/shard_sessions.ts';
import { targetOf } from './request_target.ts';
import { isStaleRead, type Requester } from './routing/router_job.ts';
import { call, type Task } from './shards/shard_calls.ts';
import type { Shards } from './shards.ts';
import { isInstantScan, isInstantSearch } from './transactions/instant_scans.ts';

export function* executeSpanning(shards: Shards, request: Request, requester: Requester): Task<Result> {
  const { first, sessions, reads, scans, transactions, peers } = shards;
  if (request.type === 'session-close') sessions.doubt(request.session);
  const refusal = request.type === 'member-remove' ? shards.refusalToRemove(request.id) : null;
  if (refusal !== null) return errorResult('invalid', refusal);
  if (request.type === 'session-close' || request.type === 'member-remove')
    return yield* call(first, request);
  assert(!isEvaluated(request), 'a script across shards runs in a round');
  if (!isWrite(request)) {
    if (isInstantScan(request) && mayUse(peers, PeerRevision.InstantScans))
      return yield* scans.execute(request, requester);
    if (isInstantSearch(request) && mayUse(peers, PeerRevision.SearchChanges))
      return yield* scans.search(request, requester);
    return yield* isPoint(request) && needsOneMoment(request)
      ? transactions.execute(request, null, requester)
      : reads.execute(request, requester);
  }
  if (isOnceWrite(request)) return yield* transactions.execute(request, null, requester);
  if (request.type === 'lane-write') {
    const { type: _type, write, ...once } = request;
    if (isOnceWrite(write)) return yield* transactions.execute(write, once, requester);
  }
  if (request.type !== 'session-write')
    return errorResult('invalid', `'${request.type}' cannot write several shards`);
  const proof: Once | Result = yield* sessions.prove(request);
  if ('type' in proof) return proof;
  const target = targetOf(shards, request);
  if (target === null) return yield* transactions.execute(request.write, proof, requester);
  return yield* call(target, { type: 'shard-session-write', ...proof, write: request.write });
}

/** WATCH needs none, since EXEC checks all its revisions under locks. */
export function needsOneMoment(request: Request): boolean {
  return !isStaleRead(request) && request.type !== 'revisions' && request.type !== 'watch';
}
