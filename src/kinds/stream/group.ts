/**
 * A consumer group, in the second tree of its stream. Keys begin with varints. Groups and consumers have numbers, so that a name is
 * not repeated for each pending entry. All that belongs to group `g` is one range of ranks, and so is each list, whose length is
 * therefore a difference of two ranks.
 *
 *     key            value
 *     0 name         g, 1 if `entriesRead` is known, `entriesRead`, the last delivered id
 *     g 0 name       consumer c, the time it was last seen, and unless it was active then: 1 + that time, or 0
 *     g 1 id         pending entry: c, the time of its last delivery, its deliveries
 *     g 2 c          the consumer's name
 *     g 3 c id       nothing: the consumer's own pending list
 *
 * An entry that XNACK has **released** is pending for the number 0, which no consumer has, and its time is 0.
 */

import { assert } from '../../base/assert.ts';
import { compareBytes } from '../../codec/bytes.ts';
import { VarintReader } from '../../codec/varint.ts';
import { pack } from '../../kv/records/collections.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import { printable } from '../../protocol/arguments.ts';
import { type Cursor, checkRemoved, type Tree } from '../collection/tree.ts';
import type { OfGroup } from './command_parts.ts';
import { P as PRODUCERS } from './producers.ts';
import { Stream } from './stream.ts';
import { ID_BYTES, type Id, ZERO_ID } from './stream_id.ts';

/** How far a group has read. */
export interface Position {
  readonly lastId: Id;
  /** How many entries the stream had been given at `lastId`. Null if that is unknown. */
  readonly entriesRead: number | null;
}

export interface Consumer {
  readonly name: Uint8Array;
  readonly number: number;
  /** When it last tried to read or claim. */
  readonly seenAtMs: number;
  /** When an entry last became pending for it. Null: never. */
  readonly activeAtMs: number | null;
}

/** An entry that was delivered and is not yet acknowledged. The stream may no longer have it. */
export interface Pending {
  readonly id: Id;
  /** The consumer's number. */
  readonly owner: number;
  readonly deliveredAtMs: number;
  readonly deliveries: number;
}

/** A consumer that gets nothing is noted as seen only this often, so that polling seldom writes. It decides what a log entry does. */
const SEEN_STEP_MS = 1000;
/** The owner of a released entry. */
export const NOBODY = 0;
const GROUPS = 0;
const Section = { Consumers: 0, Pending: 1, Names: 2, Owned: 3 } as const;

export class Group {
  readonly stream: Stream;
  readonly name: Uint8Array;
  #position: Position;
  readonly #number: number;
  readonly #tree: Tree;
  #isChanged = false;

  private constructor(stream: Stream, name: Uint8Array, number: number, position: Position) {
    this.stream = stream;
    this.name = name;
    this.#number = number;
    this.#position = position;
    this.#tree = stream.groups;
  }

  static find(stream: Stream, name: Uint8Array): Group | null {
    const value = stream.groups.get(pack([GROUPS], name));
    return value && Group.#decode(stream, name, value);
  }

  /** @param ending Ends the error message. @throws Refused if the key or the group is missing, WrongType */
  static require(keys: LiveKeys, named: OfGroup, ending = ''): Group {
    const group = Group.find(Stream.open(keys, named), named.group);
    if (group !== null) return group;
    throw new Refused(
      `NOGROUP No such key '${printable(named.key)}' or consumer group '${printable(named.group)}'${ending}`,
    );
  }

  /** For XGROUP and XINFO, which word the error differently. @throws Refused if the group is missing. */
  static requireIn(stream: Stream, named: OfGroup): Group {
    const group = Group.find(stream, named.group);
    if (group !== null) return group;
    throw new Refused(
      `NOGROUP No such consumer group '${printable(named.group)}' for key name '${printable(named.key)}'`,
    );
  }

  /** The name must be new. */
  static create(stream: Stream, name: Uint8Array, position: Position): Group {
    const group = new Group(stream, name, stream.takeNumber(), position);
    group.#writePosition();
    return group;
  }

  static count(stream: Stream): number {
    return rankAfter(stream.groups, [GROUPS]);
  }

  /** In the order of their names. */
  static *all(stream: Stream): Generator<Group> {
    for (const cursor of members(stream.groups, [GROUPS]))
      yield Group.#decode(stream, cursor.key().subarray(1), cursor.value());
  }

  static #decode(stream: Stream, name: Uint8Array, value: Uint8Array): Group {
    const reader = new VarintReader(value);
    const [number, isKnown, entriesRead] = [reader.read(), reader.read() === 1, reader.read()];
    const lastId = value.subarray(reader.offset);
    return new Group(stream, name, number, { lastId, entriesRead: isKnown ? entriesRead : null });
  }

  get number(): number {
    return this.#number;
  }

  get position(): Position {
    return this.#position;
  }

  moveTo(position: Position): void {
    const { lastId, entriesRead } = this.#position;
    if (entriesRead === position.entriesRead && compareBytes(lastId, position.lastId) === 0) return;
    this.#position = position;
    this.#writePosition();
  }

  /** @throws Refused if it has too many pending entries. */
  *destroy(): Work<void> {
    const tree = this.#tree;
    yield* tree.removeRange(tree.rankOf(pack([this.#number])), rankAfter(tree, [this.#number]));
    tree.delete(pack([GROUPS], this.name));
    this.#isChanged = true;
  }

  findConsumer(name: Uint8Array): Consumer | null {
    const value = this.#tree.get(pack([this.#number, Section.Consumers], name));
    return value && decodeConsumer(name, value);
  }

  /** Records that the consumer is active now, and creates it if it is new. */
  activateConsumer(name: Uint8Array, nowMs: number): Consumer {
    return this.setConsumer(name, this.findConsumer(name), nowMs, nowMs);
  }

  /** Records that the consumer has got entries that need no acknowledgement. Creates it if it is new. */
  seeConsumer(name: Uint8Array, nowMs: number): Consumer {
    const known = this.findConsumer(name);
    return this.setConsumer(name, known, nowMs, known?.activeAtMs ?? null);
  }

  /** Like `seeConsumer`, for one that has got nothing new. */
  notePoll(name: Uint8Array, nowMs: number): Consumer {
    const known = this.findConsumer(name);
    if (known !== null && nowMs - known.seenAtMs < SEEN_STEP_MS) return known;
    return this.setConsumer(name, known, nowMs, known?.activeAtMs ?? null);
  }

  /** @param known What `findConsumer` says of the name. */
  setConsumer(
    name: Uint8Array,
    known: Consumer | null,
    seenAtMs: number,
    activeAtMs: number | null,
  ): Consumer {
    if (known?.seenAtMs === seenAtMs && known.activeAtMs === activeAtMs) return known;
    const number = known?.number ?? this.stream.takeNumber();
    if (known === null) {
      this.#set(pack([this.#number, Section.Names, number]), name);
      this.stream.noteEvent('xgroup-createconsumer');
    }
    const times = activeAtMs === seenAtMs ? [seenAtMs] : [seenAtMs, (activeAtMs ?? -1) + 1];
    this.#set(pack([this.#number, Section.Consumers], name), pack([number, ...times]));
    return { name, number, seenAtMs, activeAtMs };
  }

  /** Also removes its pending entries, and returns their number. @throws Refused if they are too many. */
  *removeConsumer(consumer: Consumer): Work<number> {
    const count = this.countPending(consumer);
    checkRemoved(2 * count);
    for (
      let next = this.firstPending(ZERO_ID, consumer);
      next !== null;
      next = this.firstPending(next.id, consumer)
    ) {
      this.removePending(next);
      yield this.#tree.takeCost();
    }
    this.#tree.delete(pack([this.#number, Section.Names, consumer.number]));
    this.#tree.delete(pack([this.#number, Section.Consumers], consumer.name));
    this.#isChanged = true;
    return count;
  }

  countConsumers(): number {
    return countMembers(this.#tree, [this.#number, Section.Consumers]);
  }

  /** In the order of their names. */
  *consumers(): Generator<Consumer> {
    const prefix = [this.#number, Section.Consumers];
    const { length } = pack(prefix);
    for (const cursor of members(this.#tree, prefix))
      yield decodeConsumer(cursor.key().subarray(length), cursor.value());
  }

  /** Empty for a released entry. */
  ownerName({ owner }: Pending): Uint8Array {
    if (owner === NOBODY) return new Uint8Array(0);
    const name = this.#tree.get(pack([this.#number, Section.Names, owner]));
    assert(name !== null, 'a pending entry has a consumer', { owner });
    return name;
  }

  findPending(id: Id): Pending | null {
    const value = this.#tree.get(pack([this.#number, Section.Pending], id));
    return value && decodePending(id, value);
  }

  /** @param before What `findPending` says of the id. */
  setPending({ id, owner, deliveredAtMs, deliveries }: Pending, before: Pending | null): void {
    if (owner === before?.owner) {
      if (deliveredAtMs === before.deliveredAtMs && deliveries === before.deliveries) return;
    } else {
      if (before !== null) this.#tree.delete(pack([this.#number, Section.Owned, before.owner], id));
      this.#set(pack([this.#number, Section.Owned, owner], id));
    }
    this.#set(pack([this.#number, Section.Pending], id), pack([owner, deliveredAtMs, deliveries]));
  }

  removePending({ id, owner }: Pending): void {
    this.#tree.delete(pack([this.#number, Section.Pending], id));
    this.#tree.delete(pack([this.#number, Section.Owned, owner], id));
    this.#isChanged = true;
  }

  /** @param consumer Null, here and below, means the whole group. */
  countPending(consumer: Consumer | null): number {
    return countMembers(this.#tree, this.#listOf(consumer));
  }

  countReleased(): number {
    return countMembers(this.#tree, [this.#number, Section.Owned, NOBODY]);
  }

  /** The pending entries from that id on. The group must not change meanwhile. */
  *pendingFrom(start: Id, consumer: Consumer | null): Generator<Pending> {
    for (const cursor of members(this.#tree, this.#listOf(consumer), start)) {
      const id = cursor.key().subarray(-ID_BYTES);
      const pending = consumer === null ? decodePending(id, cursor.value()) : this.findPending(id);
      assert(pending !== null, "a consumer's pending entry is in its group's list");
      yield pending;
    }
  }

  /** For loops that change the group. A null `start` lies after all ids. */
  firstPending(start: Id | null, consumer: Consumer | null): Pending | null {
    return start && (this.pendingFrom(start, consumer).next().value ?? null);
  }

  /** The group must have a pending entry. */
  lastPendingId(): Id {
    const rank = rankAfter(this.#tree, this.#listOf(null)) - 1;
    return this.#tree.at(rank).key().subarray(-ID_BYTES);
  }

  /** The cost of the work on the stream since the last call. */
  takeCost(): number {
    return this.#tree.takeCost();
  }

  /** Saves the stream if this group has changed. */
  *save(): Work<void> {
    if (this.#isChanged) yield* this.stream.save();
  }

  #listOf(consumer: Consumer | null): number[] {
    return consumer === null
      ? [this.#number, Section.Pending]
      : [this.#number, Section.Owned, consumer.number];
  }

  #writePosition(): void {
    const { lastId, entriesRead } = this.#position;
    this.#set(
      pack([GROUPS], this.name),
      pack([this.#number, entriesRead === null ? 0 : 1, entriesRead ?? 0], lastId),
    );
  }

  #set(key: Uint8Array, value?: Uint8Array): void {
    this.#tree.set(key, value);
    this.#isChanged = true;
  }
}

/** What a key of the second tree stands for. `group` is the group's number. */
export type GroupRecord =
  | { readonly part: 'group'; readonly name: Uint8Array }
  | { readonly part: 'consumer'; readonly group: number; readonly name: Uint8Array }
  | { readonly part: 'pending'; readonly group: number; readonly id: Id };

/** Null for a key that only repeats another, and for an idempotency id. */
export function parseGroupRecord(key: Uint8Array): GroupRecord | null {
  const reader = new VarintReader(key);
  const group = reader.read();
  if (group === GROUPS) return { part: 'group', name: key.subarray(reader.offset) };
  if (group === PRODUCERS) return null;
  const section = reader.read();
  const rest = key.subarray(reader.offset);
  if (section === Section.Consumers) return { part: 'consumer', group, name: rest };
  return section === Section.Pending ? { part: 'pending', group, id: rest } : null;
}

/** A released entry is idle enough for every claim. */
export function idleMs({ owner, deliveredAtMs }: Pending, nowMs: number): number {
  return owner === NOBODY ? Number.POSITIVE_INFINITY : Math.max(0, nowMs - deliveredAtMs);
}

function decodeConsumer(name: Uint8Array, value: Uint8Array): Consumer {
  const reader = new VarintReader(value);
  const [number, seenAtMs] = [reader.read(), reader.read()];
  const activeAtMs = reader.offset < value.length ? reader.read() - 1 : seenAtMs;
  return { name, number, seenAtMs, activeAtMs: activeAtMs < 0 ? null : activeAtMs };
}

function decodePending(id: Id, value: Uint8Array): Pending {
  const reader = new VarintReader(value);
  return { id, owner: reader.read(), deliveredAtMs: reader.read(), deliveries: reader.read() };
}

/** The rank after all keys that begin with these varints. */
function rankAfter(tree: Tree, prefix: readonly number[]): number {
  const bound = pack(prefix);
  // A varint's last byte is below 128, so this cannot overflow.
  bound[bound.length - 1]++;
  return tree.rankOf(bound);
}

function countMembers(tree: Tree, prefix: readonly number[]): number {
  return rankAfter(tree, prefix) - tree.rankOf(pack(prefix));
}

/** Moves one cursor over the keys that begin with these varints. */
function* members(tree: Tree, prefix: readonly number[], ...start: Uint8Array[]): Generator<Cursor> {
  const end = rankAfter(tree, prefix);
  for (
    const cursor = tree.cursor(tree.rankOf(pack(prefix, ...start)));
    cursor.rank + 1 < end && cursor.next();
  )
    yield cursor;
}
