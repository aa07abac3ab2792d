/** The options of a router, its record of a batch, and the errors that it answers with. */

import type { Clock } from '../../../io/clock.ts';
import type { Random } from '../../../io/random.ts';
import { isWrite, peerRevisionNeeded } from '../../../kv/operations/operation.ts';
import type { BatchDone, Caller, RequestBatch } from '../../../kv/operations/request_batch.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { GroupId } from '../../../log/entry.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { WriteAdmission } from '../../connection/write_admission.ts';
import type { RouterTimeouts } from '../../options/node_options.ts';
import type { OutdatedMember } from '../../peers/member_versions.ts';
import { PEER_REVISION, type PeerFrame } from '../../peers/peer_protocol.ts';
import { upgradeRefusal } from './batch_frames.ts';
import type { OwnOrigin } from './origins.ts';

export type RoutedReplica = Pick<
  Replica,
  'isLeader' | 'isAlone' | 'leader' | 'leaderTerm' | 'decidedIndex' | 'servesReads' | 'execute'
> & {
  /** A shard that a split has just made gets until this time to elect its first leader. */
  readonly expectsLeaderUntilMs?: number;
  /** Whether the request is a feed that this node's replica can answer once its shard has no locks. */
  keepsChangesOf?(request: Request): boolean;
};

import type { Fence } from './fence.ts';

export interface RouterOptions {
  readonly group: GroupId;
  readonly replica: RoutedReplica;
  readonly clock: Clock;
  readonly random: Random;
  readonly timeouts: RouterTimeouts;
  /** Limit on the batches that wait for a leader. */
  readonly waitingMax: number;
  /** Admits the writes that peers forward, for all of the node's groups. */
  readonly forwardedWrites?: WriteAdmission;
  readonly fence?: Fence;
  /** Returns false if the frame was certainly not sent. */
  readonly send: (to: NodeId, frame: PeerFrame) => boolean;
  /** See `Peers.peerRevisionOf`. */
  readonly peerRevisionOf: (peer: NodeId) => number;
  /** The member with the oldest protocol revision, or null if none is older than this node. */
  readonly earliestMember: () => OutdatedMember | null;
  /** Probes a deposed leader. If it does not respond soon, the owner calls `onPeerDown`. */
  readonly doubt: (peer: NodeId) => void;
}

export const STOPPING = errorResult('unavailable', 'the node is stopping');
export const NO_LEADER = errorResult('unavailable', 'no leader');
export const LOST = errorResult(
  'unknown',
  'the leader was lost before it answered: the write may or may not take effect',
);

export const LOST_TWICE = errorResult(
  'unavailable',
  'the leader was lost twice while it had this request, so it is not sent to a third',
);

/** The client that waits for a batch. */
export interface Requester {
  /** Set only for a blocked client: whether a leader has called it to take an element. */
  readonly isCalledWaiter?: boolean | undefined;
  /** Monotonic time from which the batch's wait for a leader counts. */
  readonly waitingSinceMs: number;
  /** The client no longer waits and may have retried elsewhere, so the batch must not start. */
  readonly hasGivenUp: boolean;
  /** Restarts the wait for a leader. */
  onProgress?(nowMs: number): void;
}

/** The same client, whose wait for a leader begins anew. */
export function waitingSince(requester: Requester, nowMs: number): Requester {
  return {
    isCalledWaiter: requester.isCalledWaiter,
    waitingSinceMs: nowMs,
    get hasGivenUp() {
      return requester.hasGivenUp;
    },
  };
}

export type Done = (results: readonly Result[]) => void;

export class Job implements Caller {
  /** The requests to execute. It may be cut to the prefix that a leader understands. */
  batch: RequestBatch;
  /** The results received so far, for the first requests of the batch. */
  readonly results: Result[] = [];
  readonly done: Done;
  readonly #requester: Requester | null;
  /** A leader must accept the batch by this time. */
  leaderDeadlineMs: number;
  /** The results must arrive by this time. It moves later while the leader reports that it holds the batch. */
  answerDeadlineMs: number;
  /** An attempt that begins later no longer extends the wait for a leader. */
  readonly retryDeadlineMs: number;
  /** The deadline for `peer`'s response. It moves earlier when that peer is deposed or disconnected. */
  peerDeadlineMs = 0;
  /** The peer that the job's requests were forwarded to. Null while they wait or execute on this node. */
  peer: NodeId | null = null;
  /** Number of requests sent to that peer. */
  sent = 0;
  /** The connection that carried the batch has ended. The response may still arrive on another one. */
  isCutOff = false;
  /** Send these reads to the leader. It may know more than this node, for example that a key has expired. */
  isForLeader = false;
  /** The job was answered `unknown` while this node's replica still had it. */
  isAbandoned = false;
  /** The corruption error that the first read hit. It is the result unless a retry succeeds in time. */
  damage: Result | null = null;
  /** The peers that have vanished without a goodbye while they had the batch. Null until there is one. */
  lostPeers: Set<NodeId> | null = null;
  /** The result if no node accepts the batch in time. */
  refusal = NO_LEADER;
  /** When a replica or a peer last got the batch. */
  dispatchedAtMs = 0;
  /** The origin of the current attempt. Null if its results cannot be recalled. */
  origin: OwnOrigin | null = null;

  constructor(
    batch: RequestBatch,
    done: Done,
    requester: Requester | null,
    leaderDeadlineMs: number,
    answerDeadlineMs: number,
  ) {
    this.batch = batch;
    this.done = done;
    this.#requester = requester;
    this.leaderDeadlineMs = leaderDeadlineMs;
    this.answerDeadlineMs = answerDeadlineMs;
    this.retryDeadlineMs = answerDeadlineMs;
  }

  /** The current attempt has ended. */
  settle(): void {
    if (this.origin !== null) this.origin.isSettled = true;
    this.origin = null;
  }

  get hasGivenUp(): boolean {
    return this.isAbandoned || this.#requester?.hasGivenUp === true;
  }
}

export function isUnknown(result: Result): boolean {
  return result.type === 'error' && result.code === 'unknown';
}

export function hasUnknown(results: readonly Result[]): boolean {
  for (let at = 0; at < results.length; at++) if (isUnknown(results[at])) return true;
  return false;
}

/** Returns the batch's requests up to the first one that a node of this protocol revision does not understand. */
export function prefixUnderstoodBy(revision: number, batch: RequestBatch): RequestBatch {
  const at =
    revision >= PEER_REVISION ? -1 : batch.findIndex((request) => peerRevisionNeeded(request) > revision);
  return at < 0 ? batch : batch.slice(0, at);
}

/** Proposes only writes that every member understands: an unknown entry would stop that member. */
export function executeOnReplica(
  { replica, earliestMember }: RouterOptions,
  batch: RequestBatch,
  done: BatchDone,
  caller: Caller,
): void {
  const earliest = earliestMember();
  const end =
    earliest === null
      ? -1
      : batch.findIndex((request) => isWrite(request) && upgradeRefusal(request, earliest) !== null);
  const refusal = end === 0 ? upgradeRefusal(batch[0], earliest) : null;
  if (refusal !== null) done({ results: [refusal], refusal: null });
  else replica.execute(end < 0 ? batch : batch.slice(0, end), done, caller);
}

export function isWriting({ batch }: Job): boolean {
  return batch.some(isWrite);
}

/** The results up to the last write, when the outcome is unknown. Reads before it fail; those after it can be sent again. */
export function unknownResults(requests: RequestBatch, why: Result): Result[] {
  return requests
    .slice(0, requests.findLastIndex(isWrite) + 1)
    .map((request) => (isWrite(request) ? why : NO_LEADER));
}

export function isClusterFailure(result: Result): boolean {
  return result.type === 'error' && ['unknown', 'unavailable', 'overloaded'].includes(result.code);
}

/** A stale read asks for this node's own state, so it is never forwarded. */
export function isStaleRead(request: Request): boolean {
  return !isWrite(request) && request.readLevel?.consistency === 'stale';
}
