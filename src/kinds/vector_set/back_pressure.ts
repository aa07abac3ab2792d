/**
 * Slows the writers that replace or remove vectors faster than this node builds their index. Unchecked, they would begin
 * one rebuild after another, and none would finish.
 *
 * A write executes at once and in order. Only its answer waits, until the builder has built `BUILT_PER_REMOVAL` changes for
 * each removal. Additions alone cause no waiting, so a bulk load runs at full speed.
 */

import { CorruptionError, DiskError } from '../../base/errors.ts';
import { Queue } from '../../base/queue.ts';
import { rarely } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { footprintOf } from '../../kv/operations/footprint.ts';
import { isWrite } from '../../kv/operations/operation.ts';
import { decodeOwner, loadCatalogue, ownerKey } from '../../kv/records/collections.ts';
import { covers, type FollowedIndex } from '../../kv/records/followed_index.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import type { StoreView } from '../../kv/records/key_value_store.ts';
import type { OfKey, Request } from '../../kv/requests/request.ts';
import type { Generation } from './generation.ts';

/** A generation ends with four changes for each removal. At this ratio its index is complete just then. */
const BUILT_PER_REMOVAL = 4;
/** Removals that need no building, so that a short burst does not wait. */
const FREE_REMOVALS = size('vector-free-removals', 128, 4);
/** The first generation may still be a bulk load until this fraction of its vectors was replaced. */
const BULK_LOAD_REMOVALS = 1 / 8;
/** An answer waits at most this long, whatever holds up the builder. */
export const WAIT_MS_MAX = 1000;
const POLL_MS = 2;

/** A collection whose builder is behind. */
interface Lag {
  readonly generation: Generation;
  /** Null for a vector set. */
  readonly index: FollowedIndex | null;
  /** The changes that the builder owed when it fell behind. Writers wait only for the rest, so a restart does not stall them. */
  readonly forgiven: number;
  owed: number;
}

interface Waiter {
  readonly untilMs: number;
  readonly answer: () => void;
}

export interface BackPressureOptions {
  readonly store: StoreView;
  readonly clock: Clock;
  /** False while the store must not be read. */
  readonly isReady: () => boolean;
}

export class BackPressure {
  readonly #store: StoreView;
  readonly #clock: Clock;
  readonly #isReady: () => boolean;
  readonly #lags = new Map<number, Lag>();
  /** The answers that wait for each collection, oldest first. No queue is empty. */
  readonly #waiters = new Map<number, Queue<Waiter>>();
  #timer: Timer | null = null;

  constructor({ store, clock, isReady }: BackPressureOptions) {
    this.#store = store;
    this.#clock = clock;
    this.#isReady = isReady;
  }

  /** False while no builder is behind. Writes can then skip `delayed`. */
  get isOn(): boolean {
    return this.#lags.size > 0;
  }

  /** Call it when the collection or its current index has changed. @throws CorruptionError, DiskError */
  observe(generation: Generation): void {
    const { id } = generation.history.collection;
    const owed = changesOwedBy(generation);
    const lag = this.#lags.get(id);
    if (owed <= 0) this.forget(id);
    else if (lag?.generation === generation) lag.owed = owed;
    else {
      const { indexes, searches } = loadCatalogue(this.#store);
      const index =
        indexes.find((each) => each.id === id) ?? searches?.find(({ graphs }) => graphs.includes(id)) ?? null;
      this.#lags.set(id, { generation, index, forgiven: owed, owed });
    }
  }

  /** Call it when the collection has no index any more, or a failed one. */
  forget(id: number): void {
    this.#lags.delete(id);
  }

  /** Wraps the callback that answers these requests. It holds the answer back until `waitMsMax` from now at the latest. */
  delayed<T>(
    requests: readonly Request[],
    waitMsMax: number,
    done: (outcome: T) => void,
  ): (outcome: T) => void {
    const untilMs = this.#clock.monotonicMs() + waitMsMax;
    return (outcome) => {
      const id = this.#isReady() ? this.#heldUpBy(requests.flatMap(writtenKeysOf)) : null;
      if (id === null) return done(outcome);
      rarely('an answer waits for a vector index');
      const queue = this.#waiters.getOrInsertComputed(id, () => new Queue<Waiter>());
      queue.push({ untilMs, answer: () => done(outcome) });
      this.#timer ??= this.#clock.after(POLL_MS, this.#poll);
    };
  }

  /** Gives all answers at once. */
  stop(): void {
    this.#timer?.cancel();
    this.#lags.clear();
    this.#poll();
  }

  readonly #poll = (): void => {
    this.#timer = null;
    const nowMs = this.#clock.monotonicMs();
    for (const [id, queue] of this.#waiters) {
      while (queue.first !== null && (!this.#isBehind(id) || nowMs >= queue.first.untilMs))
        queue.shift()?.answer();
      if (queue.size === 0) this.#waiters.delete(id);
    }
    if (this.#waiters.size > 0) this.#timer ??= this.#clock.after(POLL_MS, this.#poll);
  };

  #isBehind(id: number): boolean {
    const lag = this.#lags.get(id);
    return lag !== undefined && lag.owed > lag.forgiven;
  }

  /** A collection that is behind, and that a write of these keys changes. Null if there is none. */
  #heldUpBy(keys: readonly OfKey[]): number | null {
    const storeKeys = keys.map(({ bucket, key }) => storeKey(bucket, key));
    let sets: readonly number[] | null = null;
    for (const [id, { index }] of this.#lags) {
      if (!this.#isBehind(id)) continue;
      if (index === null) sets ??= storeKeys.map((key) => this.#collectionAt(key));
      if (index === null ? sets?.includes(id) : storeKeys.some((key) => covers(index, key))) return id;
    }
    return null;
  }

  /** Returns 0 if the key holds no collection, or cannot be read. The write has succeeded, so damage must not fail it. */
  #collectionAt(key: Uint8Array): number {
    try {
      return decodeOwner(this.#store.get(ownerKey(key))).collection;
    } catch (error) {
      if (error instanceof CorruptionError || error instanceof DiskError) return 0;
      throw error;
    }
  }
}

/** How many more changes the index should have built by now. Zero or less if it keeps up. */
function changesOwedBy(generation: Generation): number {
  const { collection } = generation.history;
  const { base, removals, indexSpec } = collection;
  const built = generation.structure?.builtChanges ?? 0;
  const isBulkLoad = base === 0 && removals < BULK_LOAD_REMOVALS * collection.size;
  // Training can take minutes, and shows no progress.
  const isTraining = indexSpec.quantization === 'pq' && built === 0;
  if (isBulkLoad || isTraining || generation.pendingOf(collection) === 0) return 0;
  return BUILT_PER_REMOVAL * (removals - FREE_REMOVALS.value) - built;
}

function writtenKeysOf(request: Request): readonly OfKey[] {
  if (request.type === 'vector-batch') return request.writes.flatMap(writtenKeysOf);
  // A script may only read its keys. A transaction across shards holds locks, for which other writes would wait.
  if (!isWrite(request) || request.type === 'script' || request.type === 'txn-prepare') return [];
  const footprint = footprintOf(request);
  return footprint === 'all' ? [] : footprint;
}
