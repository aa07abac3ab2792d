/**
 * COMMAND: the command table in the form of Redis 7, by which clients learn arities, flags and where keys are.
 *
 * COMMAND has one row in the table, since stored access rules name its subcommands as a first argument
 * (`access/command_rules.ts`). So its subcommands are listed here.
 */
import { utf8 } from '../codec/bytes.ts';
import { isPoint, keysOf, operationOf } from '../kv/operations/operation.ts';
import { Glob } from '../kv/reads/glob.ts';
import type { Request } from '../kv/requests/request.ts';
import { invalid, isWord, printable, wrongCount } from './arguments.ts';
import type { ClientCommand, CommandContext, Commands, FoundCommand, Help } from './command.ts';
import { makeCommand } from './command_table.ts';
import {
  type Described,
  flagsOf,
  furtherDocsOf,
  type KeyPlace,
  keyFlagsOf,
  keyRangeOf,
  keySpecsOf,
  shownNameOf,
  tipsOf,
} from './command_traits.ts';
import { ANY } from './definition.ts';
import { bulkReply, errorReply, type Plain, type Reply, replyOf } from './reply.ts';

/** Bounds the reply. There are fewer commands than this, so a longer list is never needed. */
const NAMES_MAX = 1024;

type Listed = Described & { readonly help: Help };

interface Subcommand {
  readonly help: Help;
  readonly args: readonly [number, number];
  readonly reply: (args: readonly Uint8Array[], context: CommandContext) => Reply;
}

const SUBCOMMANDS: ReadonlyMap<string, Subcommand> = new Map(
  Object.entries<Subcommand>({
    count: {
      help: ['', 'The number of commands'],
      args: [0, 0],
      reply: (_none, { commands }) => replyOf(commands.all.length),
    },
    info: { help: ['[name...]', 'Arity, flags and keys of commands'], args: [0, ANY], reply: info },
    docs: { help: ['[name...]', 'Summary and arguments of commands'], args: [0, ANY], reply: docs },
    list: {
      help: ['[FILTERBY ACLCAT|PATTERN|MODULE value]', 'The names of commands and subcommands'],
      args: [0, ANY],
      reply: list,
    },
    getkeys: {
      help: ['command...', 'The keys that a command names'],
      args: [1, ANY],
      reply: (words, context) => getKeys(words, context, replyOf),
    },
    getkeysandflags: {
      help: ['command...', 'Those keys, and what the command does to each'],
      args: [1, ANY],
      reply: (words, context) =>
        getKeys(words, context, (key, flags) => ({ type: 'array', items: [replyOf(key), wordSet(flags)] })),
    },
    help: {
      help: ['', 'The subcommands'],
      args: [0, 0],
      reply: () =>
        helpReply(OWN.map(({ name, help }) => `${name.replace('|', ' ').toUpperCase()} ${help[0]}`)),
    },
  }),
);

const OWN: readonly Listed[] = [...SUBCOMMANDS].map(([word, { help, args }]) => ({
  name: `command|${word}`,
  access: 'connection',
  categories: ['connection', 'slow'],
  keys: 'none',
  subcommands: null,
  help,
  args,
}));

export function parseCommandInfo(
  [word, ...args]: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  const subcommand = word && printable(word).toLowerCase();
  const found = SUBCOMMANDS.get(subcommand ?? 'info');
  if (found === undefined) return invalid(`unknown subcommand '${printable(word)}'. Try COMMAND HELP.`);
  if (args.length < found.args[0] || args.length > found.args[1]) return wrongCount(`COMMAND ${subcommand}`);
  return {
    verb: 'say',
    name: 'command',
    subcommand,
    // The reply is long, so it is built only after the client's rights are checked.
    get reply() {
      return found.reply(args, context);
    },
  };
}

export function helpReply(lines: readonly string[]): Reply {
  return { type: 'array', items: lines.map((line) => ({ type: 'simple', text: line.trim() })) };
}

function subcommandsOf({ name, subcommands }: Listed): readonly Listed[] {
  return name === 'command' ? OWN : (subcommands?.all ?? []);
}

/** Finds `get` or `client|list`, in any letter case. */
function findByName(word: Uint8Array, commands: Commands): Listed | null {
  const bar = word.indexOf(0x7c);
  if (bar < 0) return commands.find(word);
  const [parent, name] = [commands.find(word.subarray(0, bar)), printable(word).toLowerCase()];
  return (parent && subcommandsOf(parent).find((one) => one.name === name)) ?? null;
}

function withNamed(
  names: readonly Uint8Array[],
  commands: Commands,
  reply: (found: readonly (Listed | null)[]) => Reply,
): Reply {
  if (names.length > NAMES_MAX) return errorReply(`COMMAND takes at most ${NAMES_MAX} names`);
  return reply(names.length === 0 ? commands.all : names.map((name) => findByName(name, commands)));
}

function info(names: readonly Uint8Array[], { commands }: CommandContext): Reply {
  return withNamed(names, commands, (found) => ({
    type: 'array',
    items: found.map((command) => (command === null ? bulkReply(null) : describe(command))),
  }));
}

function describe(command: Listed): Reply {
  const { name, categories, args } = command;
  // The arity includes the verb and the subcommand. A negative one is a minimum.
  const least = args[0] + name.split('|').length;
  const items: Reply[] = [
    replyOf(shownNameOf(command)),
    replyOf(args[0] === args[1] ? least : -least),
    wordSet(flagsOf(command)),
    ...keyRangeOf(command).map(replyOf),
    wordSet(categories.map((category) => `@${category}`)),
    { type: 'set', items: tipsOf(command).map(replyOf) },
    {
      type: 'set',
      items: keySpecsOf(command).map(({ flags, place }) => ({
        type: 'map',
        items: [replyOf('flags'), wordSet(flags), ...Object.entries(searchFor(place)).flat().map(replyOf)],
      })),
    },
    { type: 'array', items: subcommandsOf(command).map(describe) },
  ];
  return { type: 'array', items };
}

function searchFor(place: KeyPlace): Record<'begin_search' | 'find_keys', Plain> {
  switch (place.type) {
    case 'range': {
      const { first, last, step } = place;
      return {
        begin_search: { type: 'index', spec: { index: first } },
        find_keys: {
          type: 'range',
          spec: { lastkey: last < 0 ? last : last - first, keystep: step, limit: 0 },
        },
      };
    }
    case 'keynum':
      return {
        begin_search: { type: 'index', spec: { index: place.at } },
        find_keys: { type: 'keynum', spec: { keynumidx: 0, firstkey: 1, keystep: place.step } },
      };
    case 'streams':
      return {
        begin_search: { type: 'keyword', spec: { keyword: 'STREAMS', startfrom: place.from } },
        find_keys: { type: 'range', spec: { lastkey: -1, keystep: 1, limit: 2 } },
      };
    case 'unknown':
      return { begin_search: { type: 'unknown', spec: {} }, find_keys: { type: 'unknown', spec: {} } };
  }
}

function wordSet(texts: readonly string[]): Reply {
  return { type: 'set', items: texts.map((text) => ({ type: 'simple', text })) };
}

function docs(names: readonly Uint8Array[], { commands }: CommandContext): Reply {
  return withNamed(names, commands, (found) =>
    replyOf(
      Object.fromEntries(found.flatMap((one) => (one === null ? [] : [[shownNameOf(one), docsOf(one)]]))),
    ),
  );
}

function docsOf(command: Listed): Plain {
  const { help, categories } = command;
  const [usage, summary] = help;
  const words = usage.match(/\[.*?\]|\S+/g) ?? [];
  const group = ['string', 'scripting', 'connection'].find((name) => categories.includes(name)) ?? 'generic';
  return {
    summary,
    ...furtherDocsOf(command),
    group,
    arguments: words.map((name) => ({ name, type: name === 'key' ? 'key' : 'string' })),
  };
}

function list(args: readonly Uint8Array[], { commands }: CommandContext): Reply {
  const matches = args.length === 0 ? () => true : filterOf(args);
  if (matches === null) return errorReply('syntax error');
  const all = commands.all.flatMap((command) => [command, ...subcommandsOf(command)]);
  return replyOf(all.filter(matches).map(({ name }) => name));
}

function filterOf(args: readonly Uint8Array[]): ((command: Listed) => boolean) | null {
  if (args.length !== 3 || !isWord(args[0], 'FILTERBY')) return null;
  const value = printable(args[2]).toLowerCase();
  if (isWord(args[1], 'MODULE')) return () => false;
  if (isWord(args[1], 'ACLCAT')) return ({ categories }) => categories.includes(value);
  const glob = new Glob(utf8(value));
  return isWord(args[1], 'PATTERN') ? ({ name }) => glob.matches(utf8(name)) : null;
}

/** The errors use Redis' exact words, because clients match them. */
function getKeys(
  [verb, ...args]: readonly Uint8Array[],
  context: CommandContext,
  item: (key: Uint8Array, flags: readonly string[]) => Reply,
): Reply {
  if (context.commands.find(verb) === null) return errorReply('Invalid command specified');
  // The inner command is only parsed, so it needs no rights. Hiding COMMAND from the lookup bounds the recursion.
  const find = (word: Uint8Array): FoundCommand | null =>
    isWord(word, 'COMMAND') ? null : context.commands.find(word);
  const used: FoundCommand[] = [];
  const command = makeCommand(verb, args, { ...context, commands: { all: [], find }, used });
  if (command.verb === 'invalid') return errorReply('Invalid arguments specified for command');
  const request = 'request' in command ? command.request : null;
  const keys = request === null ? [] : keysIn(request);
  if (request === null || keys.length === 0) return errorReply('The command has no key arguments');
  // The request of SORT names its destination first, and that of MOVE its key twice.
  if (used[0].name === 'sort') keys.reverse();
  if (used[0].name === 'move') keys.pop();
  const overwrites = used[0].name === 'set' && isPoint(request) && operationOf(request).isBlind(request);
  const flagsAt = (at: number): readonly string[] =>
    overwrites ? ['OW', 'update'] : keyFlagsOf(used[0], at).filter((flag) => flag !== 'variable_flags');
  return { type: 'array', items: keys.map((key, at) => item(key, flagsAt(at))) };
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
