/** XDEL and XSETID. */

import { compareBytes } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isInvalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { BLIND_WRITE, WRITES } from './command_parts.ts';
import { Stream } from './stream.ts';
import { type Id, idField, idOrNullField, isZero, parseId, parseIds } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'stream-delete': OfKey & { readonly ids: readonly Id[] };
    /** A null field stays as it is. */
    'stream-set-id': OfKey & {
      readonly lastId: Id;
      readonly entriesAdded: number | null;
      readonly maxDeletedId: Id | null;
    };
  }
}

export const EDITING = [
  define('stream-delete', {
    commands: {
      XDEL: {
        ...fast(WRITES),
        help: ['key id...', 'Removes entries of a stream'],
        args: [2, ANY],
        parse(args, context) {
          const [key] = args;
          const ids = parseIds(args.slice(1));
          if (isInvalid(ids)) return ids;
          return (
            checkKeys([key], context) ?? ask({ type: 'stream-delete', bucket: context.bucket, key, ids })
          );
        },
      },
    },
    ...BLIND_WRITE,
    fields: { ...field.ofKey, ids: field.list(idField) },
    run: deleteEntries,
  }),
  define('stream-set-id', {
    tag: 'stream-set-id-v2',
    commands: {
      XSETID: {
        ...fast(WRITES),
        help: ['key id [ENTRIESADDED count] [MAXDELETEDID id]', "Sets a stream's last id"],
        args: [2, ANY],
        parse: parseSetId,
      },
    },
    ...BLIND_WRITE,
    fields: {
      ...field.ofKey,
      lastId: idField,
      entriesAdded: field.numberOrNull,
      maxDeletedId: idOrNullField,
    },
    run(keys, write) {
      const stream = Stream.require(keys, write);
      if (compareBytes(write.lastId, stream.maxDeletedId) < 0)
        throw new Refused('The ID specified in XSETID is smaller than current max_deleted_entry_id');
      return setId(stream, write);
    },
  }),
];

function* deleteEntries(keys: LiveKeys, write: RequestOf<'stream-delete'>): Work<Result> {
  const stream = Stream.open(keys, write);
  const { entries } = stream;
  const before = entries.size;
  for (const id of write.ids) {
    stream.deleteEntry(id);
    yield entries.takeCost();
  }
  if (entries.size < before) yield* stream.save();
  return countResult(before - entries.size);
}

function parseSetId(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key] = args;
  const lastId = parseId(args[1]);
  if (isInvalid(lastId)) return lastId;
  let entriesAdded: number | null = null;
  let maxDeletedId: Id | null = null;
  for (let at = 2; at < args.length; at += 2) {
    if (at + 1 === args.length) return SYNTAX_ERROR;
    if (isWord(args[at], 'ENTRIESADDED')) {
      entriesAdded = parseIndex(args[at + 1]);
      if (entriesAdded === null) return NOT_AN_INTEGER;
      if (entriesAdded < 0) return invalid('entries_added must be positive');
    } else if (isWord(args[at], 'MAXDELETEDID')) {
      const id = parseId(args[at + 1]);
      if (isInvalid(id)) return id;
      if (compareBytes(lastId, id) < 0)
        return invalid('The ID specified in XSETID is smaller than the provided max_deleted_entry_id');
      maxDeletedId = isZero(id) ? null : id;
    } else return SYNTAX_ERROR;
  }
  const { bucket } = context;
  return (
    checkKeys([key], context) ??
    ask({ type: 'stream-set-id', bucket, key, lastId, entriesAdded, maxDeletedId })
  );
}

export function* setId(stream: Stream, write: RequestOf<'stream-set-id'>): Work<Result> {
  const { size } = stream.entries;
  const { lastId } = write;
  const entriesAdded = write.entriesAdded ?? stream.entriesAdded;
  const maxDeletedId = write.maxDeletedId ?? stream.maxDeletedId;
  if (stream.rankAfter(lastId) < size)
    throw new Refused('The ID specified in XSETID is smaller than the target stream top item');
  if (entriesAdded < size)
    throw new Refused('The entries_added specified in XSETID is smaller than the target stream length');
  const isSame =
    compareBytes(lastId, stream.lastId) === 0 &&
    entriesAdded === stream.entriesAdded &&
    compareBytes(maxDeletedId, stream.maxDeletedId) === 0;
  if (isSame) return OK;
  stream.lastId = lastId;
  stream.entriesAdded = entriesAdded;
  stream.maxDeletedId = maxDeletedId;
  yield* stream.save();
  return OK;
}
