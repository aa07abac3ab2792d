/** Reports which version each member runs, and whether an upgrade is complete. Nothing but the status depends on it. */
import { knows, PeerRevision } from '../../base/peer_revision.ts';
import type { NodeId } from '../../raft/message.ts';

export interface MemberVersion {
  readonly id: NodeId;
  /** Null if the member has not been heard since this node started. */
  readonly version: string | null;
  readonly revision: number | null;
}

export type UpgradeStage = 'held' | 'incomplete' | 'complete';

/** Every build that announces no version has this one. */
export const UNANNOUNCED = '0.1.0';
const UNKNOWN = 'unknown';
/** A version appears in INFO, where spaces and line ends separate fields. */
const VERSION = /^[\w.+-]{1,64}$/;

/** Reads the last field of the message `Revisions`. */
export function decodeVersion(field: unknown): string {
  if (field === undefined) return UNANNOUNCED;
  return typeof field === 'string' && VERSION.test(field) ? field : UNKNOWN;
}

/** A member from before revision 12 sends no such message, so its revision shows its version. */
export function memberVersion(id: NodeId, announced: string | null, revision: number | null): MemberVersion {
  const isSilent = revision !== null && !knows(revision, PeerRevision.SecondVersions);
  return { id, version: isSilent ? UNANNOUNCED : announced, revision };
}

/** @param stage The verdict if all members run one version. */
export function versionFields(
  members: readonly MemberVersion[],
  stage: UpgradeStage = 'complete',
): Record<string, string> {
  const columns = (['version', 'revision'] as const).map((name) =>
    members.map((one) => one[name] ?? UNKNOWN),
  );
  const [versions, revisions] = columns.map((column) =>
    column.map((value, at) => `${members[at].id}=${value}`).join(' '),
  );
  const differ = columns.some((column) => new Set(column.filter((value) => value !== UNKNOWN)).size > 1);
  const areKnown = members.length > 0 && !columns.flat().includes(UNKNOWN);
  return {
    versions,
    peer_revisions: revisions,
    upgrade: differ ? 'incomplete' : areKnown ? stage : UNKNOWN,
  };
}

export interface OutdatedMember {
  /** Null if all members are upgraded, but the upgrade is not finished. */
  readonly id: number | null;
  readonly revision: number;
}
