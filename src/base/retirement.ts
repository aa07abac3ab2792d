/** A **retired** cluster serves no more data, because a standby has taken its place. These are its words to clients. */

export interface Retirement {
  /** The addresses at which clients reach the standby's nodes. Empty if the standby may not send them anywhere. */
  readonly successor: readonly string[];
  /** The random ids of those nodes' directories. Two standbys may have the same addresses. */
  readonly ids: readonly string[];
  /** They have been promoted. Only the first group learns that. */
  readonly isServing: boolean;
}

export function isInFavourOf(
  retirement: Pick<Retirement, 'ids'> | null | undefined,
  ids: readonly string[],
): boolean {
  return retirement?.ids.some((id) => ids.includes(id)) === true;
}

/** It begins as a replica's answer does in Redis, since libraries react to that. */
const REFUSAL =
  "READONLY You can't write against a read only replica. This cluster has retired in favour of ";
const MOVED = 'the cluster has moved to ';

export const RETIRED_MESSAGE = new RegExp(`^${REFUSAL}`);

export function retiredMessage({ successor }: Retirement): string {
  return REFUSAL + (successor.join() || 'its standby');
}

/** A node ends the connection of a driver or a proxy with this, once the successor serves. */
export function movedMessage({ successor }: Retirement): string {
  return MOVED + successor.join();
}

/** The list of addresses in a `movedMessage`, after the address of the node that has sent it. Null for any other message. */
export function successorIn(message: string): string | null {
  return new RegExp(`^\\S+: ${MOVED}(\\S+)$`).exec(message)?.[1] ?? null;
}

/** How a standby refuses a command. A follower finds the primary by it, since the standby may be where its primary was. */
export function askPrimaryMessage(command: string, primary: readonly string[]): string {
  return `a standby does not serve '${command}': ask the primary${primary.length === 0 ? '' : ` at ${primary.join()}`}`;
}

/** The addresses in an `askPrimaryMessage`. */
export function primaryIn(message: string): string[] {
  return /: ask the primary at (\S+)$/.exec(message)?.[1].split(',') ?? [];
}
