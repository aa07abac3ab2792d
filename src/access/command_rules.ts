/**
 * Rules about commands: `+get`, `-@write`, `+client|list`, `+select|1`. The last rule that names a command decides.
 *
 * The members of a category are part of the stored format, and some differ from Redis'. So a stored rule keeps its meaning
 * for ever, while ACL takes and shows rules with Redis' meaning. Translation in either direction
 * appends a rule for each command that would otherwise be decided differently: `+@scripting -@fast` is stored with `+script|load`.
 */
import type { Commands, FoundCommand } from '../protocol/command.ts';
import { CATEGORIES, MODULE_COMMAND, OTHER_REDIS_COMMANDS } from './redis_names.ts';

/** The ACL categories that commands have in stored rules, where those differ from today's. Part of the stored format. */
const STORED_CATEGORIES = new Map(
  Object.entries({
    'write string fast': 'set setx setex psetex setrange jset jdel jincr',
    'read string fast': 'getrange jget',
    'read string slow': 'mget',
    'write keyspace slow': 'unlink renamenx',
    'read keyspace slow': 'exists touch dbsize',
    'read keyspace fast': 'object|encoding memory|usage',
    'write vectorset fast': 'vadd vrem vsetattr',
    'read vectorset fast': 'vcard vdim vemb vgetattr vismember vinfo',
    'transaction slow': 'watch',
    'admin dangerous slow': 'client|list client|kill',
    'scripting fast': 'script|load script|exists script|flush',
    'connection fast':
      'time wait command acl|whoami acl|cat acl|genpass ' +
      'client|id client|getname client|setname client|setinfo client|info client|no-evict ' +
      'cluster|slots cluster|shards cluster|nodes cluster|info cluster|keyslot cluster|myid',
  }).flatMap(([categories, names]) => names.split(' ').map((name) => [name, categories.split(' ')] as const)),
);

/** Stored rules may have this one, which means `+command`. */
const ALL_OF_COMMAND = '+command|*';

type Named = Pick<FoundCommand, 'name' | 'categories'>;

/** Whether the stored rules allow a command. @param argument The first argument, which a rule may name. */
export function allows(stored: readonly string[], command: Named, argument?: string): boolean {
  return decide(withPlainCommand(stored), asStored(command), argument);
}

/** Stored rules that allow what these rules of ACL SETUSER allow. */
export function toStored(rules: readonly string[], commands: Commands): readonly string[] {
  const moved = recategorizedCommands(rules, commands);
  return moved.reduce((all, command) => translate(all, command, asStored(command)), rules);
}

/** The rules of ACL SETUSER that allow what these stored rules allow. */
export function toShown(stored: readonly string[], commands: Commands): readonly string[] {
  return recategorizedCommands(stored, commands).reduce((rules, command) => {
    const former = asStored(command);
    const without = rules.filter((rule) => rule.slice(1) !== command.name);
    const isOnlyForStorage =
      decide(without, former) !== decide(rules, former) &&
      argumentsOf(rules, command).every(
        (word) => decide(without, command, word) === decide(rules, former, word),
      );
    return isOnlyForStorage ? without : translate(rules, former, command);
  }, withPlainCommand(stored));
}

/** Appends a rule, and removes an earlier one of the same name. */
export function withRuleAppended(rules: readonly string[], rule: string): readonly string[] {
  return [...rules.filter((old) => old.slice(1) !== rule.slice(1)), rule];
}

/** Whether a lower-case rule names a category or a command of this server or of Redis. */
export function isKnown(rule: string, commands: Commands): boolean {
  const name = rule.slice(1);
  if (name[0] === '@') return name === '@all' || CATEGORIES.includes(name.slice(1));
  const all = [...leafCommands(commands).map((command) => command.name), ...OTHER_REDIS_COMMANDS];
  const exists = (one: string): boolean =>
    all.includes(one) || commands.all.some((command) => command.name === one) || MODULE_COMMAND.test(one);
  if (exists(name)) return true;
  // Redis lets a rule allow a command without subcommands for one first argument.
  const [, verb] = /^\+([^|]+)\|[^|]+$/.exec(rule) ?? [];
  return verb !== undefined && exists(verb) && !all.some((one) => one.startsWith(`${verb}|`));
}

/** Lists all commands. A command that has subcommands is replaced by them. */
export function leafCommands(commands: Commands): FoundCommand[] {
  return commands.all.flatMap((command) => command.subcommands?.all ?? [command]);
}

/** The commands that have joined or left one of the ACL categories in `rules` since the stored format was fixed. */
function recategorizedCommands(rules: readonly string[], commands: Commands): FoundCommand[] {
  const named = rules.filter((rule) => rule[1] === '@').map((rule) => rule.slice(2));
  return leafCommands(commands).filter(({ name, categories }) => {
    const former = STORED_CATEGORIES.get(name);
    return former !== undefined && named.some((one) => former.includes(one) !== categories.includes(one));
  });
}

function withPlainCommand(stored: readonly string[]): readonly string[] {
  if (!stored.includes(ALL_OF_COMMAND)) return stored;
  return stored.map((rule) => (rule === ALL_OF_COMMAND ? '+command' : rule)).reduce(withRuleAppended, []);
}

function asStored({ name, categories }: Named): Named {
  return { name, categories: STORED_CATEGORIES.get(name) ?? categories };
}

/** Appends rules so that `to` is allowed exactly when `from` is. */
function translate(rules: readonly string[], from: Named, to: Named): readonly string[] {
  return argumentsOf(rules, from).reduce((all, word) => {
    const isAllowed = decide(rules, from, word);
    const name = word === undefined ? to.name : `${to.name}|${word}`;
    return decide(all, to, word) === isAllowed
      ? all
      : withRuleAppended(all, `${isAllowed ? '+' : '-'}${name}`);
  }, rules);
}

/** The cases to decide: undefined for the whole command, then each first argument that a rule names. */
function argumentsOf(rules: readonly string[], { name }: Named): (string | undefined)[] {
  const named = rules.filter((rule) => rule.startsWith(`${name}|`, 1));
  return [undefined, ...named.map((rule) => rule.slice(name.length + 2))];
}

function decide(rules: readonly string[], { name, categories }: Named, argument?: string): boolean {
  const whole = argument === undefined ? `${name}|` : `${name}|${argument}|`;
  const last = rules.findLast((rule) =>
    rule[1] === '@'
      ? rule.slice(2) === 'all' || categories.includes(rule.slice(2))
      : whole.startsWith(`${rule.slice(1)}|`),
  );
  return last?.[0] === '+';
}
