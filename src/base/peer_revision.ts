import { EnvelopeError } from './errors.ts';

/**
 * The **capabilities** that the last release lacks, and the peer revision that brought each. A node announces its own revision in
 * each hello and pong, and is sent nothing newer. A leader proposes a new kind of entry only once every member knows it.
 */
export const PeerRevision = {
  /** Peers prove that they belong to a cluster whose clients need a login. */
  PeerProofs: 21,
  /** The cluster's time returns to clocks that were corrected. */
  CorrectedTime: 21,
  /** Pruning keeps the expiry entry of a locked key. */
  KeptExpiries: 21,
  /** `AGGREGATE COUNT` for sorted sets. */
  CountingAggregate: 21,
  /** `EXPORT` reads a key of any size at one instant. */
  WholeKeyExports: 21,
  /** WATCH sees a field of a hash expire. */
  WatchedFields: 21,
  /** A scan of all shards shows one instant. */
  InstantScans: 21,
  /** Redis' answers are the only ones, and `JSON.*` computes exactly with all integers. */
  RedisAnswers: 21,
  /** VINDEX makes search indexes, and a tick migrates the vector indexes that are stored. */
  VectorFronts: 21,
  /** Search shows one instant on shards and runs in transactions, and indexes log the changes of their posting lists. */
  SearchChanges: 21,
  /** The requests that go to another coordinator together share one lane. */
  MemberLanes: 21,
  /** Unions, intersections and differences of sets are built in order, into full leaves. */
  LoadedTrees: 21,
  /** Filters, sketches and time series. */
  Sketches: 21,
  /** A primary retires in favour of its standby. */
  Retirement: 21,
  /** A node takes a cut through all groups on behalf of a tool. */
  NearCuts: 21,
  /** `ABSENT key SINCE revision` in a transaction. */
  AbsentSince: 21,
  /** A bitmap goes to another shard in pieces. */
  StagedBitmaps: 21,
  /** A write such as GETDEL answers a long bitmap in pieces. */
  WritesInPieces: 21,
} as const;

export type Capability = (typeof PeerRevision)[keyof typeof PeerRevision];

/** The peer revision of this release: the highest of `PeerRevision`. */
export const PEER_REVISION = 21;
/**
 * The peer revision of the last release. Every node uses at least this one, and refuses a peer that does not. So nothing up to
 * it is a capability.
 */
export const OLDEST_PEER_REVISION = 20;
/** The release that brought `OLDEST_PEER_REVISION`. */
export const LAST_RELEASE = '1.2.0';

/** @throws EnvelopeError `FORMAT` if the file's mark is above the revision that its reader knows. */
export function assertKnownMark(path: string, mark: number, known = PEER_REVISION): void {
  if (mark <= known) return;
  throw new EnvelopeError(
    'FORMAT',
    `${path} holds data of peer revision ${mark}, and this version reads up to ${known}: use the version that wrote it, or a later one`,
  );
}

/** Whether a node of that peer revision has the capability. */
export function knows(revision: number, capability: Capability): boolean {
  return revision >= capability;
}

/** Whether all members have the capability, so that a request or a log entry may use it. */
export function mayUse(cluster: { readonly commonRevision?: () => number }, capability: Capability): boolean {
  return knows(cluster.commonRevision?.() ?? OLDEST_PEER_REVISION, capability);
}
