/** A transaction over several shards says in its id whether it may take the elements that are reserved for blocked clients. */

import type { Requester } from '../routing/router_job.ts';

const MARK = '!';
/** Any transaction may after this many attempts, so that none starves. */
const ATTEMPTS_MAX = 8;

/** The end of the id of a transaction's attempt. */
export function priorityMark({ isCalledWaiter }: Requester, attempt: number): string {
  return isCalledWaiter === true || attempt >= ATTEMPTS_MAX ? MARK : '';
}

export function hasPriority(txn: string): boolean {
  return txn.endsWith(MARK);
}
