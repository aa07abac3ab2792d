/** Parses what follows the key in the commands on the expiry of fields: options, and `FIELDS n field...` before or after them. */

import { parseInteger } from '../../kv/integer.ts';
import { MEMBER_DEADLINE_MS_MAX } from '../../kv/records/member_times.ts';
import type { Expiry, ExpiryTime } from '../../kv/requests/request.ts';
import {
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
  printable,
} from '../../protocol/arguments.ts';
import type { CommandContext } from '../../protocol/command.ts';
import { deadlineOf } from '../../protocol/deadlines.ts';
import { checkMembers, parseIndex } from '../collection/member_arguments.ts';

export interface FieldArguments {
  /** The names, each with its value if the command writes any. */
  readonly words: readonly Uint8Array[];
  /** The one that was given of the command's conditions. */
  readonly condition: string | null;
  readonly expiry: Expiry | null;
}

export interface FieldSyntax {
  readonly verb: string;
  readonly wordsPerField?: 2;
  readonly conditions?: readonly string[];
  /** The command takes EX, PX, EXAT, PXAT, and this option. */
  readonly expiryOr?: 'PERSIST' | 'KEEPTTL';
}

const TIMES = ['EX', 'PX', 'EXAT', 'PXAT'];

export function parseFields(
  args: readonly Uint8Array[],
  syntax: FieldSyntax,
  context: CommandContext,
): FieldArguments | Invalid {
  const { verb, wordsPerField = 1, conditions = [], expiryOr } = syntax;
  let words: readonly Uint8Array[] | null = null;
  let [condition, expiry]: [string | null, Expiry | null] = [null, null];
  for (let at = 0; at < args.length; at++) {
    const option = printable(args[at]).toUpperCase();
    if (words === null && isWord(args[at], 'FIELDS')) {
      const count = at + 1 < args.length ? parseIndex(args[++at]) : null;
      if (count === null || count < 1) return invalid('Parameter `numFields` should be greater than 0');
      words = args.slice(at + 1, at + 1 + count * wordsPerField);
      at += count * wordsPerField;
      if (at >= args.length) return invalid('The `numfields` parameter must match the number of arguments');
    } else if (conditions.includes(option)) {
      if (condition !== null) return invalid(`Only one of ${conditions.join(', ')} can be specified`);
      condition = option;
    } else if (
      expiryOr !== undefined &&
      (option === expiryOr || (TIMES.includes(option) && at + 1 < args.length))
    ) {
      if (expiry !== null)
        return invalid(`Only one of ${TIMES.join(', ')} or ${expiryOr} arguments can be specified`);
      const parsed = option === expiryOr ? null : parseTime(args[++at], option, verb, context);
      if (parsed !== null && isInvalid(parsed)) return parsed;
      expiry = parsed ?? { type: option === 'PERSIST' ? 'never' : 'keep' };
    } else return invalid(`unknown argument: ${printable(args[at])}`);
  }
  if (words === null) return invalid('Mandatory argument FIELDS is missing or not at the right position');
  return checkMembers(words, 0, wordsPerField) ?? { words, condition, expiry };
}

/** @param unit One of `TIMES`. */
export function parseTime(
  word: Uint8Array,
  unit: string,
  verb: string,
  context: CommandContext,
): ExpiryTime | Invalid {
  const amount = parseInteger(word);
  if (amount === null) return NOT_AN_INTEGER;
  if (amount < 0) return invalid('invalid expire time, must be >= 0');
  const ms = Number(amount) * (unit.startsWith('P') ? 1 : 1000);
  const expiry =
    ms > MEMBER_DEADLINE_MS_MAX ? null : deadlineOf(unit.endsWith('AT') ? 'at' : 'after', ms, context);
  return expiry ?? invalid(`invalid expire time in '${verb.toLowerCase()}' command`);
}
