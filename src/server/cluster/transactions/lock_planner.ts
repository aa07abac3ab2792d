/**
 * Chooses what a member of a round locks. That is its declared keys, unless its script is known to touch others. Such a script
 * first gets a **dry run** on this node's replicas, without locks or effect, as in Calvin's reconnaissance (Thomson et al.,
 * SIGMOD 2012, section 3.2.1). A script that still keeps missing locks whole shards: a job queue names its keys by a counter, so
 * two runs seldom touch the same ones.
 *
 * All of this is a guess. A round undoes a script that touches a key without its lock.
 */

import { containDefect } from '../../../base/defects.ts';
import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import type { CommandTarget } from '../../../kv/evaluation/evaluation.ts';
import { Evaluation, TooLongInPlace } from '../../../kv/evaluation/evaluation.ts';
import { LockLost } from '../../../kv/evaluation/locked_shard.ts';
import type { Footprint } from '../../../kv/operations/footprint.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import type { Evaluated, Request } from '../../../kv/requests/request.ts';
import { ITEM_BYTES, isEvaluated } from '../../../kv/requests/request.ts';
import { SLICE_COST, Slices } from '../../../kv/slices.ts';
import { DEFAULT_SCRIPT_LIMITS, TooLarge } from '../../../kv/transactions/script_limits.ts';
import { cancel } from '../../../kv/work.ts';
import { accessWithoutLock } from '../shards/lock_access.ts';
import { LockSet } from './lock_set.ts';
import { LockedShards, NotLocked } from './locked_shards.ts';
import type { RoundMember } from './round_member.ts';
import type { RoundParts } from './round_parts.ts';
import { declaredKeysOf } from './round_request.ts';

/** After so many misses a member gets whole shards, and then all of them, so that it finishes. */
const WHOLE_SHARDS_MISSES = 2;
const ALL_SHARDS_MISSES = 3;
/** A source that misses twice within so many dry runs gets whole shards for this time. */
const CLOSE_RUNS = 8;
const WHOLE_SHARDS_MS = 10_000;
/** A member with more bytes of keys locks their whole shards. */
const KEY_BYTES_MAX = size('member-key-bytes', 256 * 1024, 200);

/** What a dry run costs besides its steps, in microseconds. */
const DRY_RUN_COST = 100;

/** What is known of a source that has touched undeclared keys. */
interface Habit {
  runsSinceMiss: number;
  wholeShardsUntilMs: number;
}

export class LockPlanner {
  readonly #parts: RoundParts;
  /** The caches of scripts hand out one object for each source. */
  readonly #habits = new WeakMap<Uint8Array, Habit>();
  /** The requests that have had a dry run. */
  readonly #tried = new WeakSet<Request>();
  /** The dry runs of one turn share a slice. Further scripts do without. */
  #turnCost = 0;

  constructor(parts: RoundParts) {
    this.#parts = parts;
  }

  /** Plans for so many of the member's first requests, or for fewer if they have many keys. The rest go back to their connection. */
  plan(member: RoundMember, count = member.requests.length): void {
    const { options, map } = this.#parts;
    member.requests = member.requests.slice(0, count);
    member.locks = new LockSet(map);
    if (member.lane !== undefined) member.locks.addKeys([member.lane.key]);
    for (const [at, request] of member.requests.entries()) {
      if (at > 0 && member.locks.bytes > KEY_BYTES_MAX.value / 2) {
        member.requests = member.requests.slice(0, at);
        return;
      }
      const keys =
        isEvaluated(request) && member.misses >= ALL_SHARDS_MISSES ? 'all' : declaredKeysOf(request);
      const habits = sourcesOf(request).flatMap((source) => this.#habits.get(source) ?? []);
      const isWide = habits.some(
        ({ wholeShardsUntilMs }) => options.clock.monotonicMs() < wholeShardsUntilMs,
      );
      // A member that runs in its shards locks just its keys there, so only those shards count here.
      if (isWide || keys === 'all' || member.needsShards) {
        member.locks.widen(keys);
        continue;
      }
      addKeys(member, keys);
      if (!isEvaluated(request)) continue;
      // A lone script whose keys lie in one shard is here because it has left that shard.
      const hasLeft =
        member.requests.length === 1 && keys.every(({ key }) => map.ofKey(key) === map.ofKey(keys[0].key));
      if (habits.length === 0 && !hasLeft) continue;
      for (const habit of habits) habit.runsSinceMiss++;
      this.#dryRun(member, request);
    }
  }

  /** Whether one of its scripts is known to touch keys that it does not declare. */
  touchesOtherKeys(request: Request): boolean {
    return sourcesOf(request).some((source) => this.#habits.has(source));
  }

  /** The request has touched these keys without their locks. */
  onMiss(member: RoundMember, request: Request, keys: Footprint): void {
    const { options } = this.#parts;
    const nowMs = options.clock.monotonicMs();
    let isWide = ++member.misses >= WHOLE_SHARDS_MISSES;
    for (const source of sourcesOf(request)) {
      const habit = this.#habits.get(source);
      if (habit === undefined)
        this.#habits.set(source, { runsSinceMiss: CLOSE_RUNS, wholeShardsUntilMs: Number.NEGATIVE_INFINITY });
      else if (nowMs < habit.wholeShardsUntilMs) isWide = true;
      else if (this.#tried.has(request)) {
        if (habit.runsSinceMiss < CLOSE_RUNS) habit.wholeShardsUntilMs = nowMs + WHOLE_SHARDS_MS;
        habit.runsSinceMiss = 0;
      }
    }
    if (isWide) member.locks.widen(member.misses >= ALL_SHARDS_MISSES ? 'all' : keys);
    else {
      addKeys(member, keys);
      if (isEvaluated(request) && keys !== 'all') this.#dryRun(member, request);
    }
  }

  /** Adds the keys that the request touches within one slice. */
  #dryRun(member: RoundMember, request: Evaluated): void {
    const { options, map, first, peers, interpret } = this.#parts;
    const { clock, scriptLimits: limits = DEFAULT_SCRIPT_LIMITS } = options;
    if (this.#turnCost >= SLICE_COST) return;
    if (this.#turnCost === 0)
      clock.later(() => {
        this.#turnCost = 0;
      });
    const nowMs = Math.floor(clock.wallMs());
    // The first group has no keys, so those of a shard on other nodes count as missing.
    const shards = map.all.map((shard) => ({
      shard,
      end: shard.end,
      keys: null,
      access: accessWithoutLock(shard.hosted ?? first, nowMs, options),
    }));
    const store = new LockedShards(shards, nowMs, () => peers.earliestMember(), this.#parts.joins);
    const call: CommandTarget['call'] = (step) => {
      const keys = footprintOf(step);
      addKeys(member, keys);
      if (keys === 'all') throw new NotLocked(keys);
      return store.call(step);
    };
    const slices = new Slices(
      new Evaluation({ nowMs, call }, { interpret, clock, limits }, 'in-place').run(request),
    );
    sometimes('a script gets a dry run');
    this.#tried.add(request);
    try {
      slices.next();
    } catch (error) {
      const isExpected = [NotLocked, LockLost, TooLarge, TooLongInPlace].some(
        (kind) => error instanceof kind,
      );
      if (!isExpected && !containDefect(error, 'script')) throw error;
      if (error instanceof TooLongInPlace) this.#turnCost += SLICE_COST;
    } finally {
      cancel(slices.work);
    }
    this.#turnCost += DRY_RUN_COST + slices.cost;
  }
}

function addKeys({ locks }: RoundMember, keys: Footprint): void {
  if (
    keys === 'all' ||
    keys.reduce((sum, { key }) => sum + ITEM_BYTES + key.length, locks.bytes) > KEY_BYTES_MAX.value
  )
    locks.widen(keys);
  else locks.addKeys(keys);
}

function sourcesOf(request: Request): Uint8Array[] {
  const steps: readonly Request[] = request.type === 'program' ? request.steps : [request];
  return steps.flatMap((step) => (step.type === 'script' ? [step.source] : []));
}
