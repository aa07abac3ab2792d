/** The part of the command table that a node answers from what it knows of itself, its connections and its users. */
import { invalid, printable } from './arguments.ts';
import type { Description, NodeCommandName, TaskName } from './command.ts';

const ANY = Number.POSITIVE_INFINITY;
/** Each is held against all settings, or all clients. */
const PATTERNS_MAX = 256;
type Kind = Pick<Description, 'access' | 'categories'>;

const OWN: Kind = { access: 'connection' };
const ADMIN: Kind = { access: 'admin', categories: ['admin', 'dangerous'] };
const OTHER_CLIENTS: Kind = { access: 'admin', categories: ['admin', 'dangerous', 'connection'] };
/** Redis has these in no category but that of their speed. */
const PLAIN: Kind = { access: 'connection', categories: [] };
const SCRIPTING: Kind = { access: 'connection', categories: ['scripting'] };

/** Puts a command into the category `fast`. */
export function fast<Entry extends Kind>(entry: Entry): Omit<Entry, 'categories'> & Pick<Kind, 'categories'> {
  return { ...entry, categories: [...(entry.categories ?? [entry.access]), 'fast'] };
}

function atOnce(name: NodeCommandName, kind: Kind, least = 0, most = least): Description {
  return { ...kind, keys: 'none', args: [least, most], parse: (args) => ({ verb: 'node', name, args }) };
}

function task(name: TaskName, kind: Kind, least = 0, most = least): Description {
  return { ...kind, keys: 'none', args: [least, most], parse: (args) => ({ verb: 'task', name, args }) };
}

/** A verb that means nothing without a subcommand. */
export function family(
  access: Description['access'],
  subcommands: Readonly<Record<string, Description>>,
): Description {
  return {
    access,
    categories: [],
    keys: 'none',
    args: [1, ANY],
    subcommands,
    parse: ([word]) => invalid(`unknown subcommand '${printable(word)}'`),
  };
}

export const NODE_COMMANDS = {
  HELLO: task('hello', fast(OWN), 0, ANY),
  AUTH: task('auth', fast(OWN), 1, 2),
  MERGE: task('merge', ADMIN),
  FLUSH: task('flush', ADMIN),
  INFO: atOnce('info', { access: 'admin', categories: ['dangerous'] }, 0, ANY),
  ROLE: atOnce('role', fast(ADMIN)),
  TIME: atOnce('time', fast(PLAIN)),
  WAIT: atOnce('wait', OWN, 2),
  CONFIG: family('admin', {
    GET: atOnce('config|get', ADMIN, 1, PATTERNS_MAX),
    SET: atOnce('config|set', ADMIN, 2, ANY),
  }),
  SLOWLOG: family('admin', {
    GET: atOnce('slowlog|get', ADMIN, 0, 1),
    LEN: atOnce('slowlog|len', ADMIN),
    RESET: atOnce('slowlog|reset', ADMIN),
  }),
  BACKUP: family('admin', {
    OPEN: task('backup|open', ADMIN),
    READ: task('backup|read', ADMIN, 3),
    DIGEST: task('backup|digest', ADMIN, 3),
  }),
  CLIENT: family('connection', {
    ID: atOnce('client|id', OWN),
    GETNAME: atOnce('client|getname', OWN),
    SETNAME: atOnce('client|setname', OWN, 1),
    SETINFO: atOnce('client|setinfo', OWN, 2),
    INFO: atOnce('client|info', OWN),
    LIST: atOnce('client|list', OTHER_CLIENTS, 0, ANY),
    KILL: atOnce('client|kill', OTHER_CLIENTS, 1, PATTERNS_MAX),
    'NO-EVICT': atOnce('client|no-evict', OTHER_CLIENTS, 1),
  }),
  CLUSTER: family('connection', {
    SLOTS: atOnce('cluster|slots', PLAIN),
    SHARDS: atOnce('cluster|shards', PLAIN),
    NODES: atOnce('cluster|nodes', PLAIN),
    INFO: atOnce('cluster|info', PLAIN),
    KEYSLOT: atOnce('cluster|keyslot', PLAIN, 1),
    MYID: atOnce('cluster|myid', PLAIN),
  }),
  SCRIPT: family('connection', {
    LOAD: task('script|load', SCRIPTING, 1),
    EXISTS: atOnce('script|exists', SCRIPTING, 1, ANY),
    FLUSH: atOnce('script|flush', SCRIPTING, 0, 1),
  }),
  ACL: family('admin', {
    SETUSER: task('acl|setuser', ADMIN, 1, ANY),
    DELUSER: task('acl|deluser', ADMIN, 1, ANY),
    GETUSER: task('acl|getuser', ADMIN, 1),
    LIST: task('acl|list', ADMIN),
    USERS: task('acl|users', ADMIN),
    LOG: atOnce('acl|log', ADMIN, 0, 1),
    WHOAMI: atOnce('acl|whoami', PLAIN),
    CAT: atOnce('acl|cat', PLAIN, 0, 1),
    GENPASS: atOnce('acl|genpass', PLAIN, 0, 1),
  }),
} as const;
