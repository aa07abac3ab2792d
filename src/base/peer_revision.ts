import { EnvelopeError } from './errors.ts';

/**
 * The **capabilities** that the last release lacks, and the peer revision that brought each. A node announces its own revision in
 * each hello and pong, and is sent nothing newer. A leader proposes a new kind of entry only once every member knows it.
 */
export const PeerRevision = {
  /** Queries by labels reduce their groups as they go. */
  LongReplies: 22,
  /** Retention of a series counts from the present, rules sum up a bucket once, and ranges aggregate by time. */
  PresentRetention: 22,
  /** Indexes of JSON take only documents. */
  OnlyDocuments: 22,
  /** An export shows one instant. */
  InstantExports: 22,
  /** The forms of Redis 8.12. */
  Redis812: 22,
  /** A deadline that was given as a point in time stays that point. */
  FixedDeadlines: 22,
  /** Deadlines may lie in the far future. */
  FarDeadlines: 22,
  /** An undo has commands for its marks, and groups note their deletions for it. */
  UndoMarks: 22,
} as const;

export type Capability = (typeof PeerRevision)[keyof typeof PeerRevision];

/** The peer revision of this release: the highest of `PeerRevision`. */
export const PEER_REVISION = 22;
/**
 * The peer revision of the last release. Every node uses at least this one, and refuses a peer that does not. So nothing up to
 * it is a capability.
 */
export const OLDEST_PEER_REVISION = 21;
/** The release that brought `OLDEST_PEER_REVISION`. */
export const LAST_RELEASE = '2.0.0';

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
