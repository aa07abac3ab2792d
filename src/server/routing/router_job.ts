/** The router's record of a run, and the errors that it answers with. */
import { isWrite, type Request, revisionNeeded } from '../../kv/request.ts';
import { errorResult, type Result } from '../../kv/result.ts';
import type { Run } from '../../kv/run.ts';
import type { NodeId } from '../../raft/message.ts';
import { PEER_REVISION } from '../peers/peer_protocol.ts';

export const STOPPING = errorResult('unavailable', 'the node is stopping');
export const NO_LEADER = errorResult('unavailable', 'no leader');
export const LOST = errorResult(
  'unknown',
  'the leader was lost before it answered: the write may or may not take effect',
);

/** The client that waits for a run. */
export interface Requester {
  /** Monotonic time from which the run's wait for a leader counts. */
  readonly waitingSinceMs: number;
  /** The client no longer waits, and may have sent the run again elsewhere: it must not be started. */
  readonly hasGivenUp: boolean;
}

export type Done = (results: readonly Result[]) => void;

/** A run on its way. */
export interface Job {
  readonly run: Run;
  /** Of the requests in front: more are said to follow. */
  readonly results: Result[];
  readonly done: Done;
  readonly requester: Requester | null;
  /** Until then a leader must have taken it. */
  readonly leaderDeadlineMs: number;
  /** Until then whoever works on it must have answered. */
  readonly answerDeadlineMs: number;
  /** Until then the peer must have answered that it was sent to: sooner, when that one leads no more or is gone. */
  peerDeadlineMs: number;
  /** Where it was sent; null while it waits, or is with the replica of this node. */
  peer: NodeId | null;
  /** How many requests in front were sent there. */
  sent: number;
  /** The connection that it was sent by is gone; its answer may still come by another one. */
  isCutOff: boolean;
  /** Reads that could not be answered here: the leader may know more, for one that a key has expired by now. */
  isForLeader: boolean;
  /** What the first read has met on a disk: this is its answer if nobody gives a better one in time. */
  damage: Result | null;
  /** What is said when nobody takes it in time. */
  refusal: Result;
}

/** The requests in front that a node of this revision knows. */
export function knownAt(revision: number, run: Run): Run {
  const at = revision >= PEER_REVISION ? -1 : run.findIndex((request) => revisionNeeded(request) > revision);
  return at < 0 ? run : run.slice(0, at);
}

export function isWriting({ run }: Job): boolean {
  return isWrite(run[0]);
}

/** What this node says of it is final: it was asked for what it holds. */
export function isStaleRead(request: Request): boolean {
  return !isWrite(request) && request.terms?.consistency === 'stale';
}
