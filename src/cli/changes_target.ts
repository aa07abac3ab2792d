import { resolve } from 'node:path';
import { FileTarget } from '../changes/file_target.ts';
import { KafkaTarget } from '../changes/kafka/kafka_target.ts';
import { parseKafkaUrl } from '../changes/kafka/kafka_url.ts';
import { OutputTarget } from '../changes/output_target.ts';
import { RedisTarget } from '../changes/redis/redis_target.ts';
import { INCLUDED, type Included } from '../changes/stream/event.ts';
import type { Target, TargetContext } from '../changes/target.ts';
import { seamsFor } from '../client/seams.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { NodeSharedFile } from '../io/node/shared_file.ts';
import { parseRedisUrl } from '../tools/exchange/from_redis/redis_url.ts';
import { listOf, UsageError, type Values } from './args.ts';
import { givenPath } from './given.ts';
import { accessOfUrl, TO_FLAGS } from './security_flags.ts';
import { version } from './version.ts';

export interface ChosenTarget {
  /** Stays the same when a file or a server moves. */
  readonly sort: string;
  open(context: TargetContext): Promise<Target>;
}

const LINES = 'JSON lines';
const MECHANISMS = {
  'scram-sha-512': 'SCRAM-SHA-512',
  'scram-sha-256': 'SCRAM-SHA-256',
  plain: 'PLAIN',
} as const;

/** @throws UsageError; EnvelopeError `USAGE` */
export function chooseTarget(values: Values): ChosenTarget {
  const to = givenPath(String(values.to));
  // One letter is a drive on Windows.
  const scheme = /^([a-z][a-z\d+.-]+):/i.exec(to)?.[1].toLowerCase() ?? '';
  const isOutput = to === '-' || to === '/dev/stdout';
  const [isKafka, isRedis] = [scheme.startsWith('kafka'), scheme.startsWith('redis')];
  if (!isKafka && !isRedis && (to.includes('://') || /:\d+$/.test(to)))
    throw new UsageError('--to takes a file, kafka://HOST:PORT/TOPIC, redis://HOST:PORT, or -');
  if (!isRedis) refuse(values, ['overwrite', 'finish'], 'redis://');
  if (!isKafka && values['to-sasl'] !== 'scram-sha-512') refuse(values, ['to-sasl'], 'kafka://');
  if (!isKafka) refuse(values, ['to-schemas'], 'kafka://');
  if (includedOf(values).length > 0 && (isRedis || values['to-schemas'] === true))
    throw new UsageError(
      `--include gives events without a key, which ${isRedis ? 'Redis' : 'a table'} cannot take`,
    );
  if (!isKafka && !isRedis) refuse(values, Object.keys(TO_FLAGS), 'kafka:// or redis://');
  if (!isOutput && values.data === '')
    throw new UsageError('--to needs --data DIR, without which a restart would miss changes');
  if (isKafka) return kafkaTarget(to, values);
  if (isRedis) return redisTarget(to, values);
  if (isOutput) return { sort: LINES, open: async () => new OutputTarget(process.stdout) };
  return {
    sort: LINES,
    open: (context) =>
      runToEnd(FileTarget.open(() => new NodeSharedFile(resolve(to), context.directory.disk), context)),
  };
}

/** @throws UsageError */
export function includedOf(values: Values): Included[] {
  return listOf(values.include)
    .flatMap((list) => list.toLowerCase().match(/[^\s,]+/g) ?? [])
    .map((name) => {
      const known = INCLUDED.find((one) => one === name.replace('_', '-'));
      if (known === undefined) throw new UsageError(`--include takes ${INCLUDED.join(', ')}, not '${name}'`);
      return known;
    });
}

function refuse(values: Values, names: readonly string[], scheme: string): void {
  const name = names.find((one) => values[one]);
  if (name !== undefined) throw new UsageError(`--${name} is for --to ${scheme}`);
}

function kafkaTarget(url: string, values: Values): ChosenTarget {
  const place = parseKafkaUrl(url);
  if (!place.ok) throw new UsageError(`--to: ${place.why}`);
  const access = accessOfUrl(values, 'to', place.value.access, 'kafka+tls');
  if (access.password !== undefined && access.user === undefined)
    throw new UsageError('a password for Kafka needs a user in the URL: kafka://USER@HOST:PORT/TOPIC');
  const mechanism = MECHANISMS[values['to-sasl'] as keyof typeof MECHANISMS];
  const hasSchemas = values['to-schemas'] === true;
  return {
    sort: `the Kafka topic ${place.value.topic}${hasSchemas ? ' with schemas' : ''}`,
    async open(context) {
      // The client is large, so nothing else loads it.
      const { LibraryClient } = await import('../changes/kafka/library_client.ts');
      const client = new LibraryClient({ ...place.value, access, mechanism }, context.signal);
      return await runToEnd(
        KafkaTarget.open({ ...place.value, client, hasSchemas, version: version() }, context),
      );
    },
  };
}

function redisTarget(url: string, values: Values): ChosenTarget {
  const place = parseRedisUrl(url);
  if (!place.ok) throw new UsageError(`--to: ${place.why}`);
  const { database } = place.value;
  if (database !== null && listOf(values.bucket).length !== 1)
    throw new UsageError('a database in the URL of --to takes one bucket: name it with --bucket');
  if (String(values.from).trim() !== 'snapshot')
    throw new UsageError('Redis needs every key before its changes: leave out --from');
  const access = accessOfUrl(values, 'to', place.value.access, 'rediss');
  const options = { address: place.value.address, database, overwrites: values.overwrite === true };
  return {
    sort: database === null ? 'Redis' : `Redis' database ${database}`,
    open: (context) => runToEnd(RedisTarget.open({ ...options, seams: seamsFor(access) }, context)),
  };
}
