/** The commands that a node answers from what it knows about itself, its connections and its users. */

import { mayUse, PeerRevision } from '../base/peer_revision.ts';
import { EVENTS_SETTING, parseFlags } from '../kv/events/event_flags.ts';
import { nameOf } from '../kv/records/key_name.ts';
import { integerIn, invalid, isWord, printable } from './arguments.ts';
import {
  ask,
  type ClientCommand,
  type CommandContext,
  type Description,
  type NodeCommandName,
  type TaskName,
} from './command.ts';
import { helpReply, parseCommandInfo } from './command_info.ts';
import { ANY, commandsOnly, family, fast } from './definition.ts';
import { bulkReply, OK, PONG, type Reply, replyOf } from './reply.ts';

/** Bounds the work of one command, since each pattern is matched against all settings or all clients. */
const PATTERNS_MAX = 256;
const GROUP_MAX = 2 ** 32 - 1;
type Access = Pick<Description, 'access' | 'categories'>;

const OWN: Access = { access: 'connection' };
const ADMIN: Access = { access: 'admin', categories: ['admin', 'dangerous'] };
const OTHER_CLIENTS: Access = { access: 'admin', categories: ['admin', 'dangerous', 'connection'] };
/** For commands that have no ACL category in Redis other than `fast` or `slow`. */
const PLAIN: Access = { access: 'connection', categories: [] };
const SCRIPTING: Access = { access: 'connection', categories: ['scripting'] };
const LIBRARIES: Access = { access: 'write', categories: ['write', 'scripting'] };

const CONNECTION = { group: 'connection', ...fast(OWN), keys: 'none' } as const;
/** Clients of Redis Cluster send these to ask for behaviour that is the default here. */
const NO_EFFECT = {
  ...CONNECTION,
  group: 'replication',
  args: [0, 0],
  parse: (_none, _context, verb) => say(verb.toLowerCase(), OK),
} as const satisfies Description;

function immediateCommand(name: NodeCommandName, access: Access, least = 0, most = least): Description {
  return { ...access, keys: 'none', args: [least, most], parse: (args) => ({ verb: 'node', name, args }) };
}

function task(name: TaskName, access: Access, least = 0, most = least): Description {
  return { ...access, keys: 'none', args: [least, most], parse: (args) => ({ verb: 'task', name, args }) };
}

/** A family whose subcommand HELP lists the others. */
function familyWithHelp(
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

function constant(name: string, access: Access, reply: Reply): Description {
  return { ...access, keys: 'none', args: [0, 0], parse: () => say(name, reply) };
}

export const NODE_COMMANDS = commandsOnly({
  SCRIPT: {
    group: 'scripts',
    help: ['LOAD|EXISTS|FLUSH|KILL [argument...]', 'The scripts that this node knows, or ends a long one'],
    ...family('connection', {
      LOAD: task('script|load', SCRIPTING, 1),
      EXISTS: immediateCommand('script|exists', SCRIPTING, 1, ANY),
      FLUSH: immediateCommand('script|flush', SCRIPTING, 0, 1),
      KILL: task('script|kill', SCRIPTING),
    }),
  },
  FUNCTION: {
    group: 'scripts',
    help: [
      'LOAD|LIST|DELETE|FLUSH|DUMP|RESTORE|STATS|KILL [argument...]',
      "The cluster's libraries of functions",
    ],
    ...familyWithHelp('FUNCTION', 'connection', {
      LOAD: task('function|load', LIBRARIES, 1, 2),
      LIST: task('function|list', SCRIPTING, 0, 3),
      DELETE: task('function|delete', LIBRARIES, 1),
      FLUSH: task('function|flush', LIBRARIES, 0, 1),
      DUMP: task('function|dump', SCRIPTING),
      RESTORE: task('function|restore', LIBRARIES, 1, 2),
      STATS: task('function|stats', SCRIPTING),
      KILL: task('script|kill', SCRIPTING),
    }),
  },
  ERRORS: {
    ...CONNECTION,
    help: ['CODES|PLAIN', 'Whether errors begin with a code'],
    args: [1, 1],
    parse: ([form]) => errors(form),
  },
  GROUP: {
    ...CONNECTION,
    help: ['n', 'Chooses the group'],
    args: [1, 1],
    parse: ([number]) => group(number),
  },
  PING: {
    ...CONNECTION,
    help: ['[message]', 'PONG, or the message'],
    args: [0, 1],
    parse: ([message]) => say('ping', message === undefined ? PONG : bulkReply(message)),
  },
  ECHO: {
    ...CONNECTION,
    help: ['message', 'The message'],
    args: [1, 1],
    parse: ([message]) => say('echo', bulkReply(message)),
  },
  HELLO: {
    group: 'connection',
    help: ['[2|3] [AUTH user password] [SETNAME name]', 'Chooses the protocol'],
    ...task('hello', fast(OWN), 0, ANY),
  },
  AUTH: { group: 'connection', help: ['[user] password', 'Logs in'], ...task('auth', fast(OWN), 1, 2) },
  CLIENT: {
    group: 'connection',
    help: ['subcommand [argument...]', 'The connections of this node'],
    ...familyWithHelp('CLIENT', 'connection', {
      ID: immediateCommand('client|id', OWN),
      GETNAME: immediateCommand('client|getname', OWN),
      SETNAME: immediateCommand('client|setname', OWN, 1),
      SETINFO: immediateCommand('client|setinfo', OWN, 2),
      INFO: immediateCommand('client|info', OWN),
      LIST: immediateCommand('client|list', OTHER_CLIENTS, 0, ANY),
      KILL: immediateCommand('client|kill', OTHER_CLIENTS, 1, PATTERNS_MAX),
      'NO-EVICT': immediateCommand('client|no-evict', OTHER_CLIENTS, 1),
      'NO-TOUCH': immediateCommand('client|no-touch', OWN, 1),
      UNBLOCK: immediateCommand('client|unblock', OTHER_CLIENTS, 1, 2),
      TRACKING: task('client|tracking', OWN, 1, ANY),
      CACHING: immediateCommand('client|caching', OWN, 1),
      GETREDIR: immediateCommand('client|getredir', OWN),
      TRACKINGINFO: immediateCommand('client|trackinginfo', OWN),
    }),
  },
  RESET: {
    ...CONNECTION,
    help: ['', 'Makes the connection as new'],
    args: [0, 0],
    parse: () => ({ verb: 'reset' }),
  },
  QUIT: { ...CONNECTION, help: ['', 'Closes the connection'], args: [0, 0], parse: () => ({ verb: 'quit' }) },
  CLUSTER: {
    group: 'replication',
    help: ['subcommand [argument...]', 'The cluster as a Redis Cluster'],
    ...familyWithHelp('CLUSTER', 'connection', {
      SLOTS: immediateCommand('cluster|slots', PLAIN),
      SHARDS: immediateCommand('cluster|shards', PLAIN),
      NODES: immediateCommand('cluster|nodes', PLAIN),
      INFO: immediateCommand('cluster|info', PLAIN),
      KEYSLOT: immediateCommand('cluster|keyslot', PLAIN, 1),
      MYID: immediateCommand('cluster|myid', PLAIN),
      MYSHARDID: immediateCommand('cluster|myshardid', PLAIN),
      REPLICAS: immediateCommand('cluster|replicas', ADMIN, 1),
    }),
  },
  SHARD: {
    group: 'replication',
    help: ['LIST|STATUS|SPLIT|MOVE|REBALANCE|SET [argument...]', 'The shards of the cluster'],
    ...family('admin', {
      LIST: immediateCommand('shard|list', ADMIN),
      STATUS: task('shard|status', ADMIN),
      SPLIT: task('shard|split', ADMIN, 1, 2),
      MOVE: task('shard|move', ADMIN, 3),
      REBALANCE: task('shard|rebalance', ADMIN),
      SET: task('shard|set', ADMIN, 2),
    }),
  },
  SENTINEL: {
    group: 'replication',
    help: ['subcommand [name]', "The cluster as Redis' sentinels would report it"],
    ...immediateCommand('sentinel', PLAIN, 1, ANY),
  },
  WAIT: {
    group: 'replication',
    help: ['replicas ms', 'How many followers hold each acknowledged write at least'],
    ...immediateCommand('wait', OWN, 2),
  },
  WAITAOF: {
    group: 'replication',
    help: ['0|1 replicas ms', 'How many nodes have synced each acknowledged write at least'],
    ...immediateCommand('waitaof', { ...OWN, categories: ['connection', 'blocking'] }, 3),
  },
  READONLY: { ...NO_EFFECT, help: ['', 'Changes nothing; every node serves reads'] },
  READWRITE: { ...NO_EFFECT, help: ['', 'Changes nothing; every node takes writes'] },
  ASKING: { ...NO_EFFECT, help: ['', 'Changes nothing; no slot moves'] },
  INFO: {
    group: 'server',
    help: ['[section...]', 'The state of this node'],
    ...immediateCommand('info', { access: 'admin', categories: ['dangerous'] }, 0, ANY),
  },
  ROLE: {
    group: 'server',
    help: ['', 'This node as a master, and the others as its replicas'],
    ...immediateCommand('role', fast(ADMIN)),
  },
  SLOWLOG: {
    group: 'server',
    help: ['GET|LEN|RESET [count]', 'The latest slow commands of this node'],
    ...familyWithHelp('SLOWLOG', 'admin', {
      GET: immediateCommand('slowlog|get', ADMIN, 0, 1),
      LEN: immediateCommand('slowlog|len', ADMIN),
      RESET: immediateCommand('slowlog|reset', ADMIN),
    }),
  },
  MONITOR: {
    group: 'server',
    help: ['', 'Shows the commands that this node receives'],
    ...task('monitor', ADMIN),
  },
  LATENCY: {
    group: 'server',
    help: ['LATEST|HISTORY|GRAPH|DOCTOR|RESET|HISTOGRAM [name...]', 'The latency spikes of this node'],
    ...familyWithHelp('LATENCY', 'admin', {
      LATEST: immediateCommand('latency|latest', ADMIN),
      HISTORY: immediateCommand('latency|history', ADMIN, 1),
      GRAPH: immediateCommand('latency|graph', ADMIN, 1),
      DOCTOR: immediateCommand('latency|doctor', ADMIN),
      RESET: immediateCommand('latency|reset', ADMIN, 0, PATTERNS_MAX),
      HISTOGRAM: immediateCommand('latency|histogram', ADMIN, 0, PATTERNS_MAX),
    }),
  },
  TRAFFIC: {
    group: 'server',
    help: ['KEYS|BIGKEYS|SLOTS|WALK [count]', 'The hot keys, big keys and load by slot of this node'],
    ...familyWithHelp('TRAFFIC', 'admin', {
      KEYS: immediateCommand('traffic|keys', ADMIN, 0, 1),
      BIGKEYS: task('traffic|bigkeys', ADMIN, 0, 1),
      SLOTS: immediateCommand('traffic|slots', ADMIN),
      WALK: immediateCommand('traffic|walk', ADMIN),
    }),
  },
  CONFIG: {
    group: 'server',
    help: ['GET|SET argument...', 'Settings of this node'],
    ...familyWithHelp('CONFIG', 'admin', {
      GET: { ...immediateCommand('config|get', ADMIN, 1, PATTERNS_MAX), parse: parseConfigGet },
      SET: { ...immediateCommand('config|set', ADMIN, 2, ANY), parse: parseConfigSet },
    }),
  },
  ACL: {
    group: 'server',
    help: ['subcommand [argument...]', 'Users and their rights'],
    ...familyWithHelp('ACL', 'admin', {
      SETUSER: task('acl|setuser', ADMIN, 1, ANY),
      DELUSER: task('acl|deluser', ADMIN, 1, ANY),
      GETUSER: task('acl|getuser', ADMIN, 1),
      LIST: task('acl|list', ADMIN),
      USERS: task('acl|users', ADMIN),
      DRYRUN: task('acl|dryrun', ADMIN, 2, ANY),
      LOG: immediateCommand('acl|log', ADMIN, 0, 1),
      WHOAMI: immediateCommand('acl|whoami', PLAIN),
      CAT: immediateCommand('acl|cat', PLAIN, 0, 1),
      GENPASS: immediateCommand('acl|genpass', PLAIN, 0, 1),
    }),
  },
  MODULE: {
    group: 'server',
    help: ['LIST', 'An empty list; there are no modules'],
    ...familyWithHelp('MODULE', 'admin', { LIST: constant('module|list', ADMIN, replyOf([])) }),
  },
  MERGE: { group: 'server', help: ['', 'Merges the tables of this node'], ...task('merge', ADMIN) },
  FLUSH: { group: 'server', help: ['', 'Flushes the memtable of this node'], ...task('flush', ADMIN) },
  BACKUP: {
    group: 'server',
    help: [
      'OPEN|SHARDS|HOLD|LOCK|UNLOCK|READ|DIGEST [argument...]',
      'The tables of this node, for envelopedb backup',
    ],
    ...family('admin', {
      OPEN: task('backup|open', ADMIN, 0, 1),
      SHARDS: task('backup|shards', ADMIN),
      HOLD: task('backup|hold', ADMIN, 0, ANY),
      LOCK: task('backup|lock', ADMIN, 1),
      UNLOCK: task('backup|unlock', ADMIN, 0, 1),
      READ: task('backup|read', ADMIN, 3, 4),
      DIGEST: task('backup|digest', ADMIN, 3, 4),
    }),
  },
  TIME: {
    group: 'server',
    help: ['', 'The wall clock of this node'],
    ...immediateCommand('time', fast(PLAIN)),
  },
  COMMAND: {
    group: 'server',
    help: ['[INFO|COUNT|DOCS|LIST|GETKEYS|GETKEYSANDFLAGS] [argument...]', 'Describes commands'],
    ...OWN,
    keys: 'none',
    args: [0, ANY],
    parse: parseCommandInfo,
  },
});

/** The cluster stores the setting for keyspace events, so a command about it alone is a request. */
function parseConfigGet(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const isStored = args.length === 1 && namesEvents(args[0]) && mayUse(context, PeerRevision.Notifications);
  return isStored ? ask({ type: 'get-notified' }) : { verb: 'node', name: 'config|get', args };
}

function parseConfigSet(args: readonly Uint8Array[]): ClientCommand {
  if (args.length !== 2 || !namesEvents(args[0])) return { verb: 'node', name: 'config|set', args };
  const flags = parseFlags(nameOf(args[1]));
  return flags === null
    ? invalid("CONFIG SET failed: Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
    : ask({ type: 'set-notified', flags });
}

function namesEvents(word: Uint8Array): boolean {
  return printable(word).toLowerCase() === EVENTS_SETTING;
}

function say(name: string, reply: Reply): ClientCommand {
  return { verb: 'say', name, reply };
}

function errors(form: Uint8Array): ClientCommand {
  if (isWord(form, 'CODES')) return { verb: 'errors', form: 'codes' };
  return isWord(form, 'PLAIN')
    ? { verb: 'errors', form: 'plain' }
    : invalid(`'${printable(form)}' is not CODES or PLAIN`);
}

function group(word: Uint8Array): ClientCommand {
  const number = integerIn(word, 1, GROUP_MAX);
  if (number === null)
    return invalid(`group '${printable(word)}' is not a whole number from 1 to ${GROUP_MAX}`);
  return { verb: 'group', group: number };
}
