/** COMMAND: the command table in the form of Redis 6, by which clients learn arities and where keys are. */
import { utf8 } from '../codec/bytes.ts';
import { isWord } from './arguments.ts';
import type { Commands, FoundCommand } from './command.ts';
import { bulkReply, type Reply } from './reply.ts';

const FLAGS = { read: ['readonly'], write: ['write'], admin: ['admin'], connection: [] } as const;
/** First key, last key and step; the verb is at 0, and -1 is the last argument. */
const KEY_POSITIONS = {
  none: [0, 0, 0],
  first: [1, 1, 1],
  all: [1, -1, 1],
  pairs: [1, -1, 2],
  carried: [0, 0, 0],
} as const;

/** Other subcommands, DOCS among them, get an empty list: clients send them when they connect, and go on. */
export function commandInfo([what, ...names]: readonly Uint8Array[], commands: Commands): Reply {
  if (what !== undefined && isWord(what, 'COUNT')) return integer(commands.all.length);
  if (what !== undefined && !isWord(what, 'INFO')) return list([]);
  const asked = names.length === 0 ? commands.all : names.map((name) => commands.find(name));
  return list(asked.map((command) => (command === null ? bulkReply(null) : describe(command))));
}

function describe({ verb, access, keys, args: [least, most] }: FoundCommand): Reply {
  const flags = keys === 'carried' ? [...FLAGS[access], 'movablekeys'] : FLAGS[access];
  return list([
    bulkReply(utf8(verb.toLowerCase())),
    // Counts the verb; negative: at least so many.
    integer(least === most ? least + 1 : -(least + 1)),
    list(flags.map((text) => ({ type: 'simple', text }))),
    ...KEY_POSITIONS[keys].map(integer),
    list([{ type: 'simple', text: `@${access}` }]),
  ]);
}

function integer(value: number): Reply {
  return { type: 'integer', value };
}

function list(items: readonly Reply[]): Reply {
  return { type: 'array', items };
}
