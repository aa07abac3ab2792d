/** XINFO: describes a stream, its groups or a group's consumers. */

import { utf8 } from '../../codec/bytes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { type MachineTime, toWallMs } from '../../kv/records/wall_time.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define } from '../../protocol/definition.ts';
import { AnswerList, countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { parseIndex } from '../collection/member_arguments.ts';
import {
  ALL,
  checkGroup,
  OF_GROUP,
  type OfGroup,
  READ,
  READS,
  streamFamily,
  wrongSubcommand,
} from './command_parts.ts';
import { entriesResult, entryResult } from './entry_fields.ts';
import { type Consumer, Group } from './group.ts';
import { Producers } from './producers.ts';
import { ReadCounter } from './read_counter.ts';
import { idTimeOf, Stream, timeOf } from './stream.ts';
import { idResult, ZERO_ID } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** `fullCount` bounds each list of entries in the FULL form. Null asks for the short form. */
    'stream-info': OfKey & { readonly fullCount: number | null };
    'stream-groups': OfKey;
    'stream-consumers': OfGroup;
  }
}

type Facts = Readonly<Record<string, Result | Uint8Array | number | null>>;

const FULL_COUNT = 10;
/** Stands for the time of a consumer that was never active. */
const NEVER = -1;
/** Redis keeps up to this many entries in a node of its radix tree. */
const REDIS_NODE_ENTRIES = 100;
/** The cost of describing a group, a consumer or a pending entry. */
const ITEM_COST = 3;
const INFO = { ...READ, answersValues: true } as const;

const XINFO = streamFamily('XINFO', 'read', {
  STREAM: {
    ...READS,
    help: ['key [FULL [COUNT count]]', 'Describes a stream'],
    args: [1, ANY],
    parse: parseInfo,
  },
  GROUPS: {
    ...READS,
    help: ['key', "Lists a stream's groups"],
    args: [1, 1],
    parse: ([key], context) =>
      checkKeys([key], context) ?? ask({ type: 'stream-groups', bucket: context.bucket, key }),
  },
  CONSUMERS: {
    ...READS,
    help: ['key group', "Lists a group's consumers"],
    args: [2, 2],
    parse: ([key, group], context) =>
      checkGroup(key, group, context) ??
      ask({ type: 'stream-consumers', bucket: context.bucket, key, group }),
  },
});

export const INFO_COMMANDS = [
  define('stream-info', {
    tag: 'stream-info-v2',
    commands: {
      XINFO: {
        ...XINFO,
        help: ['STREAM|GROUPS|CONSUMERS key ...', 'Describes a stream, or its consumer groups'],
      },
    },
    ...INFO,
    fields: { ...field.ofKey, fullCount: field.numberOrNull },
    run: (keys, read) => describeStream(Stream.require(keys, read), read.fullCount, keys),
  }),
  define('stream-groups', {
    tag: 'stream-groups-v2',
    ...INFO,
    fields: field.ofKey,
    *run(keys, read) {
      const answer = new AnswerList();
      for (const group of Group.all(Stream.require(keys, read))) {
        const counts = { consumers: group.countConsumers(), pending: group.countPending(null) };
        answer.add(factsResult({ name: group.name, ...counts, ...progressOf(group) }));
        yield ITEM_COST + group.takeCost();
      }
      return answer.result();
    },
  }),
  define('stream-consumers', {
    tag: 'stream-consumers-v2',
    ...INFO,
    fields: OF_GROUP,
    *run(keys, read) {
      const group = Group.requireIn(Stream.require(keys, read), read);
      const nowMs = timeOf(keys);
      const answer = new AnswerList();
      for (const consumer of group.consumers()) {
        const { name, seenAtMs, activeAtMs } = consumer;
        const facts = { name, pending: group.countPending(consumer), idle: Math.max(0, nowMs - seenAtMs) };
        const inactive = activeAtMs === null ? NEVER : Math.max(0, nowMs - activeAtMs);
        answer.add(factsResult({ ...facts, inactive }));
        yield ITEM_COST + group.takeCost();
      }
      return answer.result();
    },
  }),
];

function parseInfo(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key] = args;
  let fullCount: number | null = null;
  if (args.length > 1) {
    const hasCount = args.length === 4 && isWord(args[2], 'COUNT');
    if (!isWord(args[1], 'FULL') || (args.length > 2 && !hasCount)) return wrongSubcommand(verb);
    const count = hasCount ? parseIndex(args[3]) : FULL_COUNT;
    if (count === null) return NOT_AN_INTEGER;
    fullCount = count < 0 ? FULL_COUNT : count || ALL;
  }
  return checkKeys([key], context) ?? ask({ type: 'stream-info', bucket: context.bucket, key, fullCount });
}

function* describeStream(stream: Stream, fullCount: number | null, keys: LiveKeys): Work<Result> {
  const { entries } = stream;
  // There is no radix tree, but clients expect its figures.
  const nodes = Math.ceil(entries.size / REDIS_NODE_ENTRIES);
  const common = {
    length: entries.size,
    'radix-tree-keys': nodes,
    'radix-tree-nodes': nodes + 1,
    'last-generated-id': idResult(stream.lastId),
    'max-deleted-entry-id': idResult(stream.maxDeletedId),
    'entries-added': stream.entriesAdded,
    'recorded-first-entry-id': idResult(stream.firstId),
    ...(yield* describeProducers(stream, idTimeOf(keys))),
  };
  if (fullCount === null) {
    return factsResult({
      ...common,
      groups: Group.count(stream),
      'first-entry': yield* entryAt(stream, 0),
      'last-entry': yield* entryAt(stream, entries.size - 1),
    });
  }
  const groups = new AnswerList();
  for (const group of Group.all(stream)) groups.add(yield* describeGroup(group, fullCount, keys.state));
  return factsResult({
    ...common,
    entries: yield* entriesResult(entries, 0, fullCount),
    groups: groups.result(),
  });
}

/** Other streams answer without these fields, since some clients refuse a field that they do not know. */
function* describeProducers(stream: Stream, nowMs: number): Work<Facts> {
  if (stream.retention === null) return {};
  const producers = new Producers(stream, nowMs);
  return {
    'idmp-duration': producers.retention.seconds,
    'idmp-maxsize': producers.retention.idsMax,
    'pids-tracked': yield* producers.countProducers(),
    'iids-tracked': producers.countIds(),
  };
}

function* entryAt({ entries }: Stream, rank: number): Work<Result> {
  if (entries.size === 0) return NO_VALUE;
  const cursor = entries.at(rank);
  return yield* entryResult(cursor.key(), cursor.value());
}

function* describeGroup(group: Group, count: number, time: MachineTime): Work<Result> {
  const consumers = new AnswerList();
  for (const consumer of group.consumers()) {
    const pending = yield* pendingOf(group, consumer, count, time);
    const { name, seenAtMs, activeAtMs } = consumer;
    const activeMs = activeAtMs === null ? NEVER : toWallMs(time, activeAtMs);
    consumers.add(
      factsResult({ name, 'seen-time': toWallMs(time, seenAtMs), 'active-time': activeMs, ...pending }),
    );
  }
  const pending = yield* pendingOf(group, null, count, time);
  return factsResult({
    name: group.name,
    ...progressOf(group),
    ...pending,
    consumers: consumers.result(),
  });
}

function progressOf({ stream, position }: Group): Facts {
  const lag = new ReadCounter(stream).lag(position);
  return { 'last-delivered-id': idResult(position.lastId), 'entries-read': position.entriesRead, lag };
}

function* pendingOf(group: Group, consumer: Consumer | null, count: number, time: MachineTime): Work<Facts> {
  const answer = new AnswerList();
  for (const pending of group.pendingFrom(ZERO_ID, consumer)) {
    if (answer.items.length === count) break;
    const owner = consumer === null ? [valueResult(group.ownerName(pending))] : [];
    const { id, deliveries } = pending;
    const deliveredAtMs = toWallMs(time, pending.deliveredAtMs);
    answer.add(listResult([idResult(id), ...owner, countResult(deliveredAtMs), countResult(deliveries)]));
    yield ITEM_COST + group.takeCost();
  }
  yield ITEM_COST + group.takeCost();
  return { 'pel-count': group.countPending(consumer), pending: answer.result() };
}

/** @throws Refused if the answer is too long. */
function factsResult(facts: Facts): Result {
  const answer = new AnswerList();
  for (const [name, fact] of Object.entries(facts)) {
    answer.add(utf8(name));
    answer.add(typeof fact === 'number' ? countResult(fact) : fact);
  }
  return answer.result('map');
}
