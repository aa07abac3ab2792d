/** Reports which version each member runs, and whether an upgrade is complete. Nothing but the status depends on it. */
import type { NodeId } from '../../raft/message.ts';

export interface MemberVersion {
  readonly id: NodeId;
  /** Null if the member has not been heard since this node started. */
  readonly version: string | null;
  readonly revision: number | null;
}

export type UpgradeStage = 'held' | 'incomplete' | 'complete';

export const UNKNOWN = 'unknown';
/** A version appears in INFO, where spaces and line ends separate fields. */
const VERSION = /^[\w.+-]{1,64}$/;

export function decodeVersion(field: unknown): string {
  return typeof field === 'string' && VERSION.test(field) ? field : UNKNOWN;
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
