/**
 * The results of recently applied entries, by their origin (`kv/requests/origin.ts`). Every replica keeps them in memory, so that
 * the next leader can answer a batch whose leader has died.
 *
 * A sender's later entries say which results it no longer needs, so usually only those in flight are held. The others go when they
 * are old, or when the node's replicas hold too many. A replica says how far back it remembers, so that "no entry" is never a guess.
 */

import { Queue } from '../base/queue.ts';
import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { answerBytes } from '../kv/operations/request_batch.ts';
import { bytesOf, countOf, itemsOf } from '../kv/requests/division.ts';
import { distance, lagOf, type MixedPlace, numberOf, placeOf, senderOf } from '../kv/requests/origin.ts';
import { ANSWER_BYTES_MAX, type RequestOf } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import type { Entry, Index } from '../log/entry.ts';

/** A node holds two generations of results, and begins a new one after this many bytes. */
const GENERATION_BYTES = size('recent-results-bytes', 16 * 1024 * 1024, 16 * 1024);
const RESULT_OVERHEAD_BYTES = 128;

export const ANSWER_LOST = errorResult(
  'unknown',
  'the write took effect, but its answer was lost with the leader',
);

interface Held {
  readonly index: Index;
  readonly number: number;
  readonly place: MixedPlace | null;
  readonly result: Result;
  readonly bytes: number;
}

/** A replica's answer to `recall`. */
export interface Recalled {
  /** The replica knows nothing of the entries up to this one. */
  readonly forgottenIndex: Index;
  /** The entries of the batches asked for, in log order. */
  readonly entries: readonly RecalledEntry[];
}

export interface RecalledEntry extends MixedPlace {
  readonly number: number;
  readonly result: Result;
}

/** Bounds the results that all replicas of a node hold, in bytes and in age. */
export class ResultBudget {
  readonly holders = new Set<RecentResults>();
  bytes = 0;
  /** The bytes that the last change of generation has left. */
  #olderBytes = 0;
  #startedAtMs: number | null = null;

  /** @param generationMs Results are kept for at least this long, unless they are too many. */
  review(nowMs: number, generationMs: number): void {
    this.#startedAtMs ??= nowMs;
    if (this.bytes < this.#olderBytes) this.#olderBytes = this.bytes;
    if (this.bytes <= this.#olderBytes + GENERATION_BYTES.value && nowMs < this.#startedAtMs + generationMs)
      return;
    for (const holder of this.holders) holder.dropOlderGeneration();
    this.#olderBytes = this.bytes;
    this.#startedAtMs = nowMs;
  }
}

export class RecentResults {
  readonly budget: ResultBudget;
  /** Each sender's results, in log order. */
  readonly #bySender = new Map<number, Queue<Held>>();
  /** Entries in a row mostly have one sender. */
  #lastSender = -1;
  #lastQueue = new Queue<Held>();
  #forgottenIndex: Index;
  /** The last entry with an origin, and the last one of the older generation. */
  #lastIndex: Index = 0;
  #olderIndex: Index = 0;

  /** @param appliedIndex The replica will apply the entries after this one. */
  constructor(budget: ResultBudget, appliedIndex: Index) {
    this.budget = budget;
    this.#forgottenIndex = appliedIndex;
    budget.holders.add(this);
  }

  /** @param entry It has an origin, and was just applied. */
  add({ index, payload }: Entry, result: Result): void {
    const queue = this.#queueOf(senderOf(payload));
    const number = numberOf(payload);
    const lag = lagOf(payload);
    const place = placeOf(payload);
    const bytes =
      RESULT_OVERHEAD_BYTES +
      (result.type === 'ok' ? 0 : answerBytes(result)) +
      (place?.predictions?.length ?? 0);
    let growth = bytes;
    for (let old = queue.first; old !== null && distance(old.number, number) > lag; old = queue.first) {
      growth -= old.bytes;
      queue.shift();
    }
    queue.push({ index, number, place, result, bytes });
    this.budget.bytes += growth;
    this.#lastIndex = index;
  }

  /** See `recalledOf`. The caller must have applied every entry that the batches may have. */
  recall({ sender, numbers }: RequestOf<'recall'>): Result {
    const positions = new Map(numbers.map((number) => [number, 0]));
    const queue = this.#bySender.get(sender) ?? new Queue<Held>();
    const items = [count(this.#forgottenIndex)];
    for (let at = 0, bytes = 0; at < queue.size; at++) {
      const held = queue.at(at);
      const next = held === null ? undefined : positions.get(held.number);
      if (held === null || next === undefined) continue;
      const { number, place } = held;
      const { position, predictions } = place ?? { position: next, predictions: null };
      positions.set(number, position + 1);
      const fits = bytes + held.bytes <= ANSWER_BYTES_MAX;
      if (fits) bytes += held.bytes;
      const known: Result[] = fits ? [held.result, { type: 'value', value: predictions }] : [ANSWER_LOST];
      items.push({ type: 'list', items: [count(number), count(position), ...known] });
    }
    return { type: 'list', items };
  }

  /** A raft snapshot has replaced the state. It does not show which entries it covers. */
  onSnapshot(index: Index): void {
    this.#dropThrough(Number.POSITIVE_INFINITY);
    this.#forgottenIndex = index;
  }

  dropOlderGeneration(): void {
    this.#dropThrough(this.#olderIndex);
    this.#olderIndex = this.#lastIndex;
  }

  stop(): void {
    this.#dropThrough(Number.POSITIVE_INFINITY);
    this.budget.holders.delete(this);
  }

  #queueOf(sender: number): Queue<Held> {
    if (sender === this.#lastSender) return this.#lastQueue;
    this.#lastSender = sender;
    this.#lastQueue = this.#bySender.get(sender) ?? new Queue();
    this.#bySender.set(sender, this.#lastQueue);
    return this.#lastQueue;
  }

  #dropThrough(index: Index): void {
    this.#lastSender = -1;
    for (const [sender, queue] of this.#bySender) {
      for (let old = queue.first; old !== null && old.index <= index; old = queue.first) {
        sometimes('a replica forgets a result that is not settled');
        this.#forgottenIndex = Math.max(this.#forgottenIndex, old.index);
        this.budget.bytes -= old.bytes;
        queue.shift();
      }
      if (queue.size === 0) this.#bySender.delete(sender);
    }
  }
}

/** Null if the result is an error. */
export function recalledOf(result: Result): Recalled | null {
  if (result.type !== 'list') return null;
  const [forgotten, ...items] = result.items;
  const entries = items.map(itemsOf).map(([number, position, result, predictions]) => ({
    number: countOf(number),
    position: countOf(position),
    result,
    predictions: bytesOf(predictions),
  }));
  return { forgottenIndex: countOf(forgotten), entries };
}

function count(value: number): Result {
  return { type: 'count', count: value };
}
