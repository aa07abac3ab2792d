/** `envelopedb export`, `import` and `undo`. The first two report on standard error: standard output is for data. */

import { parseAddresses } from '../base/address.ts';
import { counted } from '../base/counted.ts';
import { formatBytes } from '../display/figures.ts';
import type { Kept } from '../tools/exchange/keeping_importer.ts';
import type { TransferOptions } from '../tools/exchange/transfer.ts';
import { type Subcommand, UsageError, type Values } from './args.ts';
import { NOT_ALL_COPIED } from './exit_status.ts';
import { given, givenPath } from './given.ts';
import { choiceOption, NODE_OPTION, seconds, textOption } from './options.ts';
import { Progress } from './progress.ts';
import { accessOf, FROM_FLAGS, LOGIN_FLAGS, TLS_FLAGS } from './security_flags.ts';

/** How often a progress line is printed when the total size is unknown, so that no progress bar can be drawn. */
const LINE_MS = 5000;
const STANDARD_STREAMS = ['-', '/dev/stdin', '/dev/stdout'];

const LINK_FLAGS = {
  node: {
    ...NODE_OPTION,
    description: 'Any node of the cluster; or several, separated by commas, to fail over',
  },
  bucket: textOption('NAME', 'The bucket', 'default'),
  timeout: seconds(60, 1, 1800, 'How long a request is retried'),
  ...TLS_FLAGS,
  ...LOGIN_FLAGS,
} as const;

export const EXCHANGE_COMMANDS: readonly Subcommand[] = [
  {
    name: 'export',
    summary: 'Write a bucket as JSON lines, Redis commands or an RDB file',
    usage: 'envelopedb export [FILE|-] [options]',
    positionals: [
      {
        name: 'FILE',
        description: 'The file to write or replace; - or none: standard output',
        optional: true,
      },
    ],
    options: {
      format: choiceOption(
        'FORMAT',
        ['jsonl', 'redis', 'rdb'],
        'JSON lines, commands for redis-cli --pipe, or a file that Redis loads',
        'jsonl',
      ),
      documents: choiceOption(
        'WHICH',
        ['marked', 'all', 'none'],
        'The strings to write as JSON documents; all: also unmarked objects and arrays',
        'marked',
      ),
      prefix: textOption('PREFIX', 'Only keys that start with this'),
      ...LINK_FLAGS,
      bucket: textOption('NAME', 'The bucket (default; in an RDB file, those of all databases)'),
    },
    run: runExport,
  },
  {
    name: 'import',
    summary: 'Read JSON, Redis commands or an RDB file, or copy a running Redis',
    usage: 'envelopedb import FILE|-|--from URL [options]',
    positionals: [
      {
        name: 'FILE',
        description: 'The file or appendonlydir to read, whose format is detected; -: standard input',
        optional: true,
      },
    ],
    options: {
      key: textOption('FIELD', 'Store each JSON object whole, with this field as its key'),
      'keep-existing': {
        type: 'flag',
        description: 'Write only keys that do not exist, each whole or not at all',
      },
      'module-settings': textOption(
        'LIST',
        "For append-only files: Redis' bf-*, cf-* and ts-* settings as NAME=VALUE,..., or default",
      ),
      from: textOption('URL', 'Copy this Redis: redis[s]://[user:password@]host[:port][/database]'),
      follow: { type: 'flag', description: 'After the copy, keep applying the writes of that Redis' },
      finish: {
        type: 'flag',
        description: 'Compare both sides, wait for Enter once the writers are paused, and end the move',
      },
      'keep-copy': {
        type: 'flag',
        description: 'End a move without Redis: keep the copy as it is, with its true expiries',
      },
      'from-master': textOption('NAME', 'Which master to copy, if --from names a Sentinel with several'),
      ...FROM_FLAGS,
      ...LINK_FLAGS,
      bucket: textOption('NAME', "The bucket (default; from Redis, the database's own)"),
    },
    run: runImport,
  },
  {
    name: 'undo',
    summary: 'Put back into a running cluster what was deleted since some time, from its history',
    usage: 'envelopedb undo HISTORY --at TIME [options]',
    positionals: [
      { name: 'HISTORY', description: 'The folder or s3://bucket/prefix of a continuous backup' },
    ],
    options: {
      at: textOption(
        'TIME',
        "Just before the accident, as inspect prints it, or such as 14:05 or '10 minutes ago'",
      ),
      until: textOption('TIME', 'Just after the accident: later deletions stay'),
      only: {
        ...textOption(
          'ID',
          'Without --until: the deletion that is meant, as undo lists it; it may be repeated',
        ),
        repeats: true,
      },
      prefix: {
        ...textOption('PREFIX', 'Only keys that start with this; it may be repeated'),
        repeats: true,
      },
      'dry-run': { type: 'flag', description: 'Show counts and examples, and write nothing' },
      'conflicts-to': textOption(
        'PREFIX',
        'Restore a key that was written or deleted since under this prefix',
      ),
      overwrite: {
        type: 'flag',
        description: 'Restore such a key in its place, which loses the later writes',
      },
      changed: {
        type: 'flag',
        description: 'Also put back the keys that were changed until --until, and not since',
      },
      'remove-new': {
        type: 'flag',
        description: 'With --changed: also delete the keys that were made in that time',
      },
      json: { type: 'flag', description: 'Print every conflict, and then the counts, as JSON lines' },
      'any-cluster': {
        type: 'flag',
        description: "Do not check that the history is this cluster's, nor read the cluster's own log",
      },
      'accept-gap': {
        type: 'flag',
        description: 'If the log has a gap, restore every missing key that the last moment before it has',
      },
      history: textOption('NAME', 'Which history, if the address has several'),
      'encryption-key-file': textOption('FILE', "Holds the key of the history's objects"),
      scratch: textOption('DIR', 'Where the encrypted working copy lies meanwhile (default: TMPDIR)'),
      ...LINK_FLAGS,
      bucket: { ...textOption('NAME', 'Only this bucket; it may be repeated (default: all)'), repeats: true },
    },
    run: async (values, [address]) => {
      const { runUndo } = await import('./undo.ts');
      const { addresses, access, timeoutMs } = optionsOf(values, '-');
      await runUndo(givenPath(address), values, { addresses, access, timeoutMs });
    },
  },
];

async function runExport(values: Values, [file = '-']: readonly string[]): Promise<void> {
  const { exportBucket } = await import('../tools/exchange/transfer.ts');
  const options = optionsOf(values, file);
  const format = values.format === 'redis' || values.format === 'rdb' ? values.format : 'jsonl';
  const documents = values.documents === 'all' || values.documents === 'none' ? values.documents : 'marked';
  const prefix = String(values.prefix);
  const keys = await withProgress('exporting', (onProgress) =>
    exportBucket({ ...options, format, prefix, documents, onProgress }),
  );
  const from =
    format === 'rdb' && options.isBucketNamed !== true ? 'all databases' : `bucket ${options.bucket}`;
  if (keys !== null) process.stderr.write(`exported ${counted(keys, 'key')} from ${from}\n`);
}

async function runImport(values: Values, [file]: readonly string[]): Promise<void> {
  if (/^\s*rediss?:/i.test(file ?? '')) throw new UsageError('give the URL of a Redis with --from');
  const kept: Kept | null = values['keep-existing'] === true ? { keys: 0, libraries: 0 } : null;
  if (kept !== null && ['follow', 'finish', 'keep-copy'].some((name) => values[name] === true))
    throw new UsageError('--keep-existing cannot follow a Redis, whose later writes need its own values');
  if (values.from !== '') {
    if (file !== undefined || values.key !== '') throw new UsageError('--from takes neither FILE nor --key');
    const { importRedis } = await import('./import_redis.ts');
    await importRedis(values, { ...optionsOf(values, '-'), kept });
    return reportKept(kept);
  }
  if (values.follow === true || values.finish === true)
    throw new UsageError('--follow and --finish need --from');
  if (values['keep-copy'] === true) throw new UsageError('--keep-copy needs the --from of the move');
  if (file === undefined) throw new UsageError('FILE is missing');
  const { importBucket } = await import('../tools/exchange/transfer.ts');
  const options = optionsOf(values, file);
  const keyField = String(values.key) || null;
  const { parseModuleSettings } = await import('../tools/exchange/aof/module_defaults.ts');
  const named = String(values['module-settings']);
  const moduleSettings = named === '' ? undefined : parseModuleSettings(named);
  if (typeof moduleSettings === 'string') throw new UsageError(`--module-settings: ${moduleSettings}`);
  const imported = await withProgress('importing', (onProgress) =>
    importBucket({ ...options, keyField, onProgress, kept, moduleSettings }),
  );
  const lines =
    typeof imported === 'number'
      ? [
          `${kept === null ? 'imported' : 'read'} ${counted(imported, 'record')} into bucket ${options.bucket}`,
        ]
      : imported.map(
          ({ number, bucket, keys }) =>
            `read ${counted(keys, 'key')} of database ${number} into bucket ${bucket}`,
        );
  process.stderr.write(`${lines.join('\n') || 'the file has no keys'}\n`);
  reportKept(kept);
}

function reportKept(kept: Kept | null): void {
  if (kept === null) return;
  const libraries =
    kept.libraries === 0 ? '' : ` and ${counted(kept.libraries, 'function library', 'function libraries')}`;
  process.stderr.write(`kept ${counted(kept.keys, 'existing key')}${libraries}\n`);
}

function optionsOf(values: Values, file: string): Omit<TransferOptions, 'onProgress'> {
  return {
    path: STANDARD_STREAMS.includes(file) ? null : givenPath(file),
    addresses: given('--node', parseAddresses(String(values.node))),
    bucket: String(values.bucket).trim() || 'default',
    isBucketNamed: String(values.bucket).trim() !== '',
    onOmission: () => {
      process.exitCode = NOT_ALL_COPIED;
    },
    access: accessOf(values),
    timeoutMs: 1000 * Number(values.timeout),
  };
}

function withProgress<Result>(
  label: string,
  run: (onProgress: TransferOptions['onProgress']) => Promise<Result>,
): Promise<Result> {
  const progress = new Progress(process.stderr);
  let shownMs = performance.now();
  return run((bytes, total) => {
    if (total !== null) progress.show(label, bytes, total);
    else if (performance.now() - shownMs >= LINE_MS) {
      shownMs = performance.now();
      process.stderr.write(`${label}: ${formatBytes(bytes)}\n`);
    }
  }).finally(() => progress.end());
}
