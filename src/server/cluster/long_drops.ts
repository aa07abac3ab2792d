/** Before FT.DROPINDEX ... DD, has each shard delete most of the documents, in entries of a bounded size (`kinds/search/drop_documents.ts`). */

// The package's types need this declaration of the request.
import '../../kinds/search/drop_documents.ts';
import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import { witness } from '../../base/witness.ts';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { infoOf } from '../../kinds/search/answer/inspect.ts';
import { UNKNOWN_INDEX } from '../../kinds/search/define/definition.ts';
import { valueOfResult } from '../../kinds/search/values.ts';
import { bytesOf, countOf, itemsOf } from '../../kv/requests/division.ts';
import type { Request, RequestOf } from '../../kv/requests/request.ts';
import { errorResult, hasReason, type Result } from '../../kv/requests/result.ts';
import { CALLER_GONE } from '../../replica/refusal.ts';
import { isClusterFailure, isUnknown, type Requester } from './routing/router_job.ts';
import { isError, type Target, type Task } from './shards/shard_calls.ts';
import type { Shards } from './shards.ts';

/** What became of the lots. With a failure, the drop must not follow. */
export interface Lots {
  readonly hasDeleted: boolean;
  readonly failure: Result | null;
  /** The name of their index, if it is known. An alias may move meanwhile. */
  readonly index?: string;
}

const START = new Uint8Array(0);
const UNFINISHED = errorResult(
  'unknown',
  'FT.DROPINDEX has deleted some documents, but was interrupted: send it again',
);

const MIGHT_DELETE_STRINGS = errorResult(
  'invalid',
  'FT.DROPINDEX DD might delete strings that this index ON JSON has taken for documents: leave out DD, or finish the upgrade first',
);

export function isLongDrop(request: Request): boolean {
  return dropIn(request) !== null;
}

/** A failure after a deletion must not say that nothing has happened. */
export function resultAfter({ hasDeleted }: Lots, result: Result): Result {
  return hasDeleted && isClusterFailure(result) && !isUnknown(result) ? UNFINISHED : result;
}

export function* deleteLots(shards: Shards, request: Request, requester: Requester): Task<Lots> {
  const { map, first, sessions, options, peers } = shards;
  const bucket = dropIn(request)?.bucket ?? '';
  let index = dropIn(request)?.index ?? '';
  const once =
    'number' in request
      ? [request.session, request.number, ...('lane' in request ? [request.lane ?? 0] : [])]
      : [];
  let hasDeleted = false;
  // The drop itself will be refused in a session that is not open.
  if (request.type === 'session-write' && 'type' in (yield* sessions.prove(request)))
    return { hasDeleted, failure: null };
  const indexedJson = mayUse(peers, PeerRevision.OnlyDocuments) ? 'documents' : undefined;
  if (indexedJson === undefined) {
    const lots = yield* lotsBeforeUpgrade(shards, { bucket, index, once }, requester);
    if (lots !== null) return lots;
  }
  /** Where each target continues. Null if it has few enough documents. */
  const places = new Map<Target, Uint8Array | null>();
  for (;;) {
    // The last shard goes first, since it has the answer if this is a repeat.
    const targets: Target[] = map.isSplit ? map.all.toReversed() : [first];
    const open = (places.size === 0 ? targets.slice(0, 1) : targets).filter(
      (one) => places.get(one) !== null,
    );
    if (open.length === 0) return { hasDeleted, failure: null, index };
    if (requester.hasGivenUp) return { hasDeleted, failure: CALLER_GONE };
    const answers = yield open.map((target) => ({
      target,
      batch: [
        {
          type: 'search-delete-lot',
          bucket,
          index,
          from: places.get(target) ?? START,
          once,
          indexedJson,
        } as const,
      ],
      requester,
    }));
    const results = answers.map(([result]) => result);
    for (const [at, result] of results.entries()) {
      const [count, next, name] = itemsOf(result);
      if (result.type === 'list') index = fromUtf8(bytesOf(name) ?? START);
      hasDeleted ||= countOf(count) > 0;
      if (result.type === 'list') places.set(open[at], bytesOf(next));
    }
    if (results.some(({ type }) => type === 'nothing')) return { hasDeleted, failure: null };
    const failure = results.find(isUnknown) ?? results.find(isError);
    if (failure === undefined) requester.onProgress?.(options.clock.monotonicMs());
    else if (!map.isSplit && hasReason(failure, 'wrong-shard')) map.learn(0);
    else return { hasDeleted, failure };
  }
}

/**
 * Until an upgrade is finished, an index `ON JSON` also has strings, and every entry that the last release knows would delete them.
 * @returns null if the lots may begin.
 */
function* lotsBeforeUpgrade(
  { map, first }: Shards,
  { bucket, index, once }: Pick<RequestOf<'search-delete-lot'>, 'bucket' | 'index' | 'once'>,
  requester: Requester,
): Task<Lots | null> {
  function* askLastShard(request: Request): Task<Result> {
    for (;;) {
      const target = map.isSplit ? map.all[map.all.length - 1] : first;
      const [[result]] = yield [{ target, batch: [request], requester }];
      if (target !== first || !hasReason(result, 'wrong-shard')) return result;
      if (!map.isSplit) map.learn(0);
    }
  }
  const words = [utf8(index)];
  const info = yield* askLastShard({ type: 'search', bucket, command: 'info', words, limit: 1, from: START });
  if (info.type === 'error')
    return info.message === UNKNOWN_INDEX ? null : { hasDeleted: false, failure: info };
  if (infoOf(valueOfResult(info)).definition.on !== 'JSON') return null;
  if (once.length === 0) return { hasDeleted: false, failure: MIGHT_DELETE_STRINGS };
  // A repeat must get its first answer. No index has the empty name, so this lot only tells whether there is one.
  const lot = yield* askLastShard({ type: 'search-delete-lot', bucket, index: '', from: START, once });
  if (lot.type === 'nothing') return { hasDeleted: false, failure: null };
  return { hasDeleted: false, failure: isError(lot) ? lot : MIGHT_DELETE_STRINGS };
}

/** The drop that follows the lots. Once they have deleted documents, it names their index, and not an alias. */
export function dropAfter({ hasDeleted, index }: Lots, request: Request): Request {
  const drop = dropIn(request);
  if (drop === null || !hasDeleted || index === undefined || index === drop.index) return request;
  const write = { ...drop, index };
  const named =
    request.type === 'lane-write' || request.type === 'session-write' ? { ...request, write } : write;
  witness?.onDerived(named, request);
  return named;
}

function dropIn(request: Request): RequestOf<'search-define'> | null {
  const write = request.type === 'lane-write' || request.type === 'session-write' ? request.write : request;
  return write.type === 'search-define' && write.action === 'drop-with-documents' ? write : null;
}
