/**
 * `TXN`: compare, then do one of two lists of commands, all or none, at one revision.
 *
 *     TXN IF VALUE account:1 = open AND REV account:2 = 17 THEN 3 SET account:1 closed 2 INCR closed ELSE 2 GET account:1
 *
 * A comparison is `VALUE key = value`, `VALUE key != value`, `REV key = n` (also `!=`, `<`, `>`; 0 is a missing key),
 * `EXISTS key` or `ABSENT key [SINCE n]`. A command is preceded by the number of its words, so that a value may hold anything.
 * IF may be left out, as may ELSE, and both lists may be empty.
 */

import { fromUtf8 } from '../codec/bytes.ts';
import { isPoint } from '../kv/operations/operation.ts';
import type { Guard, OfKey, Point } from '../kv/requests/request.ts';
import {
  badRevision,
  checkKeys,
  checkValue,
  type Invalid,
  integerIn,
  invalid,
  isInvalid,
  isWord,
  printable,
  syntaxError,
} from './arguments.ts';
import { parseNestedCommand } from './carried.ts';
import { ask, type ClientCommand, type CommandContext } from './command.ts';
import { ANY, commandsOnly, fast } from './definition.ts';

/** The most commands and comparisons in one TXN. */
export const TRANSACTION_COMMANDS_MAX = 1024;

type ParseCommand = (words: readonly Uint8Array[]) => ClientCommand;

const TRANSACTION = {
  group: 'transactions',
  access: 'connection',
  keys: 'none',
  args: [0, 0],
  categories: ['transaction'],
} as const;

export const TRANSACTION_COMMANDS = commandsOnly({
  MULTI: { ...fast(TRANSACTION), help: ['', 'Begins a transaction'], parse: () => ({ verb: 'multi' }) },
  EXEC: {
    ...TRANSACTION,
    help: ['', 'Carries out the transaction'],
    access: 'write',
    parse: () => ({ verb: 'exec', once: null }),
  },
  DISCARD: {
    ...fast(TRANSACTION),
    help: ['', 'Forgets the transaction'],
    parse: () => ({ verb: 'discard' }),
  },
  WATCH: {
    ...fast(TRANSACTION),
    help: ['key...', 'Makes EXEC depend on keys staying as they are'],
    access: 'read',
    keys: 'all',
    args: [1, ANY],
    parse: (keys, context) => checkKeys(keys, context) ?? parseWatch(keys, context),
  },
  UNWATCH: {
    ...fast(TRANSACTION),
    help: ['', 'Forgets the watched keys'],
    parse: () => ({ verb: 'unwatch' }),
  },
  TXN: {
    ...TRANSACTION,
    help: ['[IF comparisons] THEN commands [ELSE commands]', 'Compares and writes in one step'],
    categories: ['write', 'transaction'],
    access: 'write',
    keys: 'carried',
    args: [1, ANY],
    parse: transaction,
  },
});

function transaction(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const parse: ParseCommand = (carried) => parseNestedCommand('TXN', carried, context);
  const words = new Words(args);
  const guards = words.takeWord('IF') ? parseGuards(words, context) : [];
  if (!Array.isArray(guards)) return guards;
  if (!words.takeWord('THEN')) return syntaxError('TXN', words.peek());
  const success = parseCommands(words, parse);
  if (!Array.isArray(success)) return success;
  const failure = words.takeWord('ELSE') ? parseCommands(words, parse) : [];
  if (!Array.isArray(failure)) return failure;
  if (words.peek() !== undefined) return syntaxError('TXN', words.peek());
  const size = guards.length + success.length + failure.length;
  if (size > TRANSACTION_COMMANDS_MAX) return tooManyCommands(size);
  return ask({ type: 'transaction', guards, success, failure });
}

export function tooManyCommands(size: number): Invalid {
  return invalid(
    `the transaction has ${size} commands and comparisons, the limit is ${TRANSACTION_COMMANDS_MAX} (max transaction commands)`,
  );
}

/** The command's request, if it reads or writes named keys and has no consistency level of its own. */
function pointRequestOf(command: ClientCommand): Point | null {
  if (command.verb !== 'ask' || !isPoint(command.request)) return null;
  return 'readLevel' in command.request ? null : command.request;
}

class Words {
  readonly #words: readonly Uint8Array[];
  #at = 0;

  constructor(words: readonly Uint8Array[]) {
    this.#words = words;
  }

  peek(): Uint8Array | undefined {
    return this.#words[this.#at];
  }

  take(): Uint8Array | undefined {
    return this.#words[this.#at++];
  }

  /** Null if fewer words are left. */
  takeMany(count: number): readonly Uint8Array[] | null {
    if (this.#at + count > this.#words.length) return null;
    this.#at += count;
    return this.#words.slice(this.#at - count, this.#at);
  }

  takeWord(word: string): boolean {
    const next = this.peek();
    if (next === undefined || !isWord(next, word)) return false;
    this.#at++;
    return true;
  }
}

function parseGuards(words: Words, context: CommandContext): Guard[] | Invalid {
  const guards: Guard[] = [];
  do {
    const guard = parseGuard(words, context);
    if (isInvalid(guard)) return guard;
    guards.push(guard);
  } while (words.takeWord('AND'));
  return guards;
}

function parseGuard(words: Words, context: CommandContext): Guard | Invalid {
  const { bucket } = context;
  const kind = words.take();
  const key = words.take();
  if (kind === undefined || key === undefined) return syntaxError('TXN', undefined);
  const badKey = checkKeys([key], context);
  if (badKey !== null) return badKey;
  if (isWord(kind, 'EXISTS')) return { type: 'revision', bucket, key, is: '!=', revision: 0 };
  if (isWord(kind, 'ABSENT')) return parseAbsent(words, { bucket, key });
  const comparison = words.take();
  const operand = words.take();
  if (comparison === undefined || operand === undefined) return syntaxError('TXN', undefined);
  const is = fromUtf8(comparison);
  if (isWord(kind, 'VALUE')) {
    if (is !== '=' && is !== '!=') return syntaxError('TXN', comparison);
    return checkValue(operand, context) ?? { type: 'value', bucket, key, is, value: operand };
  }
  if (!isWord(kind, 'REV')) return syntaxError('TXN', kind);
  if (is !== '=' && is !== '!=' && is !== '<' && is !== '>') return syntaxError('TXN', comparison);
  const revision = integerIn(operand, 0, Number.MAX_SAFE_INTEGER);
  return revision === null ? badRevision(operand) : { type: 'revision', bucket, key, is, revision };
}

function parseAbsent(words: Words, ofKey: OfKey): Guard | Invalid {
  if (!words.takeWord('SINCE')) return { type: 'revision', ...ofKey, is: '=', revision: 0 };
  const operand = words.take();
  if (operand === undefined) return syntaxError('TXN', undefined);
  const since = integerIn(operand, 0, Number.MAX_SAFE_INTEGER);
  return since === null ? badRevision(operand) : { type: 'missing', ...ofKey, since, seesDeletions: true };
}

function parseCommands(words: Words, parse: ParseCommand): Point[] | Invalid {
  const points: Point[] = [];
  for (let next = words.peek(); next !== undefined && !isWord(next, 'ELSE'); next = words.peek()) {
    const count = integerIn(next, 1, Number.MAX_SAFE_INTEGER);
    if (count === null)
      return invalid(`'TXN' has '${printable(next)}' where the number of a command's words belongs`);
    words.take();
    const command = words.takeMany(count);
    if (command === null) return invalid(`'TXN' ends within a command of ${count} words`);
    const parsed = parse(command);
    if (isInvalid(parsed)) return parsed;
    const point = pointRequestOf(parsed);
    if (point === null) return invalid(`${printable(command[0])} is not allowed in a transaction`);
    points.push(point);
  }
  return points;
}

function parseWatch(keys: readonly Uint8Array[], { bucket }: CommandContext): ClientCommand {
  return { verb: 'watch', request: { type: 'watch', bucket, keys, since: null, withTimes: true } };
}
