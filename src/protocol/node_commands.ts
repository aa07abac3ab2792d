/** Makes the rows of the commands that a node answers itself, without a log entry. The features of the server declare them. */

import type { ClientCommand, Description, TaskTraits } from './command.ts';
import { helpReply } from './command_info.ts';
import { family } from './definition.ts';
import type { Reply } from './reply.ts';

/** Bounds the work of one command, since each pattern is matched against all settings or all clients. */
export const PATTERNS_MAX = 256;
export type Access = Pick<Description, 'access' | 'categories'>;

export const OWN: Access = { access: 'connection' };
export const ADMIN: Access = { access: 'admin', categories: ['admin', 'dangerous'] };
/** For commands that have no ACL category in Redis other than `fast` or `slow`. */
export const PLAIN: Access = { access: 'connection', categories: [] };
export const SCRIPTING: Access = { access: 'connection', categories: ['scripting'] };

/** Its handler answers at once. `least` and `most` bound the number of arguments. */
export function immediateCommand(
  name: string,
  { access, categories = [access], ...traits }: Access & Pick<TaskTraits, 'showsKeys'>,
  least = 0,
  most = least,
): Description {
  return {
    access,
    categories,
    keys: 'none',
    args: [least, most],
    parse: (args) => ({ verb: 'node', name, args, ...traits }),
  };
}

/** Its handler may answer later, and the connection waits for that. MULTI refuses it. */
export function task(
  name: string,
  { access, categories = [access], ...traits }: Access & TaskTraits,
  least = 0,
  most = least,
): Description {
  return {
    access,
    categories,
    keys: 'none',
    args: [least, most],
    parse: (args) => ({ verb: 'task', name, args, ...traits }),
  };
}

/** A family whose subcommand HELP lists the others. */
export function familyWithHelp(
  verb: string,
  access: Description['access'],
  subcommands: Readonly<Record<string, Description>>,
): Description {
  const reply = helpReply([...Object.keys(subcommands), 'HELP'].map((word) => `${verb} ${word}`));
  const HELP = constant(
    `${verb.toLowerCase()}|help`,
    verb === 'CLIENT' ? OWN : verb === 'FUNCTION' ? SCRIPTING : PLAIN,
    reply,
  );
  return family(access, { ...subcommands, HELP });
}

export function constant(name: string, access: Access, reply: Reply): Description {
  return { ...access, keys: 'none', args: [0, 0], parse: () => say(name, reply) };
}

export function say(name: string, reply: Reply): ClientCommand {
  return { verb: 'say', name, reply };
}
