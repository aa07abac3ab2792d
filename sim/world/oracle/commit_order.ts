/**
 * Follows each call through the nodes to its log entries, by the reports of `src/base/witness.ts`, and announces those
 * entries in the order in which they are first applied. A transaction across shards counts at its home's commit, and so does each
 * script of a round, in order.
 *
 * It believes the product only about whether, where and at what time a call executed. If the product is wrong about that,
 * the model's state departs from the real one, and a later answer shows it.
 */
import type { Witness } from '../../../src/base/witness.ts';
import type { Write } from '../../../src/kv/requests/request.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { shardOfGroup } from '../../../src/kv/shard/shard_group.ts';
import type { Moment } from '../../model/database.ts';
import { textOf } from '../../model/reply.ts';
import type { Call } from './call.ts';
import { shardAt, slotOfKey, type Timeline } from './timeline.ts';

/** Where and when one shard has executed its part of a request. */
interface Part {
  readonly first: number;
  readonly nowMs: number;
  readonly index: number;
}

export interface EntryListener {
  onExecuted(call: Call, moment: Moment): void;
  /** The entry has decided the call's answer, and written nothing. */
  onDecided(call: Call, moment: Moment): void;
}

/** A session refuses the write with these words, and does not execute it. */
const REFUSED_BY_SESSION = /is not open|is too old|was given up/;

export class CommitOrder implements Witness {
  /** For each named connection or driver: its calls, by the number of their command or call. */
  readonly senders = new Map<string, Map<number, Call>>();
  onProposal: (write: Write) => void = () => {};
  readonly #timeline: Timeline;
  readonly #listener: EntryListener;
  readonly #commandCounts = new WeakMap<object, number>();
  readonly #calls = new WeakMap<object, Call>();
  readonly #transactions = new Map<string, { readonly calls: Call[]; readonly parts: Part[] }>();
  readonly #frames = new Map<number, readonly (Call | undefined)[]>();
  /** By group, index and term. */
  readonly #proposed = new Map<string, Write>();
  readonly #appliedIndex = new Map<number, number>();
  /** The first group has handed its keys to the shards. */
  #isSplit = false;

  constructor(timeline: Timeline, listener: EntryListener) {
    this.#timeline = timeline;
    this.#listener = listener;
  }

  onCommand(client: { readonly name: string }, request: object | null): void {
    const number = this.#commandCounts.get(client) ?? 0;
    this.#commandCounts.set(client, number + 1);
    if (request !== null) this.onCall(client, number, request);
  }

  onCall({ name }: { readonly name: string }, number: number, request: object): void {
    this.#link(request, this.senders.get(name)?.get(number));
  }

  onDerived(made: object | string, source: object): void {
    const call = this.#callOf(source);
    if (call === undefined) return;
    if (typeof made === 'string') this.#transactionOf(made).calls.push(call);
    else this.#link(made, call);
  }

  onSent(frameId: number, requests: readonly object[]): void {
    const calls = requests.map((request) => this.#callOf(request));
    if (calls.some((call) => call !== undefined)) this.#frames.set(frameId, calls);
  }

  onReceived(frameId: number, requests: readonly object[]): void {
    const calls = this.#frames.get(frameId) ?? [];
    this.#frames.delete(frameId);
    for (const [at, request] of requests.entries()) this.#link(request, calls[at]);
  }

  onProposed(group: number, index: number, term: number, request: object): void {
    const write = request as Write;
    this.onProposal(write);
    const isOfTransaction = write.type === 'txn-prepare' || write.type === 'txn-commit';
    if (write.type === 'shard-split') this.#timeline.addBorder(write.at);
    if (isOfTransaction || write.type === 'shard-split' || this.#callOf(write) !== undefined)
      this.#proposed.set(`${group} ${index} ${term}`, write);
  }

  onEvaluated(request: object, timeMs: number): void {
    this.#calls.get(request)?.timesMs.push(Math.floor(timeMs));
  }

  wantsResult(group: number, index: number, term: number): boolean {
    return index > (this.#appliedIndex.get(group) ?? 0) && this.#proposed.has(`${group} ${index} ${term}`);
  }

  onApplied(group: number, index: number, term: number, applied: object | null, nowMs: number): void {
    if (index <= (this.#appliedIndex.get(group) ?? 0)) return;
    this.#appliedIndex.set(group, index);
    const timeline = this.#timeline;
    const first = shardOfGroup(group);
    const name = `${group} ${index} ${term}`;
    const [write, result] = [this.#proposed.get(name), applied as Result | null];
    this.#proposed.delete(name);
    const isDone = write !== undefined && result !== null && !isRefusal(result);
    const isSplit = isDone && write.type === 'shard-split';
    // The new shard begins with the state before this entry.
    if (isSplit) timeline.setTime(write.at, shardAt(timeline.latest.shards, write.at).nowMs);
    this.#isSplit ||= isSplit || first !== null;
    if (first !== null || !this.#isSplit) timeline.setTime(first ?? 0, nowMs);
    if (isDone && !isSplit) this.#onEntry(write, result, { first: first ?? 0, nowMs, index });
  }

  #onEntry(write: Write, result: Result, part: Part): void {
    if (write.type === 'txn-prepare') {
      if (result.type === 'transaction') this.#transactionOf(write.txn).parts.push(part);
    } else if (write.type === 'txn-commit') {
      const transaction = this.#transactions.get(write.txn);
      this.#transactions.delete(write.txn);
      if (transaction === undefined || result.type !== 'list') return;
      const [flag] = result.items;
      const event = flag.type === 'flag' && flag.value ? 'onExecuted' : 'onDecided';
      for (const call of transaction.calls) this.#listener[event](call, momentOf(transaction.parts, []));
    } else {
      const call = this.#callOf(write);
      if (call === undefined) return;
      // TXN has commands for that branch. For MULTI it means that a key had changed.
      const answer = ('answer' in write && write.type === 'lane-write' && write.answer) || result;
      const hasFailedGuard = answer.type === 'transaction' && answer.branch === 'failure';
      if (hasFailedGuard && 'multi' in call.request.action) return;
      this.#listener.onExecuted(call, momentOf([part], stringsIn(result)));
    }
  }

  #transactionOf(txn: string): { readonly calls: Call[]; readonly parts: Part[] } {
    const transaction = this.#transactions.get(txn) ?? { calls: [], parts: [] };
    this.#transactions.set(txn, transaction);
    return transaction;
  }

  /** Sessions wrap a write anew on its way, so the inner write carries the link. */
  #link(request: object, call: Call | undefined): void {
    if (call !== undefined) this.#calls.set(innerOf(request), call);
  }

  #callOf(request: object): Call | undefined {
    return this.#calls.get(innerOf(request));
  }
}

function innerOf(request: object): object {
  return 'session' in request && 'write' in request && !('answer' in request)
    ? (request.write as object)
    : request;
}

function isRefusal(result: Result): boolean {
  return (
    result.type === 'error' && (result.code === 'unavailable' || REFUSED_BY_SESSION.test(result.message))
  );
}

function momentOf(parts: readonly Part[], chosen: readonly string[]): Moment {
  const sorted = parts.toSorted((one, other) => one.first - other.first);
  const nowMs = (key: string): number => shardAt(sorted, slotOfKey(key)).nowMs;
  return { nowMs, expiredThroughMs: nowMs, revision: (key) => shardAt(sorted, slotOfKey(key)).index, chosen };
}

export function stringsIn(result: Result): string[] {
  if (result.type === 'list' || result.type === 'map') return result.items.flatMap(stringsIn);
  return result.type === 'value' && result.value !== null ? [textOf(result.value)] : [];
}
