/**
 * Slows the writers that replace or remove vectors faster than this node builds their index. Unchecked, they would begin
 * one rebuild after another, and none would finish.
 *
 * A write executes at once and in order. Only its answer waits, until the builder has built `BUILT_PER_REMOVAL` changes for
 * each removal. Additions alone never wait, so a bulk load runs at full speed.
 */

import { CorruptionError, DiskError } from '../../base/errors.ts';
import { rarely } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { decodeOwner, loadCatalogue, ownerKey } from '../../kv/collections.ts';
import { storeKey } from '../../kv/key_space.ts';
import type { StoreView } from '../../kv/key_value_store.ts';
import { isWrite } from '../../kv/operation.ts';
import type { OfKey, Request } from '../../kv/request.ts';
import { footprintOf } from '../../kv/shard/footprint.ts';
import { covers, type IndexDefinition } from './catalogue.ts';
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
  readonly index: IndexDefinition | null;
  /** The changes that the builder owed when it fell behind. Writers wait only for the rest, so a restart does not stall them. */
  readonly forgiven: number;
  owed: number;
}

interface Waiter {
  readonly collections: readonly number[];
  readonly untilMs: number;
  readonly answer: () => void;
}

export class BackPressure {
  readonly #store: StoreView;
  readonly #clock: Clock;
  readonly #lags = new Map<number, Lag>();
  readonly #waiters = new Set<Waiter>();
  #timer: Timer | null = null;

  constructor(store: StoreView, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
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
      const index = loadCatalogue(this.#store).indexes.find((each) => each.id === id) ?? null;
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
      const collections = this.#writtenBy(requests.flatMap(writtenKeysOf));
      const waiter = { collections, untilMs, answer: () => done(outcome) };
      if (!this.#mustWait(waiter)) return done(outcome);
      rarely('an answer waits for a vector index');
      this.#waiters.add(waiter);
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
    for (const waiter of [...this.#waiters])
      if (!this.#mustWait(waiter) && this.#waiters.delete(waiter)) waiter.answer();
    if (this.#waiters.size > 0) this.#timer ??= this.#clock.after(POLL_MS, this.#poll);
  };

  #mustWait({ collections, untilMs }: Waiter): boolean {
    const isBehind = (id: number): boolean => {
      const lag = this.#lags.get(id);
      return lag !== undefined && lag.owed > lag.forgiven;
    };
    return collections.some(isBehind) && this.#clock.monotonicMs() < untilMs;
  }

  /** The lagging collections that a write of these keys changes. */
  #writtenBy(keys: readonly OfKey[]): number[] {
    const storeKeys = keys.map(({ bucket, key }) => storeKey(bucket, key));
    const written: number[] = [];
    let sets: readonly number[] | null = null;
    for (const [id, { index }] of this.#lags) {
      if (index === null) sets ??= storeKeys.map((key) => this.#collectionAt(key));
      if (index === null ? sets?.includes(id) : storeKeys.some((key) => covers(index, key))) written.push(id);
    }
    return written;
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
