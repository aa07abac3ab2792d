/**
 * Users, and the `ACL SETUSER` rules that change them. Each user is stored as one line of the rules that create it.
 * `command_rules.ts` explains how those differ from `ACL LIST`. Passwords arrive here as hashes: see `passwords.ts`.
 */
import { utf8 } from '../codec/bytes.ts';
import { GLOB_REST_BYTES_MAX, matchesAnything } from '../kv/reads/glob.ts';
import type { Commands } from '../protocol/command.ts';
import { isKnown, toShown, toStored, withRuleAppended } from './command_rules.ts';

export const DEFAULT_USER = 'default';

export interface User {
  readonly name: string;
  readonly isOn: boolean;
  /** Null accepts any password. */
  readonly hashes: readonly string[] | null;
  /** `~pattern`, `%R~pattern`, `%W~pattern`. */
  readonly keys: readonly string[];
  /** Bucket patterns. Null allows all buckets. */
  readonly buckets: readonly string[] | null;
  /** Channel patterns. All channels are just `*`. */
  readonly channels: readonly string[];
  /** `+get`, `-@write`: see `command_rules.ts`. */
  readonly commands: readonly string[];
}

export type UserTable = ReadonlyMap<string, User>;

const STORED_HASH = /^scrypt:[0-9a-f]{32}:[0-9a-f]{64}$/;
const ALIASES = new Map([
  ['allkeys', '~*'],
  ['allchannels', '&*'],
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
]);
const NOBODY = { isOn: false, hashes: [], keys: [], buckets: null, channels: [], commands: ['-@all'] };
/** Each channel rule is stored after this mark, which makes it look like a key pattern that matches nothing. */
const CHANNEL_MARK = '%W~[]';

/** The user table until the first user is created. */
export const NO_USERS: UserTable = parseUsers(`user ${DEFAULT_USER} on nopass ~* +@all`);

/** Invalid rules are ignored. @param before Defaults to a new user, who is disabled and has no rights. */
export function applyRules(name: string, rules: readonly string[], before?: User): User {
  let user: User = before ?? { name, ...NOBODY };
  for (const rule of rules) user = { ...user, ...changesOfRule(rule, user) };
  return user;
}

/** Returns null for an invalid rule. */
function changesOfRule(given: string, user: User): Partial<User> | null {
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
  if (word === 'resetchannels') return { channels: [] };
  if (rule[0] === '&')
    return { channels: rest === '*' || user.channels.includes('*') ? ['*'] : adding(user.channels, rest) };
  if (word === 'allbuckets') return { buckets: null };
  if (word === 'resetbuckets') return { buckets: [] };
  if (word.startsWith('bucket:')) return { buckets: adding(user.buckets, rule.slice('bucket:'.length)) };
  if (/^[+-]@all$/.test(word)) return { commands: [word] };
  if (/^[+-]./.test(word)) return { commands: withRuleAppended(user.commands, word) };
  // Accept and ignore Redis rules about features that this server lacks: selectors and RESTORE payloads.
  return /^(clearselectors|(skip-)?sanitize-payload)$/.test(word) ? {} : null;
}

function adding(items: readonly string[] | null, item: string): string[] {
  return [...new Set([...(items ?? []), item])];
}

/** Whether the text can be a name or a rule. Stored users are separated by lines, and their rules by spaces. */
export function isOneWord(text: string): boolean {
  return /^[^\s\p{Cc}\ufffd]+$/u.test(text) && utf8(text).length <= GLOB_REST_BYTES_MAX;
}

/** Why a rule is invalid, or null if it is valid. */
export function ruleProblem(rule: string, commands: Commands): string | null {
  if (rule[0] === '(') return 'selectors are not supported: make a user for each';
  if (!isOneWord(rule)) return `a rule has 1 to ${GLOB_REST_BYTES_MAX} bytes of UTF-8, without blanks`;
  if (changesOfRule(rule, applyRules('', [])) === null) return 'Syntax error';
  return !/^[+-]/.test(rule) || isKnown(rule.toLowerCase(), commands)
    ? null
    : 'Unknown command or category name in ACL';
}

/** Returns the user with its command rules converted from the stored form to the form that ACL commands display. */
export function shownUser(user: User, commands: Commands): User {
  return { ...user, commands: toShown(user.commands, commands) };
}

/** As `applyRules`, for the rules of ACL SETUSER. */
export function changeUser(name: string, rules: readonly string[], commands: Commands, before?: User): User {
  const user = applyRules(name, rules, before && shownUser(before, commands));
  return { ...user, commands: toStored(user.commands, commands) };
}

export function bucketRules({ buckets }: User): string[] {
  return buckets === null
    ? ['allbuckets']
    : ['resetbuckets', ...buckets.map((pattern) => `bucket:${pattern}`)];
}

function channelRules({ channels }: User): string[] {
  return channels.includes('*') ? ['&*'] : ['resetchannels', ...channels.map((pattern) => `&${pattern}`)];
}

/** The channels of a user that is stored without channel rules: all if it has all keys of all buckets, otherwise none. */
function impliedChannels({ keys, buckets }: User): string[] {
  const isAll = (pattern: string): boolean => matchesAnything(utf8(pattern));
  const hasAllWithout = (mark: string): boolean =>
    keys.some((rule) => !rule.startsWith(mark) && isAll(rule.slice(rule.indexOf('~') + 1)));
  return hasAllWithout('%R') && hasAllWithout('%W') && (buckets?.some(isAll) ?? true) ? ['*'] : [];
}

/** The rules that say what a user may do. */
export function rightsRules(user: User): string[] {
  return [...user.keys, ...channelRules(user), ...bucketRules(user), ...user.commands];
}

export function formatUser(user: User, rights = rightsRules(user)): string {
  const passwords = user.hashes?.map((hash) => `#${hash}`) ?? ['nopass'];
  return ['user', user.name, user.isOn ? 'on' : 'off', ...passwords, ...rights].join(' ');
}

function formatStored(user: User): string {
  const isImplied = JSON.stringify(user.channels) === JSON.stringify(impliedChannels(user));
  const channels = isImplied ? [] : channelRules(user).map((rule) => CHANNEL_MARK + rule);
  return formatUser(user, [...user.keys, ...channels, ...bucketRules(user), ...user.commands]);
}

function parseStored(name: string, stored: readonly string[]): User {
  const isMarked = (rule: string): boolean =>
    rule.startsWith(`${CHANNEL_MARK}&`) || rule === `${CHANNEL_MARK}resetchannels`;
  const user = applyRules(
    name,
    stored.map((rule) => (isMarked(rule) ? rule.slice(CHANNEL_MARK.length) : rule)),
  );
  return stored.some(isMarked) ? user : { ...user, channels: impliedChannels(user) };
}

export function formatUsers(users: UserTable): string {
  return [...users.values()].map(formatStored).sort().join('\n');
}

export function parseUsers(text: string): UserTable {
  const lines = text.split('\n').map((line) => line.split(' '));
  return new Map(lines.map(([, name, ...rules]) => [name, parseStored(name, rules)]));
}
