/** Parses XREAD and XREADGROUP, which share their options. */

import { compareBytes } from '../../codec/bytes.ts';
import {
  checkKeys,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { parseIndex, SYNTAX_ERROR, waitMsOf } from '../collection/member_arguments.ts';
import { ALL, checkName } from './command_parts.ts';
import { type Id, isSign, MAX_ID, parseId, ZERO_ID } from './stream_id.ts';

interface Options {
  count: number;
  waitMs: number;
  names: readonly [group: Uint8Array, consumer: Uint8Array] | null;
  needsAck: boolean;
  /** The keys, and then as many ids. */
  streams: readonly Uint8Array[];
}

/** XREADGROUP holds the changes of all its streams in memory. Across shards, each stream is a request of its own. */
const STREAMS_MAX = 10_000;

export function parseRead(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const options = parseOptions(args, verb);
  if (isInvalid(options)) return options;
  const { count, waitMs, names, needsAck, streams } = options;
  if (verb === 'XREADGROUP' && names === null) return invalid('Missing GROUP option for XREADGROUP');
  const keys = streams.slice(0, streams.length / 2);
  if (keys.length > STREAMS_MAX)
    return invalid(
      `the command reads ${keys.length} streams, the limit is ${STREAMS_MAX} (max read streams)`,
    );
  const after: (Id | null)[] = [];
  for (const word of streams.slice(keys.length)) {
    const id = names === null ? parseReadId(word) : parseGroupId(word);
    if (id !== null && isInvalid(id)) return id;
    after.push(id);
  }
  const read = { bucket: context.bucket, keys, after, count };
  if (names === null) {
    const fromLast = streams.slice(keys.length).map((word) => isSign(word, '+'));
    const request = { type: 'stream-read', ...read, ...(fromLast.includes(true) && { fromLast }) } as const;
    return checkKeys(keys, context) ?? ask(request, 'plain', waitMs);
  }
  const [group, consumer] = names;
  return (
    checkKeys(keys, context) ??
    checkName(group) ??
    checkName(consumer) ??
    ask({ type: 'stream-deliver', ...read, group, consumer, needsAck }, 'plain', waitMs)
  );
}

function parseOptions(args: readonly Uint8Array[], verb: string): Options | Invalid {
  const options: Options = { count: ALL, waitMs: 0, names: null, needsAck: true, streams: [] };
  for (let at = 0; at < args.length; at++) {
    const word = args[at];
    const more = args.length - at - 1;
    if (more > 0 && isWord(word, 'BLOCK')) {
      const timeoutMs = parseIndex(args[++at]);
      if (timeoutMs === null) return invalid('timeout is not an integer or out of range');
      if (timeoutMs < 0) return invalid('timeout is negative');
      options.waitMs = waitMsOf(timeoutMs);
    } else if (more > 0 && isWord(word, 'COUNT')) {
      const count = parseIndex(args[++at]);
      if (count === null) return NOT_AN_INTEGER;
      options.count = count > 0 ? count : ALL;
    } else if (more > 0 && isWord(word, 'STREAMS')) {
      if (more % 2 === 1)
        return invalid(
          `Unbalanced '${verb.toLowerCase()}' list of streams: for each stream key an ID${verb === 'XREAD' ? ", '+', or '$'" : " or '>'"} must be specified.`,
        );
      options.streams = args.slice(at + 1);
      return options;
    } else if (more > 0 && verb === 'XREADGROUP' && isWord(word, 'CLAIM')) {
      return invalid("XREADGROUP's option CLAIM is not supported: use XAUTOCLAIM");
    } else if (more > 1 && isWord(word, 'GROUP')) {
      if (verb === 'XREAD') return onlyForGroups('GROUP');
      options.names = [args[++at], args[++at]];
    } else if (isWord(word, 'NOACK')) {
      if (verb === 'XREAD') return onlyForGroups('NOACK');
      options.needsAck = false;
    } else break;
  }
  return SYNTAX_ERROR;
}

function onlyForGroups(option: string): Invalid {
  return invalid(`The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
}

function parseReadId(word: Uint8Array): Id | Invalid | null {
  if (isSign(word, '$')) return null;
  if (isSign(word, '+')) return ZERO_ID;
  if (!isSign(word, '>')) return parseId(word);
  return invalid(
    'The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
  );
}

function parseGroupId(word: Uint8Array): Id | Invalid | null {
  const sign = ['$', '+'].find((one) => isSign(word, one));
  if (sign !== undefined) {
    return invalid(
      `The ${sign} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The ${sign} ID would just return an empty result set.`,
    );
  }
  const id = isSign(word, '>') ? MAX_ID : parseId(word);
  // Redis also takes the highest id for `>`.
  return isInvalid(id) || compareBytes(id, MAX_ID) < 0 ? id : null;
}
