/** `SESSION`: writes that take effect exactly once, even if the client retries them on another connection. */

import { isOnceWrite } from '../kv/operations/operation.ts';
import { TIME_MS_MAX } from '../kv/requests/request.ts';
import { integerIn, invalid, isWord, printable, syntaxError, wrongCount } from './arguments.ts';
import { parseNestedCommand } from './carried.ts';
import type { CommandContext } from './command.ts';
import { ask, type ClientCommand, nameOf } from './command.ts';
import { ANY, commandsOnly } from './definition.ts';

const IDLE_MS = 60 * 60 * 1000;
const IDLE_MS_MIN = 1000;

export const SESSION_COMMAND = commandsOnly({
  SESSION: {
    group: 'transactions',
    help: ['OPEN|DO|CLOSE argument...', 'Writes that take effect exactly once'],
    access: 'write',
    keys: 'carried',
    args: [1, ANY],
    parse: session,
  },
});

function session(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [subcommand, id] = args;
  if (isWord(subcommand, 'OPEN')) return open(args.slice(1));
  if (isWord(subcommand, 'CLOSE')) {
    if (args.length !== 2) return wrongCount('SESSION CLOSE');
    const number = parsePositiveInteger(id);
    return number === null ? badNumber('session', id) : ask({ type: 'session-close', session: number });
  }
  if (!isWord(subcommand, 'DO')) return invalid(`unknown subcommand '${printable(subcommand)}'`);
  return args.length < 4
    ? wrongCount('SESSION DO')
    : once(id, args[2], parseNestedCommand('SESSION DO', args.slice(3), context));
}

/** Wraps a command that follows `SESSION DO id number`. */
export function once(id: Uint8Array, count: Uint8Array, command: ClientCommand): ClientCommand {
  const session = parsePositiveInteger(id);
  if (session === null) return badNumber('session', id);
  const number = parsePositiveInteger(count);
  if (number === null) return badNumber('number', count);
  if (command.verb === 'invalid') return command;
  if (command.verb === 'exec') return { verb: 'exec', once: { session, number } };
  if (command.verb === 'ask' && command.waitMs > 0 && isOnceWrite(command.request))
    return invalid('SESSION DO cannot wait: use the form of the command that does not block');
  if (command.verb === 'ask' && isOnceWrite(command.request)) {
    return ask({ type: 'session-write', session, number, write: command.request }, command.form);
  }
  return invalid(`SESSION DO takes a write, not '${nameOf(command)}'`);
}

/** `SESSION OPEN [PX ms]`. PX is the idle time after which the session expires. */
function open(args: readonly Uint8Array[]): ClientCommand {
  const [option, time] = args;
  if (option === undefined) return ask({ type: 'session-open', idleMs: IDLE_MS });
  if (!isWord(option, 'PX') || time === undefined || args.length > 2) {
    return syntaxError('SESSION OPEN', option);
  }
  const idleMs = integerIn(time, IDLE_MS_MIN, TIME_MS_MAX);
  if (idleMs === null) {
    return invalid(`'${printable(time)}' in 'SESSION OPEN' is not a time of ${IDLE_MS_MIN} ms or more`);
  }
  return ask({ type: 'session-open', idleMs });
}

function parsePositiveInteger(word: Uint8Array): number | null {
  return integerIn(word, 1, Number.MAX_SAFE_INTEGER);
}

function badNumber(what: string, word: Uint8Array): ClientCommand {
  return invalid(`${what} '${printable(word)}' is not a whole number from 1 on`);
}
