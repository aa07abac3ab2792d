/** XACK and XPENDING. */

import { compareBytes, utf8 } from '../../codec/bytes.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NO_VALUE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { isInvalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { AnswerList, countResult, listResult, NOTHING, valueResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { BLIND_WRITE, checkGroup, OF_GROUP, type OfGroup, READ, READS, WRITES } from './command_parts.ts';
import { ID_COST } from './entry_fields.ts';
import { Group, idleMs, NOBODY } from './group.ts';
import { Stream, timeOf } from './stream.ts';
import { type Id, idField, idResult, parseBound, parseIds, ZERO_ID } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'stream-pending-summary': OfGroup;
    'stream-pending': OfGroup &
      InPieces & {
        readonly start: Id;
        readonly end: Id;
        readonly count: number;
        readonly minIdleMs: number;
        /** Null: all consumers. */
        readonly consumer: Uint8Array | null;
      };
  }
  interface PointWrites {
    'stream-acknowledge': OfGroup & { readonly ids: readonly Id[] };
  }
}

export const PENDING = [
  define('stream-acknowledge', {
    commands: {
      XACK: {
        ...fast(WRITES),
        help: ['key group id...', 'Acknowledges pending entries'],
        args: [3, ANY],
        parse(args, context) {
          const [key, group] = args;
          const ids = parseIds(args.slice(2));
          if (isInvalid(ids)) return ids;
          const { bucket } = context;
          return (
            checkGroup(key, group, context) ?? ask({ type: 'stream-acknowledge', bucket, key, group, ids })
          );
        },
      },
    },
    ...BLIND_WRITE,
    fields: { ...OF_GROUP, ids: field.list(idField) },
    run: acknowledge,
  }),
  define('stream-pending-summary', { ...READ, fields: OF_GROUP, answersValues: true, run: summarize }),
  define('stream-pending', {
    commands: {
      XPENDING: {
        ...READS,
        help: [
          'key group [[IDLE ms] start end count [consumer]]',
          'The entries that are not yet acknowledged',
        ],
        args: [2, ANY],
        parse: parsePending,
      },
    },
    ...READ,
    fields: {
      ...OF_GROUP,
      start: idField,
      end: idField,
      count: field.number,
      minIdleMs: field.number,
      consumer: field.bytesOrNull,
      ...IN_PIECES,
    },
    answersValues: true,
    run: listPending,
    list: listPending,
  }),
];

function* acknowledge(keys: LiveKeys, write: RequestOf<'stream-acknowledge'>): Work<Result> {
  const group = Group.find(Stream.open(keys, write), write.group);
  if (group === null) return ZERO;
  let count = 0;
  for (const id of write.ids) {
    const pending = group.findPending(id);
    if (pending !== null) {
      group.removePending(pending);
      count++;
    }
    yield group.takeCost();
  }
  yield* group.save();
  return countResult(count);
}

function parsePending(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, group] = args;
  const named = { bucket: context.bucket, key, group };
  if (args.length === 2)
    return checkGroup(key, group, context) ?? ask({ type: 'stream-pending-summary', ...named });
  if (args.length < 5 || args.length > 8) return SYNTAX_ERROR;
  const hasIdle = isWord(args[2], 'IDLE');
  const minIdleMs = hasIdle ? parseIndex(args[3]) : 0;
  if (minIdleMs === null) return NOT_AN_INTEGER;
  const rest = args.slice(hasIdle ? 4 : 2);
  if (rest.length < 3) return SYNTAX_ERROR;
  const count = parseIndex(rest[2]);
  if (count === null) return NOT_AN_INTEGER;
  const start = parseBound(rest[0], 'start');
  if (isInvalid(start)) return start;
  const end = parseBound(rest[1], 'end');
  if (isInvalid(end)) return end;
  const consumer = rest.at(3) ?? null;
  return (
    checkGroup(key, group, context) ??
    ask({ type: 'stream-pending', ...named, start, end, count, minIdleMs, consumer })
  );
}

function* summarize(keys: LiveKeys, read: OfGroup): Work<Result> {
  const group = Group.require(keys, read);
  const first = group.firstPending(ZERO_ID, null);
  if (first === null) return listResult([ZERO, NO_VALUE, NO_VALUE, NOTHING]);
  const owners = new AnswerList();
  for (const consumer of group.consumers()) {
    const count = group.countPending(consumer);
    if (count > 0) owners.add(listResult([valueResult(consumer.name), valueResult(utf8(String(count)))]));
    yield group.takeCost();
  }
  const count = countResult(group.countPending(null));
  return listResult([count, idResult(first.id), idResult(group.lastPendingId()), owners.result()]);
}

function* listPending(keys: LiveKeys, read: RequestOf<'stream-pending'>): Work<Result> {
  const group = Group.require(keys, read);
  const consumer = read.consumer && group.findConsumer(read.consumer);
  const answer = AnswerList.whole(keys, null);
  if (consumer === null && read.consumer !== null) return answer.result();
  const nowMs = timeOf(keys);
  for (const pending of group.pendingFrom(read.start, consumer)) {
    if (answer.count >= read.count || compareBytes(pending.id, read.end) > 0) break;
    const idle = idleMs(pending, nowMs);
    if (idle >= read.minIdleMs) {
      const owner = valueResult(group.ownerName(pending));
      answer.add(
        listResult([
          idResult(pending.id),
          owner,
          countResult(pending.owner === NOBODY ? -1 : idle),
          countResult(pending.deliveries),
        ]),
      );
    }
    yield ID_COST + group.takeCost();
  }
  return answer.result();
}
