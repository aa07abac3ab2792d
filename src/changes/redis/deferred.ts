/** Chooses the writes that Redis must not get before the next moment, since it might then show a part of a transaction. */

import { isOfWalk } from '../stream/event.ts';
import { isAcrossShards } from '../stream/event_id.ts';
import { nameOf, type Write } from './multi.ts';

/**
 * Marks the transactions across shards, and those that write a key of an earlier marked one.
 * @param owed The names of the keys whose writes are skipped already.
 * @returns The writes, and the names of the further keys.
 */
export function defer(
  all: readonly Write[],
  owed: ReadonlySet<string>,
): { readonly writes: Write[]; readonly keys: ReadonlySet<string> } {
  const keys = new Set<string>();
  const writes = transactionsIn(all).flatMap((transaction): Write[] => {
    const [{ event, origin }] = transaction;
    if (origin === 'whole' || isOfWalk(event)) return transaction;
    const names = transaction.map((write) => nameOf(write.event));
    if (!isAcrossShards(event) && !names.some((name) => keys.has(name) || owed.has(name))) return transaction;
    for (const name of names) if (!owed.has(name)) keys.add(name);
    return transaction.map((write) => ({ ...write, isDeferred: true }));
  });
  return { writes, keys };
}

function transactionsIn(writes: readonly Write[]): Write[][] {
  const transactions: Write[][] = [];
  for (const write of writes) {
    const last = transactions.at(-1);
    if (last?.[0].event.transaction === write.event.transaction) last.push(write);
    else transactions.push([write]);
  }
  return transactions;
}
