/** The command line of `envelopedb changes`. */
import type { Subcommand } from './args.ts';
import { bytes, choiceOption, port, textOption } from './options.ts';
import { LOGIN_FLAGS, TLS_FLAGS, TO_FLAGS } from './security_flags.ts';

export const CHANGES_COMMAND: Subcommand = {
  name: 'changes',
  summary: 'Stream every write as JSON lines, or to Kafka or Redis',
  usage: 'envelopedb changes SOURCE [options]',
  positionals: [
    {
      name: 'SOURCE',
      description: 'Any node of a cluster, as HOST:PORT, or a history: a folder or s3://bucket/prefix',
    },
  ],
  options: {
    to: textOption(
      'TARGET',
      'A file, kafka[+tls]://HOST:PORT/TOPIC, redis[s]://HOST:PORT, or - for standard output',
      '-',
    ),
    data: textOption(
      'DIR',
      'Keeps a copy of the data and the position, from which the next run goes on (default: a temporary copy)',
    ),
    from: textOption(
      'START',
      "Where a new stream begins: snapshot (every key first), now, or a time in a history, such as '2027-01-04 14:05'",
      'snapshot',
    ),
    bucket: { ...textOption('NAME', 'Only this bucket; may be repeated'), repeats: true },
    prefix: { ...textOption('PREFIX', 'Only keys that start with this; may be repeated'), repeats: true },
    include: {
      ...textOption('EVENTS', 'Further events: indexes, functions, snapshot-end; may be a list'),
      repeats: true,
    },
    once: { type: 'flag', description: 'End when the target has all that the source had at the start' },
    overwrite: { type: 'flag', description: 'Begin although Redis has keys' },
    finish: {
      type: 'flag',
      description: 'Catch up, and stop keeping Redis in step for good',
    },
    force: { type: 'flag', description: 'With --finish: do not catch up, because the source is lost' },
    ...TO_FLAGS,
    'to-sasl': choiceOption(
      'MECHANISM',
      ['scram-sha-512', 'scram-sha-256', 'plain'],
      'How the user in the URL logs in to Kafka',
      'scram-sha-512',
    ),
    'to-schemas': {
      type: 'flag',
      description: 'Give each message to Kafka its schema, as Kafka Connect expects',
    },
    'memory-bytes': bytes(2 ** 29, 2 ** 28, 2 ** 40, 'The memory that the process keeps to'),
    history: textOption('NAME', 'Which history, if several clusters were backed up to SOURCE'),
    'encryption-key-file': textOption('FILE', "Holds the key of a history's objects"),
    'bytes-per-second': bytes(2 ** 26, 1024, 2 ** 40, "How fast a cluster's tables are fetched"),
    name: textOption('NAME', "What the cluster calls this stream (default: its first host's name and DIR)"),
    'admin-port': port(0, 0, 65_535, 'HTTP port for /livez, /readyz and /metrics; 0: none'),
    'admin-host': textOption('HOST', 'Where that port listens', '127.0.0.1'),
    ...TLS_FLAGS,
    ...LOGIN_FLAGS,
  },
  run: async (values, [source]) => await (await import('./changes.ts')).runChanges(source, values),
};
