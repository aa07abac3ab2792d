/** The commands that a connection executes by itself, at a node or at the proxy. */

import { invalid, isWord, printable } from './arguments.ts';
import type { ClientCommand } from './command.ts';
import { parseCommandInfo } from './command_info.ts';
import { ANY, type Documented, fast } from './definition.ts';
import { OWN, say } from './node_commands.ts';
import { bulkReply, PONG } from './reply.ts';

const CONNECTION = { group: 'connection', ...fast(OWN), keys: 'none' } as const;

export const CONNECTION_COMMANDS: Readonly<Record<string, Documented>> = {
  ERRORS: {
    ...CONNECTION,
    help: ['CODES|PLAIN', 'Whether errors begin with a code'],
    args: [1, 1],
    parse: ([form]) => errors(form),
  },
  PING: {
    ...CONNECTION,
    help: ['[message]', 'PONG, or the message'],
    args: [0, 1],
    parse: ([message]) => say('ping', message === undefined ? PONG : bulkReply(message)),
  },
  ECHO: {
    ...CONNECTION,
    help: ['message', 'The message'],
    args: [1, 1],
    parse: ([message]) => say('echo', bulkReply(message)),
  },
  RESET: {
    ...CONNECTION,
    help: ['', 'Makes the connection as new'],
    args: [0, 0],
    parse: () => ({ verb: 'reset' }),
  },
  QUIT: { ...CONNECTION, help: ['', 'Closes the connection'], args: [0, 0], parse: () => ({ verb: 'quit' }) },
  COMMAND: {
    group: 'server',
    help: ['[INFO|COUNT|DOCS|LIST|GETKEYS|GETKEYSANDFLAGS] [argument...]', 'Describes commands'],
    ...OWN,
    keys: 'none',
    args: [0, ANY],
    parse: parseCommandInfo,
  },
};

function errors(form: Uint8Array): ClientCommand {
  if (isWord(form, 'CODES')) return { verb: 'errors', form: 'codes' };
  return isWord(form, 'PLAIN')
    ? { verb: 'errors', form: 'plain' }
    : invalid(`'${printable(form)}' is not CODES or PLAIN`);
}
