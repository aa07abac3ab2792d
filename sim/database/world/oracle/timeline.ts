/**
 * The model's states, in the order in which the cluster reached them: each log entry counts when the first replica applies
 * it. That order agrees with each shard's log and with real time. A **position** is the number of a state.
 */
import { slotOf } from '../../../../src/codec/slots.ts';
import { isLive, type Records, type Stored } from '../../model/database.ts';
import { bytesOf } from '../../model/reply.ts';

export interface ShardTime {
  readonly first: number;
  readonly nowMs: number;
  /** Absent: 0. */
  readonly wallOffsetMs?: number | undefined;
  /** See `Moment`. */
  readonly earlierOffsetsMs?: readonly number[] | undefined;
}

export interface State {
  readonly records: Records;
  /** In slot order. A cluster that is not split has one. */
  readonly shards: readonly ShardTime[];
  readonly atUs: number;
}

/** Older states are dropped, so that a long run needs no more memory. A read that reaches back that far is not checked. */
const KEPT_STATES = 30_000;

const slots = new Map<string, number>();

export function slotOfKey(key: string): number {
  const slot = slots.get(key) ?? slotOf(bytesOf(key));
  slots.set(key, slot);
  return slot;
}

export function shardAt<Some extends { readonly first: number }>(
  shards: readonly Some[],
  slot: number,
): Some {
  let at = shards.length - 1;
  while (at > 0 && shards[at].first > slot) at--;
  return shards[at];
}

export function timeIn({ shards }: State, key: string): number {
  return shardAt(shards, slotOfKey(key)).nowMs;
}

export function wallOffsetIn({ shards }: State, key: string): number {
  return shardAt(shards, slotOfKey(key)).wallOffsetMs ?? 0;
}

export function liveIn(state: State, name: string): Stored | undefined {
  const stored = state.records.get(name);
  return stored && isLive(stored, timeIn(state, stored.key)) ? stored : undefined;
}

export class Timeline {
  /** The shards as they would be after all proposed splits. Nodes may learn of a split before it is applied. */
  borders: readonly { readonly first: number }[] = [{ first: 0 }];
  /** The position of the oldest state that is kept. */
  oldest = 0;
  readonly #states: State[] = [{ records: new Map(), shards: [{ first: 0, nowMs: 0 }], atUs: 0 }];
  readonly #nowUs: () => number;

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  get position(): number {
    return this.oldest + this.#states.length - 1;
  }

  get latest(): State {
    return this.#states[this.#states.length - 1];
  }

  at(position: number): State {
    return this.#states[position - this.oldest];
  }

  /** The position at that time, or -1 if it is no longer kept. */
  positionAt(atUs: number): number {
    const at = this.#states.findLastIndex((state) => state.atUs <= Math.max(0, atUs));
    return at < 0 ? -1 : this.oldest + at;
  }

  /** The revision of that record, and the position at which it was written. Null if there is none. */
  lastWriteOf(name: string): { readonly revision: number; readonly position: number } | null {
    const stored = this.latest.records.get(name);
    if (stored === undefined) return null;
    const before = this.#states.findLastIndex(({ records }) => records.get(name) !== stored);
    return { revision: stored.revision, position: this.oldest + before + 1 };
  }

  /** Whether any state from that position on passes the test. It tries the latest first. */
  someSince(position: number, test: (state: State) => boolean): boolean {
    for (let at = this.position; at >= Math.max(position, this.oldest); at--)
      if (test(this.at(at))) return true;
    return false;
  }

  /** The first slots of the shards that have these keys. Null stands for all keys. */
  shardsOf(keys: readonly string[] | null): number[] {
    const shards = keys?.map((key) => shardAt(this.borders, slotOfKey(key))) ?? this.borders;
    return [...new Set(shards)].map(({ first }) => first);
  }

  /** For a promoted cluster, which begins with its predecessor's state. */
  beginWith(records: Records, shards: readonly ShardTime[]): void {
    this.#states[0] = { records, shards, atUs: 0 };
    this.borders = shards.map(({ first }) => ({ first }));
  }

  addBorder(first: number): void {
    const others = this.borders.filter((border) => border.first !== first);
    this.borders = [...others, { first }].sort((one, other) => one.first - other.first);
  }

  addRecords(records: Records): void {
    this.#add(records, this.latest.shards);
  }

  /** A shard that is new has split off the one before it. */
  setTime(first: number, nowMs: number, newOffsetMs?: number): void {
    const { records, shards } = this.latest;
    const known = shardAt(shards, first);
    if (known.first === first && known.nowMs >= nowMs && newOffsetMs === undefined) return;
    const wallOffsetMs = newOffsetMs ?? known.wallOffsetMs;
    const earlierOffsetsMs =
      newOffsetMs === undefined
        ? known.earlierOffsetsMs
        : [...(known.earlierOffsetsMs ?? []), known.wallOffsetMs ?? 0];
    const others = shards.filter((shard) => shard.first !== first);
    this.#add(
      records,
      [...others, { first, nowMs, wallOffsetMs, earlierOffsetsMs }].sort(
        (one, other) => one.first - other.first,
      ),
    );
  }

  #add(records: Records, shards: readonly ShardTime[]): void {
    this.#states.push({ records, shards, atUs: this.#nowUs() });
    if (this.#states.length < 2 * KEPT_STATES) return;
    this.#states.splice(0, KEPT_STATES);
    this.oldest += KEPT_STATES;
  }
}
