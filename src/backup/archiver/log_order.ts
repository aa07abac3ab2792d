/**
 * What the logs between two cuts reveal about the order of their entries. Two-phase commit orders a transaction's entries: all
 * that prepare it, then the home's commit, then each other shard's finish, then the entry by which the home forgets it. And a
 * shard's entries follow the split that made it.
 *
 * A part of the logs that lacks an entry must lack all that follow it in this order. Otherwise a restore could find a transaction
 * committed in one shard, and abort it in another. Those entries also came later in time, so no earlier write goes with them.
 */
import type { Write } from '../../kv/requests/request.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import type { Entry, GroupId, Index } from '../../log/entry.ts';
import { writeIn } from './drops.ts';

/** The leaders' times are noted at this distance. */
export const TICK_MS = 1000;

/** The last entry of each group. */
export type Ends = ReadonlyMap<GroupId, Index>;

export interface Place {
  readonly group: GroupId;
  readonly index: Index;
}

interface Transaction {
  readonly commits: Place[];
  readonly finishes: Place[];
  readonly forgets: Place[];
}

interface GroupLog {
  readonly firstIndex: Index;
  lastIndex: Index;
  /** The entries that entries of other groups follow, in ascending order. */
  readonly causes: { readonly index: Index; readonly effects: readonly Place[] }[];
  readonly ticks: { readonly index: Index; readonly timeMs: number }[];
  /** The last entry that makes this shard or another. */
  splitIndex: Index;
  /** The prepared transactions, and whether each locks the whole shard. */
  readonly open: Map<string, boolean>;
  /** Transactions from before the first entry may be open, until one has locked the whole shard. */
  mayHaveEarlier: boolean;
}

export class LogOrder {
  readonly aborted = new Set<string>();
  readonly #logs = new Map<GroupId, GroupLog>();
  readonly #transactions = new Map<string, Transaction>();
  /** The effects of each split entry, by its child and index. Only the split that was not refused gets one. */
  readonly #splits = new Map<string, Place[]>();

  /** Takes each group's entries in order, and a parent's before its child's. */
  add(group: GroupId, entry: Entry): void {
    const { index } = entry;
    const log = this.#logs.getOrInsertComputed(group, () => newLog(index));
    log.lastIndex = index;
    const timed = writeIn(entry);
    if (timed === null) return;
    const { timeMs, write } = timed;
    if (timeMs >= (log.ticks.at(-1)?.timeMs ?? 0) + TICK_MS) log.ticks.push({ index, timeMs });
    this.#addWrite(log, { group, index }, write);
  }

  /** Where the shards other than the home have executed the transaction. */
  finishesOf(txn: string): readonly Place[] {
    return this.#transactions.get(txn)?.finishes ?? [];
  }

  /** An entry from shortly after that time. It follows all splits, lest a wrong clock take whole shards away. */
  firstAfter(group: GroupId, timeMs: number): Place | null {
    const log = this.#logs.get(group);
    const tick = log?.ticks.find((one) => one.timeMs > timeMs);
    return log && tick ? { group, index: Math.max(tick.index, log.splitIndex + 1) } : null;
  }

  /** The largest part of the logs that lacks these entries. It leaves out the groups of which it has none. */
  endsBefore(places: readonly Place[]): Ends {
    const ends = new Map([...this.#logs].map(([group, { lastIndex }]) => [group, lastIndex]));
    const kept = new Map([...this.#logs].map(([group, { causes }]) => [group, causes.length]));
    const lacked = [...places];
    for (let place = lacked.pop(); place !== undefined; place = lacked.pop()) {
      const { group, index } = place;
      if (index > (ends.get(group) ?? 0)) continue;
      ends.set(group, index - 1);
      const causes = this.#logs.get(group)?.causes ?? [];
      let count = kept.get(group) ?? 0;
      while (count > 0 && causes[count - 1].index >= index) lacked.push(...causes[--count].effects);
      kept.set(group, count);
    }
    return new Map([...ends].filter(([group, index]) => index >= (this.#logs.get(group)?.firstIndex ?? 0)));
  }

  #addWrite(log: GroupLog, place: Place, write: Write): void {
    const { group, index } = place;
    const precedes = (effects: readonly Place[]): void => void log.causes.push({ index, effects });
    if (write.type === 'shard-split') {
      const effects: Place[] = [];
      this.#splits.set(`${groupOfShard(write.at)} ${index}`, effects);
      precedes(effects);
      log.splitIndex = index;
    } else if (write.type === 'shard-adopt') {
      this.#splits.get(`${group} ${index}`)?.push(place);
      log.splitIndex = index;
    } else if (write.type === 'txn-prepare' || write.type === 'txn-continue' || write.type === 'txn-write') {
      if (write.type === 'txn-prepare') log.open.set(write.txn, write.locks === null);
      precedes(this.#transaction(write.txn).commits);
    } else if (write.type === 'txn-commit') {
      for (const txn of write.forgets ?? []) this.#transaction(txn).forgets.push(place);
      const { commits, finishes } = this.#transaction(write.txn);
      if (noteEnd(log, write.txn, commits, place)) precedes(finishes);
    } else if (write.type === 'txn-finish' && write.commits) {
      const { finishes, forgets } = this.#transaction(write.txn);
      if (noteEnd(log, write.txn, finishes, place)) precedes(forgets);
    } else if (write.type === 'txn-finish') {
      log.open.delete(write.txn);
      this.aborted.add(write.txn);
    } else if (write.type === 'txn-forget') this.#transaction(write.txn).forgets.push(place);
  }

  #transaction(txn: string): Transaction {
    const found = this.#transactions.getOrInsertComputed(txn, () => ({
      commits: [],
      finishes: [],
      forgets: [],
    }));
    return found;
  }
}

/** Whether the entry ends the transaction in its shard, and if so notes it. A repeat does nothing, and may come at any time. */
function noteEnd(log: GroupLog, txn: string, noted: Place[], place: Place): boolean {
  const isRepeat = noted.at(-1)?.group === place.group || !(log.open.has(txn) || log.mayHaveEarlier);
  if (isRepeat) return false;
  if (log.open.get(txn) === true) log.mayHaveEarlier = false;
  log.open.delete(txn);
  noted.push(place);
  return true;
}

function newLog(firstIndex: Index): GroupLog {
  const lists = { causes: [], ticks: [], open: new Map() };
  return { firstIndex, lastIndex: firstIndex, splitIndex: 0, mayHaveEarlier: true, ...lists };
}
