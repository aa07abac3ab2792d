/** XGROUP: creates, moves and removes groups and their consumers. */

import { OK, ONE, ZERO } from '../../kv/answers.ts';
import * as field from '../../kv/field_codecs.ts';
import { type LiveKeys, Refused } from '../../kv/live_keys.ts';
import type { RequestOf } from '../../kv/request.ts';
import type { Result } from '../../kv/result.ts';
import type { Work } from '../../kv/work.ts';
import { invalid, isInvalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, entry } from '../../protocol/entry.ts';
import { countResult } from '../collection/answer_list.ts';
import { parseIndex } from '../collection/member_arguments.ts';
import {
  BLIND_WRITE,
  checkGroup,
  checkName,
  OF_GROUP,
  type OfGroup,
  streamFamily,
  WRITES,
  wrongSubcommand,
} from './command_parts.ts';
import { Group } from './group.ts';
import { Stream, timeOf } from './stream.ts';
import { type Id, idOrNullField, isSign, parseId, parseIdOrEdge } from './stream_id.ts';

declare module '../../kv/request.ts' {
  interface PointWrites {
    'stream-create-group': Placement & { readonly createsStream: boolean };
    'stream-move-group': Placement;
    'stream-destroy-group': OfGroup;
    'stream-create-consumer': OfConsumer;
    'stream-delete-consumer': OfConsumer;
  }
}

interface Placement extends OfGroup {
  /** Null: the stream's last id. */
  readonly lastId: Id | null;
  readonly entriesRead: number | null;
}

interface OfConsumer extends OfGroup {
  readonly consumer: Uint8Array;
}

const NO_KEY =
  'The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.';
const PLACEMENT = { ...OF_GROUP, lastId: idOrNullField, entriesRead: field.numberOrNull };
const OF_CONSUMER = { ...OF_GROUP, consumer: field.bytes };

const XGROUP = streamFamily('XGROUP', 'write', {
  CREATE: {
    ...WRITES,
    help: ['key group id|$ [MKSTREAM] [ENTRIESREAD count]', 'Creates a group that reads after the id'],
    args: [3, ANY],
    parse: parsePlacement,
  },
  SETID: {
    ...WRITES,
    help: ['key group id|$ [ENTRIESREAD count]', 'Makes a group read after the id'],
    args: [3, ANY],
    parse: parsePlacement,
  },
  DESTROY: {
    ...WRITES,
    help: ['key group', 'Removes a group'],
    args: [2, 2],
    parse: ([key, group], context) =>
      checkGroup(key, group, context) ??
      ask({ type: 'stream-destroy-group', bucket: context.bucket, key, group }),
  },
  CREATECONSUMER: {
    ...WRITES,
    help: ['key group consumer', 'Adds a consumer'],
    args: [3, 3],
    parse: parseConsumer,
  },
  DELCONSUMER: {
    ...WRITES,
    help: ['key group consumer', 'Removes a consumer and its pending entries'],
    args: [3, 3],
    parse: parseConsumer,
  },
});

export const GROUP_COMMANDS = [
  entry('stream-create-group', {
    commands: {
      XGROUP: {
        ...XGROUP,
        help: ['CREATE|SETID|DESTROY|CREATECONSUMER|DELCONSUMER key group ...', 'Manages consumer groups'],
      },
    },
    ...BLIND_WRITE,
    fields: { ...PLACEMENT, createsStream: field.flag },
    run: createGroup,
  }),
  entry('stream-move-group', {
    ...BLIND_WRITE,
    fields: PLACEMENT,
    *run(keys, write) {
      const group = requireGroup(keys, write);
      group.moveTo({ lastId: write.lastId ?? group.stream.lastId, entriesRead: write.entriesRead });
      yield* group.save();
      return OK;
    },
  }),
  entry('stream-destroy-group', {
    ...BLIND_WRITE,
    fields: OF_GROUP,
    *run(keys, write) {
      const group = Group.find(Stream.require(keys, write, NO_KEY), write.group);
      if (group === null) return ZERO;
      yield* group.destroy();
      yield* group.save();
      return ONE;
    },
  }),
  entry('stream-create-consumer', {
    ...BLIND_WRITE,
    fields: OF_CONSUMER,
    *run(keys, write) {
      const group = requireGroup(keys, write);
      if (group.findConsumer(write.consumer) !== null) return ZERO;
      group.seeConsumer(write.consumer, timeOf(keys));
      yield* group.save();
      return ONE;
    },
  }),
  entry('stream-delete-consumer', {
    ...BLIND_WRITE,
    fields: OF_CONSUMER,
    *run(keys, write) {
      const group = requireGroup(keys, write);
      const consumer = group.findConsumer(write.consumer);
      if (consumer === null) return ZERO;
      const count = yield* group.removeConsumer(consumer);
      yield* group.save();
      return countResult(count);
    },
  }),
];

function parsePlacement(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, group, word] = args;
  const isCreate = verb === 'XGROUP CREATE';
  let createsStream = false;
  let entriesRead: number | null = null;
  for (let at = 3; at < args.length; at++) {
    if (isCreate && isWord(args[at], 'MKSTREAM')) createsStream = true;
    else if (at + 1 < args.length && isWord(args[at], 'ENTRIESREAD')) {
      const count = parseIndex(args[++at]);
      if (count === null) return NOT_AN_INTEGER;
      if (count < -1) return invalid('value for ENTRIESREAD must be positive or -1');
      entriesRead = count === -1 ? null : count;
    } else return wrongSubcommand(verb);
  }
  if (args.length > 6) return wrongSubcommand(verb);
  const lastId = isSign(word, '$') ? null : (isCreate ? parseId : parseIdOrEdge)(word);
  if (lastId !== null && isInvalid(lastId)) return lastId;
  const placement = { bucket: context.bucket, key, group, lastId, entriesRead };
  return (
    checkGroup(key, group, context) ??
    ask(
      isCreate
        ? { type: 'stream-create-group', ...placement, createsStream }
        : { type: 'stream-move-group', ...placement },
    )
  );
}

function parseConsumer(
  [key, group, consumer]: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  const type = verb === 'XGROUP CREATECONSUMER' ? 'stream-create-consumer' : 'stream-delete-consumer';
  return (
    checkGroup(key, group, context) ??
    checkName(consumer) ??
    ask({ type, bucket: context.bucket, key, group, consumer })
  );
}

function* createGroup(keys: LiveKeys, write: RequestOf<'stream-create-group'>): Work<Result> {
  const stream = write.createsStream ? Stream.open(keys, write) : Stream.require(keys, write, NO_KEY);
  if (Group.find(stream, write.group) !== null)
    throw new Refused('BUSYGROUP Consumer Group name already exists');
  const position = { lastId: write.lastId ?? stream.lastId, entriesRead: write.entriesRead };
  yield* Group.create(stream, write.group, position).save();
  return OK;
}

function requireGroup(keys: LiveKeys, named: OfGroup): Group {
  return Group.requireIn(Stream.require(keys, named, NO_KEY), named);
}
