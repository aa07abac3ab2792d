/** The part of the command table that a node answers from what it knows of itself, its connections and its users. */
import { invalid, printable } from './arguments.ts';
import type { Description, NodeCommandName, TaskName } from './command.ts';

const ANY = Number.POSITIVE_INFINITY;
/** Each is held against all settings, or all clients. */
const PATTERNS_MAX = 256;
type Kind = Pick<Description, 'access' | 'categories'>;

const OWN: Kind = { access: 'connection' };
const ADMIN: Kind = { access: 'admin', categories: ['admin', 'dangerous'] };
const SCRIPTING: Kind = { access: 'connection', categories: ['scripting'] };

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
    keys: 'none',
    args: [1, ANY],
    subcommands,
    parse: ([word]) => invalid(`unknown subcommand '${printable(word)}'`),
  };
}

export const NODE_COMMANDS = {
  HELLO: task('hello', OWN, 0, ANY),
  AUTH: task('auth', OWN, 1, 2),
  MERGE: task('merge', ADMIN),
  FLUSH: task('flush', ADMIN),
  INFO: atOnce('info', { access: 'admin', categories: ['dangerous'] }, 0, ANY),
  TIME: atOnce('time', OWN),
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
    LIST: atOnce('client|list', ADMIN, 0, ANY),
    KILL: atOnce('client|kill', ADMIN, 1, PATTERNS_MAX),
    'NO-EVICT': atOnce('client|no-evict', OWN, 1),
  }),
  CLUSTER: family('connection', {
    SLOTS: atOnce('cluster|slots', OWN),
    SHARDS: atOnce('cluster|shards', OWN),
    NODES: atOnce('cluster|nodes', OWN),
    INFO: atOnce('cluster|info', OWN),
    KEYSLOT: atOnce('cluster|keyslot', OWN, 1),
    MYID: atOnce('cluster|myid', OWN),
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
    WHOAMI: atOnce('acl|whoami', OWN),
    CAT: atOnce('acl|cat', OWN, 0, 1),
    GENPASS: atOnce('acl|genpass', OWN, 0, 1),
  }),
} as const;
