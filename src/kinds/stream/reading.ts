/** XREAD and XREADGROUP. Both answer a null array if they find nothing. They have then delivered nothing, and may block. */

import type { Anchor } from '../../kv/operations/operation.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { bytesOf, divideAndList, itemsOf } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { eachKey } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { ANY, define } from '../../protocol/definition.ts';
import { listResult, NOTHING, valueResult } from '../collection/answer_list.ts';
import { READ, READS, WRITE, WRITES } from './command_parts.ts';
import { entryResult } from './entry_fields.ts';
import { type Consumer, Group } from './group.ts';
import { parseRead } from './read_arguments.ts';
import { ReadCounter } from './read_counter.ts';
import { increased, Stream, timeOf } from './stream.ts';
import { adjacentId, type Id, idOrNullField, idResult } from './stream_id.ts';
import { divideByKey, type Streams, StreamsAnswer } from './streams_answer.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** `fromLast` marks the keys whose id is `+`. */
    'stream-read': OfStreams & { readonly fromLast?: readonly boolean[] };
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
  /** The bytes that this part of a command across shards may answer. */
  readonly share?: number;
}

export type Delivery = RequestOf<'stream-deliver'>;

const OF_STREAMS = { ...field.ofKeys, after: field.list(idOrNullField), count: field.number };
const SHARE = field.optional(field.number);
const OPEN_COST = 6;

export const READING = [
  define('stream-read', {
    tag: 'stream-read-v2',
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
    fields: { ...OF_STREAMS, share: SHARE, fromLast: field.optional(field.list(field.flag)) },
    answersValues: true,
    anchor,
    divide: divideByKey,
    run: read,
  }),
  define('stream-last-ids', {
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
  define('stream-deliver', {
    tag: 'stream-deliver-v2',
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
    fields: {
      ...OF_STREAMS,
      group: field.bytes,
      consumer: field.bytes,
      needsAck: field.flag,
      share: SHARE,
    },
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

export function* read(
  keys: LiveKeys,
  request: RequestOf<'stream-read'>,
  streams: Streams = new StreamsAnswer(request),
): Work<Result> {
  const { bucket, after, count, fromLast } = request;
  for (const [at, key] of request.keys.entries()) {
    const stream = Stream.open(keys, { bucket, key });
    const { entries } = stream;
    const rank =
      fromLast?.[at] === true ? Math.max(0, entries.size - 1) : stream.rankAfter(after[at] ?? stream.lastId);
    streams.begin(key);
    for (const cursor = entries.cursor(rank); streams.wantsMore(count) && cursor.next();) {
      streams.add(yield* entryResult(cursor.key(), cursor.value()));
      yield entries.takeCost();
    }
    streams.end('if-any');
    yield OPEN_COST + key.length / 16 + entries.takeCost();
  }
  return streams.result();
}

export function* deliver(
  keys: LiveKeys,
  write: Delivery,
  streams: Streams = new StreamsAnswer(write),
  from = deliverFrom,
): Work<Result> {
  const { bucket, after } = write;
  const nowMs = timeOf(keys);
  const opened = new Map<string, Group>();
  for (const [at, key] of write.keys.entries()) {
    const name = nameOf(key);
    const group =
      opened.get(name) ??
      Group.require(keys, { bucket, key, group: write.group }, ' in XREADGROUP with GROUP option');
    opened.set(name, group);
    const id = after[at];
    streams.begin(key);
    yield* from(group, write, id, nowMs, streams);
    streams.end(id === null ? 'if-any' : 'even-empty');
    yield OPEN_COST + key.length / 16 + group.takeCost();
  }
  for (const group of opened.values()) {
    yield* group.save();
    yield OPEN_COST;
  }
  return streams.result();
}

function deliverFrom(
  group: Group,
  write: Delivery,
  after: Id | null,
  nowMs: number,
  answer: Streams,
): Work<void> {
  if (after === null) return deliverNew(group, write, nowMs, answer);
  return deliverAgain(
    group,
    group.notePoll(write.consumer, nowMs),
    { after, count: write.count, nowMs },
    answer,
  );
}

function* deliverNew(group: Group, write: Delivery, nowMs: number, answer: Streams): Work<void> {
  const { stream } = group;
  const counter = new ReadCounter(stream);
  let { position } = group;
  let consumer: Consumer | null = null;
  const cursor = stream.entries.cursor(stream.rankAfter(position.lastId));
  while (answer.wantsMore(write.count) && cursor.next()) {
    const id = cursor.key();
    if (!answer.add(yield* entryResult(id, cursor.value()))) break;
    consumer ??= write.needsAck
      ? group.activateConsumer(write.consumer, nowMs)
      : group.seeConsumer(write.consumer, nowMs);
    position = counter.advance(position, id, cursor.rank);
    // The entry may be pending already, if the group was set back.
    if (write.needsAck)
      group.setPending(
        { id, owner: consumer.number, deliveredAtMs: nowMs, deliveries: 1 },
        group.findPending(id),
      );
    yield group.takeCost();
  }
  if (consumer !== null) group.moveTo(position);
  else group.notePoll(write.consumer, nowMs);
}

/** Delivers the consumer's pending entries after that id. One that the stream has lost has null for its fields. */
export function* deliverAgain(
  group: Group,
  consumer: Consumer,
  { after, count, nowMs }: { readonly after: Id; readonly count: number; readonly nowMs: number },
  answer: Streams,
): Work<void> {
  for (let id = after; answer.wantsMore(count);) {
    const pending = group.firstPending(adjacentId(id, 1), consumer);
    if (pending === null) break;
    id = pending.id;
    const fields = group.stream.entries.get(id);
    if (fields === null) answer.add(listResult([idResult(id), NOTHING]));
    else if (answer.add(yield* entryResult(id, fields)))
      group.setPending(
        { ...pending, deliveredAtMs: nowMs, deliveries: increased(pending.deliveries) },
        pending,
      );
    yield group.takeCost();
  }
}
