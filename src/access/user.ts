/**
 * Users, and the rules of `ACL SETUSER` that change them. A user is stored as the rules that make it from nothing, one user a line,
 * as `ACL LIST` shows them. Passwords arrive here as hashes: see `passwords.ts`.
 */
import { utf8 } from '../codec/bytes.ts';
import { GLOB_REST_BYTES_MAX } from '../kv/glob.ts';
import type { Commands, FoundCommand } from '../protocol/command.ts';

export const DEFAULT_USER = 'default';

export interface User {
  readonly name: string;
  readonly isOn: boolean;
  /** Null: any password will do. */
  readonly hashes: readonly string[] | null;
  /** `~pattern`, `%R~pattern`, `%W~pattern`. */
  readonly keys: readonly string[];
  /** Patterns; null: all buckets. */
  readonly buckets: readonly string[] | null;
  /** `+get`, `-@write`: the last one that names a command decides. */
  readonly commands: readonly string[];
}

export type UserTable = ReadonlyMap<string, User>;

/** Redis' categories, so that its rules can be copied; those of other data types are empty here. */
export const CATEGORIES = (
  'keyspace read write string admin fast slow dangerous connection transaction scripting vectorset search ' +
  'set sortedset list hash bitmap hyperloglog geo stream pubsub blocking'
).split(' ');

const STORED_HASH = /^scrypt:[0-9a-f]{32}:[0-9a-f]{64}$/;
const ALIASES = new Map([
  ['allkeys', '~*'],
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
]);
const NOBODY = { isOn: false, hashes: [], keys: [], buckets: null, commands: ['-@all'] };

/** As long as no user is made. */
export const NO_USERS: UserTable = parseUsers(`user ${DEFAULT_USER} on nopass ~* +@all`);

/** @param before Left out: a new user, who is off and may do nothing. Rules that `problemWith` refuses change nothing. */
export function applyRules(name: string, rules: readonly string[], before?: User): User {
  let user: User = before ?? { name, ...NOBODY };
  for (const rule of rules) user = { ...user, ...changeBy(rule, user) };
  return user;
}

/** Null: it is no rule. */
function changeBy(given: string, user: User): Partial<User> | null {
  const rule = ALIASES.get(given.toLowerCase()) ?? given;
  const word = rule.toLowerCase();
  const rest = rule.slice(1);
  if (word === 'on' || word === 'off') return { isOn: word === 'on' };
  if (word === 'reset') return NOBODY;
  if (word === 'nopass') return { hashes: null };
  if (word === 'resetpass') return { hashes: [] };
  if (rule[0] === '#' && STORED_HASH.test(rest)) return { hashes: adding(user.hashes, rest) };
  if (rule[0] === '!' && STORED_HASH.test(rest))
    return { hashes: user.hashes?.filter((hash) => hash !== rest) ?? null };
  if (word === 'resetkeys') return { keys: [] };
  const [, access = '', pattern] = /^(?:(%[RW])|%RW|%WR)?~(.*)$/i.exec(rule) ?? [];
  if (pattern !== undefined) return { keys: adding(user.keys, `${access.toUpperCase()}~${pattern}`) };
  if (word === 'allbuckets') return { buckets: null };
  if (word === 'resetbuckets') return { buckets: [] };
  if (word.startsWith('bucket:')) return { buckets: adding(user.buckets, rule.slice('bucket:'.length)) };
  if (/^[+-]@all$/.test(word)) return { commands: [word] };
  if (/^[+-]./.test(word))
    return { commands: [...user.commands.filter((old) => old.slice(1) !== word.slice(1)), word] };
  // There are no channels and no payloads to restore.
  return /^(&.*|(all|reset)channels|(skip-)?sanitize-payload)$/.test(word) ? {} : null;
}

function adding(items: readonly string[] | null, item: string): string[] {
  return [...new Set([...(items ?? []), item])];
}

/** Whether the text can be a name or a rule: stored users are words in lines. */
export function isOneWord(text: string): boolean {
  return /^[^\s\p{Cc}\ufffd]+$/u.test(text) && utf8(text).length <= GLOB_REST_BYTES_MAX;
}

/** Why a rule is refused; null: it is not. */
export function problemWith(rule: string, commands: Commands): string | null {
  if (!isOneWord(rule)) return `a rule has 1 to ${GLOB_REST_BYTES_MAX} bytes of UTF-8, without blanks`;
  if (changeBy(rule, applyRules('', [])) === null) return 'Syntax error';
  const name = rule.slice(1).toLowerCase();
  const isKnown =
    CATEGORIES.some((category) => name === `@${category}`) ||
    leavesOf(commands).some((command) => names(name, command));
  return isKnown || !/^[+-]/.test(rule) ? null : 'Unknown command or category name in ACL';
}

/** Whether a rule, without its sign, is about this command. */
export function names(rule: string, { name, categories }: FoundCommand): boolean {
  if (rule[0] === '@') return rule === '@all' || categories.includes(rule.slice(1));
  return name === rule || name.startsWith(`${rule}|`);
}

/** All commands, with subcommands in the place of their verb. */
export function leavesOf(commands: Commands): FoundCommand[] {
  return commands.all.flatMap((command) => command.subcommands?.all ?? [command]);
}

export function bucketRules({ buckets }: User): string[] {
  return buckets === null
    ? ['allbuckets']
    : ['resetbuckets', ...buckets.map((pattern) => `bucket:${pattern}`)];
}

/** The rules that say what a user may do. */
export function rightsRules(user: User): string[] {
  return [...user.keys, ...bucketRules(user), ...user.commands];
}

export function formatUser(user: User): string {
  const passwords = user.hashes?.map((hash) => `#${hash}`) ?? ['nopass'];
  return ['user', user.name, user.isOn ? 'on' : 'off', ...passwords, ...rightsRules(user)].join(' ');
}

export function formatUsers(users: UserTable): string {
  return [...users.values()].map(formatUser).sort().join('\n');
}

export function parseUsers(text: string): UserTable {
  const lines = text.split('\n').map((line) => line.split(' '));
  return new Map(lines.map(([, name, ...rules]) => [name, applyRules(name, rules)]));
}
