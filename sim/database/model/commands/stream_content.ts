/** What a stream holds, and what the commands for its entries and for its groups share. */
import { isDeepStrictEqual } from 'node:util';
import type { Database } from '../database.ts';
import { type Expected, Refusal } from '../reply.ts';
import type { Arguments, Words } from '../syntax.ts';

declare module '../database.ts' {
  interface Contents {
    stream: Stream;
  }
}

/** The milliseconds times `SEQUENCES`, plus the sequence number. */
export type Id = bigint;

/** Only the copy that `edit` makes may be changed. */
export interface Stream {
  /** In the order of their ids. */
  readonly entries: Map<Id, Words>;
  readonly groups: Map<string, Group>;
  lastId: Id;
  maxDeletedId: Id;
  entriesAdded: number;
  /** Absent until the stream uses it. */
  idempotency?: Idempotency;
}

export interface Idempotency {
  readonly seconds: number;
  readonly idsMax: number;
  /** Some may have expired. */
  readonly messages: readonly { readonly producer: string; readonly name: string; readonly id: Id }[];
}

export interface Group {
  readonly consumers: Map<string, Consumer>;
  readonly pending: Map<Id, Pending>;
  lastId: Id;
  /** Null: unknown. */
  entriesRead: number | null;
}

export interface Consumer {
  readonly seenAtMs: number;
  /** -1: never. */
  readonly activeAtMs: number;
}

export interface Pending {
  /** Null: XNACK has released it. */
  readonly consumer: string | null;
  readonly deliveredAtMs: number;
  readonly deliveries: number;
}

export const SEQUENCES = 2n ** 64n;
export const ID_MAX = SEQUENCES * SEQUENCES - 1n;
export const COUNTER_MAX = Number.MAX_SAFE_INTEGER;
export const EMPTY: Stream = {
  entries: new Map(),
  groups: new Map(),
  lastId: 0n,
  maxDeletedId: 0n,
  entriesAdded: 0,
};

/** A missing key reads as an empty stream. */
export function streamAt(db: Database, key: string): Stream {
  return db.get(key, 'stream') ?? EMPTY;
}

export function existingStream(db: Database, key: string, phrase = 'no such key'): Stream {
  return db.get(key, 'stream') ?? refuse(phrase);
}

/** Runs the task on a copy of the stream, and writes the key only if the task has changed something. */
export function edit<T>(db: Database, key: string, task: (stream: Stream) => T): T {
  const before = streamAt(db, key);
  const content = {
    ...before,
    entries: new Map(before.entries),
    groups: new Map(Array.from(before.groups, ([name, group]) => [name, copyOf(group)])),
  };
  const result = task(content);
  if (!isDeepStrictEqual(before, content)) db.put(key, { type: 'stream', content });
  return result;
}

function copyOf(group: Group): Group {
  return { ...group, consumers: new Map(group.consumers), pending: new Map(group.pending) };
}

export function refuse(phrase: string): never {
  throw new Refusal(phrase);
}

export function increased(counter: number): number {
  return Math.min(counter + 1, COUNTER_MAX);
}

export function idOf(word: string, missingSequence = 0n): Id {
  if (word === '-' || word === '+') return word === '-' ? 0n : ID_MAX;
  const [ms, sequence = missingSequence] = word.split('-');
  return BigInt(ms) * SEQUENCES + BigInt(sequence);
}

export function idText(id: Id): string {
  return `${id / SEQUENCES}-${id % SEQUENCES}`;
}

/** Whether the id is in the command's range. Without an `end`, the range is open. */
export function isInRange(id: Id, args: Arguments): boolean {
  const [start, end] = [args.one('start'), args.optional('end') ?? '+'];
  const [from, to] = [idOf(start.replace('(', '')), idOf(end.replace('(', ''), SEQUENCES - 1n)];
  return (start.startsWith('(') ? id > from : id >= from) && (end.startsWith('(') ? id < to : id <= to);
}

export function idsOf({ entries }: Stream, after = 0n): Id[] {
  return [...entries.keys()].filter((id) => id > after);
}

/** 0-0 if the stream is empty. */
export function firstIdOf({ entries }: Stream): Id {
  return entries.keys().next().value ?? 0n;
}

/** A deleted entry has null for its fields. */
export function entryOf({ entries }: Stream, id: Id): Expected {
  return [idText(id), entries.get(id) ?? null];
}

export function sorted<Key extends Id | string, T>(map: ReadonlyMap<Key, T>): [Key, T][] {
  return [...map].sort(([one], [other]) => (one < other ? -1 : 1));
}

/** The syntax of one to three streams, followed by as many ids from this slot. */
export function streamsSyntax(slot: string): string {
  const id = `id:${slot}`;
  return `STREAMS (key ${id}|key ${id}|key key ${id} ${id}|key key key ${id} ${id} ${id})`;
}

/** The answer of XREAD and XREADGROUP. `readOne` returns null to leave its stream out. */
export function readEach(
  args: Arguments,
  readOne: (key: string, id: string, count: number) => Expected[] | null,
): Expected {
  const count = args.number('limit', 0) > 0 ? args.number('limit') : Infinity;
  const found = args.all('key').map((key, at) => [key, readOne(key, args.all('id')[at], count)]);
  const listed = found.filter(([, entries]) => entries !== null);
  return listed.length === 0 ? null : listed;
}
