/** What the commands share that pop from the first of several keys that has a member: BLPOP, LMPOP, BZPOPMIN, ZMPOP and others. */

import { countOf, type Division, type Grouping, pick, settled } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Point, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { eachKey } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, invalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { define } from '../../protocol/definition.ts';
import { countResult, NOTHING } from './answer_list.ts';
import { parseIndex, parseTimeout, SYNTAX_ERROR } from './member_arguments.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Answers the position of the first key that exists, or `NOTHING`. The keys must lie in one shard. */
    'first-existing': OfKeys;
  }
}

export const FIRST_EXISTING = define('first-existing', {
  is: 'point-read',
  fields: field.ofKeys,
  *run(keys, { bucket, keys: names }): Work<Result> {
    const visit = (name: Uint8Array, at: number) => keys.find(bucket, name) && countResult(at);
    return (yield* eachKey(keys, names, visit)) ?? NOTHING;
  },
});

/** A kind's side of these commands. `End` names the ends of its collections, as their option words do in capitals. */
export interface Popper<End extends string> {
  readonly ends: readonly End[];
  /** `count` is null for the commands that answer one member without a list around it. */
  request(context: CommandContext, keys: readonly Uint8Array[], end: End, count: number | null): Point;
}

/** The parser of `key [key ...] timeout`. */
export function blockingPopParser<End extends string>({ request }: Popper<End>, end: End) {
  return (args: readonly Uint8Array[], context: CommandContext): ClientCommand => {
    const waitMs = parseTimeout(args[args.length - 1]);
    if (typeof waitMs !== 'number') return waitMs;
    const keys = args.slice(0, -1);
    return checkKeys(keys, context) ?? ask(request(context, keys, end, null), 'plain', waitMs);
  };
}

/** The parser of `numkeys key [key ...] end [COUNT n]`. */
export function multiPopParser<End extends string>({ ends, request }: Popper<End>) {
  return (args: readonly Uint8Array[], context: CommandContext): ClientCommand => {
    const keyCount = parseIndex(args[0]) ?? 0;
    if (keyCount < 1) return invalid('numkeys should be greater than 0');
    const [endWord, option, countWord, surplus] = args.slice(1 + keyCount);
    const end = endWord && parseChoice(endWord, ends);
    if (!end || (option !== undefined && (countWord === undefined || !isWord(option, 'COUNT'))))
      return SYNTAX_ERROR;
    const count = countWord === undefined ? 1 : (parseIndex(countWord) ?? 0);
    if (count < 1) return invalid('count should be greater than 0');
    if (surplus !== undefined) return SYNTAX_ERROR;
    const keys = args.slice(1, 1 + keyCount);
    return checkKeys(keys, context) ?? ask(request(context, keys, end, count));
  };
}

/** The parser of `timeout numkeys key [key ...] end [COUNT n]`. */
export function blockingMultiPopParser<End extends string>(popper: Popper<End>) {
  const parse = multiPopParser(popper);
  return (args: readonly Uint8Array[], context: CommandContext): ClientCommand =>
    withTimeout(parse(args.slice(1), context), args[0]);
}

/** Makes a parsed command block. Its own errors come before those of the timeout. */
export function withTimeout(command: ClientCommand, timeout: Uint8Array): ClientCommand {
  if (command.verb !== 'ask') return command;
  const waitMs = parseTimeout(timeout);
  return typeof waitMs === 'number' ? ask(command.request, 'plain', waitMs) : waitMs;
}

/** The choice that the word spells, in any letter case. */
export function parseChoice<Choice extends string>(
  word: Uint8Array,
  choices: readonly Choice[],
): Choice | undefined {
  return choices.find((choice) => isWord(word, choice.toUpperCase()));
}

/** The optional count of LPOP and ZPOPMIN. */
export function parsePopCount(word: Uint8Array | undefined): number | null | Invalid {
  if (word === undefined) return null;
  const count = parseIndex(word) ?? -1;
  return count < 0 ? invalid('value is out of range, must be positive') : count;
}

/**
 * The first round pops from the leading keys that share a shard, and asks each shard for the first of its other keys that exists.
 * Only if the leading keys are empty and another is not, a second round pops from that one.
 */
export function dividePopFirst(
  pop: Extract<Point, { readonly keys: readonly Uint8Array[] }>,
  group: Grouping,
): Division {
  const { bucket, keys } = pop;
  const groups = group(keys);
  const leading = groups.reduce(
    (least, [first]) => (first > 0 ? Math.min(least, first) : least),
    keys.length,
  );
  const later = groups
    .map((positions) => positions.filter((at) => at >= leading))
    .filter((positions) => positions.length > 0);
  const probes = later.map(
    (positions): RequestOf<'first-existing'> => ({
      type: 'first-existing',
      bucket,
      keys: pick(keys, positions),
    }),
  );
  return {
    parts: [{ ...pop, keys: keys.slice(0, leading) }, ...probes],
    next([popped, ...found]) {
      const first = found.reduce(
        (least, one, part) => (one.type === 'count' ? Math.min(least, later[part][countOf(one)]) : least),
        keys.length,
      );
      if (popped.type !== 'nothing' || first === keys.length) return settled(popped);
      return { parts: [{ ...pop, keys: [keys[first]] }], join: ([result]) => result };
    },
  };
}
