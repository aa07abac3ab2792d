/**
 * The idempotency ids of a stream's producers. They share the second tree with the groups (`group.ts`), under a number `P` that no
 * group gets. A **name** is the length of a producer's id, that id, and an idempotency id.
 *
 *     key                                      value
 *     P 1 name                                 the entry's id
 *     P 2 length producer id idempotency-id    nothing: a producer's ids, oldest first
 *     P 3 id name                              nothing: all ids, oldest first
 *
 * As in Redis, an idempotency id is as old as the id of its entry. An expired one is ignored, until later additions remove it.
 */

import { compareBytes } from '../../codec/bytes.ts';
import { VarintReader } from '../../codec/varint.ts';
import { pack } from '../../kv/records/collections.ts';
import type { Work } from '../../kv/work.ts';
import type { Tree } from '../collection/tree.ts';
import type { Retention, Stream } from './stream.ts';
import { ID_BYTES, type Id, idAt } from './stream_id.ts';

export interface Message {
  readonly producer: Uint8Array;
  readonly idempotencyId: Uint8Array;
}

// These decide what a log entry does: never change them.
export const DEFAULT_RETENTION: Retention = { seconds: 100, idsMax: 100 };
/** Each addition removes this many expired ids, so they go faster than they come. */
const SWEPT_IDS = 4;
export const P = Number.MAX_SAFE_INTEGER;
const Section = { ByName: 1, ByProducer: 2, ByAge: 3, End: 4 } as const;
const BY_AGE = pack([P, Section.ByAge]).slice();
const PREFIX_BYTES = BY_AGE.length;

export class Producers {
  readonly #stream: Stream;
  readonly #tree: Tree;
  readonly #nowMs: number;

  constructor(stream: Stream, nowMs: number) {
    this.#stream = stream;
    this.#tree = stream.groups;
    this.#nowMs = nowMs;
  }

  get retention(): Retention {
    return this.#stream.retention ?? DEFAULT_RETENTION;
  }

  /** The number of members in the tree, or null if its three lists differ in length. */
  countMembers(): number | null {
    const [byName, byProducer, byAge, end] = Object.values(Section).map((section) => this.#startOf(section));
    return byProducer - byName === end - byAge && byAge - byProducer === end - byAge ? end - byName : null;
  }

  /** Forgets all ids. @throws Refused if they are too many. */
  *setRetention(retention: Retention): Work<void> {
    yield* this.#tree.removeRange(this.#startOf(Section.ByName), this.#startOf(Section.End));
    this.#stream.retention = retention;
  }

  /** The id of the entry that the message has added, or null. */
  find(message: Message): Id | null {
    const id = this.#tree.get(keyByName(message));
    return id === null || this.isExpired(id) ? null : new Uint8Array(id);
  }

  isExpired(id: Id): boolean {
    return compareBytes(id, this.#oldestId) < 0;
  }

  add(message: Message, id: Id): void {
    const tree = this.#tree;
    this.#stream.retention ??= DEFAULT_RETENTION;
    const earlier = tree.get(keyByName(message));
    if (earlier !== null) this.#remove(message, new Uint8Array(earlier));
    tree.set(keyByName(message), id);
    tree.set(keyByProducer(message, id));
    tree.set(keyByAge(message, id));
    const { producer } = message;
    const start = tree.rankOf(pack([P, Section.ByProducer, producer.length], producer));
    if (this.#endOf(producer) - start > this.retention.idsMax) this.#remove(...this.#byProducerAt(start));
    for (let left = Math.min(SWEPT_IDS, this.#firstLiveRank - this.#startOf(Section.ByAge)); left > 0; left--)
      this.#remove(...this.#oldest());
  }

  countIds(): number {
    return this.#startOf(Section.End) - this.#firstLiveRank;
  }

  /** Counts those that have an id. */
  *countProducers(): Work<number> {
    let count = 0;
    for (let [rank, end] = [this.#startOf(Section.ByProducer), this.#startOf(Section.ByAge)]; rank < end;) {
      rank = this.#endOf(this.#byProducerAt(rank)[0].producer);
      if (!this.isExpired(this.#byProducerAt(rank - 1)[1])) count++;
      yield this.#tree.takeCost();
    }
    return count;
  }

  get #oldestId(): Id {
    return idAt(Math.max(0, this.#nowMs - 1000 * this.retention.seconds));
  }

  get #firstLiveRank(): number {
    return this.#tree.rankOf(pack([P, Section.ByAge], this.#oldestId));
  }

  #startOf(section: number): number {
    return this.#tree.rankOf(pack([P, section]));
  }

  /** The rank after the producer's ids. */
  #endOf(producer: Uint8Array): number {
    const prefix = pack([P, Section.ByProducer, producer.length], producer);
    // A byte of the prefix is below 255, at the latest its section.
    const last = prefix.findLastIndex((byte) => byte < 255);
    prefix[last]++;
    return this.#tree.rankOf(prefix.subarray(0, last + 1));
  }

  #byProducerAt(rank: number): [Message, Id] {
    const [producer, rest] = splitProducer(this.#keyAt(rank));
    return [{ producer, idempotencyId: rest.subarray(ID_BYTES) }, rest.subarray(0, ID_BYTES)];
  }

  #oldest(): [Message, Id] {
    const key = this.#keyAt(this.#startOf(Section.ByAge));
    const [producer, idempotencyId] = splitProducer(key.subarray(ID_BYTES));
    return [{ producer, idempotencyId }, key.subarray(0, ID_BYTES)];
  }

  /** A copy without its prefix. */
  #keyAt(rank: number): Uint8Array {
    return new Uint8Array(this.#tree.at(rank).key().subarray(PREFIX_BYTES));
  }

  #remove(message: Message, id: Id): void {
    for (const key of [keyByName(message), keyByProducer(message, id), keyByAge(message, id)])
      this.#tree.delete(key);
  }
}

/** The idempotency id that a key of the second tree stands for. Only its key in the list of all ids counts. */
export function parseMessageRecord(key: Uint8Array): (Message & { readonly id: Id }) | null {
  if (compareBytes(key.subarray(0, PREFIX_BYTES), BY_AGE) !== 0) return null;
  const [producer, idempotencyId] = splitProducer(key.subarray(PREFIX_BYTES + ID_BYTES));
  return { producer, idempotencyId, id: key.subarray(PREFIX_BYTES, PREFIX_BYTES + ID_BYTES) };
}

function keyByName({ producer, idempotencyId }: Message): Uint8Array {
  return pack([P, Section.ByName, producer.length], producer, idempotencyId);
}

function keyByProducer({ producer, idempotencyId }: Message, id: Id): Uint8Array {
  return pack([P, Section.ByProducer, producer.length], producer, id, idempotencyId);
}

function keyByAge({ producer, idempotencyId }: Message, id: Id): Uint8Array {
  return pack([P, Section.ByAge], id, pack([producer.length], producer, idempotencyId));
}

function splitProducer(bytes: Uint8Array): [producer: Uint8Array, rest: Uint8Array] {
  const reader = new VarintReader(bytes);
  const end = reader.read() + reader.offset;
  return [bytes.subarray(reader.offset, end), bytes.subarray(end)];
}
