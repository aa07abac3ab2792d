/**
 * The graph of which transaction must come before which (Adya, 1999):
 *
 *     ww        the second appended right after the first
 *     wr        the second read a list that ends with an append of the first
 *     rw        the first read a list that lacks an append of the second
 *     process   one process ran the first, and then the second
 *     realtime  the first returned before the second was called
 *
 * Where many transactions come before many others, the edges pass through a junction, so their number stays linear. A path from
 * one transaction through junctions to another counts as one edge, of the kind that it starts with.
 *
 * A failed transaction has no edges. One of unknown outcome has no reads and no end, so an edge leaves it only if a read shows
 * its append, which proves that it committed.
 */
import type { Order } from './levels.ts';
import type { Key, ListHistory, Transaction } from './transactions.ts';

export type EdgeKind = 'ww' | 'wr' | 'rw' | 'process' | 'realtime';

export interface Edge {
  readonly to: number;
  /** `onward` leaves a junction. */
  readonly kind: EdgeKind | 'onward';
  readonly key: Key | null;
}

export class DependencyGraph {
  /** The first nodes are the transactions, by index. The others are junctions. */
  readonly transactions: readonly Transaction[];
  /** The edges that leave each node. */
  readonly edges: Edge[][];
  /** For each node, the highest index of a transaction with an edge to it, or -1. */
  readonly latestSource: number[];

  constructor({ transactions, keys }: ListHistory, order: Order) {
    this.transactions = transactions;
    this.edges = transactions.map(() => []);
    this.latestSource = transactions.map(() => -1);
    for (const key of keys) this.#linkKey(key);
    const possible = transactions.filter(({ outcome }) => outcome !== 'fail');
    if (order !== 'data') this.#linkProcesses(possible);
    if (order === 'realtime') this.#linkTimes(possible);
  }

  isJunction(node: number): boolean {
    return node >= this.transactions.length;
  }

  #addJunction(): number {
    this.latestSource.push(-1);
    return this.edges.push([]) - 1;
  }

  #link(from: number, to: number, kind: Edge['kind'], key: Key | null = null): void {
    if (from === to) return;
    this.edges[from].push({ to, kind, key });
    const source = this.isJunction(from) ? this.latestSource[from] : from;
    this.latestSource[to] = Math.max(this.latestSource[to], source);
  }

  #linkKey(key: Key): void {
    const { reads, appends, order } = key;
    for (const { by, list } of reads) {
      const writer = appends.get(list[list.length - 1])?.by;
      if (writer !== undefined && writer.outcome !== 'fail') this.#link(writer.index, by.index, 'wr', key);
    }
    if (order === null) return;
    for (let at = 1; at < order.length; at++)
      this.#link(order[at - 1].by.index, order[at].by.index, 'ww', key);
    const lastReaders = new Set<number>();
    for (const { by, list } of reads) {
      if (list.length === order.length) lastReaders.add(by.index);
      else this.#link(by.index, order[list.length].by.index, 'rw', key);
    }
    const unreadWriters = new Set<number>();
    for (const { by, position } of appends.values())
      if (position >= order.length && by.outcome !== 'fail') unreadWriters.add(by.index);
    const last = order.at(-1);
    if (last !== undefined) for (const writer of unreadWriters) this.#link(last.by.index, writer, 'ww', key);
    this.#linkUnread(lastReaders, unreadWriters, key);
  }

  /** Each reader comes before each writer, except itself. A ring connects those that are both. */
  #linkUnread(readers: ReadonlySet<number>, writers: ReadonlySet<number>, key: Key): void {
    const linkAll = (sources: ReadonlySet<number>, targets: ReadonlySet<number>): void => {
      if (sources.size === 0 || targets.size === 0) return;
      const junction = this.#addJunction();
      for (const source of sources) this.#link(source, junction, 'rw', key);
      for (const target of targets) this.#link(junction, target, 'onward');
    };
    const both = readers.intersection(writers);
    linkAll(readers.difference(both), writers);
    linkAll(both, writers.difference(both));
    const ring = [...both];
    for (const [at, node] of ring.entries()) this.#link(node, ring[(at + 1) % ring.length], 'rw', key);
  }

  #linkProcesses(transactions: readonly Transaction[]): void {
    const lastDone = new Map<number | string, Transaction>();
    for (const transaction of transactions) {
      const { process, call } = transaction.call;
      const last = lastDone.get(process);
      // Transactions of one process that overlap have no order.
      if (last !== undefined && endOf(last) <= call) this.#link(last.index, transaction.index, 'process');
      if (transaction.outcome === 'ok') lastDone.set(process, transaction);
    }
  }

  /** A chain of junctions stands for time. A transaction enters it when it returns, and is reached from it when it is called. */
  #linkTimes(transactions: readonly Transaction[]): void {
    const done = transactions.filter(({ outcome }) => outcome === 'ok').sort((a, b) => endOf(a) - endOf(b));
    let returned = 0;
    let now: number | null = null;
    for (const { index, call } of transactions) {
      const hasMoreReturned = (): boolean => returned < done.length && endOf(done[returned]) < call.call;
      if (hasMoreReturned()) {
        const next = this.#addJunction();
        if (now !== null) this.#link(now, next, 'onward');
        now = next;
        while (hasMoreReturned()) this.#link(done[returned++].index, now, 'realtime');
      }
      if (now !== null) this.#link(now, index, 'onward');
    }
  }
}

function endOf({ call }: Transaction): number {
  return call.return ?? Number.POSITIVE_INFINITY;
}
