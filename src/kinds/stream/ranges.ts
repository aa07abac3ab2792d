/** XLEN, XRANGE and XREVRANGE. */

import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, isInvalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey } from '../../protocol/definition.ts';
import { AnswerList, countResult, listResult, NOTHING } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { ALL, READ, READS } from './command_parts.ts';
import { entriesResult } from './entry_fields.ts';
import { Stream } from './stream.ts';
import { type Id, idField, parseBound } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'stream-length': OfKey;
    /** Both ends are included. */
    'stream-range': OfKey &
      InPieces & {
        readonly start: Id;
        readonly end: Id;
        readonly count: number;
        readonly isReverse: boolean;
      };
  }
}

const RANGE = { ...READS, args: [3, ANY], parse: parseRange } as const;

export const RANGES = [
  define('stream-length', {
    commands: {
      XLEN: {
        ...fast(READS),
        help: ['key', 'The number of entries in a stream'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'stream-length', bucket, key })),
      },
    },
    ...READ,
    fields: field.ofKey,
    run: (keys, read) => countResult(Stream.find(keys, read)?.entries.size ?? 0),
  }),
  define('stream-range', {
    commands: {
      XRANGE: { ...RANGE, help: ['key start end [COUNT count]', 'The entries between two ids'] },
      XREVRANGE: {
        ...RANGE,
        help: ['key end start [COUNT count]', 'The entries between two ids, newest first'],
      },
    },
    ...READ,
    fields: {
      ...field.ofKey,
      start: idField,
      end: idField,
      count: field.number,
      isReverse: field.flag,
      ...IN_PIECES,
    },
    answersValues: true,
    run: readRange,
    list: readRange,
  }),
];

function* readRange(keys: LiveKeys, read: RequestOf<'stream-range'>): Work<Result> {
  const stream = Stream.find(keys, read);
  if (stream === null) return listResult([]);
  if (read.count === 0) return NOTHING;
  const [from, to] = [stream.entries.rankOf(read.start), stream.rankAfter(read.end)];
  const count = Math.max(0, Math.min(read.count, to - from));
  const [first, direction] = read.isReverse ? ([to - 1, -1] as const) : ([from, 1] as const);
  return yield* entriesResult(stream.entries, first, count, direction, AnswerList.whole(keys, count));
}

function parseRange(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key] = args;
  const isReverse = verb === 'XREVRANGE';
  const start = parseBound(args[isReverse ? 2 : 1], 'start');
  if (isInvalid(start)) return start;
  const end = parseBound(args[isReverse ? 1 : 2], 'end');
  if (isInvalid(end)) return end;
  let count = ALL;
  for (let at = 3; at < args.length; at += 2) {
    if (at + 1 === args.length || !isWord(args[at], 'COUNT')) return SYNTAX_ERROR;
    const given = parseIndex(args[at + 1]);
    if (given === null) return NOT_AN_INTEGER;
    count = Math.max(0, given);
  }
  const { bucket } = context;
  return (
    checkKeys([key], context) ?? ask({ type: 'stream-range', bucket, key, start, end, count, isReverse })
  );
}
