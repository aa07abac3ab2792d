/** The shards in which a round has locks, as one store: it divides each command among them, and collects their writes. */

import { addTo } from '../../../base/add_to.ts';
import { assert } from '../../../base/assert.ts';
import { rarely, sometimes } from '../../../base/rare.ts';
import { SLOTS, slotOf } from '../../../codec/slots.ts';
import type { CommandTarget } from '../../../kv/evaluation/evaluation.ts';
import { type Action, NEW_SESSION } from '../../../kv/evaluation/locked_shard.ts';
import type { Footprint } from '../../../kv/operations/footprint.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import {
  type Combined,
  isLongRead,
  isPoint,
  isWrite,
  keysOf,
  operationOf,
} from '../../../kv/operations/operation.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { inOnePiece } from '../../../kv/reads/long_answer.ts';
import { wrongTypeResult } from '../../../kv/records/live_keys.ts';
import type { Holder, ReadMemory } from '../../../kv/records/read_memory.ts';
import { lockName } from '../../../kv/records/shard_state.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { type Division, itemsOf } from '../../../kv/requests/division.ts';
import type { OfKey, Request } from '../../../kv/requests/request.ts';
import {
  bytesOfFields,
  type Point,
  type Script,
  type ScriptLane,
  type Step,
  VALUE_BYTES_MAX,
} from '../../../kv/requests/request.ts';
import { errorResult, hasReason, type Result } from '../../../kv/requests/result.ts';
import type { IntentWrite } from '../../../kv/shard/intents.ts';
import { recordOfScript } from '../../../kv/shard/lane_writes.ts';
import { givenUp } from '../../../kv/transactions/lanes.ts';
import { divideApart, mayReach } from '../../../kv/transactions/reach.ts';
import { TooLarge } from '../../../kv/transactions/script_limits.ts';
import type { Work } from '../../../kv/work.ts';
import type { OutdatedMember } from '../../peers/member_versions.ts';
import { upgradeRefusal } from '../routing/batch_frames.ts';
import { noteFilled } from '../shards/key_effects.ts';
import type { LockAccess } from '../shards/lock_access.ts';
import type { Shard } from '../shards/shard.ts';
import { isError } from '../shards/shard_calls.ts';
import { heapBytesOf } from './join_memory.ts';
import { COMBINED_BYTES_MAX } from './shard_reads.ts';
import { divide } from './transaction_plan.ts';

export interface Locked<Part = Shard> {
  readonly shard: Part;
  /** The end of its slots when it was locked. */
  readonly end: number;
  /** The locked keys, by `lockName`. Null if the whole shard is locked. */
  readonly keys: ReadonlyMap<string, OfKey> | null;
  readonly access: LockAccess;
}

/** A script needs keys that are not locked. */
export class NotLocked extends Error {
  readonly keys: Footprint;

  constructor(keys: Footprint) {
    super('a script needs keys that are not locked');
    this.keys = keys;
  }
}

type Command = Exclude<Step, Script>;

export class LockedShards<Part extends { readonly first: number } = Shard> implements CommandTarget {
  readonly nowMs: number;
  /** The writes of the scripts that were kept, and their size. */
  readonly writes = new Map<Part, IntentWrite[]>();
  bytes = 0;
  /** The requests that have run on it, in order. */
  readonly executed = new Map<Request, Result>();
  /** The keys that may have got elements for blocked clients, by `lockName`. */
  readonly filled = new Set<string>();
  readonly #all: readonly Locked<Part>[];
  readonly #joins: ReadMemory;
  readonly #earliestMember: () => OutdatedMember | null;
  /** Those in which the current script has written. */
  readonly #written = new Set<Locked<Part>>();
  /** Those in which it has executed any command. */
  readonly #touched = new Set<Locked<Part>>();
  /** The last record of each lane among `writes`. The shards show it only after the commit, and a repeat may be in this very round. */
  readonly #lanes = new Map<string, { readonly number: number; readonly answer: Result }>();
  readonly #inNewSession = new Set<ScriptLane>();

  /** @param all In slot order. */
  constructor(
    all: readonly Locked<Part>[],
    nowMs: number,
    earliestMember: () => OutdatedMember | null,
    joins: ReadMemory,
  ) {
    this.#joins = joins;
    this.#earliestMember = earliestMember;
    this.#all = all;
    this.nowMs = nowMs;
  }

  /** @throws NotLocked, LockLost, TooLarge */
  *call(step: Command): Work<Result> {
    // A refusal at the commit would fail all scripts of the round.
    const refusal = upgradeRefusal(step, this.#earliestMember());
    if (refusal !== null) return refusal;
    const footprint = footprintOf(step);
    if (footprint === 'all') return yield* this.#callAll(step);
    this.#checkLocks(footprint);
    noteFilled(step, this.filled);
    if (isPoint(step) && (footprint.length > 1 || mayReach(step))) return yield* this.#callParts(step);
    return yield* this.#call(footprint.length === 0 ? this.#all[0] : this.#of(footprint[0].key), step);
  }

  has(key: OfKey): boolean {
    const locked = this.#find(slotOf(key.key));
    return locked !== undefined && (locked.keys === null || locked.keys.has(lockName(key)));
  }

  /** What the lane answers in the shard of that slot, or null if the script is to run. */
  *answerInLane(once: ScriptLane, slot: number): Work<Result | null> {
    const earlier = this.#lanes.get(laneName(once));
    if (earlier !== undefined && earlier.number >= once.number) {
      sometimes('a script meets its repeat in one round');
      return earlier.number > once.number ? givenUp(once.number, earlier.number) : earlier.answer;
    }
    const result = yield* resultOf(this.#ofSlot(slot), { action: 'lane', once });
    if (result.type === NEW_SESSION.type) this.#inNewSession.add(once);
    return itemsOf(result)[0] ?? null;
  }

  /** Keeps the answer of a script for which `answerInLane` had none, if a repeat needs it. */
  record(
    once: ScriptLane,
    slot: number,
    { result, hasWritten }: { result: Result; hasWritten: boolean },
  ): void {
    const record = recordOfScript(once, result, hasWritten);
    if (record === null) return;
    this.#lanes.set(laneName(once), { number: once.number, answer: result });
    // The shard has accepted the proof. If it forgets other sessions before the commit, it must still take the record.
    this.#add(
      slot,
      this.#inNewSession.has(once) ? { ...record, openIndex: Number.MAX_SAFE_INTEGER } : record,
    );
  }

  /** Ends the current script, and returns whether it has written. */
  *keep(): Work<boolean> {
    let hasWritten = false;
    for (const locked of this.#touched) {
      const outcome = yield* locked.access({ action: this.#written.has(locked) ? 'keep' : 'discard' });
      if (!('effects' in outcome) || outcome.effects === null) continue;
      this.#add(locked.shard.first, outcome.effects);
      hasWritten = true;
    }
    this.#touched.clear();
    this.#written.clear();
    return hasWritten;
  }

  /** Ends the current script, and undoes its writes. */
  *discard(): Work<void> {
    this.#written.clear();
    yield* this.keep();
  }

  #add(slot: number, write: IntentWrite): void {
    addTo(this.writes, this.#ofSlot(slot).shard, write);
    this.bytes += bytesOfFields(write);
  }

  #find(slot: number): Locked<Part> | undefined {
    return this.#all.find(({ shard, end }) => slot >= shard.first && slot < end);
  }

  #ofSlot(slot: number): Locked<Part> {
    const locked = this.#find(slot);
    assert(locked !== undefined, 'the shard of the slot is locked', { slot });
    return locked;
  }

  #of(key: Uint8Array): Locked<Part> {
    return this.#ofSlot(slotOf(key));
  }

  #call(locked: Locked<Part>, step: Command): Work<Result> {
    this.#touched.add(locked);
    if (isWrite(step)) this.#written.add(locked);
    return resultOf(locked, { action: 'call', step });
  }

  *#callParts(point: Point): Work<Result> {
    const result = yield* this.#callOrUndo(divide(point, (key) => this.#of(key).shard));
    if (!hasReason(result, 'leaves-shard')) return result;
    const { divideInOrder } = operationOf(point);
    return divideInOrder === null ? result : yield* this.#callOrUndo(divideInOrder(point));
  }

  /** A command that fails changes nothing, so the parts before a failed one are undone. */
  *#callOrUndo(division: Division): Work<Result> {
    const written: Locked<Part>[] = [];
    const result = yield* this.#callDivision(division, written);
    if (!isError(result)) return result;
    if (written.length > 0) rarely('a script undoes a part of a command');
    for (const earlier of written.reverse()) yield* earlier.access({ action: 'undo' });
    return result;
  }

  /** @param written Gets the shard of each write that has succeeded. */
  *#callDivision(first: Division, written: Locked<Part>[]): Work<Result> {
    for (let division = first; ;) {
      const results: Result[] = [];
      for (const part of division.parts) {
        const locked = this.#of(keysOf(part)[0].key);
        let result = yield* this.#call(locked, part);
        if (hasReason(result, 'leaves-shard') && part.type !== 'write-apart')
          result = yield* this.#callApart(part, written);
        else if (isWrite(part) && !isError(result)) written.push(locked);
        if (isError(result)) return result;
        results.push(result);
      }
      if ('join' in division) return division.join(results);
      division = withoutStaging(division.next(results));
      this.#checkLocks(division.parts.flatMap(keysOf));
    }
  }

  #callApart(part: Point, written: Locked<Part>[]): Work<Result> {
    return this.#callDivision(divideApart(inOnePiece(part)), written);
  }

  #checkLocks(keys: readonly OfKey[]): void {
    const missing = keys.filter((key) => !this.has(key));
    if (missing.length > 0) throw new NotLocked(missing);
  }

  /** Scans or empties a bucket, or uses an index. Its memory makes other joins wait, but under the locks it waits for none. */
  *#callAll(step: Command): Work<Result> {
    const held = this.#joins.open();
    try {
      let joined = yield* this.#joinAll(step, held);
      while ('again' in joined) joined = yield* this.#joinAll(joined.again as Command, held, joined.combine);
      return joined;
    } finally {
      held.close();
    }
  }

  *#joinAll(step: Command, held: Holder, combine = operationOf(step).combine): Work<Combined> {
    if (
      this.#all.reduce((slots, { shard, end, keys }) => slots + (keys === null ? end - shard.first : 0), 0) <
      SLOTS
    )
      throw new NotLocked('all');
    const { merge, finish, label } = operationOf(step);
    if (isLongRead(step) && merge === null && combine === null)
      return errorResult('invalid', `'${label}' cannot read several shards`);
    const results: Result[] = [];
    let bytes = 0;
    for (const locked of this.#all) {
      const result = yield* this.#call(locked, step);
      if (isError(result)) {
        if (isWrite(step))
          for (const earlier of this.#all.slice(0, results.length)) yield* earlier.access({ action: 'undo' });
        return result;
      }
      results.push(result);
      if (combine === null) continue;
      bytes += answerBytes(result);
      if (bytes > COMBINED_BYTES_MAX) return answerTooLong();
      try {
        held.hold(heapBytesOf(result));
      } catch (error) {
        return wrongTypeResult(error);
      }
    }
    if (isLongRead(step) && combine !== null) {
      const combined = yield* combine(step, results, held);
      for (const result of results) held.hold(-heapBytesOf(result));
      return combined;
    }
    if (!isLongRead(step) || merge === null) return results[0];
    // Merging in pairs copies each item only log(shards) times.
    for (let at = 0; at + 1 < results.length; at += 2) {
      results.push(merge(step, results[at], results[at + 1]));
      if (isError(results[results.length - 1])) return results[results.length - 1];
      yield itemsOf(results[results.length - 1]).length;
    }
    return finish(step, results[results.length - 1]);
  }
}

/** Forks cannot stage. A command that is no script's goes on to a round in the shards. @throws TooLarge */
export function withoutStaging(division: Division): Division {
  if ('join' in division || division.staging === undefined) return division;
  const { otherwise } = division.staging;
  if (otherwise !== null) return otherwise;
  throw new TooLarge(
    `a script cannot take a bitmap of more than ${VALUE_BYTES_MAX} bytes to another shard (max moved bytes): give the keys the same {tag}`,
  );
}

function laneName({ session, lane }: ScriptLane): string {
  return `${session} ${lane}`;
}

function* resultOf({ access }: Locked<unknown>, action: Action): Work<Result> {
  const outcome = yield* access(action);
  assert('result' in outcome, 'only keeping a script gives effects');
  return outcome.result;
}
