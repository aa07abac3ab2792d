/**
 * Follows each call through the nodes to its log entries, by the reports of `src/base/witness.ts`, and announces those
 * entries in the order in which they are first applied. A transaction across shards counts at its home's commit, and so does each
 * script of a round, in order.
 *
 * It believes the product only about whether, where and at what time a call executed. If the product is wrong about that,
 * the model's state departs from the real one, and a later answer shows it.
 */
import type { Witness } from '../../../../src/base/witness.ts';
import type { Request, Write } from '../../../../src/kv/requests/request.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import { shardOfGroup } from '../../../../src/kv/shard/shard_group.ts';
import { isEmptyAnswer } from '../../../../src/kv/transactions/readiness.ts';
import { Endpoint } from '../../../env/network/endpoint.ts';
import type { Moment } from '../../model/database.ts';
import { textOf } from '../../model/reply.ts';
import type { Call } from './call.ts';
import { restoreDeadlines } from './restored_deadlines.ts';
import type { ShardTime } from './timeline.ts';
import { shardAt, slotOfKey, type Timeline } from './timeline.ts';

/** Where and when one shard has executed its part of a request. */
interface Part {
  readonly first: number;
  readonly nowMs: number;
  readonly wallOffsetMs: number;
  readonly earlierOffsetsMs?: readonly number[] | undefined;
  readonly index: number;
}

interface Transaction {
  readonly calls: [call: Call, chosen: string[]][];
  readonly parts: Part[];
}

export interface EntryListener {
  onExecuted(call: Call, moment: Moment): void;
  /** The entry has decided the call's answer, and written nothing. */
  onDecided(call: Call, moment: Moment): void;
}

/** Follows the entries of all groups, whether or not they belong to a call. */
export interface LogWatcher {
  onProposed(group: number, index: number, term: number, write: Write): void;
  /** The first replica has applied the entry, and the timeline has its effect. */
  onApplied(group: number, index: number, term: number): void;
}

/** A session or a retired group refuses the write with these words, and does not execute it. */
const REFUSED = /is not open|is too old|was given up|has retired in favour of/;

export class CommitOrder implements Witness {
  /** For each named connection or driver: its calls, by the number of their command or call. */
  readonly senders = new Map<string, Map<number, Call>>();
  onProposal: (write: Write) => void = () => {};
  readonly watchers = new Set<LogWatcher>();
  readonly #timeline: Timeline;
  readonly #listener: EntryListener;
  readonly #commandCounts = new WeakMap<object, number>();
  /** A request stands for one call, unless a node has merged a proxy's commands. */
  readonly #calls = new WeakMap<object, readonly Call[]>();
  /** A proxy's calls, for each command of a body. */
  readonly #bodies = new WeakMap<object, readonly (Call | undefined)[]>();
  /** The same by the node's end of a connection, and id. */
  readonly #relays = new WeakMap<object, Map<number, readonly (Call | undefined)[]>>();
  /** For merged calls: the position of each one's first result. */
  readonly #merged = new WeakMap<readonly Call[], readonly number[]>();
  /** The calls that have their answer in a lane, by session, lane and number. */
  readonly #answeredInLanes = new Set<string>();
  readonly #transactions = new Map<string, Transaction>();
  readonly #frames = new Map<number, readonly (readonly Call[] | undefined)[]>();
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

  /** For a promoted cluster, whose shards no entry of its own has made. */
  onBornSplit(): void {
    this.#isSplit = true;
  }

  onCall({ name }: { readonly name: string }, number: number, request: object): void {
    const call = this.senders.get(name)?.get(number);
    this.#link(request, call && [call]);
  }

  onRelaying({ name }: { readonly name: string }, numbers: readonly number[], body: object): void {
    this.#bodies.set(
      body,
      numbers.map((number) => this.senders.get(name)?.get(number)),
    );
  }

  onCallSent(connection: object, id: number, body: object): void {
    const calls = this.#bodies.get(body);
    const peer = connection instanceof Endpoint ? connection.peer : null;
    if (calls !== undefined && peer !== null)
      this.#relays.set(peer, (this.#relays.get(peer) ?? new Map()).set(id, calls));
  }

  onRelayed(connection: object, id: number, position: number, request: object | null): void {
    const call = this.#relays.get(connection)?.get(id)?.[position];
    if (call !== undefined) call.relays++;
    if (request !== null) this.#link(request, call && [call]);
  }

  onMerged(made: object, sources: readonly object[]): void {
    const [calls, positions]: [Call[], number[]] = [[], []];
    let position = 0;
    for (const source of sources as readonly Request[]) {
      for (const call of this.#callsOf(source) ?? []) positions[calls.push(call) - 1] = position;
      position +=
        source.type === 'program'
          ? source.steps.length
          : source.type === 'transaction'
            ? source.success.length
            : 1;
    }
    for (const call of calls) call.wasMerged = true;
    this.#merged.set(calls, positions);
    if (calls.length > 0) this.#link(made, calls);
  }

  onDerived(made: object, source: object): void {
    this.#link(made, this.#callsOf(source));
  }

  onCommitting(txn: string, request: object, result: object | null): void {
    const calls = this.#callsOf(request);
    if (calls !== undefined && !this.#hasFailedTogether(calls, result as Result | null))
      this.#transactionOf(txn).calls.push(...this.#withAnswers(calls, result as Result | null));
  }

  onSent(frameId: number, requests: readonly object[]): void {
    const calls = requests.map((request) => this.#callsOf(request));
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
    for (const watcher of this.watchers) watcher.onProposed(group, index, term, write);
    const isOfTransaction = write.type === 'txn-prepare' || write.type === 'txn-commit';
    if (write.type === 'shard-split') this.#timeline.addBorder(write.at);
    const corrects = write.type === 'tick' && write.restores === true;
    if (corrects || isOfTransaction || write.type === 'shard-split' || this.#callsOf(write) !== undefined)
      this.#proposed.set(`${group} ${index} ${term}`, write);
  }

  onEvaluated(request: object, timeMs: number): void {
    for (const call of this.#calls.get(request) ?? []) call.timesMs.push(Math.floor(timeMs));
  }

  onReadAcross(request: object, shards: readonly ShardTime[]): void {
    for (const call of this.#callsOf(request) ?? [])
      call.shardTimes.push(shards.toSorted((one, other) => one.first - other.first));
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
    const newOffsetMs = isDone && write.type === 'tick' ? write.wallOffsetMs : undefined;
    if (first !== null || !this.#isSplit) timeline.setTime(first ?? 0, nowMs, newOffsetMs);
    const { wallOffsetMs = 0, earlierOffsetsMs } = shardAt(timeline.latest.shards, first ?? 0);
    if (isDone && !isSplit)
      this.#onEntry(write, result, { first: first ?? 0, nowMs, wallOffsetMs, earlierOffsetsMs, index });
    for (const watcher of this.watchers) watcher.onApplied(group, index, term);
  }

  #onEntry(write: Write, result: Result, part: Part): void {
    if (write.type === 'tick') restoreDeadlines(this.#timeline, part.first, result);
    else if (write.type === 'txn-prepare') {
      if (result.type === 'transaction') this.#transactionOf(write.txn).parts.push(part);
    } else if (write.type === 'txn-commit') {
      const transaction = this.#transactions.get(write.txn);
      this.#transactions.delete(write.txn);
      if (transaction === undefined || result.type !== 'list') return;
      const [flag] = result.items;
      const event = flag.type === 'flag' && flag.value ? 'onExecuted' : 'onDecided';
      for (const [call, chosen] of transaction.calls)
        this.#listener[event](call, momentOf(transaction.parts, chosen));
    } else {
      const calls = this.#callsOf(write);
      if (calls === undefined || this.#isRepeatedInLane(write, result)) return;
      // The node has tried only the first key, and now runs the whole pop.
      if (
        result.type === 'nothing' &&
        'keys' in write &&
        write.keys.length === 1 &&
        new Set(calls[0].keys).size > 1
      )
        return;
      // TXN has commands for that branch. For MULTI it means that a key had changed.
      const answer = ('answer' in write && write.type === 'lane-write' && write.answer) || result;
      const hasFailedGuard = answer.type === 'transaction' && answer.branch === 'failure';
      if (hasFailedGuard && 'multi' in calls[0].request.action) return;
      const isMerged = this.#merged.has(calls);
      if (isMerged && answer.type !== 'transaction') return;
      for (const [call, chosen] of this.#withAnswers(calls, isMerged ? answer : result))
        this.#listener.onExecuted(call, momentOf([part], chosen));
    }
  }

  /** Each call with the strings in its part of the result. */
  #withAnswers(calls: readonly Call[], result: Result | null): [Call, string[]][] {
    const positions = this.#merged.get(calls);
    return calls.map((call, at) => [
      call,
      positions !== undefined && result?.type === 'transaction'
        ? result.results.slice(positions[at], positions[at + 1]).flatMap(stringsIn)
        : result === null
          ? []
          : stringsIn(result),
    ]);
  }

  /** A proxy then sends the commands again, one by one. */
  #hasFailedTogether(calls: readonly Call[], result: Result | null): boolean {
    return this.#merged.has(calls) && result?.type !== 'transaction';
  }

  #isRepeatedInLane(write: Write, result: Result): boolean {
    if (write.type !== 'lane-write') return false;
    const name = `${write.session} ${write.lane} ${write.number}`;
    if (this.#answeredInLanes.has(name)) return true;
    if (write.isTrial !== true || !isEmptyAnswer(result)) this.#answeredInLanes.add(name);
    return false;
  }

  #transactionOf(txn: string): Transaction {
    const transaction = this.#transactions.get(txn) ?? { calls: [], parts: [] };
    this.#transactions.set(txn, transaction);
    return transaction;
  }

  /** Sessions wrap a write anew on its way, so the inner write carries the link. */
  #link(request: object, calls: readonly Call[] | undefined): void {
    if (calls !== undefined) this.#calls.set(innerOf(request), calls);
  }

  #callsOf(request: object): readonly Call[] | undefined {
    return this.#calls.get(innerOf(request));
  }
}

function innerOf(request: object): object {
  return 'session' in request && 'write' in request && !('answer' in request)
    ? (request.write as object)
    : request;
}

function isRefusal(result: Result): boolean {
  return result.type === 'error' && (result.code === 'unavailable' || REFUSED.test(result.message));
}

function momentOf(parts: readonly Part[], chosen: readonly string[]): Moment {
  const sorted = parts.toSorted((one, other) => one.first - other.first);
  const partOf = (key: string): Part => shardAt(sorted, slotOfKey(key));
  const nowMs = (key: string): number => partOf(key).nowMs;
  return {
    nowMs,
    expiredThroughMs: nowMs,
    wallOffsetMs: (key) => partOf(key).wallOffsetMs,
    earlierOffsetsMs: (key) => partOf(key).earlierOffsetsMs,
    revision: (key) => partOf(key).index,
    shard: (key) => partOf(key).first,
    chosen,
  };
}

export function stringsIn(result: Result): string[] {
  if (result.type === 'list' || result.type === 'map') return result.items.flatMap(stringsIn);
  return result.type === 'value' && result.value !== null ? [textOf(result.value)] : [];
}
