/** The commands that change a cluster's members, shards and users, and those that work on data directories. */

import { type Subcommand, UsageError, type Values } from './args.ts';
import { givenPath } from './given.ts';
import { bytes, choiceOption, count, ms, NODE_OPTION, port, textOption } from './options.ts';
import { accessOf, LOGIN_FLAGS, readOptionFile, TLS_FLAGS } from './security_flags.ts';
import type { ShardOptions } from './shard.ts';

const DAY_MS = 86_400_000;
const KEEP_DAYS = 7;
const BASE_EVERY_MS = DAY_MS / 4;
const CLUSTER_FLAGS = {
  node: NODE_OPTION,
  ...TLS_FLAGS,
  ...LOGIN_FLAGS,
};

const KEY_FLAG = {
  'encryption-key-file': textOption('FILE', "Holds the key of a history's objects: openssl rand -hex 32"),
};

/** Whether the command works on a history. @throws UsageError if it has a key and does not. */
async function usesHistory(address: string, values: Values): Promise<boolean> {
  const { isHistory } = await import('./history_source.ts');
  if (isHistory(address)) return true;
  if (values['encryption-key-file'] === '') return false;
  throw new UsageError(`--encryption-key-file is for a history, and ${address} holds none`);
}

function shardOptionsOf(values: Values): ShardOptions {
  return { node: String(values.node), access: accessOf(values), waits: values['no-wait'] !== true };
}

export const TOOL_COMMANDS: readonly Subcommand[] = [
  {
    name: 'member',
    summary: 'List or change the members of a running cluster',
    usage:
      'envelopedb member list|add HOST:PORT|remove ID|promote ID|transfer ID|drain ID|shrink COUNT|can-stop [ID]|finish-upgrade|found [options]',
    positionals: [
      {
        name: 'ACTION',
        description:
          'list, add, remove, promote (a learner, at once), transfer (leadership), drain (move its shards to other nodes), shrink (drains and removes members until COUNT remain), can-stop (exits with 0 if the node may be stopped now, else with 3), finish-upgrade (ends --hold-revision for good), found (lets empty nodes begin a new cluster; ask the first of --peers)',
      },
      {
        name: 'WHICH',
        description: 'The address of a new node, the number of a member, or a count',
        optional: true,
      },
    ],
    options: {
      ...CLUSTER_FLAGS,
      versions: {
        type: 'flag',
        description: "With list: show each node's version, and whether an upgrade is complete",
      },
      cancel: { type: 'flag', description: 'With drain: let the node have replicas again' },
      'no-wait': { type: 'flag', description: 'With drain: return once the cluster has recorded the change' },
      'wait-ms': ms(
        0,
        0,
        DAY_MS,
        'With can-stop: how long to wait for a yes. With shrink and found: how long it may take',
      ),
    },
    run: async (values, [action, which = null]) => {
      const options = { ...shardOptionsOf(values), cancels: values.cancel === true };
      const waitMs = Number(values['wait-ms']);
      if (waitMs > 0 && !['can-stop', 'shrink', 'found'].includes(action))
        throw new UsageError('only can-stop, shrink and found take --wait-ms');
      const showsVersions = values.versions === true;
      if (showsVersions && action !== 'list') throw new UsageError('only list takes --versions');
      if (action === 'drain') {
        if (which === null) throw new UsageError('member drain: ID is missing');
        const { runDrain } = await import('./shard.ts');
        process.stdout.write(await runDrain(which, options));
      } else if (options.cancels || !options.waits)
        throw new UsageError('only drain takes --cancel and --no-wait');
      else if (action === 'can-stop')
        await (await import('./can_stop.ts')).runCanStop(which, { ...options, waitMs });
      else {
        const { runMember } = await import('./member.ts');
        process.stdout.write(await runMember({ action, which, showsVersions, waitMs, ...options }));
      }
    },
  },
  {
    name: 'shard',
    summary: 'List, split or move the shards of a running cluster',
    usage: 'envelopedb shard ACTION [ARGUMENT...] [options]',
    positionals: [
      {
        name: 'ACTION',
        description:
          'list; status; split into COUNT, split at SLOT, split SHARD (in halves); move SHARD FROM TO; rebalance; set replicas N, set split-bytes BYTES, set dead-ms MS',
      },
      { name: 'WHAT', description: 'A shard is named by its first slot', optional: true },
      { name: 'VALUE', description: 'A count, a slot, a setting, or the node to move from', optional: true },
      { name: 'TO', description: 'The node to move to', optional: true },
    ],
    options: {
      ...CLUSTER_FLAGS,
      'no-wait': { type: 'flag', description: 'Return once the cluster has recorded the change' },
    },
    run: async (values, words) => {
      const { runShard } = await import('./shard.ts');
      process.stdout.write(await runShard(words, shardOptionsOf(values)));
    },
  },
  {
    name: 'user',
    summary: 'Give a user a new password without logging in, on the host of a node',
    usage: 'envelopedb user DIR NAME [options]',
    positionals: [
      { name: 'DIR', description: 'The data directory of a node, running or not, such as ./data/node-9001' },
      { name: 'NAME', description: 'The user; it is created if necessary, and enabled' },
    ],
    options: {
      'password-file': textOption('FILE', 'Holds the password; without it one is generated and printed'),
      rules: textOption('RULES', "Rules to add, as for ACL SETUSER: '~* &* +@all'"),
    },
    run: async (values, [directory, name]) => {
      const { runUser } = await import('./user.ts');
      await runUser({
        directory: givenPath(directory),
        name: name.trim(),
        password: readOptionFile(values, 'password-file'),
        rules: String(values.rules),
      });
    },
  },
  {
    name: 'readdress',
    summary: 'Move a node that is not running, and with it its cluster, to other addresses',
    usage: 'envelopedb readdress DIR --peers LIST',
    positionals: [{ name: 'DIR', description: "The node's data directory, such as ./data/node-9001" }],
    options: {
      peers: textOption(
        'LIST',
        'The new host:port of every member, in the order of member list, or each as ID=HOST:PORT; the same list for the directories of all nodes',
      ),
    },
    run: async (values, [directory]) => {
      const { runReaddress } = await import('./readdress.ts');
      process.stdout.write(await runReaddress(givenPath(directory), String(values.peers)));
    },
  },
  {
    name: 'verify',
    summary: 'Check every byte of a backup, or of a store that is not running',
    usage: 'envelopedb verify DIR',
    positionals: [
      {
        name: 'DIR',
        description:
          'A data directory such as ./data/node-9001, a backup, its archive, a history, or - for standard input',
      },
    ],
    options: KEY_FLAG,
    run: async (values, [directory]) => {
      const from = givenPath(directory);
      const isWhole = (await usesHistory(from, values))
        ? await (await import('./history_tools.ts')).verifyWholeHistory(from, values)
        : await (await import('./verify.ts')).runVerify(from);
      if (!isWhole) process.exitCode = 1;
    },
  },
  {
    name: 'backup',
    summary: 'Copy a running cluster or a stopped store, and check every byte of the copy',
    usage: 'envelopedb backup DIR TO, or envelopedb backup --node HOST:PORT TO [options]',
    positionals: [
      { name: 'DIR', description: 'The data directory of a store that is not running', optional: true },
      {
        name: 'TO',
        description:
          'A new or empty directory, or a history such as s3://bucket/prefix; with --node also NAME.tar, NAME.tar.gz, or - for standard output',
        optional: true,
      },
    ],
    options: {
      node: {
        ...NODE_OPTION,
        description: 'One or more nodes of the cluster, separated by commas',
        default: '',
      },
      base: textOption(
        'DIR',
        'An earlier backup of that node, or its archive: tables that it has are not fetched again',
      ),
      'bytes-per-second': bytes(2 ** 26, 1024, 2 ** 40, 'How fast tables are fetched'),
      follow: {
        type: 'flag',
        description:
          'With --node: keep a history of every second in TO, a folder or s3://bucket/prefix, until stopped',
      },
      'keep-days': count(KEEP_DAYS, 0, 36_500, 'With --follow: older moments are deleted; 0: none are'),
      'base-every-ms': ms(
        BASE_EVERY_MS,
        1000,
        365 * DAY_MS,
        'With --follow: the longest time between two bases',
      ),
      'admin-port': port(0, 0, 65_535, 'With --follow: HTTP port for /livez and /readyz; 0: none'),
      'admin-host': textOption('HOST', 'Where that port listens', '127.0.0.1'),
      ...KEY_FLAG,
      ...TLS_FLAGS,
      ...LOGIN_FLAGS,
    },
    run: async (values, positionals) => {
      const names = values.node === '' ? ['DIR', 'TO'] : ['TO'];
      if (positionals.length < names.length) throw new UsageError(`${names[positionals.length]} is missing`);
      if (positionals.length > names.length) throw new UsageError('--node stands in the place of DIR');
      const [first, second] = positionals.map(givenPath);
      const follows = values.follow === true;
      if (follows && values.node === '') throw new UsageError('--follow needs --node');
      if (!follows && (values['keep-days'] !== KEEP_DAYS || values['base-every-ms'] !== BASE_EVERY_MS))
        throw new UsageError('--keep-days and --base-every-ms need --follow');
      if (!follows && values['admin-port'] !== 0) throw new UsageError('--admin-port needs --follow');
      const { isHistory } = await import('./history_source.ts');
      // Only a history is encrypted.
      if (follows || values['encryption-key-file'] !== '' || isHistory(second ?? first)) {
        const { backUpStoreToHistory, backUpToHistory } = await import('./history_backup.ts');
        process.stdout.write(
          await (values.node === ''
            ? backUpStoreToHistory(first, second, values)
            : backUpToHistory(first, values)),
        );
      } else if (values.node !== '') {
        const { backUpCluster } = await import('./live_backup.ts');
        (first === '-' ? process.stderr : process.stdout).write(await backUpCluster(first, values));
      } else if (values.base !== '') throw new UsageError('--base needs --node');
      else if (second === '-') throw new UsageError('standard output needs --node');
      else process.stdout.write(await (await import('./backup.ts')).runBackup(first, second));
    },
  },
  {
    name: 'restore',
    summary: 'Verify a backup and turn it into a store, a server or a new cluster',
    usage: 'envelopedb restore FROM DIR [options]',
    positionals: [
      {
        name: 'FROM',
        description:
          'A backup, its archive, a history such as s3://bucket/prefix, a checkpoint, any copy of a data directory, or - for standard input',
      },
      { name: 'DIR', description: 'The data directory to make: it does not exist, or is empty' },
    ],
    options: {
      peers: textOption('LIST', 'host:port of every node of a new cluster; each gets DIR/node-PORT'),
      node: count(0, 0, 65_535, 'Restore only the node at this position in the list, from 1; 0: all'),
      attempt: textOption(
        'TIME',
        'With --node: the Unix time at which this restore began, the same for all nodes; node 1 prints it',
      ),
      as: choiceOption('KIND', ['server'], "Turn a cluster's backup into a standalone server"),
      at: textOption(
        'TIME',
        "Restore a history's newest moment at or before this time, such as 14:05 or '2027-01-04 14:05' (default: the newest of all)",
      ),
      history: textOption('NAME', 'Which history, if several clusters were backed up to FROM'),
      ...KEY_FLAG,
    },
    run: async (values, [from, directory]) => {
      const { restore } = await import('./live_backup.ts');
      process.stdout.write(await restore(givenPath(from), givenPath(directory), values));
    },
  },
  {
    name: 'delete-history',
    summary: 'Delete all that a continuous backup has stored of one cluster',
    usage: 'envelopedb delete-history ADDRESS NAME [options]',
    positionals: [
      { name: 'ADDRESS', description: 'A folder, or s3://bucket/prefix' },
      { name: 'NAME', description: 'The history, as envelopedb inspect names it' },
    ],
    options: KEY_FLAG,
    run: async (values, [address, name]) => {
      const { deleteNamedHistory } = await import('./history_tools.ts');
      process.stdout.write(await deleteNamedHistory(givenPath(address), name, values));
    },
  },
  {
    name: 'repair',
    summary: 'Salvage a damaged store into a new one, and report what is lost',
    usage: 'envelopedb repair DIR [options]',
    positionals: [
      {
        name: 'DIR',
        description: 'The data directory of a store that is not running, or an archive; it is only read',
      },
    ],
    options: {
      to: textOption(
        'NEWDIR',
        'The directory to make: it does not exist, or is empty (default DIR.repaired)',
      ),
      as: choiceOption(
        'KIND',
        ['store', 'server'],
        "Turn a node's data into an embedded store or a standalone server",
      ),
      log: choiceOption(
        'RULE',
        ['around', 'until'],
        'Whether writes after a lost one are applied or dropped',
        'around',
      ),
    },
    run: async (values, [directory]) => {
      const { runRepair } = await import('./repair.ts');
      const { text, isLossless } = await runRepair({
        directory: givenPath(directory),
        to: String(values.to),
        as: values.as as '' | 'store' | 'server',
        log: values.log as 'around' | 'until',
      });
      process.stdout.write(text);
      if (!isLossless) process.exitCode = 1;
    },
  },
  {
    name: 'inspect',
    summary:
      'Print the contents of a store file: a table, a log segment, a manifest, term and vote; or list a history',
    usage: 'envelopedb inspect FILE [options]',
    positionals: [
      {
        name: 'FILE',
        description:
          'tables/table-N, tables/manifest-N, tables/CURRENT, log/N.log, vote-a, vote-b, snapshot or BACKUP; an archive, ARCHIVE/FILE, or a history',
      },
    ],
    options: {
      json: { type: 'flag', description: 'One JSON object a line, with bytes in hexadecimal as well' },
      values: { type: 'flag', description: 'Print values, not only their lengths' },
      limit: count(0, 0, Number.MAX_SAFE_INTEGER, 'Stop after this many records; 0: no limit'),
      ...KEY_FLAG,
    },
    run: async (all, [file]) => {
      const { json, values, limit } = all;
      const command = {
        file: givenPath(file),
        json: json === true,
        values: values === true,
        limit: Number(limit),
      };
      const isWhole = (await usesHistory(command.file, all))
        ? await (await import('./history_tools.ts')).inspectHistory(command.file, all)
        : await (await import('./inspect.ts')).runInspect(command);
      if (!isWhole) process.exitCode = 1;
    },
  },
];
