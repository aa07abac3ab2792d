/**
 * How a primary learns that its standby was promoted, without a login that either side may have lost by then.
 *
 * Each node of a standby has a secret id, and gives the primary only its **digest**. Nobody says the id before the promotion. So
 * whoever knows it proves the promotion, and nothing else is taken from them. All answers are simple strings.
 *
 * - `SUCCESSION TELL id...`, from the successor. It answers `RETIRED`, or `UNKNOWN`.
 * - `SUCCESSION ASK digest...`, from the primary. It answers the ids of the promoted nodes, `UNKNOWN`, or for a standby
 *   `CURRENT` if its primary answers it, and else `FOLLOWING`.
 * - `SUCCESSION FOLLOWS secret name digest lag`, from a standby of a history. It answers `FOLLOWING`, or `UNKNOWN`.
 */

import { utf8 } from '../../codec/bytes.ts';
import type { Secrets } from '../../io/secrets.ts';

export const SuccessionAnswer = {
  Retired: 'RETIRED',
  Current: 'CURRENT',
  Following: 'FOLLOWING',
  Unknown: 'UNKNOWN',
} as const;

/** Enough for the nodes of all promotions that a cluster remembers. */
export const SUCCESSION_WORDS_MAX = 256;

export function digestOfId(secrets: Pick<Secrets, 'sha256'>, id: string): string {
  return secrets.sha256(utf8(`standby ${id}`));
}

/** The key in the system bucket that holds an `Invitation`, as JSON. */
export const INVITATION_KEY = 'invitation';

/** A cluster with a continuous backup stores it, so that a standby of that backup can report without a login. */
export interface Invitation {
  /** A restored or promoted cluster has another, and so ignores the invitation. */
  readonly history: string;
  readonly secret: string;
  /** The addresses at which the backup reaches the members. */
  readonly members: readonly string[];
  /** The addresses in the Raft configuration. When they change, the invitation is written again. */
  readonly configured: string;
}

export function parseInvitation(
  text: string | null | undefined,
  history: string | null | undefined,
): Invitation | null {
  const invitation: Invitation | null = JSON.parse(text ?? 'null');
  return invitation?.history === history ? invitation : null;
}
