/** XGROUP: creates, moves and removes groups and their consumers. */

import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { OK, ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { invalid, isInvalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define } from '../../protocol/definition.ts';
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
import { Group, type Position } from './group.ts';
import { Stream, timeOf } from './stream.ts';
import { type Id, idOrNullField, isSign, parseId, parseIdOrEdge } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'stream-create-group': Placement & { readonly createsStream: boolean };
    'stream-move-group': Placement;
    'stream-destroy-group': OfGroup;
    'stream-create-consumer': OfConsumer;
    'stream-delete-consumer': OfConsumer;
    /** A null `inactiveMs`: it was never active. */
    'stream-set-consumer': OfConsumer & { readonly idleMs: number; readonly inactiveMs: number | null };
  }
}

export interface Placement extends OfGroup {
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
  SETCONSUMER: {
    ...WRITES,
    help: ['key group consumer idle-ms inactive-ms', 'Adds a consumer if it is new, and sets its times'],
    args: [5, 5],
    parse: parseConsumerTimes,
  },
  DELCONSUMER: {
    ...WRITES,
    help: ['key group consumer', 'Removes a consumer and its pending entries'],
    args: [3, 3],
    parse: parseConsumer,
  },
});

export const GROUP_COMMANDS = [
  define('stream-create-group', {
    tag: 'stream-create-group-v2',
    commands: {
      XGROUP: {
        ...XGROUP,
        help: [
          'CREATE|SETID|DESTROY|CREATECONSUMER|SETCONSUMER|DELCONSUMER key group ...',
          'Manages consumer groups',
        ],
      },
    },
    ...BLIND_WRITE,
    fields: { ...PLACEMENT, createsStream: field.flag },
    run: createGroup,
  }),
  define('stream-move-group', {
    tag: 'stream-move-group-v2',
    ...BLIND_WRITE,
    fields: PLACEMENT,
    run: moveGroup,
  }),
  define('stream-destroy-group', {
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
  define('stream-create-consumer', {
    tag: 'stream-create-consumer-v2',
    ...BLIND_WRITE,
    fields: OF_CONSUMER,
    run: createConsumer,
  }),
  define('stream-set-consumer', {
    ...BLIND_WRITE,
    fields: { ...OF_CONSUMER, idleMs: field.number, inactiveMs: field.numberOrNull },
    *run(keys, write) {
      const { consumer, idleMs, inactiveMs } = write;
      const group = requireGroup(keys, write);
      const known = group.findConsumer(consumer);
      const ago = (ms: number): number => Math.max(0, timeOf(keys) - ms);
      group.setConsumer(consumer, known, ago(idleMs), inactiveMs === null ? null : ago(inactiveMs));
      yield* group.save();
      return known === null ? ONE : ZERO;
    },
  }),
  define('stream-delete-consumer', {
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

/** For imports. */
function parseConsumerTimes(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, group, consumer] = args;
  const [idleMs, inactiveMs] = args.slice(3).map(parseIndex);
  if (idleMs === null || inactiveMs === null || idleMs < 0 || inactiveMs < -1) return NOT_AN_INTEGER;
  const named = { bucket: context.bucket, key, group, consumer };
  return (
    checkGroup(key, group, context) ??
    checkName(consumer) ??
    ask({ type: 'stream-set-consumer', ...named, idleMs, inactiveMs: inactiveMs < 0 ? null : inactiveMs })
  );
}

/** A group cannot have read more entries than were added. */
function positionIn(stream: Stream, { lastId, entriesRead }: Placement): Position {
  return {
    lastId: lastId ?? stream.lastId,
    entriesRead: entriesRead === null ? null : Math.min(entriesRead, stream.entriesAdded),
  };
}

export function* createGroup(
  keys: LiveKeys,
  write: RequestOf<'stream-create-group'>,
  place = positionIn,
): Work<Result> {
  const stream = write.createsStream ? Stream.open(keys, write) : Stream.require(keys, write, NO_KEY);
  if (Group.find(stream, write.group) !== null)
    throw new Refused('BUSYGROUP Consumer Group name already exists');
  yield* Group.create(stream, write.group, place(stream, write)).save();
  return OK;
}

export function* moveGroup(keys: LiveKeys, write: Placement, place = positionIn): Work<Result> {
  const group = requireGroup(keys, write);
  group.moveTo(place(group.stream, write));
  yield* group.save();
  return OK;
}

export function* createConsumer(
  keys: LiveKeys,
  write: OfConsumer,
  activeAtMs: number | null = null,
): Work<Result> {
  const group = requireGroup(keys, write);
  if (group.findConsumer(write.consumer) !== null) return ZERO;
  group.setConsumer(write.consumer, null, timeOf(keys), activeAtMs);
  yield* group.save();
  return ONE;
}

function requireGroup(keys: LiveKeys, named: OfGroup): Group {
  return Group.requireIn(Stream.require(keys, named, NO_KEY), named);
}
