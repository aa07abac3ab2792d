/** A request of the generator, as a scenario saves it, and the commands that carry it over the wire. */
import { createHash } from 'node:crypto';
import type { Trait } from './command.ts';
import { resultsAsResp2 } from './commands/search_pages.ts';
import { seriesAsResp2 } from './commands/series_ranges.ts';
import { groupsOf, type Reply } from './reply.ts';
import type { Words } from './syntax.ts';
import { parse } from './table.ts';

/** A Lua script that runs these commands and returns their replies. */
export interface Script {
  readonly script: readonly Words[];
  readonly verb: 'EVAL' | 'EVALSHA' | 'EVAL_RO' | 'EVALSHA_RO';
  readonly through: 'call' | 'pcall';
  /** After the commands it may raise an error, which discards its writes, or return one, which keeps them. */
  readonly ending: 'return' | 'raise' | 'error';
  /** It declares only so many of its keys. Default: all. */
  readonly declares?: number;
}

export interface Multi {
  readonly multi: readonly (Words | Script)[];
}

export interface Txn {
  /** Comparisons, such as `VALUE key = value`. */
  readonly guards: readonly Words[];
  readonly success: readonly Words[];
  readonly failure: readonly Words[];
}

/** It applies to the connection's next MULTI. */
export interface Watch {
  readonly watch: readonly string[];
}

export type PlainReply = string | number | null | readonly PlainReply[];

/** Commands that touch no key: a malformed one, a MULTI that is not executed, or one about the connection. */
export interface Inert {
  readonly inert: readonly Words[];
  /** That of the last command. Null if one of them must be answered with an error. */
  readonly answer: NonNullable<PlainReply> | null;
}

export type Action = Words | Script | Multi | Txn | Watch | Inert;

export interface Request {
  readonly database: number;
  readonly action: Action;
  /** The level of a read, or its `MAXAGE` if it is stale. */
  readonly level?: 'lease' | number;
  /** A stale read of one key names the revision that the key has when it is sent. */
  readonly hasMinRevision?: boolean;
  /** A write in a session, which is repeated until it is answered. */
  readonly isOnce?: boolean;
  /** It is sent in the text dialect. */
  readonly isText?: boolean;
  /** The rules of its user, unless that is the default user. */
  readonly rules?: Words;
}

export const SCRIPT_ERROR = 'the script ends with an error';
/** ARGV has `through`, `ending`, and then each command after the number of its words. */
const SOURCE = `local replies, at = {}, 3
while at <= #ARGV do
  local last = at + tonumber(ARGV[at])
  replies[#replies + 1] = redis[ARGV[1]](unpack(ARGV, at + 1, last))
  at = last + 1
end
if ARGV[2] == 'raise' then error('${SCRIPT_ERROR}') end
if ARGV[2] == 'error' then return redis.error_reply('${SCRIPT_ERROR}') end
return replies`;
/** Two sources, so that running one in place of the other shows. */
const EDITIONS = { call: editionOf('call'), pcall: editionOf('pcall') };

function editionOf(through: Script['through']): { readonly source: string; readonly digest: string } {
  const source = `assert(ARGV[1] == '${through}', 'another script has run') ${SOURCE}`;
  return { source, digest: createHash('sha1').update(source).digest('hex') };
}

/** The source that a script's EVALSHA names. */
export function sourceOfDigest(digest: string): string {
  return (digest === EDITIONS.call.digest ? EDITIONS.call : EDITIONS.pcall).source;
}

export function isWords(action: Action): action is Words {
  return Array.isArray(action);
}

/** Every command in the action, also those of the branch that a TXN does not take. */
export function commandsIn(action: Action): readonly Words[] {
  if (isWords(action)) return [action];
  if ('script' in action) return action.script;
  if ('multi' in action) return action.multi.flatMap(commandsIn);
  return 'guards' in action ? [...action.success, ...action.failure] : [];
}

export function hasTrait(action: Action, trait: Trait): boolean {
  return commandsIn(action).some((words) => parse(words).row.traits.includes(trait));
}

export function hasScript(action: Action): boolean {
  return 'script' in action || ('multi' in action && action.multi.some(hasScript));
}

/** How long the action may block. */
export function waitMsOf(action: Action): number {
  if (!isWords(action) || !hasTrait(action, 'blocks')) return 0;
  const { args } = parse(action);
  return 1000 * args.number('timeout', 0) + args.number('blockMs', 0);
}

/** Whether the connection watches no key afterwards. */
export function endsWatches(action: Action): boolean {
  return 'multi' in action || ('inert' in action && /^(MULTI|UNWATCH)$/.test(action.inert[0][0]));
}

export function keysIn(action: Action): string[] {
  const own =
    'watch' in action ? action.watch : 'guards' in action ? action.guards.map(([, key]) => key) : [];
  return [...new Set([...own, ...commandsIn(action).flatMap((words) => parse(words).keys)])];
}

/** The keys that a node sees before it runs the action's scripts. */
export function declaredKeysIn(action: Action): string[] {
  if ('multi' in action) return [...new Set(action.multi.flatMap(declaredKeysIn))];
  return keysIn(action).slice(0, 'script' in action ? action.declares : undefined);
}

/** The last command gets the answer. A session wraps only that one. `terms` follow a read's level. */
export function wireOf({ action, level }: Request, terms: Words = []): Words[] {
  if ('multi' in action) return [['MULTI'], ...action.multi.map(wordsOf), ['EXEC']];
  if ('inert' in action) return [...action.inert];
  return [
    level === undefined ? wordsOf(action) : ['READ', ...levelWords(level), ...terms, ...wordsOf(action)],
  ];
}

export function levelWords(level: Request['level']): Words {
  if (level === undefined) return ['LINEARIZABLE'];
  return level === 'lease' ? ['LEASE'] : ['STALE', 'MAXAGE', `${level}`];
}

/** Whether the request means in lines of text what it means in RESP. There, a value is the rest of its line. */
export function fitsText(request: Request): boolean {
  const { action } = request;
  const differs = ([verb, ...args]: Words): boolean =>
    verb === 'LIST' || args[0] === 'LIST' || (verb === 'SET' && args.length > 2);
  const isPlain = (word: string): boolean => /^[!#-&(-~]([!-~]*[!#-&(-~])?$/.test(word);
  return !('inert' in action) && wireOf(request).flat().every(isPlain) && !commandsIn(action).some(differs);
}

function wordsOf(action: Exclude<Action, Multi | Inert>): Words {
  if (isWords(action)) return action;
  if ('watch' in action) return ['WATCH', ...action.watch];
  if ('script' in action) {
    const { verb, through, ending, script } = action;
    const source = EDITIONS[through][verb.startsWith('EVALSHA') ? 'digest' : 'source'];
    return [verb, source, ...counted([declaredKeysIn(action)]), through, ending, ...counted(script)];
  }
  const { guards, success, failure } = action;
  return [
    'TXN',
    ...guards.flatMap((guard, at) => [at === 0 ? 'IF' : 'AND', ...guard]),
    ...['THEN', ...counted(success)],
    ...(failure.length === 0 ? [] : ['ELSE', ...counted(failure)]),
  ];
}

function counted(commands: readonly Words[]): string[] {
  return commands.flatMap((words) => [`${words.length}`, ...words]);
}

/** Gives a RESP3 reply, whose maps are flat already, the shape that it has in RESP2. */
export function asResp2(action: Action, reply: Reply): Reply {
  if (!Array.isArray(reply) || 'script' in action || 'watch' in action || 'inert' in action) return reply;
  const each = (steps: readonly Action[], items: readonly Reply[]): Reply[] =>
    items.map((item, at) => (at < steps.length ? asResp2(steps[at], item) : item));
  if ('multi' in action) return each(action.multi, reply);
  if ('guards' in action)
    return Array.isArray(reply[1])
      ? [reply[0], each(reply[0] === 1 ? action.success : action.failure, reply[1])]
      : reply;
  if (action[0].startsWith('XREAD')) return groupsOf(reply, 2);
  if (/^FT\.(SEARCH|AGGREGATE)$/.test(action[0])) return resultsAsResp2(reply);
  if (/^TS\.(INFO|MGET|M(REV)?RANGE)$/.test(action[0])) return seriesAsResp2(action, reply);
  if (action[0] === 'BF.INFO' && action.length > 2) return reply.slice(1);
  if (action[0] === 'CF.INSERT') return reply.map((isAdded) => (isAdded === 0 ? -1 : isAdded));
  if (action[0] === 'VLINKS' || action[0].startsWith('EVAL')) return reply;
  return action.some((word) => /^(WITHSCORES|WITHVALUES|ZPOPMIN|ZPOPMAX)$/.test(word)) ? reply.flat() : reply;
}

/** @throws Error if the model does not know one of its commands. */
export function describeRequest({ database, action, level, isOnce, isText, rules }: Request): string {
  const way = isOnce ? ' once' : level === undefined ? '' : level === 'lease' ? ' lease' : ` stale ${level}`;
  const manner = `${way}${isText ? ' text' : ''}${rules ? ` as ${rules.join(' ')}` : ''}`;
  return `db${database}${manner}: ${describeAction(action)}`.replaceAll(
    /_{8,}/g,
    ({ length }) => `_*${length}`,
  );
}

function describeAction(action: Action): string {
  const all = (steps: readonly Action[]): string => `{ ${steps.map(describeAction).join('; ')} }`;
  if (isWords(action)) return parse(action) && action.map(describeWord).join(' ');
  if ('inert' in action) return action.inert.map((words) => words.map(describeWord).join(' ')).join('; ');
  if ('watch' in action) return `WATCH ${action.watch.join(' ')}`;
  if ('script' in action) return `${action.verb} ${action.through} ${all(action.script)} ${action.ending}`;
  if ('multi' in action) return `MULTI ${all(action.multi)}`;
  const guards = action.guards.map((guard) => guard.map(describeWord).join(' ')).join(' AND ');
  return `TXN IF ${guards} THEN ${all(action.success)} ELSE ${all(action.failure)}`;
}

function describeWord(word: string): string {
  return /^[!-~]+$/.test(word) ? word : JSON.stringify(word);
}
