import { EnvelopeError } from './errors.ts';

/**
 * The peer revision that brought each **capability**. A node announces its own in each hello and pong, and is sent nothing newer. A leader
 * proposes a new kind of entry only once every member knows it. Revision 0 announces none.
 */
export const PeerRevision = {
  /** Responses come on the connection of their request. */
  AnswersInPlace: 1,
  TurnedAway: 2,
  /** One frame carries several requests. */
  Batches: 3,
  /** Also the cluster secret, and several requests. */
  Users: 4,
  Vectors: 5,
  ErasingEntries: 6,
  /** An earlier leader judges a whole batch by its first request, so it gets only reads, only writes or only scripts. */
  MixedBatches: 7,
  Shards: 8,
  Lanes: 9,
  /** COPY and MEMORY USAGE read the members of a collection. */
  CopiedMembers: 10,
  VectorTools: 10,
  /** Hashes, lists, sets, sorted sets, streams and bit commands. */
  Collections: 11,
  PubSub: 11,
  /** Revision 12 also brought fences. */
  SecondVersions: 12,
  ClusterPorts: 12,
  LockQueues: 12,
  NumberedMessages: 12,
  PackedWrites: 12,
  SharedCursors: 12,
  StopChecks: 12,
  WaitingLines: 12,
  WatchOfMissingKeys: 12,
  ChecksumDigests: 13,
  SharedSources: 13,
  Bundles: 14,
  /** Entries name their batch, whose results a node can recall. */
  Origins: 15,
  /** Scripts in lanes and across shards, and the calls of the proxy. */
  SpanningScripts: 15,
  /** The `JSON.*` commands. */
  JsonPaths: 16,
  /** HEXPIRE and its relatives. */
  FieldExpiry: 16,
  Geo: 16,
  /** Keyspace events, and the feeds behind them and CLIENT TRACKING. */
  Notifications: 16,
  /** Long bitmaps are stored in chunks. */
  ChunkedBitmaps: 16,
  /** DUMP and RESTORE. */
  Payloads: 16,
  /** Requests that correct what those of revision 16 write or report, such as RedisJSON's rules for paths. */
  Corrections: 17,
  /** `JSON.*` requests that count only a share of their document in a transaction. */
  NarrowPaths: 18,
  /** Across shards: reads without locks, rounds that lock keys and that nodes share, and commits that carry the writes. */
  SharedRounds: 19,
  /** The commands and options that Redis 8.2 to 8.8 added to strings, bits and streams, and Redis 8.10's payloads. */
  Redis8Commands: 20,
  /** APPEND and SETRANGE cut a long string into chunks too. */
  ChunkedStrings: 20,
  /** The `FT.*` commands. */
  Search: 20,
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
