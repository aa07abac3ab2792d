/** Turns the export records of one collection or long string into a value of an RDB file. */

import { size } from '../../base/sizes.ts';
import { EXPIRY_FIELD, type ExportRecord } from '../../protocol/kind_exchange.ts';
import { DEFAULT_RETENTION } from '../stream/producers.ts';
import { type ByteQueue, Members, SparseString } from './byte_queue.ts';
import * as encode from './encode.ts';
import { ValueType } from './layout.ts';
import { formatOfMarker, type ModuleFormat } from './module_format.ts';
import { moduleId, Tag } from './module_items.ts';

type Fields = ExportRecord['fields'];

export interface Writing {
  readonly key: Uint8Array;
  /** The time from which the idle times of a stream's records count back. */
  readonly nowMs: number;
  readonly newQueue: () => ByteQueue;
  readonly backLengths?: encode.BackLengths;
}

export interface ValueWriter {
  /** Takes a record between `begin` and `expire`. */
  add(part: string, fields: Fields): void;
  /** Call it before each page of a hash's fields. Their expiries are the page after it. */
  endPage?(): void;
  /** Null if the collection has lost all its members while it was read. */
  finish(): WrittenValue | null;
  discard(): void;
}

export interface WrittenValue {
  readonly type: number;
  readonly chunks: Iterable<Buffer>;
  /** What a Redis needs to load it. */
  readonly module?: string;
}

/** By the field that marks a kind's records. */
export const VALUE_WRITERS: Readonly<Record<string, (writing: Writing) => ValueWriter>> = {
  list: (writing) => plainWriter(writing, ValueType.list, ({ element }) => [stringOf(element)]),
  set: (writing) => plainWriter(writing, ValueType.set, ({ member }) => [stringOf(member)]),
  sorted_set: (writing) =>
    plainWriter(writing, ValueType.sortedSet, ({ member, score }) => [
      stringOf(member),
      encode.double(typeof score === 'number' ? score : Number(String(score).replace('inf', 'Infinity'))),
    ]),
  hash: (writing) => new HashWriter(writing),
  stream: (writing) => new StreamWriter(writing),
  bitmap: longStringWriter,
};

/** Null if no RDB file can hold the values whose records have that marker. */
export function newValueWriter(marker: string, writing: Writing): ValueWriter | null {
  const format = formatOfMarker(marker);
  return format === undefined ? (VALUE_WRITERS[marker]?.(writing) ?? null) : moduleWriter(format, writing);
}

const NODE_ENTRIES = 100;
const NODE_BYTES = size('payload-node-bytes', 4096, 30);
const UNKNOWN_COUNT = 2n ** 64n - 1n;
const LASTING = encode.length(0);

function plainWriter(writing: Writing, type: number, piecesOf: (fields: Fields) => Buffer[]): ValueWriter {
  const members = new Members(writing.newQueue);
  return {
    add: (_part, fields) => members.add(piecesOf(fields)),
    finish: () => (members.count === 0 ? null : { type, chunks: members.chunks() }),
    discard: () => members.discard(),
  };
}

/** Only Redis 7.4 and later know the form with expiries. So both forms are kept until the first expiry shows which is needed. */
class HashWriter implements ValueWriter {
  #plain: Members | null;
  readonly #expiring: Members;
  /** The fields whose expiries may still follow, by name. */
  readonly #page = new Map<string, { readonly pair: Buffer[]; expiresAtMs: number }>();

  constructor(writing: Writing) {
    this.#plain = new Members(writing.newQueue);
    this.#expiring = new Members(writing.newQueue);
  }

  add(part: string, fields: Fields): void {
    const name = Buffer.from(fields.field as Uint8Array).toString('latin1');
    if (part === 'field') {
      this.#page.set(name, { pair: [stringOf(fields.field), stringOf(fields.value)], expiresAtMs: 0 });
      return;
    }
    const field = this.#page.get(name);
    if (field !== undefined) field.expiresAtMs = Number(fields[EXPIRY_FIELD]);
    this.#plain?.discard();
    this.#plain = null;
  }

  endPage(): void {
    for (const { pair, expiresAtMs } of this.#page.values()) {
      this.#plain?.add(pair);
      this.#expiring.add([expiresAtMs === 0 ? LASTING : encode.length(expiresAtMs), ...pair]);
    }
    this.#page.clear();
  }

  finish(): WrittenValue | null {
    this.endPage();
    if (this.#expiring.count === 0) return null;
    if (this.#plain !== null) return { type: ValueType.hash, chunks: this.#plain.chunks() };
    // An expiry is stored as its distance from this time, plus 1.
    return { type: ValueType.expiringHash, chunks: this.#expiring.chunks([encode.time(1)]) };
  }

  discard(): void {
    this.#plain?.discard();
    this.#expiring.discard();
  }
}

/** The records leave out runs of zeros. The key's expiry comes last, but precedes it in a file. */
function longStringWriter({ newQueue }: Writing): ValueWriter {
  const string = new SparseString(newQueue);
  let length = 0;
  return {
    add(part, fields) {
      if (part === 'extend') length = (Number(fields.last_bit) + 1) / 8;
      else string.add(Number(fields.offset), fields.value as Uint8Array);
    },
    // The string may have grown while it was read.
    finish: () => ({ type: ValueType.string, chunks: string.chunks(Math.max(length, string.end)) }),
    discard: () => string.discard(),
  };
}

export function moduleWriter(format: ModuleFormat, { key, newQueue }: Writing): ValueWriter {
  const queues: ByteQueue[] = [];
  const writer = format.write(() => queues[queues.push(newQueue()) - 1], key);
  function* framed(items: Iterable<Buffer>): Generator<Buffer> {
    yield encode.length(moduleId(format.name, BigInt(format.writtenVersion)));
    yield* items;
    yield Buffer.of(Tag.end);
  }
  return {
    add: (part, fields) => writer.add(part, fields),
    finish() {
      const items = writer.finish();
      return items && { type: ValueType.module, chunks: framed(items), module: format.module };
    },
    discard() {
      for (const queue of queues) queue.clear();
    },
  };
}

interface Group {
  readonly head: Buffer[];
  readonly pending: Buffer[];
  /** The pending ids of each consumer, by its name. */
  readonly held: Map<string, Buffer[]>;
  /** When each consumer was last seen. */
  readonly seenAtMs: Map<string, number>;
  /** The pending ids without a consumer. */
  readonly released: Buffer[];
}

/** Writes version 2 of the layout in `read_stream.ts`, or version 5 for released entries or settings. No entry uses common fields. */
class StreamWriter implements ValueWriter {
  readonly #nodes: Members;
  readonly #nowMs: number;
  readonly #backLengths: encode.BackLengths | undefined;
  #entries = 0;
  #firstId = '0-0';
  #node: {
    readonly id: string;
    readonly items: encode.ListpackItem[];
    entries: number;
    bytes: number;
  } | null = null;
  #counters: Fields | null = null;
  #retention: Fields | null = null;
  readonly #groups: Group[] = [];

  constructor(writing: Writing) {
    this.#nodes = new Members(writing.newQueue);
    this.#nowMs = writing.nowMs;
    this.#backLengths = writing.backLengths;
  }

  add(part: string, fields: Fields): void {
    if (part === 'entry') this.#addEntry(String(fields.id), fields.fields as readonly Uint8Array[]);
    else if (part === 'counters') this.#counters = fields;
    else if (part === 'retention') this.#retention = fields;
    else if (part === 'group') {
      const read = encode.length(BigInt(String(fields.entries_read ?? UNKNOWN_COUNT)));
      const head = [stringOf(fields.group), encode.id(String(fields.last_id)), read];
      this.#groups.push({ head, pending: [], held: new Map(), seenAtMs: new Map(), released: [] });
    } else if (part !== 'empty') this.#addToGroup(part, fields, this.#groups[this.#groups.length - 1]);
  }

  finish(): WrittenValue | null {
    if (this.#counters === null) return null;
    this.#endNode();
    const { last_id, max_deleted_id = '0-0', entries_added = this.#entries } = this.#counters;
    const hasReleased = this.#groups.some(({ released }) => released.length > 0);
    const { seconds = DEFAULT_RETENTION.seconds, ids_max = DEFAULT_RETENTION.idsMax } = this.#retention ?? {};
    // No producers follow the settings, and their two counters are 0.
    const idempotency = [Number(seconds), Number(ids_max), 0, 0, 0];
    const type = hasReleased || this.#retention !== null ? ValueType.stream5 : ValueType.stream2;
    const tail = [
      encode.length(this.#entries),
      ...[last_id, this.#firstId, max_deleted_id].map((id) => encode.id(String(id))),
      encode.length(Number(entries_added)),
      encode.length(this.#groups.length),
      ...this.#groups.map((group) => encodeGroup(group, type)),
      ...(type === ValueType.stream5 ? idempotency.map((number) => encode.length(number)) : []),
    ];
    return { type, chunks: this.#nodes.chunks([], tail) };
  }

  discard(): void {
    this.#nodes.discard();
  }

  #addEntry(id: string, fields: readonly Uint8Array[]): void {
    if (this.#entries++ === 0) this.#firstId = id;
    this.#node ??= { id, items: [], entries: 0, bytes: 0 };
    const node = this.#node;
    const base = encode.idParts(node.id);
    node.items.push(0, ...encode.idParts(id).map((part, at) => part - base[at]), fields.length / 2);
    for (const field of fields) {
      node.items.push(field);
      node.bytes += field.length;
    }
    node.items.push(fields.length + 4);
    if (++node.entries === NODE_ENTRIES || node.bytes >= NODE_BYTES.value) this.#endNode();
  }

  #endNode(): void {
    if (this.#node === null) return;
    const { id, entries, items } = this.#node;
    const listpack = encode.listpack([entries, 0, 0, 0, ...items], this.#backLengths);
    this.#nodes.add([encode.rawId(id), listpack].map(encode.string));
    this.#node = null;
  }

  #addToGroup(part: string, fields: Fields, group: Group): void {
    const atMs = part === 'released' ? 0 : this.#nowMs - Number(fields.idle_ms);
    let held = group.released;
    if (part !== 'released') {
      const consumer = Buffer.from(fields.consumer as Uint8Array).toString('latin1');
      held = group.held.get(consumer) ?? [];
      group.held.set(consumer, held);
      group.seenAtMs.set(consumer, atMs);
    }
    if (part === 'consumer') return;
    const id = encode.rawId(String(fields.id));
    held.push(id);
    group.pending.push(
      Buffer.concat([id, encode.time(atMs), encode.length(BigInt(String(fields.deliveries)))]),
    );
  }
}

function encodeGroup({ head, pending, held, seenAtMs, released }: Group, type: number): Buffer {
  const isVersion5 = type === ValueType.stream5;
  const consumers = [...held].flatMap(([name, ids]) => [
    encode.string(Buffer.from(name, 'latin1')),
    // The second time is that of its last activity.
    ...Array<Buffer>(isVersion5 ? 2 : 1).fill(encode.time(seenAtMs.get(name) ?? 0)),
    encode.length(ids.length),
    ...ids,
  ]);
  return Buffer.concat([
    ...head,
    encode.length(pending.length),
    ...pending,
    encode.length(held.size),
    ...consumers,
    ...(isVersion5 ? [encode.length(released.length), ...released] : []),
  ]);
}

function stringOf(field: Fields[string]): Buffer {
  return encode.string(field as Uint8Array);
}
