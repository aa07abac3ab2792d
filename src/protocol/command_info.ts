/** COMMAND: the command table in the form of Redis 6, by which clients learn arities and where keys are; DOCS as in Redis 7. */
import { isPoint, keysOf } from '../kv/operation.ts';
import type { Request } from '../kv/request.ts';
import { isWord } from './arguments.ts';
import type { CommandContext, FoundCommand } from './command.ts';
import { makeCommand } from './command_table.ts';
import { bulkReply, errorReply, type Plain, type Reply, replyOf } from './reply.ts';

const FLAGS = { read: ['readonly'], write: ['write'], admin: ['admin'], connection: [] } as const;
/** First key, last key and step; the verb is at 0, and -1 is the last argument. */
const KEY_POSITIONS = {
  none: [0, 0, 0],
  first: [1, 1, 1],
  second: [2, 2, 1],
  two: [1, 2, 1],
  all: [1, -1, 1],
  'all-but-first': [2, -1, 1],
  'all-but-last': [1, -2, 1],
  pairs: [1, -1, 2],
  carried: [0, 0, 0],
} as const;
/** Bounds the reply. There are fewer commands than this, so a longer list is never needed. */
const NAMES_MAX = 1024;

/** An unknown subcommand gets an empty list, not an error, because clients send such subcommands when they connect. */
export function commandInfo([what, ...names]: readonly Uint8Array[], context: CommandContext): Reply {
  const { commands } = context;
  const is = (word: string): boolean => what !== undefined && isWord(what, word);
  if (is('COUNT')) return replyOf(commands.all.length);
  if (is('GETKEYS')) return getKeys(names, context);
  if (names.length > NAMES_MAX) return errorReply(`COMMAND takes at most ${NAMES_MAX} names`);
  const asked = names.length === 0 ? commands.all : names.map((name) => commands.find(name));
  if (is('DOCS'))
    return replyOf(Object.fromEntries(asked.flatMap((one) => (one === null ? [] : [[one.name, docs(one)]]))));
  if (what !== undefined && !is('INFO')) return replyOf([]);
  return {
    type: 'array',
    items: asked.map((command) => (command === null ? bulkReply(null) : describe(command))),
  };
}

function describe({ name, access, categories, keys, args: [least, most] }: FoundCommand): Reply {
  const words = (texts: readonly string[]): Reply => ({
    type: 'set',
    items: texts.map((text) => ({ type: 'simple', text })),
  });
  const items = [
    replyOf(name),
    // The arity includes the verb. A negative one is a minimum.
    replyOf(least === most ? least + 1 : -(least + 1)),
    words(keys === 'carried' ? [...FLAGS[access], 'movablekeys'] : FLAGS[access]),
    ...KEY_POSITIONS[keys].map(replyOf),
    words(categories.map((category) => `@${category}`)),
  ];
  return { type: 'array', items };
}

function docs({ help, categories }: FoundCommand): Plain {
  const [usage, summary] = help;
  const words = usage.match(/\[.*?\]|\S+/g) ?? [];
  const group = ['string', 'scripting', 'connection'].find((name) => categories.includes(name)) ?? 'generic';
  return {
    summary,
    group,
    arguments: words.map((name) => ({ name, type: name === 'key' ? 'key' : 'string' })),
  };
}

/** The errors use Redis' exact words, because clients match them. */
function getKeys([verb, ...args]: readonly Uint8Array[], context: CommandContext): Reply {
  if (verb === undefined || context.commands.find(verb) === null)
    return errorReply('Invalid command specified');
  // The inner command is only parsed, so it needs no rights. Hiding COMMAND from the lookup bounds the recursion.
  const find = (word: Uint8Array): FoundCommand | null =>
    isWord(word, 'COMMAND') ? null : context.commands.find(word);
  const command = makeCommand(verb, args, { ...context, commands: { all: [], find }, used: [] });
  if (command.verb === 'invalid') return errorReply('Invalid arguments specified for command');
  const keys = 'request' in command ? keysIn(command.request) : [];
  return keys.length === 0 ? errorReply('The command has no key arguments') : replyOf(keys);
}

function keysIn(request: Request): Uint8Array[] {
  if (isPoint(request) || request.type === 'script') return keysOf(request).map(({ key }) => key);
  if ('key' in request) return [request.key];
  if (request.type === 'session-write') return keysIn(request.write);
  if (request.type !== 'transaction') return [];
  return [
    ...request.guards.map(({ key }) => key),
    ...[...request.success, ...request.failure].flatMap(keysIn),
  ];
}
