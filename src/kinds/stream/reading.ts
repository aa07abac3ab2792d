/** XREAD and XREADGROUP. Both answer a null array if they find nothing. They have then written nothing, and may block. */

import * as field from '../../kv/field_codecs.ts';
import { nameOf } from '../../kv/key_name.ts';
import { type LiveKeys, wrongTypeResult } from '../../kv/live_keys.ts';
import type { Anchor } from '../../kv/operation.ts';
import type { RequestOf } from '../../kv/request.ts';
import type { Result } from '../../kv/result.ts';
import { bytesOf, type Division, divideAndList, itemsOf } from '../../kv/shard/division.ts';
import { eachKey } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { ANY, entry } from '../../protocol/entry.ts';
import { AnswerList, listResult, NOTHING, valueResult } from '../collection/answer_list.ts';
import { READ, READS, WRITE, WRITES } from './command_parts.ts';
import { entriesResult, entryResult } from './entry_fields.ts';
import { advanced, Group } from './group.ts';
import { parseRead } from './read_arguments.ts';
import { increased, Stream, timeOf } from './stream.ts';
import { adjacentId, type Id, idOrNullField, idResult } from './stream_id.ts';

declare module '../../kv/request.ts' {
  interface PointReads {
    'stream-read': OfStreams;
    /** Answers each stream's last id in its 16 bytes. That of a missing key is 0-0. */
    'stream-last-ids': Pick<OfStreams, 'bucket' | 'keys'>;
  }
  interface PointWrites {
    'stream-deliver': OfStreams & {
      readonly group: Uint8Array;
      readonly consumer: Uint8Array;
      readonly needsAck: boolean;
    };
  }
}

interface OfStreams {
  readonly bucket: string;
  readonly keys: readonly Uint8Array[];
  /** For each key. Null is `$` for XREAD, and `>` for XREADGROUP. */
  readonly after: readonly (Id | null)[];
  /** The most entries of each stream. */
  readonly count: number;
}

type Delivery = RequestOf<'stream-deliver'>;

const OF_STREAMS = { ...field.ofKeys, after: field.list(idOrNullField), count: field.number };
const OPEN_COST = 6;

export const READING = [
  entry('stream-read', {
    commands: {
      XREAD: {
        ...READS,
        keys: 'carried',
        categories: [...READS.categories, 'blocking'],
        help: ['[COUNT count] [BLOCK ms] STREAMS key... id...', 'The entries after an id in each stream'],
        args: [3, ANY],
        parse: parseRead,
      },
    },
    ...READ,
    fields: OF_STREAMS,
    answersValues: true,
    anchor,
    divide: divideByKey,
    run: read,
  }),
  entry('stream-last-ids', {
    ...READ,
    fields: field.ofKeys,
    divide: divideAndList,
    *run(keys, { bucket, keys: names }) {
      const ids: Result[] = [];
      yield* eachKey(keys, names, (key) => {
        ids.push(valueResult(new Uint8Array(Stream.open(keys, { bucket, key }).lastId)));
        return null;
      });
      return listResult(ids);
    },
  }),
  entry('stream-deliver', {
    commands: {
      XREADGROUP: {
        ...WRITES,
        keys: 'carried',
        categories: [...WRITES.categories, 'blocking'],
        help: [
          'GROUP group consumer [COUNT count] [BLOCK ms] [NOACK] STREAMS key... id...',
          'Delivers new entries to a consumer, or its pending ones again',
        ],
        args: [6, ANY],
        parse: parseRead,
      },
    },
    ...WRITE,
    fields: { ...OF_STREAMS, group: field.bytes, consumer: field.bytes, needsAck: field.flag },
    answersValues: true,
    divide: divideByKey,
    run: deliver,
  }),
];

/** Replaces each `$` by the stream's last id, so that a blocked reader gets all that is added from now on. */
function anchor(request: RequestOf<'stream-read'>): Anchor | null {
  const { bucket, keys, after } = request;
  if (!after.includes(null)) return null;
  return {
    read: { type: 'stream-last-ids', bucket, keys },
    bind: (result) => ({ ...request, after: after.map((id, at) => id ?? bytesOf(itemsOf(result)[at])) }),
  };
}

/** One part for each key, since the answer keeps the order of the keys and a key may be named twice. */
function divideByKey(request: RequestOf<'stream-read'> | Delivery): Division {
  return {
    parts: request.keys.map((key, at) => ({ ...request, keys: [key], after: [request.after[at]] })),
    join(results) {
      const streams = new AnswerList();
      try {
        // The second item of a form is its list.
        for (const result of results) for (const pair of itemsOf(itemsOf(result)[1])) streams.add(pair);
      } catch (error) {
        return wrongTypeResult(error);
      }
      return streamsResult(streams);
    },
  };
}

function streamsResult(streams: AnswerList): Result {
  return streams.items.length === 0 ? NOTHING : streams.result('pair-map');
}

function pairResult(key: Uint8Array, entries: Result): Result {
  return listResult([valueResult(new Uint8Array(key)), entries]);
}

function* read(keys: LiveKeys, { bucket, keys: names, after, count }: OfStreams): Work<Result> {
  const streams = new AnswerList();
  for (const [at, key] of names.entries()) {
    const stream = Stream.open(keys, { bucket, key });
    const { entries } = stream;
    const rank = stream.rankAfter(after[at] ?? stream.lastId);
    if (rank < entries.size) streams.add(pairResult(key, yield* entriesResult(entries, rank, count)));
    yield OPEN_COST + key.length / 16 + entries.takeCost();
  }
  return streamsResult(streams);
}

function* deliver(keys: LiveKeys, write: Delivery): Work<Result> {
  const { bucket, after } = write;
  const nowMs = timeOf(keys);
  const opened = new Map<string, Group>();
  const streams = new AnswerList();
  for (const [at, key] of write.keys.entries()) {
    const name = nameOf(key);
    const group =
      opened.get(name) ??
      Group.require(keys, { bucket, key, group: write.group }, ' in XREADGROUP with GROUP option');
    opened.set(name, group);
    const id = after[at];
    const entries = yield* id === null
      ? deliverNew(group, write, nowMs)
      : deliverAgain(group, write, id, nowMs);
    if (entries !== null) streams.add(pairResult(key, entries));
    yield OPEN_COST + key.length / 16 + group.takeCost();
  }
  for (const group of opened.values()) {
    yield* group.save();
    yield OPEN_COST;
  }
  return streamsResult(streams);
}

/** Null if there is no new entry. As in Redis 7.0, the consumer is then neither created nor seen. */
function* deliverNew(group: Group, write: Delivery, nowMs: number): Work<Result | null> {
  const { stream } = group;
  let { position } = group;
  const rank = stream.rankAfter(position.lastId);
  if (rank === stream.entries.size) return null;
  const owner = group.seeConsumer(write.consumer, nowMs).number;
  const answer = new AnswerList();
  for (const cursor = stream.entries.cursor(rank); answer.items.length < write.count && cursor.next(); ) {
    const id = cursor.key();
    answer.add(yield* entryResult(id, cursor.value()));
    position = advanced(stream, position, id);
    // The entry may be pending already, if the group was set back.
    if (write.needsAck)
      group.setPending({ id, owner, deliveredAtMs: nowMs, deliveries: 1 }, group.findPending(id));
    yield group.takeCost();
  }
  group.moveTo(position);
  return answer.result();
}

/** Delivers the consumer's pending entries after that id. One that the stream has lost has null for its fields. */
function* deliverAgain(group: Group, write: Delivery, after: Id, nowMs: number): Work<Result> {
  const consumer = group.seeConsumer(write.consumer, nowMs);
  const answer = new AnswerList();
  for (let id = after; answer.items.length < write.count; ) {
    const pending = group.firstPending(adjacentId(id, 1), consumer);
    if (pending === null) break;
    id = pending.id;
    const fields = group.stream.entries.get(id);
    if (fields === null) answer.add(listResult([idResult(id), NOTHING]));
    else {
      answer.add(yield* entryResult(id, fields));
      group.setPending(
        { ...pending, deliveredAtMs: nowMs, deliveries: increased(pending.deliveries) },
        pending,
      );
    }
    yield group.takeCost();
  }
  return answer.result();
}
